/**
 * Finds evacuated VMs whose new host cannot serve them. Nova's scheduler chooses any host that is
 * enabled and sends heartbeats, and Nova shows a VM as ACTIVE although nobody can reach it.
 */

import type { EpochMs } from '#core/base/time.ts';
import { wallTimeMs } from '#core/decide/host/ledger-sources.ts';
import { failedAtMs } from '#core/decide/host/state.ts';
import type { Plan } from '#core/decide/plan.ts';
import { hostMatcher } from '#core/model/host-match.ts';
import { stallsTcp } from '#core/model/links.ts';
import { downVmsOn, recoveryOf, vmListOf, vmLists } from '#core/model/stored-vm-lists.ts';
import { timers, timersMs } from '#core/model/timers.ts';
import { type Finding, levels, type UnservedVm } from '../../../model/finding.ts';
import { networkWithoutVms, sparesVms } from '../../../model/networks.ts';
import { isEmptyInMaintenance } from '../../answers/outage.ts';
import { badLinks } from '../../links/blame.ts';
import { arePagesMuted } from '../findings.ts';

type Trouble = Pick<UnservedVm, 'destination' | 'cause'> & { readonly since: EpochMs };

/** Returns by host the trouble of those that run without a network that their VMs need. */
function networkTroubles({ hosts, view, world }: Plan): Map<string, Trouble> {
	const { settings } = world;
	const cloud = {
		networkWithoutVms: networkWithoutVms(settings),
		storagePaths: settings.storagePaths,
	};
	const troubles = new Map<string, Trouble>();
	// The start of a link's fault is not known, so it never counts as older than an evacuation.
	for (const link of badLinks(world))
		if (link.kind === 'host' && stallsTcp(link.fault) && !sparesVms([link.network], cloud))
			troubles.set(link.host, { destination: link.host, cause: 'bad-link', since: Infinity });
	for (const facts of hosts.values()) {
		const { host, verdict, vector } = facts;
		const lost = Object.entries(view.hosts.get(host)?.runsWithout ?? {}).filter(
			([network]) => vector[network] !== 'up' && !sparesVms([network], cloud),
		);
		if (verdict !== 'none' || lost.length === 0) continue;
		const seenAt = Math.min(...lost.map(([, at]) => at));
		// A loss that this controller has found right after its boot may have any age.
		const since = seenAt < timers.longRunWithoutNetwork ? 0 : wallTimeMs(seenAt, world);
		troubles.set(host, { destination: host, cause: 'lost-network', since });
	}
	return troubles;
}

/** Returns by its id the outage in which a VM is down. The VMs of a doubtful outage probably run. */
function outageTroubles({ world: { stored } }: Plan): Map<string, Trouble> {
	const troubles = new Map<string, Trouble>();
	for (const [host, list] of vmLists(stored))
		for (const { id, on } of list.is_doubtful ? [] : downVmsOn(host, stored))
			if (!on) troubles.set(id, { destination: host, cause: 'outage', since: list.at });
	return troubles;
}

/** Returns by host the outage of those that have failed or shut down. Their lists may yet lack a VM that has just arrived. */
function failureTroubles({ view, world }: Plan): Map<string, Trouble> {
	const troubles = new Map<string, Trouble>();
	for (const [host, state] of view.hosts) {
		const since = failedAtMs(state);
		if (since !== null && !vmListOf(host, world.stored)?.is_doubtful)
			troubles.set(host, { destination: host, cause: 'outage', since });
	}
	return troubles;
}

export function unservedVmsOf(plan: Plan): UnservedVm[] {
	const { stored, now } = plan.world;
	const lists = vmLists(stored).filter(([, { vms }]) => vms?.some(({ on }) => on));
	if (lists.length === 0) return [];
	const [byHost, failures] = [networkTroubles(plan), failureTroubles(plan)];
	const byVm = outageTroubles(plan);
	const search = hostMatcher(new Set([...byHost.keys(), ...failures.keys()]));
	/** `on` is not read again, so the destination's own list decides if it has the VM, or has failed later. */
	const troubleOn = (host: string, id: string, endedAt: EpochMs) => {
		const failure = failures.get(host);
		if (!failure) return byHost.get(host);
		const isListed = vmListOf(host, stored)?.vms?.some((vm) => vm.id === id);
		return isListed || failure.since > endedAt ? undefined : failure;
	};
	/** Nor does `on` show that a drain has moved a VM on. Only the maintenance does, which has begun since. */
	const isDrainedSince = (host: string, arrivedAt: EpochMs) => {
		const facts = plan.hosts.get(host);
		const beganAt = stored.maintenance[host]?.value.at ?? 0;
		return !!facts && isEmptyInMaintenance(facts, plan.world) && arrivedAt <= beganAt;
	};
	return lists.flatMap(([source, list]) => {
		const { status_at = 0 } = recoveryOf(source, list, stored)?.record ?? {};
		const endedAt = Math.max(list.running_at ?? now, status_at) + timersMs.detectionSkew;
		return (list.vms ?? []).flatMap(({ id, name, state, on }) => {
			const trouble =
				state === 'running' && on && (byVm.get(id) ?? troubleOn(search(on)[0] ?? '', id, endedAt));
			if (!trouble) return [];
			const { destination, cause, since } = trouble;
			const arrivedAt = list.running_at ?? Math.max(list.at, status_at);
			if (cause === 'lost-network' && isDrainedSince(destination, arrivedAt)) return [];
			return { name, source, destination, cause, isSinceArrival: since <= endedAt };
		});
	});
}

/** Whether VMs of this host have moved, and have not served since. It then gets no all-clear. */
export const hasUnrecoveredVms = (host: string, unserved: readonly UnservedVm[]): boolean =>
	unserved.some(({ source, isSinceArrival }) => source === host && isSinceArrival);

/** Returns the VMs that a finding must mention: `left-alone` those that came, any other those that went. */
export const unservedVmsFor = ({ code, host }: Finding, unserved: readonly UnservedVm[]) =>
	unserved.filter(({ source, destination, cause, isSinceArrival }) =>
		code === 'left-alone'
			? destination === host && cause === 'lost-network' && isSinceArrival
			: source === host,
	);

/** Makes `left-alone` critical for a host that has received VMs. In a pause and in `mode: observe` it only warns. */
export function withDestinationsCritical(
	findings: readonly Finding[],
	unserved: readonly UnservedVm[],
	{ world }: Plan,
): readonly Finding[] {
	if (arePagesMuted(world)) return findings;
	return findings.map((found) =>
		found.code === 'left-alone' && unservedVmsFor(found, unserved).length > 0
			? { ...found, level: levels.critical }
			: found,
	);
}
