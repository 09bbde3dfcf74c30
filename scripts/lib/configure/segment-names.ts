/** Finds the names under which `hostmonitor protect` adds hosts to a failover segment. */

import { InputError } from '#core/base/errors.ts';
import { nameListText } from '#core/messages/text.ts';
import { hostMatcher, matchesOf, shortName } from '#core/model/host-match.ts';
import { hostIdOf, mayBeOneHost } from '#core/model/names.ts';
import type { ComputeService } from '#core/model/openstack.ts';
import { parseNewHostNames, resolveHosts, resolveOneHost } from '../cli/host-arguments.ts';

type Service = Pick<ComputeService, 'host' | 'isUp' | 'isEnabled'>;

/**
 * Returns the service that a name means. A renamed host keeps its old service, which is down, so
 * one that is up beats an exact name, and if none is, one that is enabled. `named` are other machines.
 */
function runningServiceOf(name: string, services: readonly Service[], named: ReadonlySet<string>) {
	const id = hostIdOf(name);
	const candidates = services.filter(({ host }) => {
		const other = hostIdOf(host);
		return other === id || (mayBeOneHost(other, id) && !named.has(other));
	});
	const best = [
		candidates.filter(({ isUp }) => isUp),
		candidates.filter(({ isEnabled }) => isEnabled),
		candidates,
	].find(({ length }) => length > 0);
	const exact = best?.find(({ host }) => hostIdOf(host) === id);
	return exact ?? (best?.length === 1 ? best[0] : undefined);
}

/** Resolves the arguments to Nova's spelling of their services. Throws before any host is added. */
function resolveServiceNames(
	args: readonly string[],
	inSegments: ReadonlySet<string>,
	services: readonly Service[],
): string[] {
	const names = services.map(({ host }) => host);
	const known = new Set([...inSegments, ...names.map(hostIdOf)]);
	const matches = matchesOf(args, known);
	const unknown = matches.flatMap(({ name, hosts }) => (hosts.length > 0 ? [] : [name]));
	if (unknown.length > 0)
		throw new InputError(
			`Nova has no compute host ${nameListText(unknown)}, so no host was added. Use the names in \`openstack compute service list\`: ${nameListText(names) || 'it lists none'}`,
		);
	const byShortName = Map.groupBy(services, ({ host }) => shortName(hostIdOf(host)));
	const named = new Set(matches.map(({ name }) => hostIdOf(name)));
	const serviceOf = (name: string) =>
		runningServiceOf(name, byShortName.get(shortName(hostIdOf(name))) ?? [], named)?.host;
	const resolved = matches.flatMap(({ name, hosts, isAmbiguous }) =>
		isAmbiguous
			? (serviceOf(name) ?? resolveHosts([name], known))
			: hosts.map((host) => serviceOf(host) ?? host),
	);
	return [...new Set(resolved)].sort();
}

/**
 * Returns the hosts that are in no segment, and a warning for each that is in one under the name of
 * a service that does not run. `readServices` resolves to null without an endpoint of Nova.
 */
export async function findMissingHosts(
	args: readonly string[],
	namesInSegments: readonly string[],
	readServices: () => Promise<readonly Service[] | null>,
): Promise<{ missing: string[]; warnings: string[] }> {
	const inSegments = new Set(namesInSegments.map(hostIdOf));
	const services = await readServices().catch((error: unknown) => {
		if (args.every((arg) => inSegments.has(hostIdOf(arg)))) return null;
		throw error;
	});
	const search = hostMatcher(inSegments);
	const hosts = services
		? resolveServiceNames(args, inSegments, services)
		: parseNewHostNames(args).map((name) =>
				search(name).length > 0 ? resolveOneHost(name, inSegments) : name,
			);
	const absent = hosts.filter((host) => !inSegments.has(hostIdOf(host)));
	const inUse = new Set(
		[...hosts, ...(services ?? []).flatMap(({ host, isUp }) => (isUp ? [host] : []))].map(hostIdOf),
	);
	// With both names in segments, the controllers might take either.
	const oldNamesOf = (host: string) => search(host).filter((name) => !inUse.has(name));
	return {
		missing: absent.filter((host) => oldNamesOf(host).length === 0),
		warnings: absent.flatMap((host) =>
			oldNamesOf(host).map(
				(old) =>
					`Not protected: ${host} is in a segment as ${old}, which is not the compute service that runs. Delete ${old} from its segment, and run this again.`,
			),
		),
	};
}
