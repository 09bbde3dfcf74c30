/**
 * The records of hosts that run, but lack a network by which their VMs are reached. Those VMs never stop, so
 * no list of VMs has them. Nova is asked for them when a record begins and ends, and every few minutes.
 */

import type { EpochMs } from '#core/base/time.ts';
import { isEvacuated } from '#core/decide/host/out-of-service.ts';
import type { Plan } from '#core/decide/plan.ts';
import { hasArrived, hasMoveFailed } from '#core/model/migration.ts';
import type { Migration, Vm } from '#core/model/openstack.ts';
import { isRedundantPath } from '#core/model/storage-paths.ts';
import { wasRunning } from '#core/model/vm-condition.ts';
import type { DowntimeEnd, DowntimeRecord, DowntimeRecords } from '../../model/downtime.ts';
import { networkWithoutVms } from '../../model/networks.ts';
import { isEmptyInMaintenance } from '../answers/outage.ts';
import { minLossSeconds } from '../findings/hosts/lost-networks.ts';
import { type PlannedWork, plannedEndOf } from './planned.ts';
import { nameOfCutOffRecord } from './record-names.ts';

const listingIntervalMs = 300_000;

/** Counts the intervals in each of which the VMs of a cut-off host are listed once. */
export const listingRoundOf = (at: EpochMs): number => Math.floor(at / listingIntervalMs);

export type CutOffHosts = ReadonlyMap<
	string,
	{ since: EpochMs; networks: string[]; isPlanned: boolean }
>;

/** Returns the hosts with VMs that have lacked such a network for longer than a boot takes. */
export function cutOffHostsOf(plan: Plan): CutOffHosts {
	const { now, uptime, settings, snapshots } = plan.world;
	const found = [...plan.hosts.values()].flatMap((facts) => {
		const { host, vector, verdict, incident, maintenance } = facts;
		// A failed host has its own record, also while it boots and its verdict is open.
		const hasFailed = verdict === 'recovery' || plan.view.hosts.get(host)?.status.kind === 'failed';
		const isEmpty = isEvacuated(host, plan.world.stored) || isEmptyInMaintenance(facts, plan.world);
		if (hasFailed || incident || isEmpty) return [];
		// The view keeps the time of a loss while its network cannot be read. An agent that has left, as
		// for a reboot, shows no lost link.
		const losses = Object.entries(plan.view.hosts.get(host)?.runsWithout ?? {}).filter(
			([network]) =>
				(vector[network] === 'down' || vector[network] === 'unknown') &&
				snapshots[network]?.left[host] === undefined,
		);
		const lost = losses.map(([network]) => network);
		const harmful = losses.filter(
			([network, since]) =>
				uptime - since >= minLossSeconds &&
				network !== networkWithoutVms(settings) &&
				!isRedundantPath(network, lost, settings.storagePaths),
		);
		if (harmful.length === 0) return [];
		const since = Math.round(now - (uptime - Math.min(...harmful.map(([, at]) => at))) * 1000);
		const isPlanned = !!maintenance && !('said' in maintenance && maintenance.said.at > since);
		return [[host, { since, networks: harmful.map(([network]) => network), isPlanned }] as const];
	});
	return new Map(found);
}

/** Returns the records that begin, go on or end now, by their names. */
export function currentCutOffRecords(
	records: DowntimeRecords,
	hosts: CutOffHosts,
	world: PlannedWork,
) {
	const current = new Map<string, DowntimeRecord>();
	const [open, lastEnds] = [new Set<string>(), new Map<string, EpochMs>()];
	for (const [name, record] of records) {
		const { host, cut_off, closed_at, back_at } = record;
		const endedAt = cut_off ? closed_at : back_at;
		if (endedAt !== undefined) lastEnds.set(host, Math.max(endedAt, lastEnds.get(host) ?? 0));
		else if (cut_off) {
			open.add(host);
			const { planned_until, ...rest } = record;
			const planned = record.is_planned && plannedEndOf(record, record, world);
			current.set(name, { ...rest, ...planned, ...(!hosts.has(host) && { closed_at: world.now }) });
		}
	}
	for (const [host, { since, networks, isPlanned }] of hosts) {
		if (open.has(host)) continue;
		// No minute counts twice if a reboot or another controller has ended a record of the same loss.
		const at = Math.max(since, lastEnds.get(host) ?? 0);
		const planned = isPlanned && {
			is_planned: true,
			...plannedEndOf({ host, at }, undefined, world),
		};
		const flags = { is_doubtful: true, is_incomplete: true, ...planned };
		const record = { version: 1, host, at, cut_off: { networks }, ...flags, vms: [] } as const;
		current.set(nameOfCutOffRecord(host, at), record);
	}
	return current;
}

export const isListingDue = ({ cut_off, closed_at }: DowntimeRecord, now: EpochMs): boolean =>
	closed_at !== undefined || listingRoundOf(cut_off?.listed_at ?? 0) !== listingRoundOf(now);

/** What Nova has of the host with this `name`. The records of moves are newest first. */
export interface HostListing {
	readonly name: string;
	readonly vms: readonly Vm[];
	readonly moves: readonly Migration[];
}

/** Adds the VMs that run on the host, and ends the others. Nova's records date those that were moved. */
export function withListing(
	record: DowntimeRecord,
	{ name: host, vms, moves }: HostListing,
	now: EpochMs,
): DowntimeRecord {
	const { is_incomplete, cut_off, ...rest } = record;
	const since = cut_off?.listed_at ?? record.at;
	const inInterval = (at = now) => Math.min(now, Math.max(since, at));
	const lastMoveOf = (id: string, end: 'from' | 'to') =>
		moves.find(
			(one) =>
				one.vm === id && one[end] === host && hasArrived(one) && (one.updatedAt ?? 0) >= record.at,
		);
	const onHost = new Map(vms.map((vm) => [vm.id, vm]));
	const endOf = (id: string): DowntimeEnd | undefined => {
		const [vm, move] = [onHost.get(id), lastMoveOf(id, 'from')];
		if (vm)
			return wasRunning(vm)
				? undefined
				: { state: 'stopped-by-owner', at: inInterval(vm.updatedAt) };
		// Nova stores a VM's new host before it ends the record.
		const newest = moves.find((one) => one.vm === id);
		const isLeaving = newest?.from === host && !hasArrived(newest) && !hasMoveFailed(newest);
		if (!move?.to) return isLeaving ? undefined : { state: 'deleted', at: now };
		return { state: 'running', at: inInterval(move.updatedAt), on: move.to };
	};
	const known = record.vms.map((vm) => {
		const end = vm.end ?? endOf(vm.id);
		return { ...vm, ...(end && { end }) };
	});
	const further = vms
		.filter((vm) => wasRunning(vm) && !known.some(({ id, end }) => id === vm.id && !end))
		.map(({ id, name, project, arrivedAt = 0, updatedAt }) => {
			const cameAt = Math.max(arrivedAt, lastMoveOf(id, 'to')?.updatedAt ?? 0);
			// A VM that an earlier listing lacks, and that has not come since, was started on the host.
			const at = inInterval(is_incomplete || cameAt >= since ? cameAt : updatedAt);
			return { id, name, ...(project && { project }), ...(at > record.at && { down_at: at }) };
		});
	const networks = cut_off?.networks ?? [];
	return { ...rest, cut_off: { networks, listed_at: now }, vms: [...known, ...further] };
}
