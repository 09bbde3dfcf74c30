/**
 * The steps that a plan can contain, and the planning of those that follow up on an incident.
 * `schedule.ts` chooses the steps of the recovery itself, and `plan.ts` puts all steps together.
 */

import type { EarlyReturn } from '../model/annotations.ts';
import type { Block } from '../model/block.ts';
import type { FenceAction } from '../model/fencing-job.ts';
import type { HeldOutage } from '../model/history.ts';
import type { ClosedIncident, Incident } from '../model/incident.ts';
import type { NotificationRow } from '../model/openstack.ts';
import { vmsRunningBefore } from '../model/stored-vm-lists.ts';
import type { HostState } from '../model/view.ts';
import { type HostFacts, isClockInSync, type SharedWorld, type World } from '../model/world.ts';
import { heldOutageToRecord, pendingStartedNotifications, reasonToClose } from './closing.ts';
import type { Proof } from './fencing/proof.ts';
import { followedRecoveries, isReopened, needsFollowUp } from './follow-up.ts';
import { ourNotification } from './gates/masakari.ts';
import { isLookUpDue } from './incident/attempts.ts';

/** The host of a force-down or a notification. */
interface ProvenHosts<P> {
	readonly host: HostFacts;
	readonly proof: P;
	/** Further hosts of a fenced rack, for which the same step is taken side by side. */
	readonly alongWith?: readonly { readonly host: HostFacts; readonly proof: P }[];
}

/** One action that may be taken now. The first six kinds need the lock. */
export type Step =
	/**
	 * Notify Masakari that the host has failed: open its incident, or begin the next attempt. `proof`
	 * says how we know that its VMs cannot write any more, and is null only without fencing.
	 */
	| ({ readonly kind: 'notify' } & ProvenHosts<Proof | null>)
	/** Force the host down in Nova before the notification. */
	| ({ readonly kind: 'force-down' } & ProvenHosts<Proof>)
	/**
	 * Power the host off, read its BMC, or block it in Ceph. `alongWith` lists further hosts that get
	 * the same action at once. It is set only at the timed end of a storm's hold, when hosts that
	 * failed together are fenced together.
	 */
	| {
			readonly kind: 'fence';
			readonly host: HostFacts;
			readonly action: FenceAction;
			readonly alongWith?: readonly HostFacts[];
	  }
	/** Power off, read or block a fenced host that runs again during its evacuation. */
	| {
			readonly kind: 'refence';
			readonly host: string;
			readonly incident: Incident;
			readonly earlyReturn: EarlyReturn;
			readonly action: FenceAction;
	  }
	| { readonly kind: 'close'; readonly host: string; readonly reason: ClosedIncident['reason'] }
	/** Record in the history that gates held a host until it came back. */
	| { readonly kind: 'record-held'; readonly host: string; readonly outage: HeldOutage }
	/** Record that a fenced host runs again during its evacuation. */
	| {
			readonly kind: 'record-return';
			readonly host: string;
			readonly incident: Incident;
			/** Its BMC is read first, because only gossip has shown the host. */
			readonly needsReading: boolean;
	  }
	/** Clear the `forced_down` of such a host, which we cannot stop. */
	| { readonly kind: 'force-up'; readonly host: string; readonly incident: Incident }
	/** Try again to power off a host that was blocked in Ceph because its BMC did not answer. */
	| { readonly kind: 'finish-power-off'; readonly host: string; readonly block: Block }
	/** Masakari lists our notification, although we have recorded no acceptance: record it now. */
	| { readonly kind: 'adopt'; readonly host: string; readonly row: NotificationRow }
	/** Search Masakari for a notification whose POST has an unknown result. */
	| { readonly kind: 'look-up'; readonly host: string }
	/**
	 * Read the progress of the recovery from Masakari and Nova. If the host is back, `key` is that of
	 * its history record.
	 */
	| { readonly kind: 'follow'; readonly host: string; readonly uuid: string; readonly key?: string }
	/** Lift the block of a host that is back before Masakari was notified. */
	| { readonly kind: 'unblock'; readonly host: string }
	/** Send STARTED for the host of this history record. `tries` counts the earlier attempts. */
	| { readonly kind: 'notify-up'; readonly key: string; readonly tries: number };

export type StepOf<K extends Step['kind']> = Extract<Step, { kind: K }>;

/** A step that advances the recovery of a failed host. A plan has at most one. */
export type RecoveryStep = StepOf<'notify' | 'force-down' | 'fence'>;

export const recoveryStepIn = (steps: readonly Step[]): RecoveryStep | undefined =>
	stepsOf(steps, 'notify', 'force-down', 'fence')[0];

/** Splits a force-down or a notification into one step for each of its hosts. The first host leads. */
export const stepsByHost = <S extends StepOf<'notify' | 'force-down'>>(step: S): S[] =>
	[{}, ...(step.alongWith ?? [])].map((other) => ({ ...step, ...other, alongWith: [] }));

/** Returns the steps of the given kinds. */
export function stepsOf<K extends Step['kind']>(
	steps: readonly Step[],
	...kinds: K[]
): StepOf<K>[] {
	return steps.filter((step): step is StepOf<K> => kinds.some((kind) => kind === step.kind));
}

/**
 * Returns the step that an open incident needs, other than a new attempt. Returns null if there is
 * none.
 */
function openIncidentStep(host: string, incident: Incident, world: World): Step | null {
	if (incident.state === 'notified') {
		const { uuid } = incident;
		const runningVmIds = vmsRunningBefore(host, incident, world.stored);
		return uuid && (needsFollowUp(incident, world.now, runningVmIds) || isReopened(incident, world))
			? { kind: 'follow', host, uuid }
			: null;
	}
	const row = ourNotification(world, host);
	if (row) return { kind: 'adopt', host, row };
	// A look-up counts only if it comes long enough after the POST. With a wrong clock, one that
	// comes too early could be counted, and the notification could be sent twice.
	const needsLookUp = isClockInSync(world.masakari) && isLookUpDue(incident, world.now);
	return needsLookUp ? { kind: 'look-up', host } : null;
}

/** Returns the steps for one host, except those that advance its recovery. */
export function followUpSteps(
	facts: HostFacts,
	state: HostState | undefined,
	world: SharedWorld,
): Step[] {
	const { host, incident } = facts;
	if (incident === undefined) {
		const outage = heldOutageToRecord(facts, world);
		return outage ? [{ kind: 'record-held', host, outage }] : [];
	}
	const step = openIncidentStep(host, incident, world);
	const closeReason = state ? reasonToClose(incident, facts, state, world) : null;
	// Adopt before closing: a notification that is in no record could be sent again after KV is
	// restored.
	if (closeReason && step?.kind !== 'adopt') return [{ kind: 'close', host, reason: closeReason }];
	return step ? [step] : [];
}

/**
 * Returns the steps that tell Masakari of hosts that are back (the event STARTED). Returns none
 * unless our clock is known to agree with Masakari's, because they would be misdated.
 */
export const notifyOfReturnSteps = (world: World): Step[] =>
	isClockInSync(world.masakari)
		? pendingStartedNotifications(world).map((start) => ({ kind: 'notify-up', ...start }))
		: [];

/**
 * Returns the steps that read the progress of recoveries whose hosts are back. Masakari continues
 * such a recovery, and Nova may then refuse to evacuate the VMs.
 */
export const returnedHostSteps = (world: World): Step[] =>
	followedRecoveries(world).flatMap(({ host, key, record: { uuid } }) =>
		uuid ? [{ kind: 'follow', host, uuid, key }] : [],
	);
