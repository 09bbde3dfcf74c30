import type { ClosedIncident, HeldOutage, Incident } from '../model/incident.ts';
import type { HostState } from '../model/kv.ts';
import type { NotificationRow } from '../model/openstack.ts';
import { type HostFacts, isClockInSync, type World } from '../model/world.ts';
import { ownRow } from './gates/gates.ts';
import { isLookUpDue } from './recovery/attempts.ts';
import { ranBefore } from './recovery/baseline.ts';
import { heldOutage, mayClose, pendingStarts } from './recovery/closing.ts';
import { isFollowed, returnedRecoveries } from './recovery/vms.ts';

/** What may be done now. The first five need the lock. */
export type Step =
	/** Tell Masakari that the host is dead: open its incident, or begin the next attempt. */
	| {
			readonly kind: 'notify';
			readonly host: HostFacts;
			/** It is off like the others that fell with it: nobody needs to power it off. */
			readonly isFoundOff: boolean;
	  }
	/** Tell Nova first that the host is down: it is proven off. */
	| { readonly kind: 'force-down'; readonly host: HostFacts; readonly isFoundOff: boolean }
	/** Power the host off, or read its BMC. */
	| { readonly kind: 'fence'; readonly host: HostFacts; readonly next: 'off' | 'read' }
	| { readonly kind: 'close'; readonly host: string; readonly reason: ClosedIncident['reason'] }
	/** Add to the history that gates held a host until it came back. */
	| { readonly kind: 'record-held'; readonly host: string; readonly outage: HeldOutage }
	/** Masakari has our notification: take its row over. */
	| { readonly kind: 'adopt'; readonly host: string; readonly row: NotificationRow }
	/** Look for our notification, whose POST has no known end. */
	| { readonly kind: 'look-up'; readonly host: string }
	/** Ask Masakari and Nova how far the recovery is. `key` is its record's in the history, if the host is back. */
	| { readonly kind: 'follow'; readonly host: string; readonly uuid: string; readonly key?: string }
	/** Tell Masakari that the host of this history record is back; `tries` before this one. */
	| { readonly kind: 'notify-up'; readonly key: string; readonly tries: number };

export type StepOf<K extends Step['kind']> = Extract<Step, { kind: K }>;

/** What brings a dead host nearer to its recovery. A plan has one at most. */
export type Recovery = StepOf<'notify' | 'force-down' | 'fence'>;

export const recoveryIn = (steps: readonly Step[]): Recovery | undefined =>
	stepsOf(steps, 'notify', 'force-down', 'fence')[0];

/** The steps of these kinds. */
export function stepsOf<K extends Step['kind']>(
	steps: readonly Step[],
	...kinds: K[]
): StepOf<K>[] {
	return steps.filter((step): step is StepOf<K> => kinds.some((kind) => kind === step.kind));
}

/** What an open incident needs besides another attempt; null if nothing. */
function followUp(host: string, incident: Incident, world: World): Step | null {
	if (incident.state === 'notified') {
		const { uuid } = incident;
		const ran = ranBefore(host, incident, world.stored);
		return uuid && isFollowed(incident, world.now, ran) ? { kind: 'follow', host, uuid } : null;
	}
	const row = ownRow(world, host);
	if (row) return { kind: 'adopt', host, row };
	// By a wrong clock a look-up would count that comes too early.
	const isWanted = isClockInSync(world.masakari) && isLookUpDue(incident, world.now);
	return isWanted ? { kind: 'look-up', host } : null;
}

/** Everything that can be done for one host without telling Masakari that it is dead. */
export function stepsFor(facts: HostFacts, opinion: HostState | undefined, world: World): Step[] {
	const { host, incident } = facts;
	if (incident === undefined) {
		const outage = heldOutage(facts, world);
		return outage ? [{ kind: 'record-held', host, outage }] : [];
	}
	const step = followUp(host, incident, world);
	const reason = opinion ? mayClose(incident, facts, opinion, world) : null;
	// What Masakari has must be in the record, or a restored KV would tell it again.
	if (reason && step?.kind !== 'adopt') return [{ kind: 'close', host, reason }];
	return step ? [step] : [];
}

/** STARTED for hosts that are back, unless a wrong clock would date it wrongly. */
export const startedSteps = (world: World): Step[] =>
	isClockInSync(world.masakari)
		? pendingStarts(world).map((start) => ({ kind: 'notify-up', ...start }))
		: [];

/** Masakari goes on with a recovery after its host is back, and Nova may then refuse it. */
export const returnedSteps = (world: World): Step[] =>
	returnedRecoveries(world).flatMap(({ host, key, record }) =>
		record.uuid && isFollowed(record, world.now, ranBefore(host, record, world.stored))
			? [{ kind: 'follow', host, uuid: record.uuid, key }]
			: [],
	);
