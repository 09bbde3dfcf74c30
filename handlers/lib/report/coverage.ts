/** Hosts that nobody monitors, and hosts that another monitor reports. */

import { hostsOfConsul, includedOf, underOwnNames } from '../decide/network/host-match.ts';
import { currentSnapshots, vectorsOf } from '../decide/network/snapshot.ts';
import type { ComputeService } from '../decide/recovery/compute-service.ts';
import type { Finding } from '../model/finding.ts';
import { hostOf } from '../model/names.ts';
import type { MasakariFacts } from '../model/openstack.ts';
import type { Stored, World } from '../model/world.ts';
import { finding } from './findings.ts';

type Facts = Extract<MasakariFacts, { ok: true }>;

/**
 * Hosts of Nova or of a segment whose death nobody would report. Only `hosts.exclude` says that this is meant: a pattern
 * of `include` may be older than a new rack.
 */
export function findUnmonitored(
	seen: Pick<World, 'settings' | 'reads' | 'stored'>,
	facts: Facts,
	services: readonly ComputeService[],
): Finding[] {
	const { settings, reads, stored } = seen;
	const ofConsul = hostsOfConsul(seen);
	if (ofConsul.size === 0) return [];
	const monitored = vectorsOf(settings, currentSnapshots(settings, reads, stored));
	// Nova keeps the service of a host that was retired.
	const inUse = services.filter(({ isUp, isEnabled }) => isUp || isEnabled);
	const names = new Map([
		...underOwnNames(new Map(inUse.map(({ host }) => [hostOf(host), host])), ofConsul),
		...[...facts.hosts].map(([host, { name }]) => [host, name] as const),
	]);
	const known = new Set([...ofConsul, ...names.keys()]);
	const included = includedOf(known, settings.hosts);
	const wanted = includedOf(known, { ...settings.hosts, include: ['*'] });
	return [...names].flatMap(([host, name]): Finding[] => {
		if (monitored.has(host) || !wanted.has(host)) return [];
		// The comparison with Masakari names it, and its segment.
		if (included.has(host) && facts.hosts.has(host)) return [];
		const isServer = Object.values(reads).some((read) => read.ok && read.servers.has(host));
		const lacks = !included.has(host) ? 'include' : isServer ? 'servers' : 'agents';
		return [{ ...finding('host-unmonitored', 1, { name, lacks }), host }];
	});
}

/** Another monitor reports a death within this time of us, ms. */
const sameDeathMs = 600_000;

/**
 * The last notification that is not ours. A monitor is silent while no host dies, so it counts as stopped only once we
 * alone have reported a later death.
 */
export function findOtherMonitor({ rows, hosts }: Facts, stored: Stored): Finding[] {
	const closed = Object.values(stored.history).map(({ value }) => value);
	const open = Object.values(stored.incidents).map(({ value }) => value);
	const deaths = [...open, ...closed].flatMap(({ generated_times }) => generated_times);
	const ours = new Set([...deaths, ...closed.map(({ started }) => started?.generated_time)]);
	const last = rows.find(({ generated_time }) => !ours.has(generated_time));
	if (!last) return [];
	const at = Date.parse(last.generated_time);
	if (deaths.some((time) => Date.parse(time) > at + sameDeathMs)) return [];
	const source = [...hosts.values()].find(({ uuid }) => uuid === last.source_host_uuid);
	return [finding('other-monitor', 1, { of: source?.name ?? last.source_host_uuid, at })];
}
