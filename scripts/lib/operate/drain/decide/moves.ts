/** Decides by Nova's VMs and records which VMs are migrated, and what has become of a migration. */

import type { EpochMs } from '#core/base/time.ts';
import type { DrainRecord } from '#core/model/annotations.ts';
import { moveBackWindowMs } from '#core/model/drain.ts';
import { hasArrived, hasMoveFailed, hasNotBegun, isRolledBack } from '#core/model/migration.ts';
import type { Migration, Vm } from '#core/model/openstack.ts';
import { runsInError } from '#core/model/vm-condition.ts';

/** Nova migrates only these live. */
export const hasMovableStatus = ({ status }: Pick<Vm, 'status'>): boolean =>
	status === 'ACTIVE' || status === 'PAUSED';

export const isMovable = (vm: Vm): boolean => hasMovableStatus(vm) && !vm.task;

export const isMigratingLive = ({ task }: Vm): boolean => task === 'migrating';

/** Whether work on its host cannot harm the VM. A suspended one may not resume after an upgrade. */
export const isStopped = ({ status, task }: Vm): boolean => status === 'SHUTOFF' && !task;

/** Small VMs move fastest, so most customers are served soonest. */
export const smallestFirst = (vms: readonly Vm[]): Vm[] =>
	vms.toSorted((a, b) => (a.memoryMb ?? 0) - (b.memoryMb ?? 0));

const hasSucceeded = (record: Migration) => hasArrived(record) || record.status === 'reverted';

/** A record whose host has died stays open for ever, so it counts only while its VM has a task. */
export const isOpenRecord = (record: Migration): boolean =>
	!hasMoveFailed(record) && !hasSucceeded(record);

/** Until its owner confirms a resize or a cold migration, the source keeps the VM's files for a revert. */
export const isUnconfirmedResize = (record: Migration): boolean =>
	(record.type === 'resize' || record.type === 'migration') &&
	(record.status === 'finished' || isOpenRecord(record));

/**
 * - `waiting`: no memory is being copied, and the guest runs on the source. If that lasts, Nova has lost the
 *   migration, as after a restart of nova-conductor or RabbitMQ.
 * - `contradictory`: the VM and its record disagree. Nova stores them one after the other, so that is normal
 *   for a moment. If it lasts, the migration is `unsafe`.
 * - `unsafe`: the guest may run on either host.
 */
export type MigrationState =
	'under-way' | 'moved' | 'failed' | 'waiting' | 'contradictory' | 'unsafe';

/** A source stores its progress every few seconds, so nobody works on a record that is this old. */
const abandonedAfterMs = 3_600_000;

/** `record` is that of this migration, if Nova has written it yet. */
export function migrationStateOf(
	vm: Vm,
	source: string,
	record: Migration | undefined,
	now: EpochMs,
): MigrationState {
	const isUndone = !!record && isRolledBack(record) && vm.host === source;
	// Some releases set `ERROR` after every rollback (see `errorRepairText`), which has harmed no guest.
	if (isUndone && runsInError(vm)) return 'failed';
	if (vm.status === 'ERROR') return 'unsafe';
	if (isMigratingLive(vm)) {
		if (!record || hasNotBegun(record) || isUndone) return 'waiting';
		if (!isOpenRecord(record)) return 'contradictory';
		return now - (record.updatedAt ?? now) > abandonedAfterMs ? 'waiting' : 'under-way';
	}
	if (vm.host !== source) return vm.task ? 'under-way' : 'moved';
	if (vm.power === 'no-guest') return 'unsafe';
	return !record || hasMoveFailed(record) ? 'failed' : 'contradictory';
}

/**
 * Returns the evacuations of the host's last outage. Its nova-compute completes their records when it starts
 * again, so a record that was completed before the newest one began is of an earlier outage.
 */
function ofLastOutage(evacuations: readonly Migration[]): Migration[] {
	const beganAt = evacuations[0]?.createdAt ?? 0;
	return evacuations.filter(
		({ status, updatedAt = 0 }) => status === 'done' || updatedAt >= beganAt,
	);
}

/**
 * Returns the records by which the host's last drain or evacuation has moved its VMs, unless that evacuation has ended
 * before `since`. A drain that a failure has interrupted counts along with the evacuation. `records` are the host's, newest first.
 */
export function lastDeparturesFrom(
	host: string,
	records: readonly Migration[],
	drain: DrainRecord | undefined,
	since: EpochMs,
): Migration[] {
	const { after_record = 0, records: own = [], at = 0, ended_at } = drain ?? {};
	// The source may never complete the record of a VM that has moved.
	const departures = records.filter(
		(one) => one.from === host && one.id > after_record && !hasMoveFailed(one),
	);
	const evacuations = departures.filter((one) => one.type === 'evacuation' && hasArrived(one));
	const [evacuated, [newest]] = [ofLastOutage(evacuations), evacuations];
	if (newest && (newest.updatedAt ?? 0) < since) return [];
	const isInterrupted =
		ended_at === undefined &&
		evacuated.length === evacuations.length &&
		(newest?.createdAt ?? 0) - at < moveBackWindowMs;
	const drained = !newest || isInterrupted ? departures.filter(({ id }) => own.includes(id)) : [];
	return [...new Map([...evacuated, ...drained].toReversed().map((one) => [one.vm, one])).values()];
}

/** Whether anybody has moved the VM after this departure. `records` are the VM's. */
export const wasMovedSince = (departure: Migration, vm: Vm, records: readonly Migration[]) =>
	vm.host !== departure.to || records.some((one) => one.id > departure.id && hasSucceeded(one));

/**
 * Whether the VM's last move has only undone an earlier one. The host that it has left had then just held it
 * for another host, as in a patch run. `records` are the VM's, newest first.
 */
export function isBackAtOrigin(records: readonly Migration[]): boolean {
	const standing: Migration[] = [];
	let isUndoing = false;
	for (const move of records.filter(hasSucceeded).toReversed()) {
		if (move.status === 'reverted') continue;
		isUndoing = standing.at(-1)?.from === move.to;
		if (isUndoing) standing.pop();
		else standing.push(move);
	}
	return isUndoing;
}
