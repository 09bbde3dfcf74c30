/** Tests which hosts count as protected, and the reasons given for the others. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decideTriggers } from '#checks/events/decide/event-triggers.ts';
import { textForPeers } from '#checks/messages/findings.ts';
import type { Finding } from '#checks/model/finding.ts';
import { finding } from '#checks/report/findings/findings.ts';
import { decideProtection } from '#checks/report/status/protection.ts';
import type { View } from '#core/model/view.ts';
import {
	healthyExcept,
	healthyHosts,
	masakariOf,
	notifiedIncidentOf,
	now,
	overrideOf,
	planAfter,
	powerOffFencing,
	viewOf,
	type WorldSpec,
} from '#test/support/memory/world.ts';

const healthyView = viewOf({ hosts: healthyHosts });
const dead = healthyExcept({ n1: 'down/down/down' });
const other = { ...healthyView, digest: 'other' };
const observingView: View = { ...healthyView, mode: 'observe' };
const allHosts = Object.keys(healthyHosts);
const peerWithUnreadable = (network: string) => {
	return {
		c2: { ...healthyView, networkErrors: { ...healthyView.networkErrors, [network]: 'no leader' } },
	};
};

/** Returns the unprotected hosts, by reason. */
function unprotectedHosts(
	spec: WorldSpec,
	peerViews: Readonly<Record<string, View>> = { c2: healthyView, c3: healthyView },
	faults: readonly Finding[] = [],
) {
	const plan = planAfter(30, spec, { c1: healthyView, ...peerViews });
	const protection = decideProtection(plan, faults);
	const reasons: Record<string, string[]> = {};
	for (const [host, unprotected] of protection) {
		if (unprotected) reasons[unprotected.reason] = [...(reasons[unprotected.reason] ?? []), host];
	}
	return reasons;
}

const cases: readonly (readonly [
	what: string,
	spec: WorldSpec,
	expected: Record<string, readonly string[]>,
	others?: Readonly<Record<string, View>>,
])[] = [
	['everything is healthy', {}, {}],
	[
		'one host has failed, which does not affect the others',
		dead,
		{ dead: ['n1'] },
		{ c2: viewOf(dead) },
	],
	[
		'a recovery is over, and the host is not back',
		{ ...dead, kv: { incidents: { n1: notifiedIncidentOf('n1', -7200) } } },
		{ dead: ['n1'] },
	],
	['a host left', healthyExcept({ n1: 'left/left/left' }), { leaving: ['n1'] }],
	[
		'a running host is not listed on storage',
		healthyExcept({ n1: 'up/up/absent' }),
		{ unseen: ['n1'] },
	],
	['a running host is not listed on management', healthyExcept({ n1: 'absent/up/up' }), {}],
	[
		'a host is in maintenance',
		{ kv: { maintenance: { n1: overrideOf() } } },
		{ maintenance: ['n1'] },
	],
	['recoveries are paused', { kv: { pauses: { night: overrideOf() } } }, { paused: allHosts }],
	['a host is in no segment', { masakari: masakariOf(allHosts.slice(1)) }, { masakari: ['n1'] }],
	['this controller cannot read storage', { unreadable: ['storage'] }, {}],
	['this controller has another configuration than most', { digest: 'odd' }, {}],
	[
		'both other controllers have different configurations',
		{},
		{ outvoted: allHosts },
		{ c2: other, c3: { ...healthyView, digest: 'x' } },
	],
	['this controller only observes', { settings: { mode: 'observe' } }, {}],
	[
		'all controllers only observe',
		{ settings: { mode: 'observe' } },
		{ mode: allHosts },
		{ c2: observingView },
	],
	['the lock is stuck', { kv: { lockedAt: now - 600_000 } }, { lock: allHosts }],
	[
		'no controller can read storage',
		{ unreadable: ['storage'] },
		{ networks: allHosts },
		peerWithUnreadable('storage'),
	],
	['no controller can read tenant', { unreadable: ['tenant'] }, {}, peerWithUnreadable('tenant')],
];
for (const [what, spec, expected, peerViews] of cases) {
	test(`protection: ${what}`, () => assert.deepEqual(unprotectedHosts(spec, peerViews), expected));
}

test('protection: a host is unprotected if no controller can read its BMC', () => {
	const error = 'fence_ipmilan did not end within 10 s';
	const bmcTimeout = { faults: { n1: { kind: 'unusable', error } } } as const;
	const bmcs = { c1: bmcTimeout, c2: bmcTimeout };
	assert.deepEqual(unprotectedHosts({ kv: { bmcs }, settings: { fencing: powerOffFencing } }), {
		bmc: ['n1'],
	});
	assert.deepEqual(unprotectedHosts({ kv: { bmcs } }), {});
	const other = { ...bmcs, c3: { faults: {} } } as const;
	assert.deepEqual(
		unprotectedHosts({ kv: { bmcs: other }, settings: { fencing: powerOffFencing } }),
		{},
	);
});

test('protection: no host is protected while no controller is live', () => {
	const plan = planAfter(0, {});
	assert.equal(decideProtection(plan, []).get('n1')?.reason, 'controllers');
});

test('protection: one controller that can notify Masakari is enough', () => {
	const faults = [finding('clock-wrong', 2, { seconds: 95 })];
	const clockFaults = faults.map(textForPeers);
	const peerViews = { c2: healthyView, c3: healthyView };
	const withNotifierFaults = (notifiers: Readonly<Record<string, readonly string[]>>) =>
		unprotectedHosts({ kv: { notifiers } }, peerViews, faults);
	assert.deepEqual(withNotifierFaults({ c2: clockFaults, c3: clockFaults }), {
		notifiers: allHosts,
	});
	assert.deepEqual(withNotifierFaults({ c2: clockFaults }), {});
	assert.deepEqual(withNotifierFaults({ c1: clockFaults, c2: clockFaults, c9: clockFaults }), {});
	assert.deepEqual(unprotectedHosts({}, {}, faults), { notifiers: allHosts });
});

test("protection: one controller's failure to read Masakari does not count for the others", () => {
	assert.deepEqual(
		unprotectedHosts({ masakari: { ok: false, error: '401' } }, undefined, [
			finding('masakari-unreadable', 2, { error: '401' }),
		]),
		{},
	);
});

test('a segment without a reserved host causes an event', () => {
	const plan = planAfter(30, {}, { c1: healthyView });
	const { stored } = plan.world;
	const masakari = { index: 1, value: { version: 1, segments: ['az1'] } } as const;
	const annotations = { ...stored.annotations, 'no-spare': { masakari } };
	const world = { ...plan.world, stored: { ...stored, annotations } };
	assert.ok(
		decideTriggers({ ...plan, world }).triggers.some(({ code }) => code === 'no-reserved-host'),
	);
});
