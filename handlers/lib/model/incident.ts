import * as is from '../shape.ts';
import { healthShape } from './health.ts';
import { hostOf, mayBeOneHost, nameOfKey } from './names.ts';

/** How one POST ended: KV keeps it so that any controller knows what may come next. */
export type Outcome = is.TypeOf<typeof outcomeShape>;
const outcomeShape = is.among(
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
const generatedTime = is.matching(
	'^\\d{4}-\\d\\d-\\d\\dT\\d\\d:\\d\\d:\\d\\dZ$',
	'a time such as 2024-01-31T09:30:00Z',
);

/** One POST of a notification; committed before it is written. */
export type Attempt = is.TypeOf<typeof attemptShape>;
const attemptShape = is.object({
	/** 0 while none has begun: the host is being fenced. */
	number: is.count,
	/** Controller that began it. */
	controller: is.name,
	/** `YYYY-MM-DDTHH:MM:SSZ`; the same in every attempt until a definite refusal. */
	generated_time: generatedTime,
	/** Wall time of the commit, ms since the epoch. */
	committed_at: is.time,
	/** Absent while nobody knows: the same as ambiguous. */
	outcome: is.optional(outcomeShape),
	/** Why it was not accepted: HTTP status and text, without secrets. */
	error: is.optional(is.text),
	/** Wall times (ms) of look-ups that found no row of ours. */
	look_ups: is.listOf(is.time),
});

/** How far the proof has come that the host is powered off; times in wall ms. */
export type Fencing = is.TypeOf<typeof fencingShape>;
const fencingShape = is.object({
	mode: is.among('verify', 'off'),
	/** How often agents were set to work; each time is committed before the first of them runs. */
	round: is.count,
	/** Controller of this round. */
	controller: is.name,
	/** Power-offs committed, and when the last was. */
	offs: is.count,
	off_at: is.optional(is.time),
	/** Readings of `off` in a row, each recent when the next came, and when the last was. */
	readings: is.count,
	read_at: is.optional(is.time),
	/** What its BMC last said; absent where it has said nothing since the last power-off. */
	power: is.optional(is.among('on', 'off')),
	/** What went wrong in a row, and the last of it: an agent, or power that is on and should not be. */
	failures: is.count,
	error: is.optional(is.text),
	/** Before that nobody begins a round: one is running, or the back-off is. */
	next_try: is.time,
	/** When the readings were first enough. */
	proven_at: is.optional(is.time),
	/** Why the power-off that we did proves nothing: only an operator's `recover` goes on. */
	doubt: is.optional(is.text),
});

/** What Nova was told of a host that is proven off; times in wall ms. */
export type NovaTold = is.TypeOf<typeof novaToldShape>;
const novaToldShape = is.object({
	/** When we first committed to tell it. */
	since: is.time,
	/** When it had the host down. */
	down_at: is.optional(is.time),
	/** Why it has not: what it said last. */
	error: is.optional(is.text),
	/** When it last heard from the host after that, by its own clock, and how often that moved on. */
	heard_at: is.optional(is.time),
	reports: is.optional(is.count),
});

/** How many of a dead host's VMs run again, as Nova has them; times in wall ms. */
export type VmCount = is.TypeOf<typeof vmCountShape>;
const vmCountShape = is.object({
	total: is.count,
	running: is.count,
	failed: is.count,
	/** The first that failed, each with Nova's reason. */
	why: is.listOf(is.text),
	/** When the first and the last of them were seen to run. */
	first_at: is.optional(is.time),
	last_at: is.optional(is.time),
});

/** Masakari's word on a notification; the last three are final. */
export type NotificationStatus = is.TypeOf<typeof statusShape>;
export const statusShape = is.among('new', 'running', 'error', 'finished', 'failed', 'ignored');

export const finalStatuses: readonly NotificationStatus[] = ['finished', 'failed', 'ignored'];

/** What a person said; the time is in ms since the epoch. */
export type Statement = is.TypeOf<typeof statementShape>;
export const statementShape = is.object({ who: is.name, why: is.text, at: is.time });

/** KV `hosts/<host>`: what has been committed to for one outage. */
export type Incident = is.TypeOf<typeof incidentShape>;
export const incidentShape = is.kvValue({
	/** The name Masakari is told: as Masakari spells it, which may be with more or less of its domain than in the key. */
	name: is.name,
	state: is.among('fencing', 'notifying', 'notified'),
	/** Health by network name when the incident began. */
	vector: is.recordOf(healthShape),
	/** Wall time (ms) at which the host fell, for the controller that reports it; for people. */
	fell_at: is.optional(is.time),
	/** When that controller last saw it before. */
	seen_at: is.optional(is.time),
	opened_at: is.time,
	/** Which outage it is of: by network, the catalog's index of its serfHealth. */
	outages: is.optional(is.recordOf(is.count)),
	/** Every `generated_time` a row of ours may carry, oldest first. */
	generated_times: is.listOf(generatedTime),
	/** The running or last attempt. */
	attempt: attemptShape,
	/** Wall time (ms) before which no new attempt begins. */
	next_try: is.time,
	/** Absent where the notification rests on the networks alone. */
	fencing: is.optional(fencingShape),
	/** Absent where Nova is told nothing: no power-off is proven, or it shall not be told. */
	nova: is.optional(novaToldShape),
	/** Wall time (ms) at which acceptance was learnt. */
	notified_at: is.optional(is.time),
	uuid: is.optional(is.name),
	masakari_status: is.optional(statusShape),
	/** Wall time (ms) at which that was learnt; for people. */
	status_at: is.optional(is.time),
	/** Absent where Nova does not say. */
	vms: is.optional(vmCountShape),
	/** The `recover` that its last attempt rests on; it goes on to the next one if Masakari did not take that. */
	recover: is.optional(statementShape),
	acknowledged: is.optional(statementShape),
	forgotten: is.optional(statementShape),
});

/** KV `history/<time>-<host>`: a closed incident. */
export type ClosedIncident = is.TypeOf<typeof closedIncidentShape>;
export const closedIncidentShape = is.object({
	...incidentShape.properties,
	closed_at: is.time,
	reason: is.among('returned', 'forgotten'),
	/** When the host was returned to service; absent while it gets no VMs, as far as we know. */
	served_at: is.optional(is.time),
	/** STARTED/ONLINE, best effort: only where the host returned and STOPPED was accepted. */
	started: is.optional(
		is.object({
			state: is.among('pending', 'accepted', 'refused'),
			generated_time: generatedTime,
			tries: is.count,
			error: is.optional(is.text),
		}),
	),
});

/**
 * KV `history/<time>-<host>`: a host that was dead and that gates held until it came back. For people: no decision
 * rests on it. Times in wall ms.
 */
export type HeldOutage = is.TypeOf<typeof heldOutageShape>;
export const heldOutageShape = is.kvValue({
	name: is.name,
	reason: is.exactly('held'),
	/** By gate, why it held the host. */
	held: is.recordOf(is.text),
	fell_at: is.time,
	closed_at: is.time,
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
