/**
 * How the catalog, gossip and Raft of one network are combined, also if names or tags are forged.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { quorumLossWithout } from '#core/decide/gates/quorum.ts';
import { decideSnapshot } from '#core/decide/network/snapshot.ts';
import { memberAddress, parseAddress } from '#core/model/address.ts';
import { emptySnapshot } from '#core/model/snapshot.ts';
import type { AgentResponses } from '#core/protocol/consul.ts';
import {
	alive,
	decideReading,
	failed,
	leaving,
	left,
	rejectMisplacedAgents,
	sharedDatacenters,
} from '#core/protocol/consul.ts';
import { settings } from '#test/support/memory/world.ts';

const member = (Name: string, Status: number, role = 'node') => {
	return { Name, Status, Addr: Name, Port: 8301, Tags: { role } };
};
const check = (Node: string, Status: string, CheckID = 'serfHealth') => ({ Node, CheckID, Status });
const peer = (node: string, address = node) => ({ node, address: `${address}:8300` });
const responsesOf = (responses: Partial<AgentResponses>): AgentResponses => ({
	checks: [check('c1', 'passing'), ...(responses.checks ?? [])],
	members: [member('c1', alive, 'consul'), ...(responses.members ?? [])],
	peers: responses.peers ?? [peer('c1')],
	filtered: responses.filtered ?? false,
});
const read = (responses: Partial<AgentResponses>, previous = emptySnapshot, rule?: string) => {
	const reading = decideReading(responsesOf(responses), 'c1', settings.hosts, previous, rule);
	assert.ok(reading.ok);
	return reading;
};

for (const [status, serf, health] of [
	['passing', alive, 'up'],
	['critical', failed, 'down'],
	['critical', alive, 'unknown'],
	['passing', failed, 'unknown'],
	['passing', leaving, 'left'],
	['critical', left, 'left'],
	[undefined, alive, 'unknown'],
	[undefined, failed, 'unknown'],
] as const) {
	test(`the catalog status ${status} and the gossip status ${serf} give the health ${health}`, () => {
		const checks = status ? [check('n1', status)] : [];
		const reading = read({ checks, members: [member('n1', serf)] });
		assert.equal(reading.nodes.get('n1')?.health, health);
	});
}

for (const [node, twin, status, rule] of [
	['n1', 'N1', alive, undefined],
	['n1', 'N1', left, undefined],
	['n1-stor', 'n1', left, '*-stor'],
] as const) {
	const counts = status === alive ? 'the live one counts' : 'the one in the catalog counts';
	test(`if ${node} has failed and ${twin} is the same host, ${counts}`, () => {
		const members = [member(node, failed), member(twin, status)];
		for (const order of [members, members.toReversed()]) {
			const reading = read(
				{ checks: [check(node, 'critical')], members: order },
				emptySnapshot,
				rule,
			);
			const { health, alive: isAlive } = reading.nodes.get('n1') ?? {};
			assert.deepEqual([health, isAlive], status === alive ? ['unknown', true] : ['down', false]);
			assert.equal(reading.nameCollisions.length, 1);
		}
	});
}

test('a failed host keeps its last address, even if its name in capitals failed elsewhere', () => {
	const previous = { ...emptySnapshot, up: { n1: 'n1' } };
	const members = [member('n1', failed), member('N1', failed)];
	for (const order of [members, members.toReversed()]) {
		const reading = read({ checks: [check('N1', 'critical')], members: order }, previous);
		assert.equal(reading.nodes.get('n1')?.address, 'n1');
	}
});

test('a node that left as N1, came back as n1 and then failed is down, not left', () => {
	const checks = [check('n1', 'critical')];
	const before = { ...emptySnapshot, left: { n1: 'n1' } };
	const back = read(
		{ checks: [check('n1', 'passing')], members: [member('N1', left), member('n1', alive)] },
		before,
	);
	assert.equal(decideSnapshot(before, back).left['n1'], undefined);
	const died = read({ checks, members: [member('N1', left), member('n1', failed)] });
	assert.equal(died.nodes.get('n1')?.health, 'down');
});

test('a controller that failed and left Raft is not monitored until it has been alive as a client', () => {
	let previous = emptySnapshot;
	const observe = (peers: readonly string[], status: number, role: string) => {
		const checks = [check('c3', status === alive ? 'passing' : 'critical')];
		const reading = read(
			{ checks, members: [member('c3', status, role)], peers: peers.map((node) => peer(node)) },
			previous,
		);
		previous = { ...previous, servers: [...reading.servers] };
		return reading.nodes.get('c3')?.health;
	};
	const [three, replaced] = [
		['c1', 'c2', 'c3'],
		['c1', 'c2', 'c4'],
	];
	assert.equal(observe(three, alive, 'consul'), undefined);
	assert.equal(observe(three, failed, 'consul'), undefined);
	assert.equal(observe(replaced, failed, 'consul'), undefined);
	assert.equal(observe(replaced, failed, 'node'), undefined);
	assert.equal(observe(replaced, alive, 'node'), 'up');
	assert.equal(observe(replaced, failed, 'consul'), 'down');
});

test('voters that gossip has lost still count for the quorum (I11)', () => {
	const others = ['c2', 'c3'];
	const lost = ['c4', 'c5'].map((name) => ({ ...peer(name), node: null }));
	const reading = read({
		checks: others.map((name) => check(name, 'passing')),
		members: others.map((name) => member(name, alive, 'consul')),
		peers: [...['c1', ...others].map((name) => peer(name)), ...lost],
	});
	assert.deepEqual([...reading.servers], ['c1', 'c2', 'c3']);
	assert.deepEqual(quorumLossWithout('c3', reading), { remaining: 2, servers: 5 });
});

test('a host does not become a server because gossip gives its name to a server’s address', () => {
	const previous = { ...emptySnapshot, up: { n1: '10.0.0.5' }, servers: ['c1'] };
	const observe = (address: string) => {
		const members = [member('n1', failed), member('N1', alive, 'consul')];
		return read({ members, peers: [peer('N1', address)] }, previous).servers;
	};
	assert.deepEqual([...observe('10.0.0.1')], ['c1']);
	assert.deepEqual(
		[...observe('10.0.0.5')],
		['n1', 'c1'],
		'it became a controller at its own address',
	);
});

test('a host that tags itself as a server is still monitored, because it is not a Raft peer', () => {
	const reading = read({
		checks: [check('n1', 'critical')],
		members: [member('n1', failed, 'consul')],
	});
	assert.equal(reading.nodes.get('n1')?.health, 'down');
});
test('a response that ACLs have filtered makes the network unreadable', () => {
	const { hosts } = settings;
	const without = { ...responsesOf({}), members: [] };
	assert.equal(decideReading(without, 'c1', hosts, emptySnapshot).ok, false);
	const filtered = responsesOf({ filtered: true });
	assert.equal(decideReading(filtered, 'c1', hosts, emptySnapshot).ok, false);
});
test('consul maint also counts for a host whose serfHealth is gone', () => {
	const reading = read({ checks: [check('n1', 'critical', '_node_maintenance')] });
	assert.deepEqual([...reading.maintenance], ['n1']);
});
test('an agent address includes the port only if that is not 8301', () => {
	for (const [Addr, Port, address] of [
		['10.0.0.5', 8301, '10.0.0.5'],
		['10.0.0.5', 8311, '10.0.0.5:8311'],
		['fd00::5', 8301, 'fd00::5'],
		['fd00::5', 8311, '[fd00::5]:8311'],
	] as const) {
		assert.equal(memberAddress({ Addr, Port }), address);
		assert.deepEqual(parseAddress(address), { address: Addr, port: Port });
	}
});

const agents = (byNetwork: Readonly<Record<string, { id?: string; dc?: string }>>) =>
	Object.fromEntries(
		Object.entries(byNetwork).map(([network, agent]) => [network, { ...read({}), agent }]),
	);
test('one agent for two networks makes both unreadable', () => {
	const reads = agents({ management: { id: 'a', dc: 'one' }, storage: { id: 'a', dc: 'one' } });
	const checked = rejectMisplacedAgents(reads, ['management', 'storage']);
	assert.deepEqual(
		Object.values(checked).map(({ ok }) => ok),
		[false, false],
	);
	assert.deepEqual([...sharedDatacenters(reads)], [['one', ['management', 'storage']]]);
});
test('an agent that belongs to the datacenter of another network is refused', () => {
	const reads = agents({
		management: { id: 'a', dc: 'storage' },
		storage: { id: 'b', dc: 'storage' },
	});
	const checked = rejectMisplacedAgents(reads, ['management', 'storage']);
	assert.equal(checked['management']?.ok, false);
	assert.equal(checked['storage']?.ok, true);
});

test('a former controller that gossip has lost stays a server until another has replaced it', () => {
	const serversWith = (...names: string[]) => {
		const members = names.map((Name) => ({ Name, Addr: Name, Port: 8301, Status: 1, Tags: null }));
		const checks = names.map((Node) => ({ Node, CheckID: 'serfHealth', Status: 'passing' }));
		const peers = names.map((node) => ({ node, address: node }));
		const before = { ...emptySnapshot, servers: ['c1', 'c2', 'c3'] };
		const read = decideReading(
			{ members, checks, peers, filtered: false },
			'c1',
			settings.hosts,
			before,
		);
		return read.ok && [...read.servers].sort();
	};
	assert.deepEqual(serversWith('c1', 'c3'), ['c1', 'c2', 'c3']);
	assert.deepEqual(serversWith('c1', 'c3', 'c4'), ['c1', 'c3', 'c4']);
});
