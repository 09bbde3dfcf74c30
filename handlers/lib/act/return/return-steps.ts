/**
 * Decides how a recovered host that is back returns to service, so that it gets VMs again. Only the
 * changes of its recovery are undone. Its maintenance in Masakari is ended first, and then its
 * compute service is enabled. Either request can fail, and in the other order the host would get
 * VMs while Masakari ignores its failure.
 */

import { disabledByOperator } from '../../decide/host/disabled.ts';
import { isComputeAlive } from '../../decide/host/heartbeats.ts';
import { countOldCopies, vmsWithOpenRecord } from '../../decide/incident/evacuations.ts';
import {
	awaitsReturnToService,
	lastClosedIncident,
} from '../../decide/incident/return-to-service.ts';
import { reasons } from '../../messages/reasons.ts';
import { fixes } from '../../messages/text.ts';
import type { Baseline, Heartbeats } from '../../model/annotations.ts';
import { isDrainReason } from '../../model/drain.ts';
import { hostOfRecord } from '../../model/history.ts';
import type { ComputeService, Evacuation, SegmentHost, Vm } from '../../model/openstack.ts';
import { timersMs } from '../../model/timers.ts';
import { hasIdleGuest, runsInError, vmConditionOf } from '../../model/vm-condition.ts';
import type { Stored } from '../../model/world.ts';

/** What Nova and Masakari report of a host whose recovery is over. */
interface ReturningHost {
	readonly host: SegmentHost;
	/** Absent if Nova is not used. Null if Nova does not list the host, as when its cell is down. */
	readonly service?: ComputeService | null;
	/** The baseline: what Nova reported of the host before its recovery. */
	readonly before?: Baseline | undefined;
	/** The baseline is required but missing, so an operator may have disabled the host. */
	readonly lacksRequiredBaseline?: boolean;
	/** An operator has asked for the return. That also ends a drain which the host's failure has interrupted. */
	readonly isByOperator?: boolean;
	readonly evacuations: readonly Evacuation[];
	/** The VMs that Nova has on the host. They matter only if an evacuation is open. */
	readonly vmsOnHost?: readonly Vm[];
	readonly heartbeats?: Heartbeats | undefined;
}

/**
 * The next step. `wait`: the obstacle will clear by itself. `refuse`: an operator has to act first.
 */
export type ReturnStep =
	| { readonly kind: 'enable' | 'force-up'; readonly service: ComputeService }
	| { readonly kind: 'end-maintenance' }
	| { readonly kind: 'done' }
	| { readonly kind: 'wait'; readonly why: string }
	| { readonly kind: 'refuse'; readonly why: string; readonly remedy?: string };

/** Returns the VMs that have a guest on the host, which the next start of its nova-compute would remove. */
function endangeredVms({ evacuations, vmsOnHost = [] }: ReturningHost): Vm[] {
	const open = vmsWithOpenRecord(evacuations);
	const hasGuest = (vm: Vm) =>
		vmConditionOf(vm) === 'running' || runsInError(vm) || hasIdleGuest(vm);
	return vmsOnHost.filter((vm) => open.has(vm.id) && hasGuest(vm));
}

const drainFirst = (vms: readonly Vm[], host: SegmentHost): ReturnStep => ({
	kind: 'refuse',
	why: reasons.restartRemovesGuests(vms.map(({ name }) => name)),
	remedy: reasons.drainBeforeRestart(host),
});

/**
 * Returns the step while nova-compute has yet to complete records of evacuations, or else null. Only its
 * restart does that, so the VMs that the restart would cost their guests have to be migrated first.
 */
function cleanUpStep(returning: ReturningHost, service: ComputeService): ReturnStep | null {
	const { host, evacuations } = returning;
	const endangered = endangeredVms(returning);
	if (endangered.length === 0) {
		const count = countOldCopies(evacuations) || vmsWithOpenRecord(evacuations).size;
		return count > 0 ? { kind: 'wait', why: reasons.oldCopies(count) } : null;
	}
	if (!service.isForcedDown) return drainFirst(endangered, host);
	// Nova migrates no VM off a host that is forced down, and does not clear that flag beside an old copy.
	const ofOthers = evacuations.filter(({ vm }) => !endangered.some(({ id }) => id === vm));
	// A host that is enabled, as after a recovery that has kept its disks, would be in service without that flag.
	if (countOldCopies(ofOthers) === 0 && !service.isEnabled) return { kind: 'force-up', service };
	const why = reasons.restartRemovesGuests(endangered.map(({ name }) => name));
	return { kind: 'refuse', why, remedy: reasons.stopBeforeRestart };
}

/**
 * Returns the next step for a host that is back. Nothing is changed until both changes are
 * allowed. A host that already gets VMs leaves its maintenance in any case, because until then its
 * next failure cannot be reported.
 */
export function nextReturnStep(returning: ReturningHost): ReturnStep {
	const { host, service, evacuations, before, heartbeats } = returning;
	if (service === null) return { kind: 'wait', why: reasons.computeUnlisted };
	// A reserved host stays disabled, whoever has disabled it, or it would fill up with new VMs.
	const mayGetVms = service?.isEnabled || (host.reserved && !host.on_maintenance);
	if (service === undefined || (mayGetVms && !service.isForcedDown)) {
		if (host.on_maintenance) return { kind: 'end-maintenance' };
		const endangered = endangeredVms(returning);
		return endangered.length > 0 ? drainFirst(endangered, host) : { kind: 'done' };
	}
	const disabled = !host.reserved && disabledByOperator(service, before);
	const isDrained = !!disabled && isDrainReason(disabled.reason);
	const hasFailedSince = service.isForcedDown || !isDrainReason(service.disabledReason);
	if (disabled && !(isDrained && hasFailedSince && returning.isByOperator)) {
		const why = reasons.disabledByOthers(disabled.reason);
		if (isDrained) {
			const command = hasFailedSince ? fixes.return(host) : fixes.clearMaintenance(host);
			return { kind: 'refuse', why, remedy: `If the work is done, run: ${command}` };
		}
		const isUntouched = !host.on_maintenance && !service.isForcedDown && evacuations.length === 0;
		const remedy = isUntouched ? reasons.enableInNova(host) : reasons.enableByHand(host);
		return { kind: 'refuse', why, remedy };
	}
	if (returning.lacksRequiredBaseline && !service.isEnabled && !host.reserved)
		return { kind: 'refuse', why: reasons.baselineUnknown };
	if (!isComputeAlive(service, heartbeats))
		return { kind: 'wait', why: reasons.noComputeHeartbeat };
	const cleanUp = cleanUpStep(returning, service);
	if (cleanUp) return cleanUp;
	if (host.on_maintenance) return { kind: 'end-maintenance' };
	return { kind: host.reserved ? 'force-up' : 'enable', service };
}

/**
 * Whether a recovered host has left its maintenance in Masakari, and its return to service is not
 * recorded. Either the return was interrupted before Nova, or an operator did it by hand.
 */
export function mayBePartlyReturned(
	{ name, on_maintenance }: SegmentHost,
	stored: Stored,
): boolean {
	const record = lastClosedIncident(name.toLowerCase(), stored)?.record;
	return !on_maintenance && record?.state === 'notified' && awaitsReturnToService(record);
}

/**
 * Whether a host may return to service automatically. It may not if it was returned once already,
 * because then its current maintenance was set by an operator.
 */
export function mayAutoReturn(name: string, stored: Stored, now: number): boolean {
	const lastClosed = lastClosedIncident(name, stored);
	const host = lastClosed ? hostOfRecord(lastClosed.key, lastClosed.record) : name;
	if (!lastClosed || !awaitsReturnToService(lastClosed.record) || stored.incidents[host])
		return false;
	const backForMs = now - lastClosed.record.closed_at;
	// A view has a state for every host that failed within the last minutes.
	const hasNoRecentFailure = Object.values(stored.views).every(
		({ value }) => value.hosts.get(host) === undefined,
	);
	return (
		hasNoRecentFailure &&
		backForMs >= timersMs.autoReturnDelay &&
		backForMs < timersMs.autoReturnDeadline
	);
}
