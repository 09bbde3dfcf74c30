import {
	type ClosedIncident,
	type HeldOutage,
	type Incident,
	isPoweredOff,
} from '../../model/incident.ts';
import type { HostState } from '../../model/kv.ts';
import { timersMs } from '../../model/timers.ts';
import {
	type HostFacts,
	type Stored,
	unlessFarAhead,
	type World,
	wallTime,
} from '../../model/world.ts';
import { failedAt, returnedAt } from '../host/state.ts';
import { againstClosing } from '../host/vote.ts';
import { type AttemptOutcome, isUnresolved, nextLookUp, withOutcome } from './attempts.ts';
import { generatedTimeAt, type PostAnswer } from './notification.ts';

/** Closed incidents kept at least, and at most however young they are. */
const [historyLength, longestHistory] = [200, 2000];
/** How long a record is kept whatever follows it: the masakari gate asks for the last hour's rows, and for new ones. */
const neededMs = 7_200_000;
/** All controllers notice a host's return within this time: it is recorded once. */
const sameReturnMs = 120_000;

/**
 * Why an open incident may be closed now; null while it may not. A host is back when the matrix has left it alone for
 * `confirm`, here and for most others. Nobody looks up a closed record, so it stays open until its look-ups are over.
 */
export function mayClose(
	incident: Incident,
	{ host, verdict }: HostFacts,
	state: HostState,
	world: World,
): ClosedIncident['reason'] | null {
	if (incident.forgotten && verdict !== 'recovery') return 'forgotten';
	const back = returnedAt(state);
	if (verdict !== 'none' || back === null) return null;
	const isPending = isUnresolved(incident) && nextLookUp(incident) !== null;
	// The networks go on seeing a host up for a while after its power went off.
	const offAt = isPoweredOff(incident) ? (incident.fencing?.off_at ?? 0) : 0;
	const now = wallTime(world.now, world.masakari);
	if (isPending || now - unlessFarAhead(offAt, now) < timersMs.powerOffDetection) return null;
	const isConfirmed = (world.uptime - back) * 1000 >= world.settings.confirmMs;
	return isConfirmed && againstClosing(host, world) === null ? 'returned' : null;
}

/**
 * The record of a host that gates held until it came back just now. Null if nothing held it, if it was down for less
 * than `confirm`, or if another controller has recorded it.
 */
export function heldOutage(
	{ name, verdict, incident, last }: HostFacts,
	world: World,
): HeldOutage | null {
	const { stored, now, uptime } = world;
	const since = failedAt(last);
	if (verdict !== 'none' || incident || last === undefined || since === null) return null;
	const isLong = (uptime - since) * 1000 >= world.settings.confirmMs;
	if (!isLong || Object.keys(last.held).length === 0) return null;
	const isRecorded = Object.values(stored.held).some(
		({ value }) => value.name === name && Math.abs(now - value.closed_at) < sameReturnMs,
	);
	if (isRecorded) return null;
	const { held, fell_at } = last;
	return { version: 1, name, reason: 'held', held, fell_at: fell_at ?? now, closed_at: now };
}

/** STARTED follows where a notified host came back. */
function withStarted(closed: ClosedIncident, generatedTime: string): ClosedIncident {
	if (closed.reason !== 'returned' || closed.state !== 'notified') return closed;
	return { ...closed, started: { state: 'pending', generated_time: generatedTime, tries: 0 } };
}

/** The history record of an incident that ends. */
export function closedIncident(
	incident: Incident,
	reason: ClosedIncident['reason'],
	now: number,
): ClosedIncident {
	return withStarted({ ...incident, closed_at: now, reason }, generatedTimeAt(now));
}

/** A history record with what was learnt of attempt `number` after the end. */
export function recordLate(
	closed: ClosedIncident,
	number: number,
	outcome: AttemptOutcome,
	now: number,
): ClosedIncident {
	const next = withOutcome(closed, number, outcome, now);
	const isNews = next.state === 'notified' && closed.state !== 'notified';
	return isNews ? withStarted(next, generatedTimeAt(now)) : next;
}

/** STARTED is written at most this often for one incident, however many controllers try. */
const mostStarts = 3;

/** Closed incidents whose STARTED is still to be sent, by key, and how often that was tried: best effort, for ten minutes. */
export function pendingStarts({
	stored,
	now,
	settings,
}: Pick<World, 'stored' | 'now' | 'settings'>): { readonly key: string; readonly tries: number }[] {
	if (settings.mode === 'observe') return [];
	return Object.entries(stored.history).flatMap(([key, { value }]) => {
		const { state, tries = 0 } = value.started ?? {};
		const isWanted =
			state === 'pending' && tries < mostStarts && now - value.closed_at < timersMs.startedDeadline;
		return isWanted ? [{ key, tries }] : [];
	});
}

/** A history record with STARTED's answer; a duplicate is our own earlier try. */
export function recordStarted(closed: ClosedIncident, answer: PostAnswer): ClosedIncident {
	const { started } = closed;
	if (started === undefined) return closed;
	const isDuplicate = answer.kind === 'conflict' && answer.because === 'duplicate';
	if (answer.kind === 'accepted' || isDuplicate) {
		return { ...closed, started: { ...started, state: 'accepted' } };
	}
	const isDefinite = answer.kind === 'conflict' || (answer.kind === 'refused' && answer.rarely);
	const state = isDefinite ? 'refused' : started.state;
	return { ...closed, started: { ...started, state, error: answer.error } };
}

/** Keys of history records that may go, the oldest first. */
export function outdated(
	{ history, held }: Pick<Stored, 'history' | 'held'>,
	now: number,
): string[] {
	const keys = Object.keys(history).sort().reverse();
	const isOld = (key: string) => now - (history[key]?.value.closed_at ?? 0) > neededMs;
	const closed = keys.filter((key, i) => i >= longestHistory || (i >= historyLength && isOld(key)));
	return [...closed.reverse(), ...Object.keys(held).sort().slice(0, -historyLength)];
}
