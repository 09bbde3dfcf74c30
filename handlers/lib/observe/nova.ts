/** Reads the parts of an observation that come from Nova: its compute services, and the VMs of failed hosts. */

import type { Context } from '../context.ts';
import { hostsNeedingVmList, nameInMasakari } from '../decide/gates/disks.ts';
import { evaluateHosts } from '../decide/host/evaluate.ts';
import { hostsOfConsul } from '../decide/network/masakari-names.ts';
import { servicesByName } from '../decide/network/service-names.ts';
import type { Nova, NovaFailure, NovaResult } from '../io/openstack/nova-client.ts';
import { reasons } from '../messages/reasons.ts';
import { rekeyByHost } from '../model/host-match.ts';
import type { ComputeService, ComputeServices, Vm, VmsOnHost } from '../model/openstack.ts';
import { mapWithLimit } from '../model/selection.ts';
import type { World } from '../model/world.ts';

/**
 * Classifies a failed request to Nova. `slow`: it has timed out. `refused`: Nova does not accept
 * our credentials, or the catalog has no endpoint for Nova, which has the status 0. `away`: any
 * other failure.
 */
export const failureReasonOf = ({ status = 500, isSlow }: NovaFailure) =>
	isSlow ? 'slow' : [0, 401, 403].includes(status) ? 'refused' : 'away';

export async function readServices(
	nova: Nova,
	world: Pick<World, 'reads' | 'stored'>,
): Promise<ComputeServices> {
	const listed = await nova.readServices();
	if (!listed.ok) return { ok: false, error: listed.error, reason: failureReasonOf(listed) };
	// Nova leaves out the services of a cell that it cannot reach, and most clouds have only one
	// cell. So an empty list means that Nova is not working.
	if (listed.value.length === 0) return { ok: false, error: reasons.noServices, reason: 'away' };
	return servicesOfHosts(listed.value, world);
}

/** Pairs the services that Nova has listed with Consul's hosts. */
export function servicesOfHosts(
	all: readonly ComputeService[],
	world: Pick<World, 'reads' | 'stored'>,
): ComputeServices {
	const byName = servicesByName(all, world.stored);
	return { ok: true, byHost: rekeyByHost(byName, hostsOfConsul(world)), all };
}

/**
 * Lists a host's VMs. An empty list counts only if Nova lists the host's service, because for an
 * unreachable cell it returns empty lists instead of errors.
 */
export async function readVmsCheckingCell(
	host: string,
	nova: Nova,
): Promise<NovaResult<readonly Vm[]>> {
	const list = await nova.readVms(host);
	if (!list.ok || list.value.length > 0) return list;
	const service = await nova.readService(host);
	if (!service.ok) return service;
	return service.value
		? list
		: { ok: false, error: `Nova lists no nova-compute service on ${host}` };
}

/** Nova is asked for the VMs of this many hosts at a time. */
const maxParallelVmLists = 32;

/**
 * Adds to the world the VMs of its failed hosts and of `extraHosts`. That is needed only with
 * `vm_disks: ask`, where the gate `disks` holds a host if an evacuation would erase local disks.
 * Hosts in `cached` are not read again.
 */
export async function readVmsIntoWorld<W extends World>(
	world: W,
	{ nova }: Context,
	cached?: World['vms'],
	extraHosts: readonly string[] = [],
): Promise<W> {
	if (!world.settings.holdsForDisks) return world;
	const readVms = async (name: string): Promise<VmsOnHost> =>
		nova ? readVmsCheckingCell(name, nova) : { ok: false, error: reasons.noKeystone };
	const hosts = new Set([
		...hostsNeedingVmList(evaluateHosts(world), world.settings),
		...extraHosts,
	]);
	const lists = await mapWithLimit([...hosts], maxParallelVmLists, async (host) => {
		const name = nameInMasakari(host, world);
		return name ? [[host, cached?.get(host) ?? (await readVms(name))] as const] : [];
	});
	return { ...world, vms: new Map(lists.flat()) };
}
