/**
 * Notes which VMs a host has when its maintenance begins. Nova knows nothing of a maintenance, and may send
 * further VMs, for whose outage the operator has not planned. The note outlasts a renewal, and a colleague's
 * further maintenance. No recovery depends on it.
 */

import type { Context } from '../../context.ts';
import { putAnnotation } from '../../kv/store.ts';
import type { ComputeService } from '../../model/openstack.ts';
import { fromRandomStart, mapWithLimit, maxParallelRequests } from '../../model/selection.ts';
import { vmListOf, vmLists } from '../../model/stored-vm-lists.ts';
import { awaitsListing, movedVmsOf } from '../../model/vm-list.ts';
import type { Stored } from '../../model/world.ts';
import { readAllVms } from '../../observe/nova.ts';

/**
 * One run notes this many hosts, because listing VMs is expensive for Nova. Later runs take the others,
 * so a VM that arrives on one of those meanwhile counts as the host's own, and its outage as planned.
 */
const maxHostsAtOnce = 16;

/** `services` are those of the hosts in maintenance. A request that fails leaves its host to a later run. */
export async function noteVmsInMaintenance(
	services: readonly (readonly [host: string, service: ComputeService])[],
	stored: Stored,
	context: Pick<Context, 'kv' | 'nova' | 'clock'>,
): Promise<void> {
	const unnoted = services.filter(([host]) => {
		// Until an outage's VMs are listed, those that it has stopped look like those that their owners have.
		const list = vmListOf(host, stored);
		return !stored.annotations['maintenance-vms'][host] && !(list && awaitsListing(list));
	});
	const due = fromRandomStart(maxHostsAtOnce, unnoted, context.clock.random).slice(
		0,
		maxHostsAtOnce,
	);
	await mapWithLimit(due, maxParallelRequests, async ([host, { host: name }]) => {
		const onHost = context.nova && (await readAllVms(name, context.nova));
		if (!onHost?.ok) return;
		// A list goes on naming an evacuated VM's destination after that VM has been moved away.
		const earlier = vmLists(stored).flatMap(([, list]) =>
			movedVmsOf(list).filter(({ on }) => on === name),
		);
		// If its owner starts a stopped VM during the maintenance, nobody has planned for its outage.
		// A note can come late, so the VMs that the host's outage has stopped still are its own.
		const hit = new Set(vmListOf(host, stored)?.vms?.map(({ id }) => id));
		const own = onHost.value.filter(
			({ id, status, task }) => status !== 'SHUTOFF' || task || hit.has(id),
		);
		const ids = [...new Set([...own, ...earlier].map(({ id }) => id))];
		await putAnnotation(context, stored, 'maintenance-vms', host, { version: 1, ids });
	});
}
