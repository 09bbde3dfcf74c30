/** Which cause the gates `unreadable`, `power`, `quorum`, `clock` and `masakari` give for a failed host. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { closedIncident } from '#core/decide/closing.ts';
import type { Hold } from '#core/model/hold.ts';
import type { BmcFault } from '#core/model/kv.ts';
import { fencingIncidentOf } from '#test/support/memory/fencing.ts';
import {
	allUpSnapshotsOf,
	healthyExcept,
	incidentOf,
	isoTimeAt,
	masakariOf,
	notificationRowOf,
	notifiedIncidentOf,
	now,
	overrideOf,
	planAfter,
	powerOffFencing,
	readingOf,
	readsOf,
	viewOf,
	type WorldSpec,
} from '#test/support/memory/world.ts';

const dead = healthyExcept({ n1: 'down/down/down' });
const settings = { fencing: powerOffFencing };

const withBmcFault = (controller: string, fault: BmcFault): WorldSpec => ({
	settings,
	kv: { views: { c2: viewOf(dead) }, bmcs: { [controller]: { faults: { n1: fault } } } },
});

/** n1 has lost only storage. The hub has three Consul servers, of which these are alive. */
function withLiveVoters(...names: string[]): WorldSpec {
	const liveVoters = new Map(names.map((name) => [name, name]));
	const servers = new Set(['c1', 'n1', 'n2']);
	const hub = { ...readingOf({ n1: 'up' }), liveVoters, servers, voterCount: 3 };
	return { settings, reads: { ...readsOf({ n1: 'up/up/down' }), management: hub } };
}

function withUnreadableHub(servers: readonly string[]): WorldSpec {
	const snapshots = allUpSnapshotsOf(readsOf({ n1: 'up/up/up' }));
	const management = { ...(snapshots['management'] ?? assert.fail()), servers };
	const kv = { snapshots: { ...snapshots, management } };
	return { settings, hosts: { n1: 'up/up/down' }, unreadable: ['management'], kv };
}

const hubWithoutN1 = { ...readingOf({ n1: 'down' }), servers: new Set(['n1']), voterCount: 3 };
const needed = {
	kind: 'needed-for-quorum',
	network: 'management',
	remaining: 1,
	servers: 3,
} as const;
const withRows = (...rows: Parameters<typeof notificationRowOf>[]): WorldSpec => ({
	masakari: masakariOf(
		['n1', 'n2'],
		rows.map((row) => notificationRowOf(...row)),
	),
});
const history = {
	old: closedIncident(notifiedIncidentOf('n1', -9000), 'returned', now - 8000_000),
};

const rows: readonly (readonly [situation: string, WorldSpec, Hold | null])[] = [
	[
		"another controller has found that its BMC is n2's",
		withBmcFault('c2', { kind: 'foreign', owner: 'n2' }),
		{ gate: 'power', kind: 'bmc-foreign', owner: 'n2' },
	],
	[
		'this controller has read its BMC as off while it ran',
		withBmcFault('c1', { kind: 'false-off' }),
		{ gate: 'power', kind: 'bmc-foreign' },
	],
	['its BMC only did not answer', withBmcFault('c1', { kind: 'unusable', error: 'silent' }), null],
	[
		'its BMC is foreign, but fencing is off',
		{ ...withBmcFault('c1', { kind: 'false-off' }), settings: {} },
		null,
	],
	['it is one of three live servers', withLiveVoters('c1', 'n1', 'n2'), null],
	['it is one of two live servers', withLiveVoters('c1', 'n1'), { gate: 'quorum', ...needed }],
	[
		'it is one of two live servers, and with verify an operator has ordered its power-off',
		{
			...withLiveVoters('c1', 'n1'),
			settings: { fencing: { ...powerOffFencing, mode: 'verify' } },
			kv: { recover: { n1: { ...overrideOf(600), power_off: { outages: {} } } } },
		},
		{ gate: 'quorum', ...needed },
	],
	['it is a server that may still vote', withLiveVoters('c1'), { gate: 'quorum', ...needed }],
	[
		'it is one of three live servers, and another is being powered off',
		{
			...withLiveVoters('c1', 'n1', 'n2'),
			kv: { incidents: { n2: fencingIncidentOf('n2', -900) } },
		},
		{ gate: 'quorum', ...needed },
	],
	[
		'it is one of two live servers, but fencing is off',
		{ ...withLiveVoters('c1', 'n1'), settings: {} },
		null,
	],
	[
		'it is a server of a hub that cannot be read',
		withUnreadableHub(['c1', 'n1']),
		{ gate: 'quorum', kind: 'quorum-unknown', network: 'management' },
	],
	['it is no server of a hub that cannot be read', withUnreadableHub(['c1']), null],
	[
		'it is a server that the hub has lost already',
		{ settings, reads: { ...withLiveVoters('c1').reads, management: hubWithoutN1 } },
		null,
	],
	[
		"another controller's ledger does not parse",
		{ kv: { unreadable: [{ key: 'outages/c2/', error: 'no JSON' }] } },
		null,
	],
	[
		"this controller's clock is 11 s ahead",
		{ masakari: { ...masakariOf(['n1']), offsetMs: 11_000 } },
		{ gate: 'clock', kind: 'clock-wrong', seconds: 11 },
	],
	[
		'Masakari does not list it',
		{ masakari: masakariOf([]) },
		{ gate: 'masakari', kind: 'no-segment', name: 'n1' },
	],
	[
		'Masakari lists two hosts that may be it',
		{ masakari: masakariOf(['n1.east', 'n1.west']) },
		{ gate: 'masakari', kind: 'name-ambiguous', names: ['n1.east', 'n1.west'] },
	],
	[
		'Masakari has the notification of its open incident',
		{ ...withRows(['n1', -600]), kv: { incidents: { n1: incidentOf('n1', -600) } } },
		{ gate: 'masakari', kind: 'told-already' },
	],
	[
		"Masakari has another host's notification of the same second",
		{ ...withRows(['n2', -600]), kv: { incidents: { n1: incidentOf('n1', -600) } } },
		null,
	],
	['Masakari has only a STARTED of it', withRows(['n1', -600, { event: 'STARTED' }]), null],
	[
		'Masakari has the notification of its closed incident',
		{ ...withRows(['n1', -9000]), kv: { history } },
		null,
	],
	[
		'Masakari has that notification with another time',
		{ ...withRows(['n1', -9000, { generated_time: isoTimeAt(-8999) }]), kv: { history } },
		null,
	],
	[
		'Masakari has a notification that is newer than its closed incident',
		{ ...withRows(['n1', -600]), kv: { history } },
		{
			gate: 'masakari',
			kind: 'told-by-others',
			name: 'n1',
			uuid: 'row-n1-600',
			generated_time: isoTimeAt(-600),
			well: false,
		},
	],
	[
		'it has not returned to service since our recovery',
		{ masakari: masakariOf(['n1'], [], { n1: { on_maintenance: true } }), kv: { history } },
		{
			gate: 'masakari',
			kind: 'out-of-service',
			name: 'n1',
			segment: 'rack-1',
			alive: false,
			by_recovery: true,
		},
	],
];

for (const [situation, spec, hold] of rows) {
	test(`a failed host is ${hold ? `held as ${hold.kind}` : 'not held'} if ${situation}`, () => {
		assert.deepEqual(planAfter(30, { ...dead, ...spec }).holds.get('n1'), hold ? [hold] : []);
	});
}

test('a host is held if Masakari would refuse its name', () => {
	assert.deepEqual(planAfter(30, { hosts: { 'n 1': 'down/down/down' } }).holds.get('n 1'), [
		{ gate: 'masakari', kind: 'name-refused' },
	]);
});
