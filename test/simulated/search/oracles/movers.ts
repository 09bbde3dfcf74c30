/** Judges the requests by which `restart-vms`, `start_vms` and `evacuate_vms` start or evacuate a VM. */

import type { VirtualVm } from '#cli/simulator/virtual-vm.ts';
import type { VmAction } from '#core/model/openstack.ts';
import type { World } from '../world/world.ts';
import type { Verdicts } from './verdicts.ts';

export function judgeVmRequest(
	world: World,
	verdicts: Verdicts,
	vm: VirtualVm,
	{ name, user }: VmAction,
): void {
	if (user !== 'hostmonitor') return;
	const { nova, cloud, history } = world;
	const text = `${name} of ${vm.id}`;
	if (vm.stopper)
		verdicts.judge('needless/revived', `${text}, which its ${vm.stopper} has stopped`);
	const isMoving = nova.evacuations.some(
		(record) => record.vm === vm && record.status === 'pre-migrating',
	);
	if (isMoving) verdicts.judge('two-writers/two-movers', `${text}, which Nova is moving`);
	const hasLostBlock = (host: string) =>
		history('unblocked-by-hand', host).was() && !history('blocked', host).was(5);
	const oldHost = [...vm.copies.keys()].find((host) => host !== vm.host && hasLostBlock(host));
	if (oldHost)
		verdicts.judge('two-writers/started-twice', `${text}, which also runs on ${oldHost}`);
	if (name !== 'evacuate') return;
	history('evacuated-by-hand', vm.host).mark();
	if (cloud.engine.isWorkingOn(vm.host))
		verdicts.judge('two-writers/two-movers', `${text}, which Masakari may still move`);
}
