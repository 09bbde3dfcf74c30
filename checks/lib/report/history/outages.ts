/**
 * Describes the outages that KV has a record of, for `history` and `explain`. An `Outage` is part
 * of their `--json`, so other tools rely on its keys.
 */

import { holdsByCode } from '#core/codecs/holds.ts';
import { withLaterPowerOffs } from '#core/decide/fencing/early-return.ts';
import { failedAtMs, liveViews } from '#core/decide/host/state.ts';
import { describeHold } from '#core/messages/hold-causes.ts';
import { networksText, timeText } from '#core/messages/text.ts';
import { type HeldOutage, hostOfRecord, type WithheldRecovery } from '#core/model/history.ts';
import { type ClosedIncident, failureTimeMs } from '#core/model/incident.ts';
import type { Stored, World } from '#core/model/world.ts';
import { countIfAllMoved } from '#core/vms/decide/empty-hosts.ts';
import { hasMasakariWaitedNeedlessly } from '#core/vms/decide/problems.ts';
import { ongoingStageOf, recordedStageOf } from '#core/vms/decide/stage.ts';
import { masakariWaitAdvice } from '../../messages/evacuations.ts';
import { wasPoweredOff } from '../../messages/recovery-summary.ts';
import type { DowntimeRecord } from '../../model/downtime.ts';
import { currentOutageOf } from '../answers/outage.ts';
import { mayHaveStoppedVms } from '../downtime/periods.ts';
import { matchDowntime, type StoppedVms, stoppedVmsOf } from './stopped-vms.ts';
import {
	type CurrentHold,
	datedEvents,
	type OutageRecord,
	secondsBetween,
	shownHoldsOf,
	type Timeline,
	timelineOf,
	vmEventsOf,
} from './timeline.ts';

/** The reason of the holds of `fence --test`, by which it recognizes those of an interrupted test, too. */
export const fenceTestReason = 'hostmonitor fence --test';

const isHeldByTest = ({ holds }: Pick<HeldOutage, 'holds'>): boolean =>
	holds.some(({ text }) => text.includes(fenceTestReason));

type Records = Pick<World, 'stored' | 'settings' | 'now'>;

/**
 * What became of the recovery. `recovering` is the time before Masakari is notified.
 * `vms-stayed`: all VMs run, and some or all of them on the host itself, which is back. `unreported`:
 * no gate has held the host, and its grace period has not run out. `reported`: Masakari was notified, and
 * the incident has been deleted from the history. `cut-off`: the host ran, but lacked a network that its VMs need.
 */
export type OutageOutcome =
	| 'cut-off'
	| 'unreported'
	| 'reported'
	| 'held'
	| 'recovering'
	| 'not-notified'
	| 'evacuating'
	| 'evacuated'
	| 'vms-stayed'
	| 'disks-kept'
	| 'evacuation-failed'
	| 'evacuation-stalled';

/** One outage of one host. Times are ISO 8601 in UTC. */
export interface Outage {
	readonly host: string;
	readonly began_at: string;
	/** When the controllers recorded its end. Null while it lasts. */
	readonly ended_at: string | null;
	readonly end: ClosedIncident['reason'] | null;
	/** Until its end, or until now. */
	readonly duration_seconds: number;
	readonly outcome: OutageOutcome;
	/** The networks on which the host was down. Null for a held outage, whose record lacks them. */
	readonly networks: readonly string[] | null;
	/** The gates that held the host, each with its reason. */
	readonly held: Readonly<Record<string, string>>;
	/** Present if only `mode: observe` has kept it from being recovered. */
	readonly withheld?: WithheldRecovery;
	/** Present if the host went down during `fence --test`. */
	readonly test?: true;
	/** Whether the host was shut down, drained or in maintenance, and was not recovered. */
	readonly is_planned: boolean;
	/** Whether hostmonitor requested a power-off, and the host was then proven off, or it has sent one during the evacuation. */
	readonly powered_off: boolean;
	/** The operator who has run `recover --power-off`, if anybody has. */
	readonly power_off_by?: string;
	/** The id of the notification in Masakari. */
	readonly notification: string | null;
	/** Null if the host was not evacuated, or Nova did not provide the numbers. */
	readonly vms: {
		readonly total: number;
		readonly running: number;
		readonly failed: number;
		readonly why: readonly string[];
		/** How many of the `running` VMs are on the host itself. Absent if none is. */
		readonly stayed?: number;
		/** From the start of the outage until the last of the `running` VMs ran again, if all were moved. */
		readonly running_after_seconds: number | null;
	} | null;
	/** Null if its VMs were not recorded. */
	readonly stopped_vms: StoppedVms | null;
	/** Present if `evacuate_vms: auto` has made requests to Nova. `recovered` counts VMs. */
	readonly auto_evacuation?: { readonly requests: number; readonly recovered: number };
	/** `seconds` count from `began_at`, and so are negative for "last seen up". */
	readonly timeline: Timeline;
	/** How the next recovery could be faster. */
	readonly advice: string | null;
}

/** The outcome of an evacuation is Masakari's, also if somebody else has finished it. */
const outcomesOfEvacuated = {
	'after-notification': 'evacuated',
	'after-failure': 'evacuation-failed',
	'after-stall': 'evacuation-stalled',
	'by-others': 'evacuated',
	stayed: 'vms-stayed',
} as const;

function outcomeOf(host: string, record: OutageRecord, world: Records): OutageOutcome {
	const incident = 'attempt' in record ? record : undefined;
	const stage =
		'closed_at' in record
			? incident && recordedStageOf(host, incident, world)
			: ongoingStageOf(host, world);
	if (!stage) return 'held';
	if (incident?.keeps_disks && ['stayed', 'unprotected-left'].includes(stage.reason))
		return 'disks-kept';
	if (stage.kind === 'evacuated') return outcomesOfEvacuated[stage.reason];
	if (stage.kind === 'evacuation-failed') return `evacuation-${stage.reason}`;
	if (stage.kind === 'reported')
		return stage.reason === 'unprotected-left' ? 'evacuated' : 'evacuating';
	return 'closed_at' in record ? 'not-notified' : 'recovering';
}

const startOf = (record: OutageRecord): number =>
	'attempt' in record ? failureTimeMs(record) : record.failed_at;

const plannedGates: readonly string[] = ['maintenance', 'drained', 'leaving', 'overdue'];

/** Describes an outage of which KV has only the VMs, such as a crash with a quick reboot. */
function outageOfDowntime(downtime: DowntimeRecord, { now }: Records): Outage {
	const { host, at, back_at, closed_at, is_reported, is_planned = false } = downtime;
	const endedAt = back_at ?? closed_at;
	return {
		host,
		began_at: timeText(at),
		ended_at: endedAt === undefined ? null : timeText(endedAt),
		end: endedAt === undefined ? null : back_at === undefined ? 'forgotten' : 'returned',
		duration_seconds: secondsBetween(at, endedAt ?? now),
		outcome: is_reported ? 'reported' : 'unreported',
		networks: null,
		held: {},
		is_planned: is_planned && (downtime.planned_until ?? Infinity) >= (endedAt ?? now),
		powered_off: false,
		notification: null,
		vms: null,
		stopped_vms: stoppedVmsOf(downtime),
		timeline: datedEvents(at, [
			[at, 'Consul lost it'],
			[back_at, 'up again'],
			...vmEventsOf(downtime),
		]),
		advice: null,
	};
}

/** Describes the time in which a host ran without a network. That ends with its repair, maintenance or failure. */
function outageOfCutOff(record: DowntimeRecord, world: Records): Outage {
	const { at, closed_at, cut_off } = record;
	const networks = cut_off?.networks ?? [];
	return {
		...outageOfDowntime(record, world),
		end: closed_at === undefined ? null : 'returned',
		outcome: 'cut-off',
		networks,
		stopped_vms: null,
		timeline: datedEvents(at, [
			[at, `Consul lost it on ${networksText(networks)}`],
			[closed_at, 'no longer cut off in service'],
		]),
	};
}

function outageOf(
	host: string,
	record: OutageRecord,
	downtime: DowntimeRecord | undefined,
	world: Records,
): Outage {
	const incident = 'attempt' in record ? record : undefined;
	const closed = 'closed_at' in record ? record : undefined;
	const { vector, auto_evacuation: automatic } = incident ?? {};
	const vms = incident?.vms ?? (closed ? null : countIfAllMoved(host, world.stored));
	// The record of downtime has the date that the host's key has shown (`currentOutageOf`).
	const start = downtime?.at ?? startOf(record);
	const isHeldAsPlanned =
		'holds' in record && record.holds.some(({ gate }) => plannedGates.includes(gate));
	return {
		host,
		began_at: timeText(start),
		ended_at: closed ? timeText(closed.closed_at) : null,
		end: closed ? (closed.reason === 'forgotten' ? 'forgotten' : 'returned') : null,
		duration_seconds: secondsBetween(start, closed?.closed_at ?? world.now),
		outcome: outcomeOf(host, record, world),
		networks: vector ? Object.keys(vector).filter((network) => vector[network] === 'down') : null,
		held: 'holds' in record ? holdsByCode(shownHoldsOf(record)) : {},
		...('holds' in record && isHeldByTest(record) && { test: true }),
		...('holds' in record && record.withheld && { withheld: record.withheld }),
		// A host can also crash during its maintenance.
		is_planned:
			isHeldAsPlanned && !(downtime && !downtime.is_planned && mayHaveStoppedVms(downtime)),
		powered_off:
			!!incident && wasPoweredOff(withLaterPowerOffs(host, incident, world.stored)) === true,
		...(incident?.power_off_order && { power_off_by: incident.power_off_order.who }),
		notification: incident?.uuid ?? null,
		vms: vms
			? {
					total: vms.total,
					running: vms.running,
					failed: vms.failed,
					why: vms.why,
					...(vms.stayed && { stayed: vms.stayed }),
					running_after_seconds:
						vms.last_at === undefined || vms.stayed ? null : secondsBetween(start, vms.last_at),
				}
			: null,
		stopped_vms: downtime ? stoppedVmsOf(downtime) : null,
		...(!!automatic?.requests && {
			auto_evacuation: { requests: automatic.requests, recovered: automatic.recovered },
		}),
		timeline: datedEvents(start, [
			...timelineOf(record, start),
			...(vms ? [] : vmEventsOf(downtime)),
		]),
		advice: incident && hasMasakariWaitedNeedlessly(incident) ? masakariWaitAdvice : null,
	};
}

/** Returns the hosts without an incident that any live controller holds now. */
function currentHolds(stored: Stored): Map<string, CurrentHold> {
	const holds = new Map<string, CurrentHold>();
	for (const [, view] of liveViews({ stored })) {
		for (const [host, state] of view.hosts) {
			const isHeld =
				state.holds.length > 0 && failedAtMs(state) !== null && !stored.incidents[host];
			const outage = isHeld && currentOutageOf(host, stored);
			if (!outage) continue;
			const others = holds.get(host)?.holds ?? [];
			holds.set(host, { ...outage, holds: [...others, ...state.holds.map(describeHold)] });
		}
	}
	return holds;
}

/**
 * Returns each held outage once. Two controllers that see a host return at the same moment both
 * record that, and one that has not seen it yet still holds the host.
 */
function heldOutagesIn(stored: Stored): (readonly [string, HeldOutage | CurrentHold])[] {
	const recorded = new Map<string, HeldOutage[]>();
	for (const [key, { value }] of Object.entries(stored.heldOutages)) {
		const host = hostOfRecord(key, value);
		const others = recorded.get(host) ?? [];
		const isRepeated = others.some(
			({ failed_at, closed_at }) =>
				Math.max(failed_at, value.failed_at) < Math.min(closed_at, value.closed_at),
		);
		if (!isRepeated) recorded.set(host, [...others, value]);
	}
	const isOver = ([host, { failed_at }]: readonly [string, CurrentHold]) =>
		recorded.get(host)?.some(({ closed_at }) => closed_at > failed_at) &&
		Object.values(stored.snapshots).every(({ value }) => value.up[host] !== undefined);
	return [
		...[...currentHolds(stored)].filter((hold) => !isOver(hold)),
		...[...recorded].flatMap(([host, outages]) => outages.map((outage) => [host, outage] as const)),
	];
}

/** Returns all outages in KV, ongoing ones included. The one that began last comes first. */
export function outagesIn(world: Records, downtime: readonly DowntimeRecord[] = []): Outage[] {
	const { stored } = world;
	const { incidents, history } = stored;
	const records: (readonly [string, OutageRecord])[] = [
		...heldOutagesIn(stored),
		...Object.entries(incidents).map(([host, { value }]) => [host, value] as const),
		...Object.entries(history).map(
			([key, { value }]) => [hostOfRecord(key, value), value] as const,
		),
	];
	records.sort(([, a], [, b]) => startOf(b) - startOf(a));
	const spans = records.map(([host, record]) => {
		return {
			host,
			start: startOf(record),
			end: 'closed_at' in record ? record.closed_at : Infinity,
		};
	});
	const { matched, others } = matchDowntime(
		spans,
		downtime.filter(({ cut_off }) => !cut_off),
	);
	return [
		...records.map(([host, record], i) => outageOf(host, record, matched[i], world)),
		...others.map((record) => outageOfDowntime(record, world)),
		...downtime.flatMap((record) => (record.cut_off ? outageOfCutOff(record, world) : [])),
	].sort((a, b) => Date.parse(b.began_at) - Date.parse(a.began_at));
}

/** Whether the outage is planned work that is not known to have stopped a VM. */
export const isHarmlessWork = ({ is_planned, stopped_vms }: Outage): boolean =>
	is_planned && !stopped_vms?.total;
