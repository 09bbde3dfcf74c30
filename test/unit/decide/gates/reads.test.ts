/** What a cycle reads from Nova for the gates. A gate cannot hold a host for what was not read. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hostsNeedingVmList, maxQueriedHosts } from '#core/decide/gates/disks.ts';
import { needsServices, runsUnseenByConsul, unreachableHosts } from '#core/decide/gates/nova.ts';
import type { Incident } from '#core/model/incident.ts';
import type { HostFacts } from '#core/model/world.ts';
import {
	failedHostState,
	healthyExcept,
	hostNames,
	incidentOf,
	kvEntries,
	notifiedIncidentOf,
	now,
	overrideOf,
	planAfter,
	type WorldSpec,
	worldOf,
} from '#test/support/memory/world.ts';

const dead = healthyExcept({ n1: 'down/down/down' });
const inMaintenance = { ...dead, kv: { maintenance: { n1: overrideOf() } } };
const evacuated = (changes: Partial<Incident> = {}): WorldSpec => ({
	kv: {
		incidents: { n1: notifiedIncidentOf('n1', -900, { masakari_status: 'finished', ...changes }) },
	},
});

for (const [situation, spec, isRead] of [
	['all hosts are healthy', {}, false],
	['a host is unreachable', dead, true],
	['a host has lost storage', healthyExcept({ n1: 'up/up/down' }), true],
	['a host has lost only management', healthyExcept({ n1: 'down/up/up' }), false],
	['a host was shut down', healthyExcept({ n1: 'left/left/left' }), false],
	['a host without VMs is down in its maintenance', inMaintenance, false],
	[
		'that host was held for its heartbeats',
		{ ...inMaintenance, heartbeats: { n1: { received: 1 } } },
		true,
	],
	['a host has an incident', { kv: { incidents: { n1: incidentOf('n1', -60) } } }, true],
	['an operator has run recover', { kv: { recover: { n1: overrideOf(900) } } }, true],
	['an evacuated host stays down', { ...dead, ...evacuated() }, false],
	[
		'an evacuated host is back on one network',
		{ ...healthyExcept({ n1: 'up/down/down' }), ...evacuated() },
		true,
	],
	[
		'an evacuated host has just been forced down',
		{ ...dead, ...evacuated({ nova: { since: now, down_at: now } }) },
		true,
	],
] as const) {
	test(`Nova's services are ${isRead ? '' : 'not '}read if ${situation}`, () => {
		const { hosts, world } = planAfter(30, spec);
		assert.equal(needsServices(hosts, world), isRead);
	});
}

test('heartbeats are counted for a host whose VMs seem down, also in a maintenance or after it has left', () => {
	const { hosts, world } = planAfter(30, {
		...healthyExcept({ n1: 'down/down/down', n2: 'left/left/left' }),
		kv: inMaintenance.kv,
	});
	const vm = { id: 'vm-1', name: 'vm-1', state: 'left', status: 'ACTIVE' } as const;
	const listOf = (name: string) => ({ version: 1, name, at: now, vms: [vm] }) as const;
	const lists = kvEntries({ n1: listOf('n1'), n2: listOf('n2') });
	const annotations = { ...world.stored.annotations, 'must-run': lists };
	assert.deepEqual(unreachableHosts(hosts, { stored: { ...world.stored, annotations } }), [
		'n1',
		'n2',
	]);
});

test('heartbeats are counted for an unreachable host, unless it is down on purpose', () => {
	const { hosts, world } = planAfter(30, {
		...healthyExcept({
			n1: 'down/down/down',
			n2: 'down/down/down',
			n3: 'left/left/left',
			w001: 'up/up/down',
		}),
		kv: { maintenance: { n2: overrideOf() } },
	});
	assert.deepEqual(unreachableHosts(hosts, world), ['n1']);
});

for (const [what, spec, runs] of [
	['sends heartbeats', { heartbeats: { n1: { received: 1 } } }, true],
	['sends none', {}, false],
	['sends them after its report', { heartbeats: { n1: { received: 1 } }, ...evacuated() }, false],
] as const) {
	test(`an unreachable host that ${what} ${runs ? 'counts' : 'does not count'} as running unseen`, () => {
		const { hosts, world } = planAfter(30, { ...dead, ...spec });
		assert.equal(runsUnseenByConsul(hosts.get('n1') ?? assert.fail(), world), runs);
	});
}

const failed = (host: string, changes: Partial<HostFacts> = {}): HostFacts => ({
	host,
	name: host,
	vector: { storage: 'down' },
	verdict: 'recovery',
	upDespiteConsul: [],
	onlyKernelOn: [],
	incident: undefined,
	last: failedHostState(60),
	left: [],
	maintenance: null,
	...changes,
});
const { settings } = worldOf({});
const hostsRead = (...hosts: HostFacts[]) =>
	hostsNeedingVmList(new Map(hosts.map((facts) => [facts.host, facts])), settings);

test('VMs are read for failed hosts that are not reported yet, and last for those that are held anyway', () => {
	const holds = [{ gate: 'together', kind: 'stored', text: 'any' }] as const;
	assert.deepEqual(
		hostsRead(
			failed('healthy', { verdict: 'none' }),
			failed('reported', { incident: notifiedIncidentOf('reported', -60) }),
			failed('shut-down', { left: ['storage'] }),
			failed('in-storm', { last: failedHostState(60, { holds }) }),
			failed('new', { last: undefined }),
			failed('waiting'),
		),
		['waiting', 'new', 'shut-down', 'in-storm'],
	);
});

test('if too many hosts wait for the list of their VMs, the oldest failure is left out', () => {
	const names = hostNames(maxQueriedHosts(settings) + 1);
	const hosts = names.map((host, i) => failed(host, { last: failedHostState(600 - i) }));
	assert.deepEqual(hostsRead(...hosts).sort(), names.slice(1));
});
