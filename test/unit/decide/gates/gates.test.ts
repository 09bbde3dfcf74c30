import assert from 'node:assert/strict';
import { test } from 'node:test';
import { plan } from '../../../../handlers/lib/decide/plan.ts';
import { closedIncident } from '../../../../handlers/lib/decide/recovery/closing.ts';
import { whatIf } from '../../../../handlers/lib/decide/what-if.ts';
import type { Statement } from '../../../../handlers/lib/model/incident.ts';
import { fencedOf } from '../../../fixtures/memory/fencing.ts';
import {
	beside,
	but,
	fencing,
	type Given,
	gatesOf,
	incidentOf,
	later,
	masakariOf,
	notified,
	notifiedOf,
	now,
	planAfter,
	play,
	quiet,
	rowOf,
	viewOf,
	wordOf,
	worldOf,
} from '../../../fixtures/memory/world.ts';

const dead = but({ n1: 'down/down/down' });
const storage = but({ n1: 'up/up/down' });
const left = but({ n1: 'left/left/left' });
const both = but({ n1: 'down/down/down', n2: 'down/down/down' });
const yes = viewOf(dead);
const no = viewOf({ hosts: quiet });
/** What a live controller says that was asked about c1's host. */
const answered = plan(
	beside(worldOf({ ...storage, self: 'c9', probes: { 'n1/storage': 'answered' } }), { c1: yes }),
).view;

const holds: readonly (readonly [gate: string, why: string, given: Given])[] = [
	[
		'unreadable',
		'a snapshot is no JSON',
		{ kept: { unreadable: [{ key: 'networks/storage', error: 'no JSON' }] } },
	],
	[
		'unreadable',
		'its incident is no JSON',
		{ kept: { unreadable: [{ key: 'hosts/n1', error: 'no JSON' }] } },
	],
	[
		'unreadable',
		'the pauses are no JSON',
		{ kept: { unreadable: [{ key: 'paused', error: 'no JSON' }] } },
	],
	[
		'paused',
		'one of two pauses is over',
		{ kept: { pauses: { night: wordOf(-3600), deploy: wordOf(600) } } },
	],
	['maintenance', 'an operator said so', { kept: { maintenance: { n1: wordOf() } } }],
	['maintenance', 'consul maint on one agent', { consulMaint: { tenant: ['n1'] } }],
	[
		'leaving',
		'its kernel still answers where its agent left',
		{ ...but({ n1: 'left/down/down' }), probes: { 'n1/management': 'refused' } },
	],
	[
		'power',
		'it was off, and is on again',
		{
			settings: { fencing },
			kept: { incidents: { n1: fencedOf('n1', -90, { doubt: 'on again' }) } },
		},
	],
	['clock', 'ours is ahead', { masakari: { ...masakariOf(['n1']), offsetMs: 11_000 } }],
	['masakari', 'it does not answer', { masakari: { ok: false, error: 'refused' } }],
	['masakari', 'the host is in no segment', { masakari: masakariOf([]) }],
	[
		'masakari',
		'two of its hosts may be this one',
		{ masakari: masakariOf(['n1.east', 'n1.west']) },
	],
	[
		'masakari',
		'the segment is disabled',
		{ masakari: masakariOf(['n1'], [], { n1: { segment_enabled: false } }) },
	],
	[
		'masakari',
		'the host is on maintenance',
		{ masakari: masakariOf(['n1'], [], { n1: { on_maintenance: true } }) },
	],
	[
		'masakari',
		'told, and no record of ours says so',
		{ masakari: masakariOf(['n1'], [rowOf('n1', -600)]) },
	],
	['mode', 'observe', { settings: { mode: 'observe' } }],
];
for (const [gate, why, given] of holds) {
	test(`the gate ${gate} holds a dead host: ${why}`, () => {
		const planned = planAfter(30, { ...dead, ...given });
		assert.deepEqual([gatesOf(planned), notified(planned)], [[gate], []]);
	});
}
test('the gate alive holds a host whose agent answers another controller', () => {
	const planned = planAfter(30, dead, { c2: yes, c3: answered });
	assert.deepEqual([gatesOf(planned), notified(planned)], [['alive'], []]);
});
test('without a clock of Masakari, the gate clock is open', () => {
	const masakari = { ...masakariOf(['n1']), offsetMs: null };
	assert.deepEqual(notified(planAfter(30, { ...dead, masakari })), ['n1']);
});
test('the next notification of a host waits until Masakari takes it', () => {
	const closed = {
		...notifiedOf('n1', -100),
		closed_at: now - 50_000,
		reason: 'returned',
	} as const;
	const history = { old: closed };
	const masakari = masakariOf(['n1'], [rowOf('n1', -100)]);
	const planned = planAfter(30, { ...dead, kept: { history }, masakari });
	assert.deepEqual(planned.holds.get('n1'), [
		{ gate: 'masakari', kind: 'too-soon', until: now + 81_000 },
	]);
});

test('the next notification is dated by whichever clock is behind, and waits for that', () => {
	const history = { old: closedIncident(notifiedOf('n1', -184), 'returned', now - 60_000) };
	const masakari = masakariOf(['n1'], [rowOf('n1', -184)]);
	const behind = { ...masakari, date: now - 4000, offsetMs: 4000 };
	assert.deepEqual(notified(planAfter(30, { ...dead, kept: { history }, masakari })), ['n1']);
	const planned = planAfter(30, { ...dead, kept: { history }, masakari: behind });
	assert.deepEqual(gatesOf(planned), ['masakari']);
});

const recover = { recover: { n1: { ...wordOf(840), at: now - 60_000 } } };
for (const [what, given, others] of [
	['together', both, {}],
	['leaving', left, {}],
	['outvoted', dead, { c2: no, c3: no }],
	['undecided', but({ n1: 'up/up/suspect' }), {}],
	[
		'a notification of somebody else',
		{ ...dead, masakari: masakariOf(['n1'], [rowOf('n1', -600)]) },
		{},
	],
] as const) {
	test(`recover opens: ${what}`, () => {
		assert.deepEqual(notified(planAfter(60, given, others)), []);
		assert.deepEqual(notified(planAfter(60, { ...given, kept: recover }, others)), ['n1']);
	});
}
test('recover does nothing while the matrix leaves the host alone, or after 15 minutes', () => {
	assert.deepEqual(notified(planAfter(60, { ...but({ n1: 'down/down/up' }), kept: recover })), []);
	const alive: Given = { ...storage, probes: { 'n1/storage': 'answered' }, kept: recover };
	assert.deepEqual(notified(planAfter(60, alive)), []);
	const old = { recover: { n1: { ...wordOf(-60), at: now - 960_000 } } };
	assert.deepEqual(gatesOf(planAfter(60, { ...left, kept: old })), ['leaving']);
	const endless = { recover: { n1: { ...wordOf(86_400), at: now - 60_000 } } };
	assert.deepEqual(gatesOf(planAfter(60, { ...left, kept: endless })), ['leaving']);
});
test('recover outvotes nobody for the one controller that has another configuration (I1)', () => {
	const given = { ...dead, kept: recover };
	const other = { ...no, configuration: 'other' };
	assert.deepEqual(gatesOf(planAfter(60, given, { c2: other, c3: other })), ['outvoted']);
	// Of two controllers nobody knows which of them is wrong.
	assert.deepEqual(notified(planAfter(60, given, { c2: other })), ['n1']);
});
test('recover opens neither a pause nor maintenance', () => {
	const pauses = { deploy: wordOf() };
	assert.deepEqual(gatesOf(planAfter(60, { ...both, kept: { ...recover, pauses } })), ['paused']);
	const kept = { ...recover, maintenance: { n1: wordOf() } };
	assert.deepEqual(gatesOf(planAfter(60, { ...both, kept })), ['maintenance']);
});
test('recover holds for the next attempt if Masakari did not take the last', () => {
	const { who, why, at } = wordOf();
	const attempt = { outcome: 'refused' } as const;
	const of = (recover?: Statement) => ({
		incidents: { n1: incidentOf('n1', -60, { attempt, ...(recover && { recover }) }) },
	});
	const said = { who, why, at: at - 60_000 };
	assert.deepEqual(notified(planAfter(60, { ...both, kept: of() })), []);
	assert.deepEqual(notified(planAfter(60, { ...both, kept: of(said) })), ['n1']);
	const old = { ...said, at: at - 960_000 };
	assert.deepEqual(notified(planAfter(60, { ...both, kept: of(old) })), []);
});
test('recover does not outvote those who see a host alive where this controller is blind (I1, I5)', () => {
	const said = { ...but({ n1: 'up/up/up' }), kept: recover };
	const blind = { ...said, unreadable: ['storage'] };
	assert.deepEqual(gatesOf(planAfter(60, blind, { c2: no, c3: no })), ['outvoted']);
	const alsoBlind = viewOf(blind);
	assert.deepEqual(notified(planAfter(60, blind, { c2: alsoBlind, c3: alsoBlind })), ['n1']);
});
test('recover ends with its outage', () => {
	const kept = { recover: { n1: wordOf(840) } };
	const away = { ...both, kept, masakari: { ok: false, error: 'refused' } } as const;
	const steps = [
		[0, away],
		[100, { hosts: quiet, kept }],
		[400, { ...both, kept }],
		[430, { ...both, kept }],
	] as const;
	assert.deepEqual(gatesOf(play(steps)), ['together']);
});
test('recover does not count again once its host has been back for five minutes', () => {
	const kept = { recover: { n1: wordOf(900) } };
	const back = { hosts: quiet, kept };
	const steps = [
		[0, { ...both, kept }],
		[100, back],
		[410, back],
		[500, { ...both, kept }],
		[530, { ...both, kept }],
	] as const;
	assert.deepEqual(gatesOf(play(steps)), ['together']);
});
test('recover works for a host that Consul does not know, by the name that Masakari has', () => {
	const kept = { recover: { n9: { ...wordOf(840), at: now - 60_000 } } };
	const { steps } = planAfter(30, { kept, masakari: masakariOf(['N9']) });
	assert.deepEqual(
		steps.map((step) => step.kind === 'notify' && step.host.name),
		['N9'],
	);
});
test('what somebody left in KV holds nobody', () => {
	for (const key of ['controllers/notes', 'networks/old', 'hosts/n2', 'notes']) {
		const kept = { unreadable: [{ key, error: 'is empty' }] };
		assert.deepEqual(notified(planAfter(30, { ...dead, kept })), ['n1'], key);
	}
});
test('a host in maintenance is reported when that ends, at once if it has been dead for long', () => {
	const kept = { maintenance: { n1: wordOf() } };
	assert.deepEqual(notified(later(dead, 10, planAfter(600, { ...dead, kept }).view)), ['n1']);
});
test('hosts that were reported while all clocks were a day ahead hold nobody', () => {
	const ahead = (host: string) =>
		closedIncident(notifiedOf(host, 86_400), 'returned', now + 87_000_000);
	const history = { a: ahead('n2'), b: ahead('n3') };
	assert.deepEqual(notified(planAfter(30, { ...dead, kept: { history } })), ['n1']);
});
test('a host that is out of service and has lost storage is not offered return, which would refuse it', () => {
	const masakari = masakariOf(['n1'], [], { n1: { on_maintenance: true } });
	assert.deepEqual(planAfter(60, { ...storage, masakari }).holds.get('n1'), [
		{ gate: 'masakari', kind: 'out-of-service', name: 'n1', segment: 'rack-1', alive: false },
	]);
});
test('a host that is out of service and well is offered return', () => {
	const masakari = masakariOf(['n1'], [], { n1: { on_maintenance: true } });
	const seen = { ...worldOf({ masakari }), states: new Map() };
	assert.deepEqual(whatIf('n1', { storage: 'down' }, seen).holds, [
		{ gate: 'masakari', kind: 'out-of-service', name: 'n1', segment: 'rack-1', alive: true },
	]);
});
