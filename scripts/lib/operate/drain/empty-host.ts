/** Migrates the VMs of one disabled host away, and then puts it into maintenance. */

import { InputError } from '#core/base/errors.ts';
import type { HostOverride } from '#core/model/kv.ts';
import { valueWith } from '#core/model/maintenances.ts';
import type { Migration, Vm } from '#core/model/openstack.ts';
import { readAllVms } from '#core/observe/nova.ts';
import { parseHostOverride } from '#core/schema/kv/stored.ts';
import { noteVmsInMaintenance } from '#core/vms/track/note-maintenances.ts';
import { ownersFor } from '../../cli/maintenance-owners.ts';
import { maintenanceKey, writePauseOrMaintenance } from '../../cli/operator.ts';
import { createOverride } from '../../cli/override-arguments.ts';
import { untilText } from '../../cli/tables.ts';
import {
	isMovable,
	isOpenRecord,
	isStopped,
	isUnconfirmedResize,
	smallestFirst,
} from './decide/moves.ts';
import { type ComputeHosts, schedulingObstaclesOf, sourceObstacleOf } from './decide/obstacles.ts';
import { noteMigration } from './drain-record.ts';
import {
	awaitMigrationsFrom,
	isStopping,
	type Migrator,
	migrate,
	outcomeText,
	type Source,
	stateText,
	stepText,
	vmText,
} from './migrate.ts';
import { askNova, patienceSeconds, patiently, readHostsPatiently } from './patience.ts';

export interface Order {
	/** All hosts of the command. */
	readonly hosts: readonly string[];
	readonly why: string;
	readonly durationMs: number | undefined;
}

/** Somebody may have enabled one of the hosts again, which could then get the VMs of the others. */
function obstacleOf(host: string, { hosts }: Order, all: ComputeHosts): string | null {
	const enabled = hosts.find((one) => all.byHost.get(one)?.service.isEnabled);
	return sourceObstacleOf(host, all) ?? (enabled ? `${enabled} was enabled in Nova again.` : null);
}

/** Tries each VM once, also those that arrive meanwhile. Returns the VMs that remain, or null if the run stops. */
async function migrateAll(source: Source, order: Order, migrator: Migrator) {
	const obstacleIn = (all: ComputeHosts) => {
		const [obstacle = null] = schedulingObstaclesOf(order.hosts, all);
		return obstacleOf(source.host, order, all) ?? obstacle;
	};
	const onRecord = (id: number) => noteMigration(source.host, id, migrator);
	for (const tried = new Set<string>(); ;) {
		await awaitMigrationsFrom(source, migrator);
		const vms = await askNova(migrator, (nova) => readAllVms(source.name, nova));
		if (isStopping(migrator)) return null;
		const due = smallestFirst(vms.filter((vm) => !tried.has(vm.id) && isMovable(vm)));
		if (due.length === 0) return vms;
		const total = tried.size + due.length;
		for (const vm of due) {
			const outcome = await migrate({ vm, source, to: null, obstacleIn, onRecord }, migrator);
			if (outcome?.kind === 'hindered') throw new InputError(outcome.why);
			if (!outcome) return null;
			tried.add(vm.id);
			migrator.print(`${source.host}: [${tried.size}/${total}] ${outcomeText(vm, outcome)}`);
		}
	}
}

/**
 * Returns the VMs that Nova had begun to move to the host before it was disabled, and those whose owner can
 * still revert a resize, which would start them on this host again.
 */
async function readArrivingVms({ name }: Source, migrator: Migrator): Promise<Vm[]> {
	const records = await askNova(migrator, (nova) => nova.readMigrations({ host: name }));
	const open = records.filter((record) =>
		record.to === name ? isOpenRecord(record) : isUnconfirmedResize(record),
	);
	const vms = await Promise.all(open.map(({ vm }) => askNova(migrator, (nova) => nova.readVm(vm))));
	const mayArrive = (vm: Vm) => vm.task || vm.host === name || vm.status === 'VERIFY_RESIZE';
	return vms.flatMap((vm) => (vm && mayArrive(vm) && !isStopped(vm) ? vm : []));
}

/**
 * Waits until the host's nova-compute has completed its migrations, and returns one that it has not. It does
 * that after the VM has left, and a reboot in between leaks the VM's allocation in Placement. An older record
 * is one that nobody will complete.
 */
async function awaitCleanUp({ name }: Source, migrator: Migrator) {
	const since = migrator.operator.clock.now() - patienceSeconds * 1000;
	const isUnfinished = (record: Migration) =>
		record.from === name &&
		record.type === 'live-migration' &&
		isOpenRecord(record) &&
		(record.updatedAt ?? 0) >= since;
	const read = () => askNova(migrator, (nova) => nova.readMigrations({ host: name }));
	const whyAgain = (records: readonly Migration[]) =>
		records.some(isUnfinished) ? `${name} is completing its last migration` : null;
	return (await patiently(migrator, read, whyAgain)).find(isUnfinished);
}

async function beginMaintenance({ host }: Source, order: Order, migrator: Migrator) {
	const { operator, call, print } = migrator;
	const all = await readHostsPatiently(migrator, (now) => obstacleOf(host, order, now));
	const [obstacle, { stored }] = [obstacleOf(host, order, all), all.world];
	if (obstacle) throw new InputError(obstacle);
	const override = createOverride(operator, call.env, order.why, order.durationMs);
	const { ofColleagues } = ownersFor(override.who, stored, operator);
	await patiently(migrator, () =>
		writePauseOrMaintenance<HostOverride>(
			operator,
			maintenanceKey(host),
			parseHostOverride,
			(before) => valueWith([override, ...ofColleagues(host, before)]),
		),
	);
	print(`${host}: in maintenance${untilText(override)}`);
	const service = all.byHost.get(host)?.service;
	// If this fails, the check `masakari` makes the note.
	if (service) await noteVmsInMaintenance([[host, service]], stored, operator).catch(() => {});
}

/**
 * Returns whether the host is now in maintenance. That comes last, because a host that fails in its
 * maintenance is not evacuated, so that any VM which is still there would stay down.
 */
export async function emptyHost(source: Source, order: Order, migrator: Migrator) {
	const { print } = migrator;
	const left = await migrateAll(source, order, migrator);
	if (!left) return false;
	for (const vm of left) {
		const step = isStopped(vm) ? '' : `.${stepText(vm, source)}`;
		print(`${source.host}: ${vmText(vm)} stays: ${stateText(vm)}${step}`);
	}
	if (!left.every(isStopped)) return false;
	const unfinished = await awaitCleanUp(source, migrator);
	if (unfinished) {
		print(
			`${source.host}: its nova-compute has not completed the migration of ${unfinished.vm}. See its log, and run this command again.`,
		);
		return false;
	}
	// The records are read before the VMs, so that a VM which arrives in between is in one of the two.
	const arriving = await readArrivingVms(source, migrator);
	const onHost = await askNova(migrator, (nova) => readAllVms(source.name, nova));
	const [late] = [...arriving, ...onHost.filter((vm) => !isStopped(vm))];
	if (late) {
		const why =
			late.status === 'VERIFY_RESIZE'
				? 'returns if its resize is reverted. Have that confirmed, and run'
				: 'is arriving or starting. Run';
		print(`${source.host}: ${vmText(late)} ${why} this command again.`);
		return false;
	}
	await beginMaintenance(source, order, migrator);
	return true;
}
