/** Reads what a decision about any VM needs to know of the other hosts: their services, and their old copies. */

import { earlyReturnOf } from '../../decide/fencing/early-return.ts';
import { evaluateHost } from '../../decide/host/evaluate.ts';
import { isOpenEvacuation } from '../../decide/incident/evacuations.ts';
import { unreturnedIncident } from '../../decide/incident/return-to-service.ts';
import type { Nova } from '../../io/openstack/nova-client.ts';
import type { NovaResult } from '../../io/openstack/nova-result.ts';
import { isUpNowhere } from '../../model/health.ts';
import { mapWithLimit, maxParallelRequests } from '../../model/selection.ts';
import { vmListOf } from '../../model/stored-vm-lists.ts';
import { hostsInKv, type World } from '../../model/world.ts';
import { readServices } from '../../observe/nova.ts';
import { recordsOfService } from '../decide/old-copies.ts';
import type { Surroundings } from '../decide/restart.ts';

/** Whether a host is up after an evacuation, and can write to the VMs' disks. */
function isUpAfterEvacuation(host: string, world: World): boolean {
	const { stored } = world;
	const wasEvacuated =
		unreturnedIncident(host, stored)?.state === 'notified' ||
		stored.annotations['old-copies'][host];
	return !!wasEvacuated && !isUpNowhere(evaluateHost(host, world).vector);
}

/** Whether an alert says that the host has run despite its evacuation. It may still do so, unseen by Consul. */
function isSuspected(host: string, { stored }: World): boolean {
	const incident = unreturnedIncident(host, stored);
	const earlyReturn = incident && earlyReturnOf(host, incident, stored);
	return host in stored.annotations['old-copies'] || (!!earlyReturn && !earlyReturn.acknowledged);
}

/** `countsSuspects` is for a caller that reads no BMC, and so cannot rule out that such a host runs. */
export async function readSurroundings(
	world: World,
	{ nova }: { readonly nova: Nova },
	{ countsSuspects = false } = {},
): Promise<NovaResult<Surroundings>> {
	const services = await readServices(nova, world);
	if (!services.ok) return { ...services, ...(services.reason === 'refused' && { status: 403 }) };
	const hosts = [...hostsInKv(world.stored)].filter(
		(host) => isUpAfterEvacuation(host, world) || (countsSuspects && isSuspected(host, world)),
	);
	const named = hosts.flatMap((host) => {
		const service = services.byHost.get(host);
		const name = service?.host ?? vmListOf(host, world.stored)?.name;
		return name === undefined ? [] : { name, service };
	});
	const answers = await mapWithLimit(named, maxParallelRequests, async (one) => {
		return { ...one, records: await nova.readEvacuations(one.name) };
	});
	const liveOldCopies = new Map<string, string>();
	for (const { name, service, records } of answers) {
		if (!records.ok) return records;
		for (const record of recordsOfService(records.value, service, world.stored).toReversed()) {
			if (record.status === 'done' || isOpenEvacuation(record)) liveOldCopies.set(record.vm, name);
			else if (record.status === 'completed' && liveOldCopies.get(record.vm) === name)
				liveOldCopies.delete(record.vm);
		}
	}
	return { ok: true, value: { world, services: services.byHost, liveOldCopies } };
}
