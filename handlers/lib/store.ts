/** Every read and write of the hub's KV. */

import type { Context } from './context.ts';
import { annotationKey } from './decide/recovery/annotations.ts';
import { type AttemptOutcome, withOutcome } from './decide/recovery/attempts.ts';
import { recordLate } from './decide/recovery/closing.ts';
import { beginYield, isAlone, type Reason } from './decide/view.ts';
import { InputError, PartlyError } from './errors.ts';
import type { Kv } from './io/kv.ts';
import type { AnnotationKind, AnnotationValues } from './model/annotations.ts';
import { type ClosedIncident, type Incident, recordsOf } from './model/incident.ts';
import type { BmcFaults, HandlerRuns, Notifier, Snapshot, View } from './model/kv.ts';
import { keyOf } from './model/names.ts';
import { timers } from './model/timers.ts';
import { isSame, keyIn, type Stored, type World, wallTime } from './model/world.ts';
import { changesOf } from './report/changes.ts';
import { changeText, journal } from './report/journal.ts';
import { addEnded, type Ended, endedBy } from './report/metrics.ts';
import { type KvEntry, parseEntry } from './schema/answers/consul-answers.ts';
import {
	parseBmcFaults,
	parseClosedIncident,
	parseHandlerRuns,
	parseIncident,
	parseNotifier,
	parseStored,
	parseTotals,
	parseView,
} from './schema/kv/stored.ts';
import { mayHaveLegacyKey } from './schema/kv/stored-keys.ts';
import type { ParseStored } from './schema/parse.ts';

/** Everything in KV, parsed; what does not parse is listed, not acted on. */
export async function readStored({ kv }: Pick<Context, 'kv'>): Promise<Stored> {
	const { entries, index } = await kv.readAll();
	return parseStored(entries, index);
}

/** Where the value of this key is, or will be. */
export const readKey = async (kv: Kv, key: string): Promise<string> =>
	mayHaveLegacyKey(key) ? keyIn(await readStored({ kv }), key) : key;

/** How often a `cas` is tried again: each conflict means that somebody else got on. */
const conflicts = 8;

/**
 * Changes one value until nobody else writes in between: the one way to do it. `next` gets null if there is no such
 * key, and returns null to delete it. What another release added to the value is kept. A value that does not parse stays
 * as it is, and is an InputError.
 */
export async function updateKey<T>(
	kv: Kv,
	spelled: string,
	parse: ParseStored<T>,
	next: (before: T | null) => T | null,
): Promise<T | null> {
	const key = await readKey(kv, spelled);
	for (let tries = 0; tries < conflicts; tries++) {
		const entry = await kv.read(key);
		const before = entry && parseEntry(entry, parse);
		const after = next(before);
		if (after === before) return after;
		const index = entry?.ModifyIndex ?? 0;
		const unknown = before && parse.unknownIn(before);
		const isWritten =
			after === null
				? await kv.deleteCas(key, index)
				: await kv.putCas(key, JSON.stringify({ ...after, ...unknown }), index);
		if (isWritten) return after;
	}
	throw new PartlyError(`${key}: changed ${conflicts} times while it was being written`);
}

/** The key of a host's open incident, as this release spells it. */
export const incidentKey = (host: string) => `hosts/${keyOf(host)}`;

/** Whether anybody has written a host's incident since this read of KV. */
export async function hasMovedOn(kv: Kv, stored: Stored, host: string): Promise<boolean> {
	const entry = await kv.read(keyIn(stored, incidentKey(host)));
	return entry?.ModifyIndex !== stored.incidents[host]?.index;
}

/** Changes an open incident, and counts what has ended by that; null if there is none. */
export async function updateIncident(
	kv: Kv,
	host: string,
	next: (incident: Incident) => Incident,
): Promise<Incident | null> {
	let ended: readonly Ended[] = [];
	const incident = await updateKey(kv, incidentKey(host), parseIncident, (before) => {
		const after = before && next(before);
		ended = before && after ? endedBy(before, after) : [];
		return after;
	});
	if (ended.length > 0) {
		const counted = updateKey(kv, 'totals', parseTotals, (totals) => addEnded(totals, ended));
		// Only metrics are made of it: a number that is lost must fail no recovery.
		await counted.catch(() => null);
	}
	return incident;
}

/** Changes the history record under this key; null if there is none. */
export const updateClosed = (
	kv: Kv,
	key: string,
	next: (closed: ClosedIncident) => ClosedIncident,
): Promise<ClosedIncident | null> =>
	updateKey(kv, `history/${key}`, parseClosedIncident, (before) => before && next(before));

/**
 * Records what became of one attempt, wherever the incident is by now: an answer still counts if it arrives after the
 * lock was lost, or after the incident was closed.
 */
export async function recordOutcome(
	host: string,
	incident: Incident,
	outcome: AttemptOutcome,
	{ masakari }: Pick<World, 'masakari'>,
	{ finalKv: kv, clock, log }: Context,
): Promise<void> {
	const { number } = incident.attempt;
	const isAccepted = outcome.kind === 'accepted';
	log(isAccepted ? 'info' : 'warn', journal.attempted(incident.name, number, outcome.kind), {
		host,
		...('error' in outcome && { reason: outcome.error }),
		...(isAccepted && { notification: outcome.uuid, request: outcome.requestId }),
	});
	const now = wallTime(clock.now(), masakari);
	const isThis = (other: Pick<Incident, 'opened_at'>) => other.opened_at === incident.opened_at;
	const open = await updateIncident(kv, host, (current) =>
		isThis(current) ? withOutcome(current, number, outcome, now) : current,
	);
	if (open && isThis(open)) return;
	const { history } = await readStored({ kv });
	const [key] = recordsOf(host, history).find(([, closed]) => isThis(closed)) ?? [];
	if (key) await updateClosed(kv, key, (closed) => recordLate(closed, number, outcome, now));
}

const viewKey = (self: string) => `controllers/${keyOf(self)}`;

/**
 * Stores this controller's view; false if somebody wrote it meanwhile, and the caller has to look again. The key is
 * held by a session of its own, which is found again through the key.
 */
export async function putView(
	context: Context,
	{ stored }: Pick<World, 'stored'>,
	view: View,
): Promise<boolean> {
	const before = stored.views[context.self]?.value;
	if (!(await writeView(context, stored, view))) return false;
	for (const change of changesOf(before, view)) {
		context.log(change.level, changeText(change), 'host' in change ? { host: change.host } : {});
	}
	return true;
}

async function writeView({ kv, self }: Context, stored: Stored, view: View): Promise<boolean> {
	const key = viewKey(self);
	// It is reported, and left as it is.
	if (stored.unreadable.some((value) => value.key === key)) return true;
	const before = stored.views[self];
	const text = JSON.stringify(view);
	if (before?.session !== undefined) {
		return isSame(before.value, view) || (await kv.putCas(key, text, before.index));
	}
	const session = await kv.createSession({
		name: `hostmonitor view of ${self}`,
		ttlSeconds: timers.viewTtl,
		behavior: 'delete',
	});
	if (await kv.acquire(key, text, session)) return true;
	await kv.destroySession(session);
	return false;
}

/** Keeps this controller's view alive; one whose session is gone is written anew by `putView`. */
export async function renewView({ kv, self }: Context, stored: Stored): Promise<void> {
	const session = stored.views[self]?.session;
	if (session !== undefined) await kv.renewSession(session);
}

/** Changes this controller's view, unless there is none. */
export async function updateView(
	{ finalKv, self }: Context,
	next: (view: View) => View,
): Promise<void> {
	await updateKey(finalKv, viewKey(self), parseView, (view) => view && next(view));
}

/** Makes this controller leave acting to others for a while, and say why. */
export async function putYield(context: Context, reason: Reason): Promise<void> {
	const stands_back = beginYield(reason, context.clock.uptime(), context.clock.random());
	context.log('warn', journal.standsBack, { reason: stands_back.reason });
	await updateView(context, (view) => ({ ...view, stands_back }));
}

/** The same, unless no other controller could act: then this one tries again soon. */
export async function yieldToPeers(context: Context, world: World, reason: string): Promise<void> {
	if (!isAlone(world)) await putYield(context, { reason });
}

/**
 * Writes one network's snapshot, unless KV says the same already. False if another controller wrote it meanwhile: the
 * network has to be read again, since what others wrote may rest on a later read.
 */
export async function putSnapshot(
	{ kv }: Context,
	network: string,
	snapshot: Snapshot,
	{ snapshots, unreadable }: Stored,
): Promise<boolean> {
	const key = `networks/${network}`;
	const broken = unreadable.find((value) => value.key === key);
	if (broken) throw new InputError(`${key}: ${broken.error}`);
	const before = snapshots[network];
	if (before && isSame(before.value, snapshot)) return true;
	return kv.putCas(key, JSON.stringify(snapshot), before?.index ?? 0);
}

/** Says in KV that a watch's handler has run to its end: checks/pipeline warns of one that does not. */
export async function recordHandlerRun(
	{ kv, self, bootId, clock }: Context,
	watch: string,
	saw: number,
): Promise<void> {
	await updateKey<HandlerRuns>(kv, `handlers/${keyOf(self)}`, parseHandlerRuns, (before) => {
		const ran = before?.boot_id === bootId ? before.ran : {};
		const run = { at: clock.uptime(), saw };
		return { version: 1, boot_id: bootId, ran: { ...ran, [watch]: run } };
	});
}

/** Keeps what is wrong with BMCs as far as this controller knows. */
export async function recordBmcs(
	{ kv, self }: Pick<Context, 'kv' | 'self'>,
	next: (before: BmcFaults | null) => BmcFaults,
): Promise<void> {
	await updateKey(kv, `bmcs/${keyOf(self)}`, parseBmcFaults, next);
}

/** Keeps what stands between this controller and Masakari. */
export async function recordNotifier(
	{ kv, self }: Pick<Context, 'kv' | 'self'>,
	faults: readonly string[],
): Promise<void> {
	await updateKey<Notifier>(kv, `notifiers/${keyOf(self)}`, parseNotifier, (before) => {
		if (faults.length === 0) return null;
		return before?.faults.join() === faults.join() ? before : { version: 1, faults };
	});
}

/** Writes a note, unless another controller has done so since this read. */
export async function putAnnotation<Kind extends AnnotationKind>(
	{ kv }: Pick<Context, 'kv'>,
	{ annotations: notes }: Stored,
	kind: Kind,
	host: string,
	note: AnnotationValues[Kind],
): Promise<void> {
	await kv.putCas(annotationKey(kind, host), JSON.stringify(note), notes[kind][host]?.index ?? 0);
}

/** Deletes an annotation, unless it has changed since it was read at this index. */
export const deleteAnnotation = (
	kv: Kv,
	kind: AnnotationKind,
	host: string,
	index: number,
): Promise<boolean> => kv.deleteCas(annotationKey(kind, host), index);

/** Overwrites a value that does not parse. False if it has changed since it was read. */
export const replaceMalformed = (kv: Kv, entry: KvEntry, value: unknown): Promise<boolean> =>
	kv.putCas(entry.Key, JSON.stringify(value), entry.ModifyIndex);

/** No key has this index. Consul looks at the right first, and then writes nothing. */
const noIndex = Number.MAX_SAFE_INTEGER;

/** Rejects if the token may not write this key. Nothing is written, because the index never matches. */
export const checkWritable = (kv: Kv, key: string): Promise<unknown> => kv.putCas(key, '', noIndex);
