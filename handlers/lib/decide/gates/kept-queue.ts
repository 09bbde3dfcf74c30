/**
 * The part of the gate `nova` for a cloud in which hostmonitor has no login in RabbitMQ (I25). A dead
 * host then keeps its queue, and carries out the requests in it when it boots. A start among them gives
 * an evacuated VM a second guest on the same disk.
 *
 * Nova accepts a start, a resume or an unshelve only for a VM that is not `ACTIVE`, and a request that is
 * already waiting shows as the VM's task. So a host whose VMs all run, and have no task, is not held.
 */

import type { Cause } from '../../model/hold.ts';
import type { Vm } from '../../model/openstack.ts';
import { holdsForQueues, type Settings } from '../../model/settings.ts';
import type { HostState } from '../../model/view.ts';
import type { World } from '../../model/world.ts';
import { isHeldBy } from '../host/state.ts';
import { nameInMasakari } from './disks.ts';

const mayGetOldStart = ({ status, task }: Vm): boolean => status !== 'ACTIVE' || task !== undefined;

/** Whether this list would end the host's hold. It must then be checked for VMs that Nova has left out. */
export const mayEndQueueHold = (
	vms: readonly Vm[],
	last: HostState | undefined,
	settings: Settings,
): boolean => holdsForQueues(settings) && isHeldBy(last, 'nova') && !vms.some(mayGetOldStart);

/** Returns why the host waits for an operator to delete its queue, or null. */
export function keptQueueHold(host: string, world: World): Cause | null {
	if (!holdsForQueues(world.settings) || nameInMasakari(host, world) === undefined) return null;
	const vms = world.vms?.get(host);
	if (!vms?.ok) return { kind: 'queue-unknown', error: vms?.error ?? null };
	const { length } = vms.value.filter(mayGetOldStart);
	return length > 0 ? { kind: 'keeps-queue', vms: length } : null;
}
