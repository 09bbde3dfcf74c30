/** Makes the timeline of one outage from its records in KV. */

import { countText, healthText, timeText, vmRecoveryText } from '#core/messages/text.ts';
import type { HeldOutage } from '#core/model/history.ts';
import { codeOfGate } from '#core/model/hold.ts';
import {
	type ClosedIncident,
	type CommandRecord,
	type Incident,
	proofSourceOf,
} from '#core/model/incident.ts';
import { inDisplayOrder } from '#core/model/names.ts';
import { proofTexts } from '../../messages/evacuations.ts';
import { withheldText } from '../../messages/held-host.ts';
import type { DowntimeRecord } from '../../model/downtime.ts';
import { stoppedVmsOf } from './stopped-vms.ts';

/** A host that gates hold now. It has no record yet, and is only in the controllers' views. */
export type CurrentHold = Pick<HeldOutage, 'holds' | 'failed_at' | 'withheld'>;

export type OutageRecord = Incident | ClosedIncident | HeldOutage | CurrentHold;

export type Timeline = readonly {
	readonly at: string;
	readonly seconds: number;
	readonly text: string;
}[];

type TimelineEvent = readonly [at: number | undefined, text: string];

/** Beside another hold, the other controllers usually vote no because of that same hold. */
export function shownHoldsOf({ holds }: CurrentHold): CurrentHold['holds'] {
	const others = holds.filter(({ gate }) => gate !== 'outvoted');
	return others.length > 0 ? others : holds;
}

const operatorCommandEvent = (
	action: string,
	statement: CommandRecord | undefined,
): TimelineEvent => [
	statement?.at,
	`${action} by ${statement?.who}${statement?.why ? `: ${statement.why}` : ''}`,
];

function proofText(record: Incident): string {
	const proof = proofSourceOf(record) ?? 'bmc';
	if (proof === 'bmc') return 'confirmed to be off by its BMC';
	if (proof === 'operator') return 'declared to be off by the operator';
	return `proof that its VMs cannot write: ${proofTexts[proof]}`;
}

function autoEvacuationEvents({ auto_evacuation: done }: Incident): TimelineEvent[] {
	if (!done?.requests) return [];
	const { requests, recovered, error, first_request_at, last_request_at } = done;
	const result = `${countText(recovered, 'VM')} brought back${error ? `, last error: ${error}` : ''}`;
	return [
		[requests > 1 ? first_request_at : undefined, 'evacuate_vms: first request to Nova'],
		[last_request_at, `evacuate_vms: ${countText(requests, 'request')} to Nova in all, ${result}`],
	];
}

/**
 * Returns the events of one outage that its KV record contains. Times are wall-clock milliseconds,
 * and undefined for events that did not happen.
 */
export function timelineOf(record: OutageRecord, start: number): TimelineEvent[] {
	if (!('attempt' in record)) {
		const { withheld } = record;
		const byCode = new Map(shownHoldsOf(record).map(({ gate, text }) => [codeOfGate(gate), text]));
		const gatesThatHeld = [...byCode].map(([gate, why]) => `${why} [held-by-${gate}]`);
		return [
			[start, `failed, and not reported: ${gatesThatHeld.join('; ')}`],
			[
				withheld && record.failed_at + withheld.after_seconds * 1000,
				withheld ? withheldText(withheld) : '',
			],
			['closed_at' in record ? record.closed_at : undefined, 'up again'],
		];
	}
	const { fencing, nova, vms, attempt, uuid } = record;
	const closed = 'closed_at' in record ? record : undefined;
	const attemptText = attempt.number > 1 ? `, attempt ${attempt.number}` : '';
	const lastAttemptAt = attempt.number > 0 ? attempt.committed_at : undefined;
	// A power-off takes the other networks down later.
	const lost = Object.keys(record.outages ?? {}).filter(
		(network) => record.vector[network] !== 'up',
	);
	return [
		[record.last_seen_at, 'last seen up'],
		[
			start < record.opened_at ? start : record.failed_at,
			lost.length > 0 ? `down on ${inDisplayOrder(lost).join(', ')}` : 'down',
		],
		[record.opened_at, `failure confirmed: ${healthText(record.vector)}`],
		operatorCommandEvent('power-off ordered', record.power_off_order),
		operatorCommandEvent(
			'recovery requested',
			record.recover?.at === record.power_off_order?.at ? undefined : record.recover,
		),
		// The force-down step starts only after a proof of power-off, so its start dates an earlier
		// proof. The time of that proof is otherwise lost, because an expired proof is replaced by a
		// new power-off.
		[
			nova && nova.since < (fencing?.off_at ?? 0) ? nova.since : undefined,
			'found to be powered off',
		],
		[fencing?.off_at, 'power-off requested'],
		[fencing?.proven_at, proofText(record)],
		[nova?.down_at, 'forced down in Nova'],
		record.notified_at === undefined
			? [
					lastAttemptAt,
					`notification not accepted by Masakari${attemptText}: ${attempt.error ?? 'no answer'}`,
				]
			: [
					record.notified_at,
					`notification accepted by Masakari${attemptText} (${uuid})${record.keeps_disks ? ', which moves no VM, to keep local disks' : ''}`,
				],
		[vms?.first_at, 'the first VM is ACTIVE in Nova'],
		// That time is of the last move, and the VMs that stayed ran only later.
		[vms?.last_at, vms ? vmRecoveryText({ ...vms, running: vms.running - (vms.stayed ?? 0) }) : ''],
		[
			record.keeps_disks ? undefined : record.status_at,
			`evacuation status: ${record.masakari_status}`,
		],
		...autoEvacuationEvents(record),
		operatorCommandEvent('acknowledged', record.acknowledged),
		operatorCommandEvent('forgotten', record.forgotten),
		[closed?.closed_at, closed?.reason === 'returned' ? 'up again' : 'incident closed'],
		[closed?.served_at, 'returned to service'],
	];
}

/** Never negative, although the clocks of two controllers may differ. */
export const secondsBetween = (from: number, to: number) =>
	Math.max(0, Math.round((to - from) / 1000));

/** Returns the events of the VMs of a host that was not evacuated. An incident has its own. */
export function vmEventsOf(downtime: DowntimeRecord | undefined): TimelineEvent[] {
	const vms = downtime && stoppedVmsOf(downtime);
	if (!vms || vms.running_after_seconds === null || vms.doubtful === vms.total) return [];
	const text = `${vms.running} of ${countText(vms.total, 'VM')} running again`;
	return [[downtime.at + vms.running_after_seconds * 1000, text]];
}

export const datedEvents = (start: number, events: readonly TimelineEvent[]): Timeline =>
	events
		.flatMap(([at, text]) => (at === undefined ? [] : [{ at, text }]))
		.sort((a, b) => a.at - b.at)
		.map(({ at, text }) => ({
			at: timeText(at),
			seconds: at < start ? 0 - secondsBetween(at, start) : secondsBetween(start, at),
			text,
		}));
