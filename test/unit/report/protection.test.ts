import assert from 'node:assert/strict';
import { test } from 'node:test';
import { textForOthers } from '../../../handlers/lib/messages/findings.ts';
import type { Finding } from '../../../handlers/lib/model/finding.ts';
import type { View } from '../../../handlers/lib/model/kv.ts';
import { finding } from '../../../handlers/lib/report/findings.ts';
import { decideProtection } from '../../../handlers/lib/report/protection.ts';
import {
	but,
	fencing,
	type Given,
	masakariOf,
	notifiedOf,
	now,
	planAfter,
	quiet,
	viewOf,
	wordOf,
} from '../../fixtures/memory/world.ts';

const well = viewOf({ hosts: quiet });
const dead = but({ n1: 'down/down/down' });
const other = { ...well, configuration: 'other' };
const observing: View = { ...well, mode: 'observe' };
const all = Object.keys(quiet);
const blind = (network: string) => {
	return { c2: { ...well, networks: { ...well.networks, [network]: 'no leader' } } };
};

/** Hosts that are not protected, by reason. */
function lacking(
	given: Given,
	others: Readonly<Record<string, View>> = { c2: well, c3: well },
	faults: readonly Finding[] = [],
) {
	const planned = planAfter(30, given, { c1: well, ...others });
	const protection = decideProtection(planned, faults);
	const reasons: Record<string, string[]> = {};
	for (const [host, lack] of protection) {
		if (lack) reasons[lack.reason] = [...(reasons[lack.reason] ?? []), host];
	}
	return reasons;
}

const cases: readonly (readonly [
	what: string,
	given: Given,
	expected: Record<string, readonly string[]>,
	others?: Readonly<Record<string, View>>,
])[] = [
	['all is well', {}, {}],
	['one host is dead, and nobody else falls with it', dead, { dead: ['n1'] }, { c2: viewOf(dead) }],
	[
		'a recovery is over, and the host is not back',
		{ ...dead, kept: { incidents: { n1: notifiedOf('n1', -7200) } } },
		{ dead: ['n1'] },
	],
	['a host left', but({ n1: 'left/left/left' }), { leaving: ['n1'] }],
	['a living host is not seen on storage', but({ n1: 'up/up/absent' }), { unseen: ['n1'] }],
	['a living host is not seen on management', but({ n1: 'absent/up/up' }), {}],
	[
		'a host is in maintenance',
		{ kept: { maintenance: { n1: wordOf() } } },
		{ maintenance: ['n1'] },
	],
	['recoveries are paused', { kept: { pauses: { night: wordOf() } } }, { paused: all }],
	['a host is in no segment', { masakari: masakariOf(all.slice(1)) }, { masakari: ['n1'] }],
	['this controller cannot read storage', { unreadable: ['storage'] }, {}],
	['this controller has another configuration than most', { digest: 'odd' }, {}],
	[
		'both others have other ones',
		{},
		{ outvoted: all },
		{ c2: other, c3: { ...well, configuration: 'x' } },
	],
	['this controller only observes', { settings: { mode: 'observe' } }, {}],
	[
		'all controllers only observe',
		{ settings: { mode: 'observe' } },
		{ mode: all },
		{ c2: observing },
	],
	['somebody keeps the lock', { kept: { lockedAt: now - 600_000 } }, { lock: all }],
	[
		'no controller can read storage',
		{ unreadable: ['storage'] },
		{ networks: all },
		blind('storage'),
	],
	['no controller can read tenant', { unreadable: ['tenant'] }, {}, blind('tenant')],
];
for (const [what, given, expected, others] of cases) {
	test(`protection: ${what}`, () => assert.deepEqual(lacking(given, others), expected));
}

test('protection: a host is not protected if no controller can ask its BMC', () => {
	const faults = { n1: 'fence_ipmilan did not end within 10 s' };
	const silent = { version: 1, faults } as const;
	const bmcs = { c1: silent, c2: silent };
	assert.deepEqual(lacking({ kept: { bmcs }, settings: { fencing } }), { bmc: ['n1'] });
	assert.deepEqual(lacking({ kept: { bmcs } }), {});
	const other = { ...bmcs, c3: { version: 1, faults: {} } } as const;
	assert.deepEqual(lacking({ kept: { bmcs: other }, settings: { fencing } }), {});
});

test('protection: nobody is protected while no controller lives', () => {
	const planned = planAfter(0, {});
	assert.equal(decideProtection(planned, []).get('n1')?.reason, 'controllers');
});

test('protection: one controller that can tell Masakari is enough', () => {
	const faults = [finding('clock-wrong', 2, { seconds: 95 })];
	const wrong = faults.map(textForOthers);
	const others = { c2: well, c3: well };
	const of = (notifiers: Readonly<Record<string, readonly string[]>>) =>
		lacking({ kept: { notifiers } }, others, faults);
	assert.deepEqual(of({ c2: wrong, c3: wrong }), { notifiers: all });
	assert.deepEqual(of({ c2: wrong }), {});
	assert.deepEqual(of({ c1: wrong, c2: wrong, c9: wrong }), {});
	assert.deepEqual(lacking({}, {}, faults), { notifiers: all });
});

test('protection: a controller that cannot ask Masakari does not answer for the others', () => {
	assert.deepEqual(
		lacking({ masakari: { ok: false, error: '401' } }, undefined, [
			finding('masakari-unreadable', 2, { error: '401' }),
		]),
		{},
	);
});
