/** Which hosts Masakari would be told of if they died now, and why not of the others. */

import { addressChanges } from '../decide/host/address.ts';
import { liveViews } from '../decide/host/state.ts';
import { otherViews } from '../decide/host/vote.ts';
import { vectorsOf } from '../decide/network/snapshot.ts';
import { holdsOn, type Plan } from '../decide/plan.ts';
import { forActing, vectorAfterCrash, whatIf } from '../decide/what-if.ts';
import type { Finding } from '../model/finding.ts';
import type { GateName } from '../model/hold.ts';
import type { PlanContext, World } from '../model/world.ts';
import { findBmcFault } from './fencing-check.ts';
import { finding } from './findings.ts';
import { findAddressChange, heldHost } from './host-findings.ts';
import { findLock } from './pipeline-check.ts';

/** In one word, what keeps a host from being protected: a label of a metric. The last four concern all hosts. */
type Reason =
	| GateName
	| 'dead'
	| 'unseen'
	| 'moved'
	| 'matrix'
	| 'bmc'
	| 'controllers'
	| 'lock'
	| 'notifiers'
	| 'networks';

/** What keeps a host from being protected. */
export type Unprotected = Finding & { readonly reason: Reason };

/**
 * What keeps every host from being protected; null if nothing does. `faults` are what keeps this controller from telling
 * Masakari.
 */
function lackOfAll(world: World, faults: readonly Finding[], kvPrefix: string): Unprotected | null {
	const { stored } = world;
	if (liveViews(world).length === 0) {
		return { reason: 'controllers', ...finding('no-controller-works', 1, {}) };
	}
	const [stuck] = findLock(world, kvPrefix);
	if (stuck) return { reason: 'lock', ...stuck };
	const others = otherViews(world).map(([name]) => stored.notifiers[name]?.value.faults ?? []);
	const [fault] = faults;
	const isAnyoneAble = others.some((found) => found.length === 0);
	return fault === undefined || isAnyoneAble ? null : { reason: 'notifiers', ...fault };
}

/** What is wrong with a host's BMC for every controller that has asked it; null if one of them can power it off. */
function bmcFault(host: string, world: World): string | null {
	const { settings, stored } = world;
	if (settings.fencing.mode === 'none') return null;
	const known = liveViews(world).flatMap(([name]) => stored.bmcs[name]?.value ?? []);
	const found = known.flatMap(({ faults }) => faults[host] ?? []);
	return found.length === known.length ? (found[0] ?? null) : null;
}

/**
 * What keeps one living host from being protected: all that would hold it if it died now, and alone. On a network that no
 * controller can read, nobody would see that it is down.
 */
function lackOf(host: string, unread: readonly string[], seen: PlanContext): Unprotected | null {
	const lost = Object.fromEntries(unread.map((network) => [network, 'unknown' as const]));
	const { facts, holds } = whatIf(host, { ...vectorAfterCrash(host, seen), ...lost }, seen);
	const { name, vector, verdict } = facts;
	if (verdict === 'undecided' && unread.length > 0) {
		return { reason: 'networks', ...finding('networks-lost', 1, { networks: unread }) };
	}
	if (verdict === 'undecided') {
		const parted = addressChanges(host, seen).find(
			({ network, moved_to }) => moved_to === null || vector[network] === 'unknown',
		);
		if (parted) return { reason: 'moved', ...findAddressChange(facts, parted, seen) };
		const unseen = Object.keys(vector).filter((network) => vector[network] === 'unknown');
		return { reason: 'unseen', ...finding('host-unseen', 1, { name, networks: unseen }) };
	}
	if (verdict === 'none') return { reason: 'matrix', ...finding('never-recovered', 1, { name }) };
	const [hold] = holds;
	if (hold) {
		const { gate } = hold;
		if (gate === 'together') return { reason: gate, ...finding('storm-limit', 1, { hold }) };
		return { reason: gate, ...finding(`held-by-${gate}`, 1, { name, holds, dead: false }) };
	}
	const fault = bmcFault(host, seen);
	return fault === null ? null : { reason: 'bmc', ...findBmcFault(name, fault, 1) };
}

/** A host that is down, or has an open incident: it would not be told of again. */
function lackOfDead(host: string, planned: Plan): Unprotected | null {
	const facts = planned.hosts.get(host);
	if (facts?.verdict !== 'recovery' && !facts?.incident) return null;
	const { name } = facts;
	const holds = holdsOn(host, planned);
	const gate = holds[0]?.gate;
	if (gate === undefined) return { reason: 'dead', ...finding('host-dead', 1, { name }) };
	return {
		reason: gate,
		...finding(`held-by-${gate}`, 1, { ...heldHost(facts, planned.world), holds, dead: true }),
	};
}

/**
 * By monitored host: null if it is protected, or else why not. `faults` are what keeps this controller from telling
 * Masakari, and what it has not asked Masakari does not count.
 */
export function decideProtection(
	planned: Plan,
	faults: readonly Finding[],
	kvPrefix = 'hostmonitor',
): ReadonlyMap<string, Unprotected | null> {
	const { world, view } = planned;
	const { settings, snapshots } = world;
	const everybody = lackOfAll(world, faults, kvPrefix);
	// Without other opinions nobody else falls at the same time.
	const seen: PlanContext = { ...forActing(world), states: new Map() };
	const views = [view, ...otherViews(world).map(([, other]) => other)];
	const unread = settings.networks.filter((n) => views.every(({ networks }) => networks[n]));
	return new Map(
		[...vectorsOf(settings, snapshots).keys()].map((host) => {
			const lack = lackOfDead(host, planned) ?? everybody ?? lackOf(host, unread, seen);
			return [host, lack];
		}),
	);
}
