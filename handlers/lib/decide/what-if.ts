/** What would be decided in a world that is not: the same code answers as in the real one. */

import type { Health, Vector } from '../model/health.ts';
import type { Hold } from '../model/hold.ts';
import type { Incident } from '../model/incident.ts';
import type { View } from '../model/kv.ts';
import { decideVerdict } from '../model/matrix.ts';
import type { HostFacts, PlanContext, ProbeResult, Stored, World } from '../model/world.ts';
import { heldBy } from './gates/gates.ts';
import { addressChanges } from './host/address.ts';
import { evaluateHost, healthOn, verdictOn } from './host/evaluate.ts';
import { emptyState, lastState, stateSinceBoot } from './host/state.ts';
import { commonDigest, otherViews } from './host/vote.ts';
import { plan } from './plan.ts';
import { beginAttempt, withOutcome } from './recovery/attempts.ts';
import { foundOff } from './recovery/fencing.ts';
import { generatedTimeAt } from './recovery/notification.ts';
import { type Recovery, recoveryIn } from './steps.ts';

/** A host as it would be judged, what would hold it, and the world that says so. */
export interface WhatIf {
	readonly facts: HostFacts;
	readonly holds: readonly Hold[];
	readonly seen: PlanContext;
}

const phaseAfter = { none: 'healthy', recovery: 'failed', undecided: 'unknown' } as const;

/** The view of a controller that has seen the host like this for long enough, as far as it can read. */
function viewOn(host: string, vector: Vector, view: View, { settings }: World): View {
	const read = Object.entries(vector).map(([network, health]): [string, Health] => [
		network,
		view.networks[network] ? 'unknown' : health,
	]);
	const verdict = decideVerdict(settings.matrix, Object.fromEntries(read));
	const opinion = stateSinceBoot(phaseAfter[verdict]);
	return { ...view, hosts: { [host]: opinion } };
}

/**
 * What each network would show if a host died now: gossip and the catalog call it failed if they know it, and its door is
 * silent if it has one. Where this controller cannot read a network, the others' snapshot tells.
 */
export function vectorAfterCrash(host: string, world: World): Vector {
	const { settings, snapshots } = world;
	const known = { host, incident: undefined, last: lastState(world, host) };
	const parted = settings.agentProbe ? addressChanges(host, world) : [];
	const healths = settings.networks.map((network): [string, Health] => {
		const [reading, snapshot] = [world.reads[network], snapshots[network]];
		const node = reading?.ok ? reading.nodes.get(host) : undefined;
		if (!reading?.ok || !node || node.health === 'left') {
			const isSeen = (snapshot?.up[host] ?? snapshot?.down[host]) !== undefined;
			return [network, isSeen ? 'down' : healthOn(network, known, world)];
		}
		const health = reading.registered.has(host) ? 'down' : 'unknown';
		const nodes = new Map([[host, { ...node, health, alive: false, suspect: true } as const]]);
		const isParted = parted.some((one) => one.network === network);
		const probes = {
			[network]: new Map<string, ProbeResult>([[host, isParted ? 'none' : 'silent']]),
		};
		return [
			network,
			healthOn(network, known, { ...world, probes, reads: { [network]: { ...reading, nodes } } }),
		];
	});
	return Object.fromEntries(healths);
}

/** What would be decided of a host if every controller saw these networks like this. */
export function whatIf(host: string, changes: Vector, seen: PlanContext): WhatIf {
	const { settings, stored } = seen;
	const now = evaluateHost(host, seen);
	const vector = { ...now.vector, ...changes };
	const left = settings.networks.filter((network) => vector[network] === 'left');
	const verdict = verdictOn({ host, vector, left }, seen);
	const facts: HostFacts = { ...now, vector, verdict, agentless: [], left };
	if (facts.verdict !== 'recovery') return { facts, holds: [], seen };
	const views = Object.fromEntries(
		Object.entries(stored.views).map(([name, entry]) => {
			return [name, { ...entry, value: viewOn(host, vector, entry.value, seen) }];
		}),
	);
	const down = settings.networks.filter((network) => vector[network] === 'down');
	const outage = Object.fromEntries(down.map((network) => [network, Infinity]));
	const { lives_on } = now.last ?? emptyState;
	const opinions = new Map(seen.states).set(host, { ...emptyState, outage, lives_on });
	// Nobody asks Nova for the VMs of every living host.
	const vms = new Map([[host, seen.vms?.get(host) ?? { ok: true as const, value: [] }]]);
	const supposed = { ...seen, states: opinions, vms, stored: { ...stored, views } };
	return { facts, holds: heldBy(facts, supposed), seen: supposed };
}

/**
 * The world as a controller sees it that can act. If this one only observes, or has a wrong clock or another
 * configuration than most, the others do without it.
 */
export function forActing(world: World): World {
	const { settings, masakari } = world;
	const others = otherViews(world).map(([, view]) => view);
	if (others.length === 0) return world;
	const digest = commonDigest(world);
	const acts = others.some(({ configuration, mode }) => configuration === digest && mode === 'act');
	return {
		...world,
		digest,
		settings: { ...settings, mode: acts ? 'act' : settings.mode },
		// Whether all of them are kept from telling Masakari is another question.
		masakari: masakari?.ok ? { ...masakari, offsetMs: null } : null,
	};
}

/** The incident of a host that Masakari has just been told of. */
function reported(step: Recovery, { self, now, settings: { fencing } }: World): Incident {
	const begin = { controller: self, now, generatedTime: generatedTimeAt(now) };
	const accepted = { kind: 'accepted', uuid: 'supposed', status: 'new' } as const;
	const incident = withOutcome(beginAttempt(undefined, step.host, begin), 1, accepted, now);
	const isFoundOff = step.kind !== 'fence' && step.isFoundOff && fencing.mode !== 'none';
	return isFoundOff ? { ...incident, fencing: foundOff(fencing, begin) } : incident;
}

/** The views without votes against overdue hosts: those end at the next look after a maintenance is cleared. */
function withoutOverdue({ stored }: World): Stored['views'] {
	const views = Object.entries(stored.views).map(([name, entry]) => {
		const hosts = Object.entries(entry.value.hosts).map(([host, opinion]) => {
			// A host that really left is held by this controller's own gate.
			const { leaving: _, ...held } = opinion.held;
			return [host, { ...opinion, held }];
		});
		return [name, { ...entry, value: { ...entry.value, hosts: Object.fromEntries(hosts) } }];
	});
	return Object.fromEntries(views);
}

/** Hosts that would be recovered at once in this world, one after the other. */
export function recoveredAtOnce(world: World): readonly HostFacts[] {
	const { self, stored } = world;
	const own = stored.views[self];
	// Whoever stands back leaves it to another controller.
	const views = own && { [self]: { ...own, value: { ...own.value, stands_back: null } } };
	const found = new Map<string, HostFacts>();
	let incidents = stored.incidents;
	for (;;) {
		const next = { ...stored, incidents, views: { ...withoutOverdue(world), ...views } };
		const { steps } = plan({ ...forActing(world), stored: next });
		const step = recoveryIn(steps);
		if (step === undefined || found.has(step.host.host)) return [...found.values()];
		const { host } = step.host;
		found.set(host, step.host);
		incidents = { ...incidents, [host]: { value: reported(step, world), index: 0 } };
	}
}
