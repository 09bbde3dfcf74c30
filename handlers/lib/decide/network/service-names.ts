/**
 * Matches Masakari's name of a host with Nova's compute services. A host that has changed between its
 * short and its full name has two services, and Masakari evacuates only the VMs of the one that its
 * segment names.
 */

import type { ServiceName } from '../../model/annotations.ts';
import { hostMatcher } from '../../model/host-match.ts';
import { hostIdOf } from '../../model/names.ts';
import type { ComputeService } from '../../model/openstack.ts';
import type { Stored } from '../../model/world.ts';

/** The annotation's name in place of a host's. */
export const serviceNamesKey = 'nova';

export const storedServiceNames = ({
	annotations,
}: Stored): Readonly<Record<string, ServiceName>> =>
	annotations['service-names'][serviceNamesKey]?.value.hosts ?? {};

/** Returns the services by lower-cased name. Of several of one host, its own gets Consul's name. */
export function servicesByName(
	services: readonly ComputeService[],
	stored: Stored,
): ReadonlyMap<string, ComputeService> {
	const byName = new Map(services.map((service) => [hostIdOf(service.host), service]));
	const chosen = Object.entries(storedServiceNames(stored)).filter(([, one]) => one.is_own);
	if (chosen.length > 0) {
		const bySpelling = new Map(services.map((service) => [service.host, service]));
		for (const [host, { listed }] of chosen) {
			const own = bySpelling.get(listed);
			if (own && byName.delete(hostIdOf(listed))) byName.set(host, own);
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
		for (const host of search(service.host))
			byHost.set(host, [...(byHost.get(host) ?? []), service]);
	return byHost;
}

/**
 * Judges a host's name in its segment, which must be spelled exactly as Nova's. `hasVms` is undefined
 * for a service whose VMs were not listed. Returns null for the usual host, with one service of that name.
 */
export function judgeServiceName(
	listed: string,
	candidates: readonly ComputeService[],
	hasVms: (service: string) => boolean | undefined,
	last: ServiceName | undefined,
): ServiceName | null {
	const own = candidates.find(({ host }) => host === listed);
	const others = candidates.filter((service) => service !== own);
	if (own && others.length === 0) return null;
	const before = last?.listed === listed ? last : undefined;
	const down = others.flatMap(({ host, isUp }) => (isUp ? [] : [host]));
	const retired = down.filter((name) => hasVms(name) === false);
	const isUnread = down.some((name) => hasVms(name) === undefined);
	// While the host is down, Nova does not show which of its services was the one that ran.
	const staysWrong = (!own?.isUp || isUnread) && down.includes(before?.other ?? '');
	const other =
		others.find(({ isUp }) => isUp)?.host ??
		down.find((name) => hasVms(name)) ??
		(staysWrong ? before?.other : undefined) ??
		(own ? undefined : (down[0] ?? null));
	return {
		listed,
		...(own && (own.isUp || before?.is_own) && { is_own: true }),
		...(other !== undefined && { other }),
		...(retired.length > 0 && { retired }),
		...(isUnread && { is_unread: true }),
	};
}
