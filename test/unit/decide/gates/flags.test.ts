/** What each gate does while it is closed, and what opens it although its cause lasts. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { levels } from '#checks/model/finding.ts';
import { decidePipelineFindings } from '#checks/report/findings/pipeline/pipeline-findings.ts';
import { evaluateGates, votesOnRecovery } from '#core/decide/gates/gates.ts';
import { decideLoginNeed } from '#core/decide/needs.ts';
import { contextOf, type Plan, plan } from '#core/decide/plan.ts';
import { reasonNotToRefence } from '#core/decide/refence.ts';
import { type GateName, gateNames } from '#core/model/hold.ts';
import type { PlanContext } from '#core/model/world.ts';
import { fencingIncidentOf, upInNova } from '#test/support/memory/fencing.ts';
import {
	closedGatesOf,
	healthyExcept,
	incidentOf,
	kvEntries,
	masakariOf,
	notifiedIncidentOf,
	now,
	overrideOf,
	planAfter,
	planFromView,
	powerOffFencing,
	readingOf,
	readsOf,
	uptime,
	viewOf,
	type WorldSpec,
	withViews,
	worldOf,
} from '#test/support/memory/world.ts';

const dead = healthyExcept({ n1: 'down/down/down' });
const storageDown = healthyExcept({ n1: 'up/up/down' });
const settings = { fencing: powerOffFencing };

const planOf = (spec: WorldSpec, peerViews = {}) =>
	planAfter(30, { ...dead, ...spec, settings: { ...settings, ...spec.settings } }, peerViews);

/** n1 has lost storage, and runs one of the hub's two Consul servers. */
function planWithServerOnN1(): Plan {
	const liveVoters = new Map(['c1', 'n1'].map((name) => [name, name]));
	const hub = { ...readingOf({ n1: 'up' }), liveVoters, voterCount: 2 };
	return planOf({ reads: { ...readsOf({ n1: 'up/up/down' }), management: hub } });
}

const answered = { ...storageDown, self: 'c9', probes: { 'n1/storage': 'answered' } } as const;
const recoveredHosts = { n2: notifiedIncidentOf('n2', -900), n3: notifiedIncidentOf('n3', -1800) };

type Opener = 'recover' | 'a power-off' | 'the end of a storm hold';
type Effect = 'votes no' | 'forbids a second power-off' | 'stops reading Masakari';

const anything: readonly Opener[] = ['recover', 'a power-off', 'the end of a storm hold'];

/** Each row has a plan in which that gate holds n1. */
const rows: Record<GateName, readonly [() => Plan, readonly Opener[], readonly Effect[]]> = {
	unreadable: [
		() => planOf({ kv: { unreadable: [{ key: 'paused', error: 'no JSON' }] } }),
		[],
		['forbids a second power-off', 'stops reading Masakari'],
	],
	paused: [
		() => planOf({ kv: { pauses: { deploy: overrideOf() } } }),
		[],
		['forbids a second power-off', 'stops reading Masakari'],
	],
	maintenance: [
		() => planOf({ kv: { maintenance: { n1: overrideOf() } } }),
		[],
		['forbids a second power-off', 'stops reading Masakari'],
	],
	migration: [
		() => {
			const mark = {
				id: 'vm1',
				name: 'db',
				status: 'MIGRATING',
				step: 'live-from',
				since: now,
			} as const;
			return planOf({
				kv: { vmLists: { n1: { version: 1, name: 'n1', at: now, migrations: [mark] } } },
			});
		},
		[],
		[],
	],
	drained: [
		() =>
			planOf({
				kv: { vmLists: { n1: { version: 1, name: 'n1', at: now, vms: [], is_drained: true } } },
			}),
		['recover'],
		['votes no', 'stops reading Masakari'],
	],
	overdue: [
		() => planAfter(120, { ...dead, settings, kv: { maintenance: { n1: overrideOf(-60) } } }),
		['recover'],
		['votes no', 'stops reading Masakari'],
	],
	leaving: [
		() => planOf(healthyExcept({ n1: 'left/left/left' })),
		['recover', 'a power-off'],
		['votes no', 'stops reading Masakari'],
	],
	power: [
		() => planOf({ kv: { bmcs: { c1: { faults: { n1: { kind: 'false-off' } } } } } }),
		['recover'],
		['forbids a second power-off', 'stops reading Masakari'],
	],
	together: [
		() => planOf(healthyExcept({ n1: 'down/down/down', n2: 'down/down/down' })),
		anything,
		['votes no', 'stops reading Masakari'],
	],
	gap: [
		// The controller has booted 12 s ago.
		() => planFromView({ ...dead, settings }, 12 - uptime, { ...viewOf({}), bootId: 'boot-0' }),
		anything,
		['votes no', 'stops reading Masakari'],
	],
	'hourly-limit': [
		() => planOf({ kv: { incidents: recoveredHosts } }),
		anything,
		['votes no', 'stops reading Masakari'],
	],
	heartbeat: [
		() => planOf({ heartbeats: { n1: { received: 1 } } }),
		['recover', 'a power-off'],
		['votes no'],
	],
	quorum: [planWithServerOnN1, ['a power-off'], ['forbids a second power-off']],
	outvoted: [() => planOf({}, { c2: viewOf({}), c3: viewOf({}) }), ['recover', 'a power-off'], []],
	alive: [
		() => planOf({}, { c3: plan(withViews(worldOf(answered), { c1: viewOf(dead) })).view }),
		[],
		['votes no'],
	],
	clock: [
		() => planOf({ masakari: { ...masakariOf(['n1']), offsetMs: 11_000 } }),
		[],
		['forbids a second power-off'],
	],
	disks: [() => planOf({ settings: { holdsForDisks: true } }), ['recover'], []],
	nova: [
		() =>
			planOf({ services: { ok: true, byHost: new Map([['n2', { ...upInNova, isUp: false }]]) } }),
		['recover'],
		[],
	],
	masakari: [() => planOf({ masakari: masakariOf([]) }), [], []],
	mode: [() => planOf({ settings: { mode: 'observe' } }), [], ['forbids a second power-off']],
};

const factsOf = ({ hosts }: Plan) => hosts.get('n1') ?? assert.fail('n1 is not in the plan');

const keysThatAreTrue = (values: Readonly<Record<string, boolean>>) =>
	Object.keys(values).filter((key) => values[key]);

function openersOf(gate: GateName, held: Plan): string[] {
	const context = contextOf(held);
	const isOpen = (change: Partial<PlanContext>, options = { hasCommittedPowerOff: false }) =>
		evaluateGates(factsOf(held), { ...context, ...change }, options).every(
			(hold) => hold.gate !== gate,
		);
	const end = {
		setting: 'storm.recover_after',
		dueAt: 0,
		at: 0,
		action: 'block',
		objection: null,
		obstacle: null,
		hostsInTheWay: [],
		isAnnounced: true,
		notice: 'leave',
	} as const;
	const recover = { ...overrideOf(), at: context.now, until: context.now + 900_000 };
	assert.ok(!isOpen({}), 'the gate is closed');
	return keysThatAreTrue({
		recover: isOpen({ stored: { ...context.stored, recover: kvEntries({ n1: recover }) } }),
		'a power-off': isOpen({}, { hasCommittedPowerOff: true }),
		'the end of a storm hold': isOpen({
			stormHoldEnds: { ...context.stormHoldEnds, byHost: new Map([['n1', end]]) },
		}),
	} satisfies Record<Opener, boolean>);
}

function effectsOf(gate: GateName, held: Plan): string[] {
	const { view, world } = held;
	const state = view.hosts.get('n1') ?? assert.fail('n1 has no state');
	const holds = state.holds.filter((hold) => hold.gate === gate);
	const heldView = { ...view, hosts: new Map([['n1', { ...state, holds }]]) };
	const stored = { ...world.stored, views: kvEntries({ c2: heldView }) };
	const incident = fencingIncidentOf('n1', -60, { proven_at: now }, { state: 'notified' });
	const reported = { ...incident, notified_at: now };
	const earlyReturn = {
		version: 1,
		opened_at: 0,
		at: now,
		round: 0,
		offs: 0,
		next_try: 0,
	} as const;
	const facts = { ...factsOf(held), incident: reported };
	return keysThatAreTrue({
		'votes no': votesOnRecovery('n1', { ...world, stored }).no.includes('c2'),
		'forbids a second power-off': reasonNotToRefence(facts, reported, earlyReturn, world) !== null,
		'stops reading Masakari': decideLoginNeed(stored, 'c2').waitingHosts.length === 0,
	} satisfies Record<Effect, boolean>);
}

for (const gate of gateNames) {
	const [planHeld, openers, effects] = rows[gate];
	test(`the gate ${gate} is opened by ${openers.join(', or ') || 'nothing'}`, () => {
		assert.deepEqual(openersOf(gate, planHeld()), openers);
	});
	test(`the closed gate ${gate} ${effects.join(', and ') || 'only holds the host'}`, () => {
		assert.deepEqual(effectsOf(gate, planHeld()), effects);
	});
}

const unsent = incidentOf('n1', -10, {
	state: 'fencing',
	fencing: {
		mode: 'power-off',
		round: 1,
		controller: 'c1',
		offs: 1,
		readings: 0,
		failures: 0,
		next_try: now,
	},
});

for (const [what, incident, isHeld] of [
	['has been sent', fencingIncidentOf('n1', -10), false],
	['is committed, but not sent', unsent, true],
	['has left the host on', fencingIncidentOf('n1', -10, { power: 'on' }), true],
] as const) {
	test(`a power-off that ${what} opens ${isHeld ? 'no' : 'a'} gate`, () => {
		const { holds } = planOf({
			heartbeats: { n1: { received: 1 } },
			kv: { incidents: { n1: incident } },
		});
		assert.equal(holds.get('n1')?.length, isHeld ? 1 : 0);
	});
}

for (const gate of ['paused', 'maintenance', 'mode'] as const) {
	test(`a hold by the gate ${gate} is what the operator wants, and not critical`, () => {
		const findings = decidePipelineFindings(rows[gate][0]());
		assert.equal(Math.max(...findings.map(({ level }) => level)), levels.warning);
	});
}

test('recover opens all gates but the vote on a controller whose configuration differs (I1)', () => {
	const other = { ...viewOf({}), digest: 'other' };
	const spec = {
		...healthyExcept({ n1: 'left/left/left' }),
		kv: { recover: { n1: overrideOf(900) } },
	};
	assert.deepEqual(closedGatesOf(planOf(spec, { c2: other, c3: other })), ['outvoted']);
});
