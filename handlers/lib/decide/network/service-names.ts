/**
 * Matches a host's name in its Masakari segment with Nova's compute services. A host that was
 * renamed between its short and its fully qualified name has two services in Nova. Masakari
 * evacuates only the VMs of the service that the segment names, so if that is the wrong one, a
 * recovery moves nothing.
 */

import type { ServiceName } from '../../model/annotations.ts';
import { hostMatcher } from '../../model/host-match.ts';
import { hostIdOf } from '../../model/names.ts';
import type { ComputeService } from '../../model/openstack.ts';
import type { Stored } from '../../model/world.ts';

/** Most annotations are stored under a host's name. This one covers all hosts, under this name. */
export const serviceNamesKey = 'nova';

export const storedServiceNames = ({
	annotations,
}: Stored): Readonly<Record<string, ServiceName>> =>
	annotations['service-names'][serviceNamesKey]?.value.hosts ?? {};

/**
 * Returns Nova's services by lower-cased name. If a host has several services, and the one that its
 * segment names has been seen up (`is_own`), that service is keyed by the host's name in Consul.
 */
export function servicesByName(
	services: readonly ComputeService[],
	stored: Stored,
): ReadonlyMap<string, ComputeService> {
	const byName = new Map(services.map((service) => [hostIdOf(service.host), service]));
	const chosen = Object.entries(storedServiceNames(stored)).filter(([, one]) => one.is_own);
	if (chosen.length > 0) {
		const bySpelling = new Map(services.map((service) => [service.host, service]));
		for (const [host, { listed }] of chosen) {
			const listedService = bySpelling.get(listed);
			if (listedService && byName.delete(hostIdOf(listed))) byName.set(host, listedService);
		}
	}
	return byName;
}

/** Returns, by Consul's host, all services whose names may be that host's. */
export function candidateServices(
	services: readonly ComputeService[],
	consulHosts: ReadonlySet<string>,
): ReadonlyMap<string, readonly ComputeService[]> {
	const search = hostMatcher(consulHosts);
	const byHost = new Map<string, ComputeService[]>();
	for (const service of services)
		for (const host of search(service.host)) byHost.getOrInsert(host, []).push(service);
	return byHost;
}

/**
 * Judges whether Masakari would find a host's VMs under `listed`, the host's name in its segment,
 * which must be spelled exactly as in Nova. `candidates` are all services that may be the host's.
 * `hasVms` returns undefined for a service whose VMs were not listed. `last` is the previous
 * result.
 *
 * Returns null for the usual host, which has one service, of exactly that name.
 *
 * In any other result, `is_own` says that the listed service has been seen up. `other` is present
 * if Masakari would miss the VMs. `retired` names the other services that are down and have no VMs,
 * and `is_unread` says that the VMs of another service that is down have not been listed.
 */
export function judgeServiceName(
	listed: string,
	candidates: readonly ComputeService[],
	hasVms: (service: string) => boolean | undefined,
	last: ServiceName | undefined,
): ServiceName | null {
	const listedService = candidates.find(({ host }) => host === listed);
	const others = candidates.filter((service) => service !== listedService);
	if (listedService && others.length === 0) return null;
	const before = last?.listed === listed ? last : undefined;
	const down = others.flatMap(({ host, isUp }) => (isUp ? [] : [host]));
	const retired = down.filter((name) => hasVms(name) === false);
	const isUnread = down.some((name) => hasVms(name) === undefined);
	// While the host is down, so are all its services, and Nova does not show which one was running.
	// An earlier result that the segment names the wrong service is then kept. It is also kept while
	// the VMs of a service that is down have not been listed.
	const staysWrong = (!listedService?.isUp || isUnread) && down.includes(before?.other ?? '');
	// The service whose VMs Masakari would miss. It is undefined if there is none, and null if Nova
	// has no service for the host at all.
	const other =
		others.find(({ isUp }) => isUp)?.host ??
		down.find((name) => hasVms(name)) ??
		(staysWrong ? before?.other : undefined) ??
		(listedService ? undefined : (down[0] ?? null));
	return {
		listed,
		...(listedService && (listedService.isUp || before?.is_own) && { is_own: true }),
		...(other !== undefined && { other }),
		...(retired.length > 0 && { retired }),
		...(isUnread && { is_unread: true }),
	};
}
