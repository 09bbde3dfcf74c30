/** How a host that is back gets VMs again: exactly what its recovery has done is undone, in an order that Nova takes. */

import { reasons } from '../../messages/reasons.ts';
import type { Baseline } from '../../model/annotations.ts';
import { type ClosedIncident, hostOfRecord, recordsOf } from '../../model/incident.ts';
import type { SegmentHost } from '../../model/openstack.ts';
import { timersMs } from '../../model/timers.ts';
import type { Stored } from '../../model/world.ts';
import { disabledByOperator } from './baseline.ts';
import type { ComputeService, Evacuation } from './compute-service.ts';

/** A host whose recovery is over, as Nova and Masakari have it. */
interface Returning {
	readonly host: SegmentHost;
	/** Absent if Nova is not asked. Null if it does not list the host, as while its cell is silent. */
	readonly service?: ComputeService | null;
	readonly before?: Baseline | undefined;
	readonly evacuations: readonly Evacuation[];
	/** When its incident was closed (wall ms); 0 if nobody knows. */
	readonly backAt: number;
	readonly now: number;
}

/** What is next. `wait`: it comes by itself. `refuse`: somebody has to do something first. */
export type ReturnStep =
	| { readonly kind: 'enable'; readonly service: ComputeService }
	| { readonly kind: 'end-maintenance' }
	| { readonly kind: 'done' }
	| { readonly kind: 'wait'; readonly why: string }
	| { readonly kind: 'refuse'; readonly why: string };

/** Evacuations whose old copies may still be on the host. */
const unfinished = ['accepted', 'pre-migrating', 'done'];

/** The next thing to do for a host that is back. Its next death is only reported once it is off maintenance. */
export function nextReturn(returning: Returning): ReturnStep {
	const { host, service, evacuations, before, backAt, now } = returning;
	if (service === null) return { kind: 'wait', why: reasons.computeUnlisted };
	if (service === undefined || (service.isEnabled && !service.isForcedDown)) {
		return host.on_maintenance ? { kind: 'end-maintenance' } : { kind: 'done' };
	}
	const disabled = disabledByOperator(service, before);
	if (disabled)
		return { kind: 'refuse', why: reasons.disabledByOthers(host.name, disabled.reason) };
	const { updatedAt } = service;
	const since = Math.max(backAt - timersMs.clockSkew, now - timersMs.returnHeartbeatAge);
	if (updatedAt === null || updatedAt < since) {
		return { kind: 'wait', why: reasons.computeSilent };
	}
	const copies = evacuations.filter(({ status }) => unfinished.includes(status)).length;
	if (copies === 0) return { kind: 'enable', service };
	return { kind: 'wait', why: reasons.oldCopies(copies) };
}

/** Whether a recovery has taken this host out of service, and nobody has put it back. */
const isOut = ({ reason, state, nova, served_at }: ClosedIncident): boolean =>
	reason === 'returned' && (state === 'notified' || nova !== undefined) && served_at === undefined;

/** The history record of a host's last outage, and its key. */
export function lastClosed(host: string, { history }: Pick<Stored, 'history'>) {
	const [last] = recordsOf(host, history).sort(([, a], [, b]) => b.closed_at - a.closed_at);
	return last ? { key: last[0], record: last[1] } : null;
}

/** Whether a host may return to service by itself. One that an operator has put on maintenance since may not. */
export function mayReturn(name: string, stored: Stored, now: number): boolean {
	const last = lastClosed(name, stored);
	const host = last ? hostOfRecord(last.key, last.record) : name;
	if (!last || !isOut(last.record) || stored.incidents[host]) return false;
	const quiet = now - last.record.closed_at;
	// Controllers have an opinion on every host that fell within the last minutes.
	const isCalm = Object.values(stored.views).every(({ value }) => value.hosts[host] === undefined);
	return isCalm && quiet >= timersMs.autoReturnDelay && quiet < timersMs.autoReturnDeadline;
}
