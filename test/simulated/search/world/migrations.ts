/** The truth about a VM that Nova is moving. */

import type { VirtualNova } from '#cli/simulator/virtual-nova.ts';
import type { VirtualVm } from '#cli/simulator/virtual-vm.ts';
import type { World } from './world.ts';

/** Returns the record of the migration whose task the VM has. */
const migrationOf = (nova: VirtualNova, vm: VirtualVm) =>
	/^(migrating|resize_)/.test(vm.task ?? '')
		? nova.migrations.findLast((one) => one.vm === vm)
		: undefined;

/** Returns the host of the VM's migration that no longer works. */
export function lostHostOf(nova: VirtualNova, vm: VirtualVm): string | undefined {
	const record = migrationOf(nova, vm);
	return record && [record.from, record.to].find((host) => !nova.canStartVms(host));
}

/** A VM is stopped during its resize, which is no outage while both hosts work, and one of them is at work on it. */
export const isMovingWell = (nova: VirtualNova, vm: VirtualVm): boolean =>
	!!migrationOf(nova, vm)?.isInWork && lostHostOf(nova, vm) === undefined;

/** Whether a VM that Nova has migrated is down, or has changed within this time. */
export function wasStuckInMigration(
	{ nova, downVms }: World,
	id: string,
	seconds: number,
): boolean {
	const vm = nova.migrations.find((record) => record.vm.id === id)?.vm;
	return !!vm && (downVms.has(vm) || nova.clockSeconds - vm.updatedAt < seconds);
}
