/** Hosts that fell alone: they are powered off, and then read until that is proven. */

import { reasons } from '../../messages/reasons.ts';
import type { Fencing, Incident } from '../../model/incident.ts';
import type { FencingSettings } from '../../model/settings.ts';
import { timersMs } from '../../model/timers.ts';
import type { AttemptStart, HostFacts, Stored, World } from '../../model/world.ts';
import { unlessFarAhead } from '../../model/world.ts';
import { isDeclaredOff } from '../host/recover-override.ts';
import { backOffMs } from './attempts.ts';

/** What a BMC said of a host's power. */
export type PowerReading =
	| { readonly kind: 'on' }
	| { readonly kind: 'off' }
	| { readonly kind: 'error'; readonly error: string };

/** How a power-off ended; it proves nothing, only a reading does. */
export type PowerOffResult = { readonly ok: true } | { readonly ok: false; readonly error: string };

/** Fencing that is switched on. */
export type FencingOn = Exclude<FencingSettings, { mode: 'none' }>;

const longestError = 300;

/** An incident without any round. */
const unfenced: Pick<Fencing, 'round' | 'offs' | 'readings' | 'failures'> & Partial<Fencing> = {
	round: 0,
	offs: 0,
	readings: 0,
	failures: 0,
};

const isRecent = ({ read_at }: Pick<Fencing, 'read_at'>, now: number): boolean =>
	read_at !== undefined && Math.abs(now - read_at) <= timersMs.fencingProofLifetime;

const networksUp = ({ vector }: Pick<HostFacts, 'vector'>): string[] =>
	Object.keys(vector).filter((network) => vector[network] === 'up');

/** Whether any host is being proven off, or is, and Masakari was not told yet. After a failure it waits. */
export function isProving({ incidents }: Pick<Stored, 'incidents'>): boolean {
	return Object.values(incidents).some(
		({ value }) => value.fencing?.failures === 0 && value.state !== 'notified',
	);
}

/**
 * What is next for a host that has to be proven off; null while only time can tell. The power goes off first, and again
 * if that did not work. No proof counts while a network sees the host up, or if it was not acted on within a minute.
 */
export function nextFencing(
	host: Pick<HostFacts, 'vector'>,
	incident: Incident | undefined,
	settings: FencingOn,
	now: number,
): 'off' | 'read' | 'notify' | null {
	const { fencing } = incident ?? {};
	const isOn = !fencing?.offs || fencing.power === 'on';
	if (settings.mode === 'off' && isOn) return 'off';
	if (networksUp(host).length > 0) {
		const isNoticed = now - unlessFarAhead(fencing?.off_at ?? 0, now) >= timersMs.powerOffDetection;
		return isNoticed ? 'read' : null;
	}
	const isProven = fencing && fencing.readings >= settings.readings && isRecent(fencing, now);
	return isProven ? 'notify' : 'read';
}

/** How long a fencing round blocks other controllers, even if its own controller dies. */
const leaseMs = ({ timeoutMs }: FencingOn) =>
	timeoutMs + timersMs.powerReadingInterval + timersMs.clockSkew;

/** An incident that begins with fencing: nothing has been sent. */
export function openFencing(
	{ name, vector }: HostFacts,
	{ controller, now, generatedTime }: AttemptStart,
): Omit<Incident, 'state'> {
	return {
		version: 1,
		name,
		vector,
		opened_at: now,
		generated_times: [],
		attempt: {
			number: 0,
			controller,
			generated_time: generatedTime,
			committed_at: now,
			outcome: 'unsent',
			look_ups: [],
		},
		next_try: now,
	};
}

/** The incident as it is committed before fence agents run; the first round opens it. */
export function beginRound(
	before: Incident | undefined,
	host: HostFacts,
	next: 'off' | 'read',
	settings: FencingOn,
	begin: AttemptStart,
): Incident {
	const { controller, now } = begin;
	const { doubt: _, ...last } = before?.fencing ?? unfenced;
	// What was read before the power went off says nothing of what it came to.
	const { power: __, read_at: ___, proven_at: ____, ...unread } = last;
	const fencing: Fencing = {
		...(next === 'off' ? { ...unread, offs: last.offs + 1, off_at: now } : last),
		mode: settings.mode,
		round: last.round + 1,
		controller,
		readings: next === 'read' && isRecent(last, now) ? last.readings : 0,
		next_try: now + leaseMs(settings),
	};
	return { ...(before ?? openFencing(host, begin)), state: 'fencing', fencing };
}

/** The proof of a host that was off before anybody powered it off, like the others that fell with it. */
export function foundOff(
	{ mode, readings }: FencingOn,
	{ controller, now }: AttemptStart,
): Fencing {
	return {
		mode,
		round: 1,
		controller,
		offs: 0,
		readings,
		read_at: now,
		power: 'off',
		failures: 0,
		next_try: now,
		proven_at: now,
	};
}

/** The incident of a host that an operator says is off: proven without a reading. Any other incident stays as it is. */
export function withDeclaredOff(incident: Incident, host: HostFacts, world: World): Incident {
	const { settings, self: controller, now } = world;
	const { mode } = settings.fencing;
	if (mode === 'none' || !isDeclaredOff(host, world)) return incident;
	const { error: _, ...last } = incident.fencing ?? unfenced;
	const fencing = { mode, controller, proven_at: now, ...last, failures: 0, next_try: now };
	return { ...incident, fencing };
}

/** Whether only a person can prove a host off: it is up nowhere, and its BMC does not answer. */
export function needsOperator(host: HostFacts, { fencing }: Incident, now: number): boolean {
	return !!fencing?.failures && !isRecent(fencing, now) && networksUp(host).length === 0;
}

/** What a round has learnt so far, and who goes on with it: itself (true), or whoever comes next. */
export interface RoundOutcome {
	readonly round: number;
	readonly goesOn: boolean;
	readonly now: number;
	readonly random: number;
}

/** The incident with its fencing changed; as it was if another round has begun, or Masakari was told meanwhile. */
function changed(
	incident: Incident,
	{ round, goesOn, now }: RoundOutcome,
	settings: FencingOn,
	next: (fencing: Fencing) => Fencing,
): Incident {
	const { fencing, state } = incident;
	if (fencing?.round !== round || state === 'notified') return incident;
	const next_try = goesOn ? now + leaseMs(settings) : now;
	return { ...incident, fencing: next({ ...fencing, next_try }) };
}

/** One more failure in a row: no proof, and the next round after a back-off. */
function failed(fencing: Fencing, error: string, { now, random }: RoundOutcome): Fencing {
	const failures = fencing.failures + 1;
	return {
		...fencing,
		readings: 0,
		failures,
		error: error.slice(0, longestError),
		next_try: now + backOffMs(failures, random),
	};
}

/** The incident after a power-off; one that failed may have worked, which the next reading tells. */
export function recordOff(
	incident: Incident,
	offed: PowerOffResult,
	outcome: RoundOutcome,
	settings: FencingOn,
): Incident {
	return changed(incident, outcome, settings, (fencing) =>
		offed.ok ? fencing : failed(fencing, offed.error, outcome),
	);
}

/**
 * What speaks against a BMC's word; null if nothing does. A host that was off and is on again was switched on by
 * somebody, or this is another host's BMC. We never take anybody's power a second time for that.
 */
function contradiction(before: Fencing, power: 'on' | 'off', up: readonly string[]): string | null {
	if (power === 'off') {
		return up.length > 0 ? reasons.offButUp(up) : null;
	}
	return before.power === 'off' ? reasons.bmcOnAgain : null;
}

/** The incident after a reading: enough of `off` in a row are the proof, all else starts again. */
export function recordReading(
	incident: Incident,
	reading: PowerReading,
	host: Pick<HostFacts, 'vector'>,
	outcome: RoundOutcome,
	settings: FencingOn,
): Incident {
	return changed(incident, outcome, settings, (fencing) => {
		if (reading.kind === 'error') return failed(fencing, reading.error, outcome);
		const { now } = outcome;
		const { error: _, ...read } = { ...fencing, power: reading.kind, read_at: now };
		const doubt = contradiction(fencing, reading.kind, networksUp(host));
		if (doubt !== null || reading.kind === 'on') {
			const next = failed(read, doubt ?? reasons.bmcOn, outcome);
			return doubt !== null && fencing.offs > 0 ? { ...next, doubt } : next;
		}
		const readings = isRecent(fencing, now) ? fencing.readings + 1 : 1;
		if (readings < settings.readings) return { ...read, readings };
		return { ...read, readings, failures: 0, proven_at: fencing.proven_at ?? now };
	});
}
