/**
 * Finds the failed hosts that Nova could still choose as the destination of an evacuation. Nova's
 * scheduler does not consider storage. It sends VMs to every host that is enabled and sends
 * heartbeats, and the VMs end in `ERROR` on a host that cannot reach their disks.
 */

import { isUpNowhere } from '../../model/health.ts';
import { isSchedulable } from '../../model/openstack.ts';
import { losesDisks } from '../../model/storage-paths.ts';
import { vmListOf } from '../../model/stored-vm-lists.ts';
import { timers, timersMs } from '../../model/timers.ts';
import { awaitsListing, mustRun } from '../../model/vm-list.ts';
import type { HostFacts, World } from '../../model/world.ts';
import { evaluateHost, hostsToEvaluate } from '../host/evaluate.ts';
import { hasRecentHeartbeat } from '../host/heartbeats.ts';
import { graceStartOf, phaseOf } from '../host/state.ts';

/** Returns Nova's spelling of the host's name, or Consul's if Nova's is not known. */
export const nameInNova = ({ host, name }: HostFacts, { services }: World): string =>
	(services?.ok && services.byHost.get(host)?.host) || name;

/** Whether we have forced the host down, or have notified Masakari, which disables it. */
const isTakenOutOfNova = (incident: HostFacts['incident']): boolean =>
	incident?.nova?.down_at !== undefined || incident?.state === 'notified';

/** Whether Nova may send VMs to this host, although they could not run there. */
export function isFailedDestination(facts: HostFacts, { settings, services, now }: World): boolean {
	const { host, verdict, vector, incident } = facts;
	// A host counts if it has failed, or has lost its storage. That is the network that
	// `fencing.block` names, or else every path to the disks.
	const { block } = settings.fencing;
	const lost = settings.networks.filter((network) => vector[network] === 'down');
	const lacksStorage = block ? lost.includes(block) : losesDisks(lost, settings.storagePaths);
	if (verdict !== 'recovery' && !lacksStorage) return false;
	// A host that Consul has up on no network is either dead, so that Nova will mark it down by
	// itself, or only its Consul agents have failed, so that it can run VMs. It counts only once we
	// have begun to recover it. Until then, `deadDestinations` has it.
	if (isUpNowhere(vector) && !incident) return false;
	if (isTakenOutOfNova(incident)) return false;
	const service = services?.ok ? services.byHost.get(host) : undefined;
	if (services?.ok) return isSchedulable(service);
	// Without Nova's list, we assume that Nova has the host up unless its heartbeats must have timed
	// out: it had lost the network that carries them, or it was proven off long enough ago.
	const hadHeartbeats = (incident?.vector ?? vector)[settings.heartbeatNetwork ?? ''] !== 'down';
	return hadHeartbeats && now - (incident?.fencing?.proven_at ?? now) < timersMs.forceDownTimeout;
}

/**
 * Whether a failed destination had no guest when it failed, according to its list of VMs. Its
 * power-off then harms nothing, and keeps Nova from sending VMs to it.
 */
export function isIdleDestination(facts: HostFacts, world: World): boolean {
	const list = vmListOf(facts.host, world.stored);
	if (!list || list.back_at !== undefined || awaitsListing(list)) return false;
	return !list.vms?.some(mustRun) && !list.paused?.length && isFailedDestination(facts, world);
}

/**
 * Returns the hosts that have just become unreachable, and that Nova still takes for up. Nova marks
 * such a host down about a minute after its last heartbeat. Until then it evacuates VMs to that
 * host, where their rebuilds hang.
 */
export function deadDestinations(world: World): string[] {
	const { services, uptime } = world;
	return [...hostsToEvaluate(world)].filter((host) => {
		const service = services?.ok ? services.byHost.get(host) : undefined;
		const mayGetVms = services?.ok ? isSchedulable(service) : services?.reason === 'slow';
		if (!mayGetVms || hasRecentHeartbeat(host, world)) return false;
		const { verdict, vector, incident, last } = evaluateHost(host, world);
		if (verdict === 'none' || !isUpNowhere(vector) || isTakenOutOfNova(incident)) return false;
		const since = phaseOf(last) === 'failed' ? graceStartOf(last) : last?.undecidedSince;
		return uptime - (since ?? uptime) < timers.forceDownTimeout;
	});
}
