import * as shape from '../shape.ts';
import { healthShape } from './health.ts';
import { hostOf, mayBeOneHost, nameOfKey } from './names.ts';

/** How one POST ended: KV keeps it so that any controller knows what may come next. */
export type Outcome = shape.TypeOf<typeof outcomeShape>;
const outcomeShape = shape.oneOf(
	/** Masakari took it, or a look-up found our row. */
	'accepted',
	/** Masakari said no, and no row of ours exists. */
	'refused',
	/** Nothing was written to the connection. */
	'unsent',
	/** Written, and no answer that proves anything: look up before anything else. */
	'ambiguous',
);

/** Masakari's spelling of a time: UTC, whole seconds. */
const generatedTime = shape.matching(
	'^\\d{4}-\\d\\d-\\d\\dT\\d\\d:\\d\\d:\\d\\dZ$',
	'a time such as 2024-01-31T09:30:00Z',
);

/** One POST of a notification; committed before it is written. */
export type Attempt = shape.TypeOf<typeof attemptShape>;
const attemptShape = shape.object({
	/** 0 while none has begun: the host is being fenced. */
	number: shape.count,
	/** Controller that began it. */
	controller: shape.name,
	/** `YYYY-MM-DDTHH:MM:SSZ`; the same in every attempt until a definite refusal. */
	generated_time: generatedTime,
	/** Wall time of the commit, ms since the epoch. */
	committed_at: shape.time,
	/** Absent while nobody knows: the same as ambiguous. */
	outcome: shape.optional(outcomeShape),
	/** Why it was not accepted: HTTP status and text, without secrets. */
	error: shape.optional(shape.text),
	/** Wall times (ms) of look-ups that found no row of ours. */
	look_ups: shape.listOf(shape.time),
});

/** How far the proof has come that the host is powered off; times in wall ms. */
export type Fencing = shape.TypeOf<typeof fencingShape>;
const fencingShape = shape.object({
	mode: shape.oneOf('verify', 'off'),
	/** How often agents were set to work; each time is committed before the first of them runs. */
	round: shape.count,
	/** Controller of this round. */
	controller: shape.name,
	/** Power-offs committed, and when the last was. */
	offs: shape.count,
	off_at: shape.optional(shape.time),
	/** Readings of `off` in a row, each recent when the next came, and when the last was. */
	readings: shape.count,
	read_at: shape.optional(shape.time),
	/** What its BMC last said; absent where it has said nothing since the last power-off. */
	power: shape.optional(shape.oneOf('on', 'off')),
	/** What went wrong in a row, and the last of it: an agent, or power that is on and should not be. */
	failures: shape.count,
	error: shape.optional(shape.text),
	/** Before that nobody begins a round: one is running, or the back-off is. */
	next_try: shape.time,
	/** When the readings were first enough. */
	proven_at: shape.optional(shape.time),
	/** Why the power-off that we did proves nothing: only an operator's `recover` goes on. */
	doubt: shape.optional(shape.text),
});

/** What Nova was told of a host that is proven off; times in wall ms. */
export type ForceDownState = shape.TypeOf<typeof novaToldShape>;
const novaToldShape = shape.object({
	/** When we first committed to tell it. */
	since: shape.time,
	/** When it had the host down. */
	down_at: shape.optional(shape.time),
	/** Why it has not: what it said last. */
	error: shape.optional(shape.text),
	/** When it last heard from the host after that, by its own clock, and how often that moved on. */
	heard_at: shape.optional(shape.time),
	reports: shape.optional(shape.count),
});

/** How many of a dead host's VMs run again, as Nova has them; times in wall ms. */
export type VmCount = shape.TypeOf<typeof vmCountShape>;
const vmCountShape = shape.object({
	total: shape.count,
	running: shape.count,
	failed: shape.count,
	/** The first that failed, each with Nova's reason. */
	why: shape.listOf(shape.text),
	/** When the first and the last of them were seen to run. */
	first_at: shape.optional(shape.time),
	last_at: shape.optional(shape.time),
});

/** Masakari's word on a notification; the last three are final. */
export type NotificationStatus = shape.TypeOf<typeof statusShape>;
export const statusShape = shape.oneOf('new', 'running', 'error', 'finished', 'failed', 'ignored');

export const finalStatuses: readonly NotificationStatus[] = ['finished', 'failed', 'ignored'];

/** What a person said; the time is in ms since the epoch. */
export type Statement = shape.TypeOf<typeof statementShape>;
export const statementShape = shape.object({ who: shape.name, why: shape.text, at: shape.time });

/** KV `hosts/<host>`: what has been committed to for one outage. */
export type Incident = shape.TypeOf<typeof incidentShape>;
export const incidentShape = shape.kvValue({
	/** The name Masakari is told: as Masakari spells it, which may be with more or less of its domain than in the key. */
	name: shape.name,
	state: shape.oneOf('fencing', 'notifying', 'notified'),
	/** Health by network name when the incident began. */
	vector: shape.recordOf(healthShape),
	/** Wall time (ms) at which the host fell, for the controller that reports it; for people. */
	fell_at: shape.optional(shape.time),
	/** When that controller last saw it before. */
	seen_at: shape.optional(shape.time),
	opened_at: shape.time,
	/** Which outage it is of: by network, the catalog's index of its serfHealth. */
	outages: shape.optional(shape.recordOf(shape.count)),
	/** Every `generated_time` a row of ours may carry, oldest first. */
	generated_times: shape.listOf(generatedTime),
	/** The running or last attempt. */
	attempt: attemptShape,
	/** Wall time (ms) before which no new attempt begins. */
	next_try: shape.time,
	/** Absent where the notification rests on the networks alone. */
	fencing: shape.optional(fencingShape),
	/** Absent where Nova is told nothing: no power-off is proven, or it shall not be told. */
	nova: shape.optional(novaToldShape),
	/** Wall time (ms) at which acceptance was learnt. */
	notified_at: shape.optional(shape.time),
	uuid: shape.optional(shape.name),
	masakari_status: shape.optional(statusShape),
	/** Wall time (ms) at which that was learnt; for people. */
	status_at: shape.optional(shape.time),
	/** Absent where Nova does not say. */
	vms: shape.optional(vmCountShape),
	/** The `recover` that its last attempt rests on; it goes on to the next one if Masakari did not take that. */
	recover: shape.optional(statementShape),
	acknowledged: shape.optional(statementShape),
	forgotten: shape.optional(statementShape),
});

/** KV `history/<time>-<host>`: a closed incident. */
export type ClosedIncident = shape.TypeOf<typeof closedIncidentShape>;
export const closedIncidentShape = shape.object({
	...incidentShape.properties,
	closed_at: shape.time,
	reason: shape.oneOf('returned', 'forgotten'),
	/** When the host was returned to service; absent while it gets no VMs, as far as we know. */
	served_at: shape.optional(shape.time),
	/** STARTED/ONLINE, best effort: only where the host returned and STOPPED was accepted. */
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
 * KV `history/<time>-<host>`: a host that was dead and that gates held until it came back. For people: no decision
 * rests on it. Times in wall ms.
 */
export type HeldOutage = shape.TypeOf<typeof heldOutageShape>;
export const heldOutageShape = shape.kvValue({
	name: shape.name,
	reason: shape.exactly('held'),
	/** By gate, why it held the host. */
	held: shape.recordOf(shape.text),
	fell_at: shape.time,
	closed_at: shape.time,
});

/** Whether we powered the host off, and owe Masakari a word on it. Not if its BMC says that it is on. */
export function isPoweredOff(incident: Incident | undefined): boolean {
	if (!incident?.fencing || incident.state === 'notified' || incident.forgotten) return false;
	return incident.fencing.offs > 0 && incident.fencing.power !== 'on';
}

/** Whose record this is. Its key is `TIME-HOST`, and counts where Masakari has another name for that host. */
export function hostOfRecord(key: string, { name }: Pick<Incident, 'name'>): string {
	const host = nameOfKey(key.slice(key.indexOf('Z-') + 2));
	return mayBeOneHost(host, hostOf(name)) ? host : hostOf(name);
}

/** The closed incidents of a host, by Consul's name for it or by Masakari's, and their keys. */
export function recordsOf(
	host: string,
	history: Readonly<Record<string, { readonly value: ClosedIncident }>>,
): (readonly [string, ClosedIncident])[] {
	return Object.entries(history).flatMap(([key, { value }]) =>
		[hostOfRecord(key, value), hostOf(value.name)].includes(host) ? [[key, value] as const] : [],
	);
}
