/** Migrates the VMs of one disabled host away, and then puts it into maintenance. */

import { InputError } from '#core/base/errors.ts';
import type { HostOverride } from '#core/model/kv.ts';
import { valueWith } from '#core/model/maintenances.ts';
import type { Vm } from '#core/model/openstack.ts';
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
import {
	awaitMigrationsFrom,
	errorRepairText,
	isStopping,
	type Migrator,
	migrate,
	outcomeText,
	type Source,
	stateText,
	vmText,
} from './migrate.ts';
import { answerOf, readComputeHosts } from './read-hosts.ts';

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
		const found = obstacleOf(source.host, order, all) ?? obstacle;
		if (found) migrator.stops.add(found);
		return found;
	};
	for (const tried = new Set<string>(); ;) {
		await awaitMigrationsFrom(source, migrator);
		const vms = answerOf(await readAllVms(source.name, migrator.nova));
		if (isStopping(migrator)) return null;
		const untried = vms.filter(({ id }) => !tried.has(id));
		const due = smallestFirst(untried.filter(isMovable));
		if (due.length === 0) return { remaining: vms, untried };
		const total = tried.size + due.length;
		for (const vm of due) {
			const outcome = await migrate({ vm, source, to: null, obstacleIn }, migrator);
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
async function readArrivingVms({ name }: Source, { nova }: Migrator): Promise<Vm[]> {
	const records = answerOf(await nova.readMigrations({ host: name }));
	const open = records.filter((record) =>
		record.to === name ? isOpenRecord(record) : isUnconfirmedResize(record),
	);
	const vms = await Promise.all(open.map(async ({ vm }) => answerOf(await nova.readVm(vm))));
	const mayArrive = (vm: Vm) => vm.task || vm.host === name || vm.status === 'VERIFY_RESIZE';
	return vms.flatMap((vm) => (vm && mayArrive(vm) && !isStopped(vm) ? vm : []));
}

async function beginMaintenance({ host }: Source, order: Order, migrator: Migrator) {
	const { operator, nova, call, print } = migrator;
	const all = await readComputeHosts(operator, nova);
	const [obstacle, { stored }] = [obstacleOf(host, order, all), all.world];
	if (obstacle) throw new InputError(obstacle);
	const override = createOverride(operator, call.env, order.why, order.durationMs);
	const { ofColleagues } = ownersFor(override.who, stored, operator);
	await writePauseOrMaintenance<HostOverride>(
		operator,
		maintenanceKey(host),
		parseHostOverride,
		(before) => valueWith([override, ...ofColleagues(host, before)]),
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
	const { print, nova } = migrator;
	const left = await migrateAll(source, order, migrator);
	if (!left) return false;
	for (const vm of left.untried) {
		const repair = errorRepairText(vm, source);
		print(`${source.host}: ${vmText(vm)} stays: ${stateText(vm)}${repair && `.${repair}`}`);
	}
	if (!left.remaining.every(isStopped)) return false;
	// The records are read before the VMs, so that a VM which arrives in between is in one of the two.
	const arriving = await readArrivingVms(source, migrator);
	const running = answerOf(await readAllVms(source.name, nova)).filter((vm) => !isStopped(vm));
	const [late] = [...arriving, ...running];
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
