/**
 * The incident: the record in KV of one host's outage, from the first power-off or notification
 * until the host is back. Each action is written to it before it is taken, so that any controller
 * can continue after another has died. Its keys are shared with other releases and cannot be
 * renamed. All numeric times are wall time in ms.
 */

import * as shape from '../shape.ts';
import { healthShape } from './health.ts';
import { hostIdOf, mayBeOneHost, nameOfKey } from './names.ts';

/** How one POST to Masakari ended. It determines what any controller may do next. */
export type Outcome = shape.TypeOf<typeof outcomeShape>;
const outcomeShape = shape.oneOf(
	/** Masakari accepted the notification, or a look-up found it there. */
	'accepted',
	/** Masakari refused it, and has no notification of ours. */
	'refused',
	/** Nothing was written to the connection. */
	'unsent',
	/** The request was written, and no answer shows its result. It must be looked up first. */
	'ambiguous',
);

/** A time in Masakari's format: UTC, in whole seconds. */
const generatedTime = shape.matching(
	'^\\d{4}-\\d\\d-\\d\\dT\\d\\d:\\d\\d:\\d\\dZ$',
	'a time such as 2024-01-31T09:30:00Z',
);

/** One POST of a notification. It is committed to KV before it is sent. */
export type Attempt = shape.TypeOf<typeof attemptShape>;
const attemptShape = shape.object({
	/** Counts the attempts. It is 0 before the first, while the host is being fenced. */
	number: shape.count,
	/** The controller that began the attempt. */
	controller: shape.name,
	/** The notification's timestamp. Retries keep it, until Masakari has definitely refused it. */
	generated_time: generatedTime,
	/** When the attempt was committed to KV. */
	committed_at: shape.time,
	/** Absent until the result is recorded, which is treated like `ambiguous`. */
	outcome: shape.optional(outcomeShape),
	/** Why it was not accepted: the HTTP status and text, without secrets. */
	error: shape.optional(shape.text),
	/** The times of the look-ups that did not find this notification in Masakari. */
	look_ups: shape.listOf(shape.time),
});

/**
 * The progress of fencing, which has to prove that the host is powered off. In this file "proven
 * off" means that `proven_at` is set.
 */
export type Fencing = shape.TypeOf<typeof fencingShape>;
const fencingShape = shape.object({
	/**
	 * The setting `fencing.mode`. `power-off` is stored as `off`, which does not mean that fencing is
	 * disabled. `verify` only reads the BMC: the host must be off already.
	 */
	mode: shape.oneOf('verify', 'off'),
	/** Counts the rounds. Each round is committed to KV before its first fence agent runs. */
	round: shape.count,
	/** The controller that runs this round. */
	controller: shape.name,
	/** The number of power-offs that were committed. `off_at` is about when the last ended. */
	offs: shape.count,
	off_at: shape.optional(shape.time),
	/**
	 * The number of consecutive readings of `off`, each made before the previous one expired.
	 * `read_at` is the time of the last reading, or one of the sentinels below.
	 */
	readings: shape.count,
	read_at: shape.optional(shape.time),
	/** The BMC's last reading; absent if there has been none since the last power-off. */
	power: shape.optional(shape.oneOf('on', 'off')),
	/**
	 * The number of consecutive failures: a fence agent failed, or the power was unexpectedly on.
	 * `error` describes the last.
	 */
	failures: shape.count,
	error: shape.optional(shape.text),
	/** No round may begin before this time, because one is running or a back-off applies. */
	next_try: shape.time,
	/**
	 * When the host was proven off, in any of these ways:
	 *
	 * - Fencing rounds got enough consecutive readings of `off`.
	 * - It was found off without a power-off: `hasFreshPowerLossProof` or `isProvenOffInStorm` was true. Those
	 *   two judge the BMC readings in the controllers' views, and do not read this field.
	 * - An operator declared it off with `recover --is-off`.
	 * - It has one of the proofs in `proofSentinels`, and may still have power.
	 *
	 * A new power-off removes it.
	 */
	proven_at: shape.optional(shape.time),
	/**
	 * Why our power-off proves nothing, for example because the host is still up. If this is set, the
	 * `power` gate holds the host until an operator runs `recover`.
	 */
	doubt: shape.optional(shape.text),
});

/**
 * Compat 0.2.0: that release refuses a new field. So a proof that says nothing about the power is
 * stored as one of these values in `read_at`. As a time, each is a reading that has long expired.
 */
export const proofSentinels = { 'crash-kernel': 1001, block: 1002 } as const;

/** In the same way, with `fencing.block`: the last round ended because the BMC answered no reading. */
export const unansweredSentinel = 1003;

export type NonPowerProof = keyof typeof proofSentinels;

/** Returns the source of the incident's proof, or null if that is its power or it has none. */
export const nonPowerProofOf = ({ fencing }: Pick<Incident, 'fencing'>): NonPowerProof | null =>
	(Object.keys(proofSentinels) as NonPowerProof[]).find(
		(key) => proofSentinels[key] === fencing?.read_at,
	) ?? null;

/** The progress of setting `forced_down` in Nova, for a host that is proven off. */
export type ForceDownState = shape.TypeOf<typeof forceDownStateShape>;
const forceDownStateShape = shape.object({
	/** When the first attempt was committed. */
	since: shape.time,
	/** When Nova accepted the force-down. */
	down_at: shape.optional(shape.time),
	/** Why the last attempt did not force the host down. */
	error: shape.optional(shape.text),
	/**
	 * The time of the host's last heartbeat, by Nova's clock, as read after the force-down. `reports`
	 * counts how often that time has advanced since: a host that is off sends no heartbeats.
	 */
	heard_at: shape.optional(shape.time),
	reports: shape.optional(shape.count),
});

/** How many VMs of a failed host are running again, according to Nova. */
export type VmCount = shape.TypeOf<typeof vmCountShape>;
const vmCountShape = shape.object({
	total: shape.count,
	running: shape.count,
	failed: shape.count,
	/** The first few VMs that failed, each with Nova's reason. */
	why: shape.listOf(shape.text),
	/** When the first and the latest VM were seen running. */
	first_at: shape.optional(shape.time),
	last_at: shape.optional(shape.time),
});

/** The status of a notification in Masakari. The last three are final. */
export type NotificationStatus = shape.TypeOf<typeof statusShape>;
export const statusShape = shape.oneOf('new', 'running', 'error', 'finished', 'failed', 'ignored');

export const finalStatuses: readonly NotificationStatus[] = ['finished', 'failed', 'ignored'];

/** An operator's command: who ran it, why and when. */
export type CommandRecord = shape.TypeOf<typeof commandRecordShape>;
export const commandRecordShape = shape.object({
	who: shape.name,
	why: shape.text,
	at: shape.time,
});

/**
 * KV `hosts/<host>`: the open incident of a host. Its `state` advances from `fencing`, which is
 * optional, over `notifying` to `notified`.
 */
export type Incident = shape.TypeOf<typeof incidentShape>;
export const incidentShape = shape.kvValue({
	/** The host's name in Masakari, which may have more or less of the domain than the key has. */
	name: shape.name,
	state: shape.oneOf('fencing', 'notifying', 'notified'),
	/** The host's health on each network when the incident was opened. */
	vector: shape.recordOf(healthShape),
	/** When the outage began, as observed by the controller that recovers the host. */
	fell_at: shape.optional(shape.time),
	/** When that controller last observed the host before the outage. */
	seen_at: shape.optional(shape.time),
	opened_at: shape.time,
	/** Identifies the outage: by network, the catalog index of the host's `serfHealth` check. */
	outages: shape.optional(shape.recordOf(shape.count)),
	/** Every `generated_time` that one of our notifications may have, oldest first. */
	generated_times: shape.listOf(generatedTime),
	/** The current or last attempt. */
	attempt: attemptShape,
	/** No new attempt may begin before this time. */
	next_try: shape.time,
	/** Absent if the host is recovered without fencing. */
	fencing: shape.optional(fencingShape),
	/** Absent if the host is not forced down: it is not proven off, or that is not configured. */
	nova: shape.optional(forceDownStateShape),
	/** When the acceptance by Masakari was recorded. `uuid` is the id of the notification there. */
	notified_at: shape.optional(shape.time),
	uuid: shape.optional(shape.name),
	masakari_status: shape.optional(statusShape),
	/** When `masakari_status` was recorded. */
	status_at: shape.optional(shape.time),
	/** Absent if Nova has not provided the numbers. */
	vms: shape.optional(vmCountShape),
	/**
	 * The `recover` override that the last attempt used. It also applies to the next attempt if
	 * Masakari did not accept that one. The next two fields record the commands `acknowledge` and
	 * `forget`.
	 */
	recover: shape.optional(commandRecordShape),
	acknowledged: shape.optional(commandRecordShape),
	forgotten: shape.optional(commandRecordShape),
});

/** KV `history/<time>-<host>`: a closed incident. */
export type ClosedIncident = shape.TypeOf<typeof closedIncidentShape>;
export const closedIncidentShape = shape.object({
	...incidentShape.properties,
	closed_at: shape.time,
	reason: shape.oneOf('returned', 'forgotten'),
	/** When the host was returned to service; absent while, as far as is known, it gets no VMs. */
	served_at: shape.optional(shape.time),
	/**
	 * The STARTED notification, which is best effort. Present only if the host came back and Masakari
	 * had accepted STOPPED.
	 */
	started: shape.optional(
		shape.object({
			state: shape.oneOf('pending', 'accepted', 'refused'),
			generated_time: generatedTime,
			tries: shape.count,
			error: shape.optional(shape.text),
		}),
	),
});

/**
 * KV `history/<time>-<host>`: an outage in which gates held the host until it came back. It is only
 * shown to operators, and no recovery depends on it.
 */
export type HeldOutage = shape.TypeOf<typeof heldOutageShape>;
export const heldOutageShape = shape.kvValue({
	name: shape.name,
	reason: shape.exactly('held'),
	/** The closed gates, each with its message. */
	held: shape.recordOf(shape.text),
	fell_at: shape.time,
	closed_at: shape.time,
});

/**
 * Whether we have committed to power the host off, and Masakari has yet to be notified. This is no
 * proof: the fence agent may have failed. False if the BMC has since reported the host on.
 */
export function isPowerOffCommitted(incident: Incident | undefined): boolean {
	if (!incident?.fencing || incident.state === 'notified' || incident.forgotten) return false;
	return incident.fencing.offs > 0 && incident.fencing.power !== 'on';
}

/**
 * Returns the host that a history record belongs to. The name in its key `TIME-HOST` is Consul's,
 * and is preferred if Masakari's name differs from it only in the domain.
 */
export function hostOfRecord(key: string, { name }: Pick<Incident, 'name'>): string {
	const hostInKey = nameOfKey(key.slice(key.indexOf('Z-') + 2));
	return mayBeOneHost(hostInKey, hostIdOf(name)) ? hostInKey : hostIdOf(name);
}

/** Returns the keys and closed incidents of a host, given its name in Consul or in Masakari. */
export function closedIncidentsOf(
	host: string,
	history: Readonly<Record<string, { readonly value: ClosedIncident }>>,
): (readonly [string, ClosedIncident])[] {
	return Object.entries(history).flatMap(([key, { value }]) =>
		[hostOfRecord(key, value), hostIdOf(value.name)].includes(host) ? [[key, value] as const] : [],
	);
}
