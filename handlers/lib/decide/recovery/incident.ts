import { hostOf, mayBeOneHost, nameOfKey } from '../names.ts';
import type { Vector } from '../networks/health.ts';

/** How one POST ended: KV keeps it so that any controller knows what may come next. */
export type Outcome =
	/** Masakari took it, or a look-up found our row. */
	| 'accepted'
	/** Masakari said no, and no row of ours exists. */
	| 'refused'
	/** Nothing was written to the connection. */
	| 'unsent'
	/** Written, and no answer that proves anything: look up before anything else. */
	| 'ambiguous';

/** One POST of a notification; committed before it is written. */
export interface Attempt {
	/** 0 while none has begun: the host is being fenced. */
	readonly number: number;
	/** Controller that began it. */
	readonly controller: string;
	/** `YYYY-MM-DDTHH:MM:SSZ`; the same in every attempt until a definite refusal. */
	readonly generated_time: string;
	/** Wall time of the commit, ms since the epoch. */
	readonly committed_at: number;
	/** Absent while nobody knows: the same as ambiguous. */
	readonly outcome?: Outcome;
	/** Why it was not accepted: HTTP status and text, without secrets. */
	readonly error?: string;
	/** Wall times (ms) of look-ups that found no row of ours. */
	readonly look_ups: readonly number[];
}

/** How far the proof has come that the host is powered off; times in wall ms. */
export interface Fencing {
	readonly mode: 'verify' | 'off';
	/** How often agents were set to work; each time is committed before the first of them runs. */
	readonly round: number;
	/** Controller of this round. */
	readonly controller: string;
	/** Power-offs committed, and when the last was. */
	readonly offs: number;
	readonly off_at?: number;
	/** Readings of `off` in a row, each recent when the next came, and when the last was. */
	readonly readings: number;
	readonly read_at?: number;
	/** What its BMC last said; absent where it has said nothing since the last power-off. */
	readonly power?: 'on' | 'off';
	/** What went wrong in a row, and the last of it: an agent, or power that is on and should not be. */
	readonly failures: number;
	readonly error?: string;
	/** Before that nobody begins a round: one is running, or the back-off is. */
	readonly next_try: number;
	/** When the readings were first enough. */
	readonly proven_at?: number;
	/** Why the power-off that we did proves nothing: only an operator's `recover` goes on. */
	readonly doubt?: string;
}

/** What Nova was told of a host that is proven off; times in wall ms. */
export interface NovaTold {
	/** When we first committed to tell it. */
	readonly since: number;
	/** When it had the host down. */
	readonly down_at?: number;
	/** Why it has not: what it said last. */
	readonly error?: string;
	/** When it last heard from the host after that, by its own clock, and how often that moved on. */
	readonly heard_at?: number;
	readonly reports?: number;
}

/** How many of a dead host's VMs run again, as Nova has them; times in wall ms. */
export interface VmCount {
	readonly total: number;
	readonly running: number;
	readonly failed: number;
	/** The first that failed, each with Nova's reason. */
	readonly why: readonly string[];
	/** When the first and the last of them were seen to run. */
	readonly first_at?: number;
	readonly last_at?: number;
}

type IncidentState = 'fencing' | 'notifying' | 'notified';

/** Masakari's word on a notification; the last three are final. */
export type NotificationStatus = 'new' | 'running' | 'error' | 'finished' | 'failed' | 'ignored';

export const finalStatuses: readonly NotificationStatus[] = ['finished', 'failed', 'ignored'];

/** What a person said; the time is in ms since the epoch. */
export interface Statement {
	readonly who: string;
	readonly why: string;
	readonly at: number;
}

/** KV `hosts/<host>`: what has been committed to for one outage. */
export interface Incident {
	readonly version: 1;
	/** The name Masakari is told: as Masakari spells it, which may be with more or less of its domain than in the key. */
	readonly name: string;
	readonly state: IncidentState;
	/** Health by network name when the incident began. */
	readonly vector: Vector;
	/** Wall time (ms) at which the host fell, for the controller that reports it; for people. */
	readonly fell_at?: number;
	/** When that controller last saw it before. */
	readonly seen_at?: number;
	readonly opened_at: number;
	/** Which outage it is of: by network, the catalog's index of its serfHealth. */
	readonly outages?: Readonly<Record<string, number>>;
	/** Every `generated_time` a row of ours may carry, oldest first. */
	readonly generated_times: readonly string[];
	/** The running or last attempt. */
	readonly attempt: Attempt;
	/** Wall time (ms) before which no new attempt begins. */
	readonly next_try: number;
	/** Absent where the notification rests on the networks alone. */
	readonly fencing?: Fencing;
	/** Absent where Nova is told nothing: no power-off is proven, or it shall not be told. */
	readonly nova?: NovaTold;
	/** Wall time (ms) at which acceptance was learnt. */
	readonly notified_at?: number;
	readonly uuid?: string;
	readonly masakari_status?: NotificationStatus;
	/** Wall time (ms) at which that was learnt; for people. */
	readonly status_at?: number;
	/** Absent where Nova does not say. */
	readonly vms?: VmCount;
	/** The `recover` that its last attempt rests on; it goes on to the next one if Masakari did not take that. */
	readonly recover?: Statement;
	readonly acknowledged?: Statement;
	readonly forgotten?: Statement;
}

/** KV `history/<time>-<host>`: a closed incident. */
export interface ClosedIncident extends Incident {
	readonly closed_at: number;
	readonly reason: 'returned' | 'forgotten';
	/** When the host was returned to service; absent while it gets no VMs, as far as we know. */
	readonly served_at?: number;
	/** STARTED/ONLINE, best effort: only where the host returned and STOPPED was accepted. */
	readonly started?: {
		readonly state: 'pending' | 'accepted' | 'refused';
		readonly generated_time: string;
		readonly tries: number;
		readonly error?: string;
	};
}

/**
 * KV `history/<time>-<host>`: a host that was dead and that gates held until it came back. For people: no decision
 * rests on it. Times in wall ms.
 */
export interface HeldOutage {
	readonly version: 1;
	readonly name: string;
	readonly reason: 'held';
	/** By gate, why it held the host. */
	readonly held: Readonly<Record<string, string>>;
	readonly fell_at: number;
	readonly closed_at: number;
}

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
