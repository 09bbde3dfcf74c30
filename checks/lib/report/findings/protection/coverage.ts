/**
 * Findings about coverage: compute hosts that are not monitored, or that Masakari has under a wrong
 * name, and a second host monitor.
 */

import { hostsOfConsul } from '#core/decide/network/masakari-names.ts';
import { storedServiceNames } from '#core/decide/network/service-names.ts';
import { currentSnapshots, vectorsOf } from '#core/decide/network/snapshot.ts';
import { hostMatcher, includedHosts, rekeyByHost } from '#core/model/host-match.ts';
import { hostIdOf, mayBeOneHost } from '#core/model/names.ts';
import type { ComputeService, MasakariFacts } from '#core/model/openstack.ts';
import type { Stored, World } from '#core/model/world.ts';
import { type Finding, levels } from '../../../model/finding.ts';
import { finding } from '../findings.ts';

type ReadableMasakari = Extract<MasakariFacts, { ok: true }>;

/**
 * Reports hosts in Nova or in a failover segment whose failure would go unnoticed. Only
 * `hosts.exclude` marks that as intended, because a pattern in `hosts.include` may predate a new
 * rack.
 */
export function unmonitoredFindings(
	world: Pick<World, 'settings' | 'reads' | 'stored'>,
	masakari: ReadableMasakari,
	services: readonly ComputeService[],
): Finding[] {
	const { settings, reads, stored } = world;
	const consulHosts = hostsOfConsul(world);
	if (consulHosts.size === 0) return [];
	const monitored = vectorsOf(settings, currentSnapshots(settings, reads, stored));
	const search = hostMatcher(consulHosts);
	// `wrongNameFindings` judges all services of a monitored host.
	const isJudged = (name: string) =>
		search(name).some((host) => monitored.has(host) && masakari.hosts.has(host));
	// Nova still lists the service of a retired host, as down and disabled.
	const inUse = services.filter(
		({ host, isUp, isEnabled }) => (isUp || isEnabled) && !isJudged(host),
	);
	const namesByHost = new Map([
		...rekeyByHost(new Map(inUse.map(({ host }) => [hostIdOf(host), host])), consulHosts),
		...[...masakari.hosts].map(([host, { name }]) => [host, name] as const),
	]);
	const known = new Set([...consulHosts, ...namesByHost.keys()]);
	const included = includedHosts(known, settings.hosts);
	const notExcluded = includedHosts(known, { ...settings.hosts, include: ['*'] });
	return [...namesByHost].flatMap(([host, name]): Finding[] => {
		if (monitored.has(host) || !notExcluded.has(host)) return [];
		// masakari-findings.ts already reports this host, with its segment.
		if (included.has(host) && masakari.hosts.has(host)) return [];
		const isServer = Object.values(reads).some((read) => read.ok && read.servers.has(host));
		const missing = !included.has(host) ? 'include' : isServer ? 'servers' : 'agents';
		const isForgotten = isForgottenHost(host, stored);
		const facts = {
			name,
			lacks: missing,
			...(isForgotten && { forgotten: true as const }),
		} as const;
		return [{ ...finding('host-unmonitored', levels.warning, facts), host }];
	});
}

/** Whether an operator has retired the host. Nova and Masakari may have it with another domain. */
export const isForgottenHost = (host: string, { annotations }: Stored): boolean =>
	Object.keys(annotations.forgotten).some((forgotten) => mayBeOneHost(forgotten, host));

/** Reports a host whose VMs Masakari would not find under the name in its segment. */
export function wrongNameFinding(host: string, stored: Stored): Finding | null {
	const { listed = host, other } = storedServiceNames(stored)[host] ?? {};
	if (other === undefined) return null;
	return {
		...finding('segment-name-wrong', levels.warning, { name: listed, service: other }),
		host,
	};
}

export const wrongNameFindings = (stored: Stored): Finding[] =>
	Object.keys(storedServiceNames(stored)).flatMap((host) => wrongNameFinding(host, stored) ?? []);

/** A notification this close in time to one of ours is taken to be about the same failure. */
const sameFailureMs = 600_000;

/**
 * Reports the latest notification that hostmonitor did not send. A monitor sends nothing while no
 * host fails, so it counts as stopped only once hostmonitor alone has reported a later failure.
 */
export function otherMonitorFindings({ rows, hosts }: ReadableMasakari, stored: Stored): Finding[] {
	const closed = Object.values(stored.history).map(({ value }) => value);
	const open = Object.values(stored.incidents).map(({ value }) => value);
	const failureTimes = [...open, ...closed].flatMap(({ generated_times }) => generated_times);
	const ownTimes = new Set([
		...failureTimes,
		...closed.map(({ started }) => started?.generated_time),
	]);
	const latestForeign = rows.find(({ generated_time }) => !ownTimes.has(generated_time));
	if (!latestForeign) return [];
	const at = Date.parse(latestForeign.generated_time);
	if (failureTimes.some((time) => Date.parse(time) > at + sameFailureMs)) return [];
	const source = [...hosts.values()].find(({ uuid }) => uuid === latestForeign.source_host_uuid);
	return [
		finding('other-monitor', levels.warning, {
			of: source?.name ?? latestForeign.source_host_uuid,
			at,
		}),
	];
}
