/**
 * When `storm.recover_after` and `fencing.block_after` end the hold of a rack, and what objects (I20).
 * `simulated/features/recover-after.test.ts` plays whole recoveries.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Plan, plan } from '#core/decide/plan.ts';
import { reasons } from '#core/messages/reasons.ts';
import type { AnnotationValues } from '#core/model/annotations.ts';
import type { Fencing } from '#core/model/incident.ts';
import type { ComputeServices } from '#core/model/openstack.ts';
import type { StormHoldEnd } from '#core/model/storm-hold-end.ts';
import type { BmcAnswer } from '#core/model/view.ts';
import { fencingIncidentOf, upInNova } from '#test/support/memory/fencing.ts';
import {
	defaultStorm,
	failedHostState,
	type HealthByHost,
	hostNames,
	kvEntries,
	masakariOf,
	notifiedIncidentOf,
	now,
	overrideOf,
	planAfterTimeline,
	powerOffFencing,
	uptime,
	viewOf,
	type WorldSpec,
	withHosts,
	withLedgerOf,
	withSameHealth,
	withViews,
	worldOf,
} from '#test/support/memory/world.ts';

const down = 'down/down/down';
const rack = ['n1', 'n2'];
/** With the rack, the cloud has nine hosts. */
const others = hostNames(7, 'w');
const recoverAfter = { storm: { ...defaultStorm, recoverAfterMs: 300_000 } };
const block = { fencing: { ...powerOffFencing, block: 'storage' } };
const blockAfter = { fencing: { ...block.fencing, blockAfterMs: 200_000 } };

const novaWithUp = (upHosts: readonly string[]): ComputeServices => ({
	ok: true,
	byHost: new Map(
		[...rack, ...others].map((host) => [host, { ...upInNova, host, isUp: upHosts.includes(host) }]),
	),
});
const novaThatIs = (reason: 'slow' | 'away' | 'refused') =>
	({ ok: false, error: 'x', reason }) as const;

/** How a story differs from this one: n1 and n2 become unreachable, and 300 s later nothing objects. */
interface Story extends WorldSpec {
	/** The earlier cycles, by their seconds. */
	readonly before?: readonly (readonly [at: number, hosts: HealthByHost])[];
	/** What the rack's BMCs answer, or null if they were not read. */
	readonly bmc?: BmcAnswer | null;
	readonly bmcAnswersSince?: number;
	readonly survey?: Partial<AnnotationValues['dark-hosts']>;
	readonly isUnknownToCeph?: true;
}

function planOf(story: Story): Plan {
	const { at = 300, bmc = 'on', bmcAnswersSince = 0, hosts = {}, before = [[0, hosts]] } = story;
	const specWith = (changed: HealthByHost): WorldSpec => ({
		services: novaWithUp(others),
		...story,
		hosts: { ...withSameHealth(rack, down), ...withSameHealth(others, 'up/up/up'), ...changed },
		settings: { fencing: powerOffFencing, ...recoverAfter, ...story.settings },
	});
	const last = planAfterTimeline(before.map(([time, changed]) => [time, specWith(changed)]));
	const power = bmc && { answer: bmc, firstAt: uptime + bmcAnswersSince, lastAt: uptime + at };
	const states = [...last.view.hosts].map(([host, state]) => [host, { ...state, power }] as const);
	const view = { ...last.view, hosts: new Map(states) };
	const world = withLedgerOf(withViews(worldOf({ ...specWith(hosts), at }), { c1: view }), last);
	const objections = { n1: null, n2: null };
	const survey = { version: 1, at: world.now, objections, ...story.survey } as const;
	const seen = story.isUnknownToCeph ? {} : { n1: 'n1', n2: 'n2' };
	const notice = { at: now, renewed_at: world.now };
	const notices = { version: 1 as const, hosts: { n1: notice, n2: notice } };
	const annotations = {
		...world.stored.annotations,
		'dark-hosts': kvEntries({ [world.settings.fencing.block ?? 'management']: survey }),
		'storm-notices': kvEntries({ [world.settings.hub]: notices }),
		'ceph-clients': kvEntries({ storage: { version: 1 as const, seen, doubted: {}, errors: {} } }),
	};
	return plan({ ...world, stored: { ...world.stored, annotations } });
}

/** Returns the end of n1's hold, with its time in seconds of the story. */
function holdEndIn(
	story: Story,
): Pick<StormHoldEnd, 'setting' | 'action' | 'at' | 'objection'> | undefined {
	const end = planOf(story).stormHoldEnds.byHost.get('n1');
	return (
		end && {
			setting: end.setting,
			action: end.action,
			at: end.at - uptime,
			objection: end.objection,
		}
	);
}

const bmcSaysOn = withHosts(viewOf({}), {
	n1: failedHostState(0, { power: { answer: 'on', firstAt: uptime, lastAt: uptime + 300 } }),
});

const schedules: readonly (readonly [string, Story, Partial<StormHoldEnd> | null])[] = [
	['its BMC says "on"', {}, {}],
	['its BMC says "off"', { bmc: 'off' }, null],
	[
		'its power came back, so that it may be booting',
		{ bmcAnswersSince: 121 },
		{ at: 1021, objection: reasons.mayBeBooting },
	],
	[
		'no controller has a reading of its BMC',
		{ bmc: null, at: 100 },
		{ objection: reasons.bmcSilent },
	],
	['it has failed alone', { hosts: { n2: 'up/up/up' } }, null],
	['it failed during its maintenance', { kv: { maintenance: { n1: overrideOf() } } }, null],
	[
		'it got a power-off as a single host',
		{ kv: { incidents: { n1: fencingIncidentOf('n1', 0) } } },
		null,
	],
	['it has been reported', { kv: { incidents: { n1: notifiedIncidentOf('n1', 0) } } }, null],
	...([15, 16] as const).map((seconds): (typeof schedules)[number] => [
		`its neighbour has failed ${seconds} s later`,
		{
			before: [
				[0, { n2: 'up/up/up' }],
				[seconds, {}],
			],
		},
		{ at: seconds === 15 ? 315 : 300 },
	]),
	['its BMC answers, and Ceph could block it', { settings: blockAfter }, {}],
	[
		'its BMC answers only another controller',
		{ settings: blockAfter, bmc: 'nothing', kv: { views: { c2: bmcSaysOn } } },
		{},
	],
	['its BMC is silent', { settings: block, bmc: 'nothing' }, { action: 'block' }],
	[
		'its BMC is silent, and block_after is shorter',
		{ settings: blockAfter, bmc: 'nothing' },
		{ setting: 'fencing.block_after', action: 'block', at: 200 },
	],
	[
		'its BMC has been silent only since 50 s after its failure',
		{ settings: block, bmc: 'nothing', survey: { answered_at: { n1: now + 50_000 } } },
		{ action: 'block', at: 350 },
	],
];

for (const [situation, story, change] of schedules) {
	const usual = { setting: 'storm.recover_after', action: 'power-off', at: 300, objection: null };
	const end = change ? { ...usual, ...change } : undefined;
	test(`a host's hold ${end ? `ends with a ${end.action} after ${end.at} s` : 'does not end by time'} if ${situation}`, () => {
		assert.deepEqual(holdEndIn(story), end);
	});
}

/** Another host fails with the rack, or `from` seconds later, and is back at `until`. */
const withReturn = (from: number, until: number): Story => ({
	before: [
		[0, from === 0 ? { w001: down } : {}],
		[from + 1, { w001: down }],
		[until, {}],
	],
});
const longSilent = { n1: { missed: 3 } };

const objections: readonly (readonly [string, Story, objection: string | null])[] = [
	['a third of the hosts are down', { hosts: { w001: down } }, null],
	[
		'over a third are down, some of them only on the network of Ceph',
		{ settings: block, hosts: { w001: down, w002: 'up/up/down' } },
		reasons.tooManyHostsDown(4, 9),
	],
	['it still has management', { hosts: { n1: 'up/down/down' } }, reasons.mayReachItsDisks],
	[
		'it still has the network of Ceph',
		{
			settings: { fencing: { ...powerOffFencing, block: 'tenant' } },
			hosts: { n1: 'down/up/down' },
		},
		reasons.mayReachItsDisks,
	],
	['its BMC is silent', { bmc: 'nothing' }, reasons.bmcSilent],
	['its BMC was not read', { bmc: null }, reasons.bmcSilent],
	[
		'it could be blocked, but its BMC was not read',
		{ settings: block, bmc: null },
		reasons.bmcNotRead,
	],
	['Ceph has never seen it', { settings: block, isUnknownToCeph: true }, reasons.noCephClient],
	['Nova has it up', { services: novaWithUp(['n1', ...others]) }, reasons.notDownInNova],
	['it has sent a heartbeat', { heartbeats: { n1: { received: 1 } } }, reasons.notDownInNova],
	['Nova has no host up', { services: novaWithUp([]) }, reasons.novaHasNoHost],
	['Nova has only the rack up', { services: novaWithUp(['n2']) }, reasons.novaHasNoHost],
	['Nova was not read', { services: null }, reasons.novaDoesNotAnswer],
	[
		'Nova is away',
		{ services: novaThatIs('away'), heartbeats: longSilent },
		reasons.novaDoesNotAnswer,
	],
	[
		'Nova refuses our credentials',
		{ services: novaThatIs('refused'), heartbeats: longSilent },
		reasons.novaDoesNotAnswer,
	],
	['Nova is slow', { services: novaThatIs('slow') }, reasons.novaDoesNotAnswer],
	[
		'Nova is slow, and it has missed only two heartbeats',
		{ services: novaThatIs('slow'), heartbeats: { n1: { missed: 2 } } },
		reasons.novaDoesNotAnswer,
	],
	[
		'Nova is slow, but it has missed three heartbeats',
		{ services: novaThatIs('slow'), heartbeats: longSilent },
		null,
	],
	['the survey objects', { survey: { objections: { n1: 'no room' } } }, 'no room'],
	['the survey has left it out', { survey: { objections: {} } }, reasons.cephNotQueried],
	['the survey is 90 s old', { survey: { at: now + 210_000 } }, null],
	['the survey is 91 s old', { survey: { at: now + 209_000 } }, reasons.cephNotQueried],
	['a host is back from a long outage since 59 s', withReturn(0, 241), reasons.portsReturning],
	['a host is back from a long outage since 60 s', withReturn(0, 240), null],
	[
		'a host is back from a long outage, and has flapped since',
		{
			before: [
				[0, { w001: down }],
				[250, {}],
				[270, { w001: down }],
				[280, {}],
			],
		},
		reasons.portsReturning,
	],
	['a host is just back from a short outage', withReturn(200, 290), null],
];

for (const [situation, story, objection] of objections) {
	test(`a host whose time is over ${objection ? 'stays held' : 'is released'} if ${situation}`, () => {
		assert.equal(holdEndIn(story)?.objection, objection);
	});
}

// A host that has lost only storage is still up in Nova, which may send the VMs of the others there.

const withoutStorage: Story = {
	settings: block,
	hosts: withSameHealth(rack, 'up/up/down'),
	services: novaWithUp([...rack, ...others]),
};
const fencedInStorm = (host: string, changes: Partial<Fencing> = {}) =>
	fencingIncidentOf(host, 290, { in_storm: true, ...changes }, { failed_at: now });
const n2Stays = reasons.failedDestinations(['n2']);
const n2Later: Story['before'] = [
	[0, { n1: 'up/up/down', n2: 'up/up/up' }],
	[60, withSameHealth(rack, 'up/up/down')],
];

for (const [situation, story, at, objection, staying] of [
	['is fenced with it', {}, 300, null, []],
	['has failed a minute later', { before: n2Later }, 360, null, rack.slice(1)],
	['is in maintenance', { kv: { maintenance: { n2: overrideOf() } } }, 300, n2Stays, ['n2']],
	['is in no segment', { masakari: masakariOf(['n1']) }, 300, n2Stays, ['n2']],
	['is refused by the survey', { survey: { objections: { n1: null } } }, 300, n2Stays, ['n2']],
	['is being powered off', { kv: { incidents: { n2: fencedInStorm('n2') } } }, 300, null, []],
	[
		'could not be powered off',
		{ kv: { incidents: { n2: fencedInStorm('n2', { failures: 1 }) } } },
		300,
		n2Stays,
		['n2'],
	],
	[
		'stays, but its own fencing has begun',
		{ kv: { maintenance: { n2: overrideOf() }, incidents: { n1: fencedInStorm('n1') } } },
		300,
		null,
		['n2'],
	],
] as const) {
	test(`a host is ${objection ? 'not fenced' : `fenced after ${at} s`} if its neighbour without storage ${situation}`, () => {
		const { byHost, failedDestinations } = planOf({ ...withoutStorage, ...story }).stormHoldEnds;
		const leaving = rack.filter((host) => !staying.some((name) => name === host));
		assert.deepEqual(
			[
				byHost.get('n1')?.at,
				byHost.get('n1')?.objection,
				failedDestinations.leaving.toSorted(),
				failedDestinations.staying,
			],
			[uptime + at, objection, leaving, staying],
		);
	});
}

for (const [situation, fencing, upHosts, isHeld] of [
	['is proven off', { proven_at: now }, ['n2'], true],
	['is not proven off yet', {}, ['n2'], false],
	['is proven off, but not forced down yet', { proven_at: now }, rack, false],
	['is proven off, and Nova has its neighbour down', { proven_at: now }, [], false],
] as const) {
	test(`a neighbour that stays ${isHeld ? 'holds' : 'does not hold'} a fenced host that ${situation}`, () => {
		const { holds } = planOf({
			...withoutStorage,
			services: novaWithUp([...upHosts, ...others]),
			kv: { maintenance: { n2: overrideOf() }, incidents: { n1: fencedInStorm('n1', fencing) } },
		});
		const hold = { gate: 'nova', kind: 'nova-has-failed-hosts', names: ['n2'] };
		assert.deepEqual(holds.get('n1'), isHeld ? [hold] : []);
	});
}
