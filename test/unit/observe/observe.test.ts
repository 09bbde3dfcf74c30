/** Tests what an observation reads, in which order, and which hosts it probes. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { plan } from '#core/decide/plan.ts';
import { reasons } from '#core/messages/reasons.ts';
import type { NetworkReadings } from '#core/model/health.ts';
import { observe, observeWithMasakari } from '#core/observe/observe.ts';
import {
	createSandbox,
	putInKv,
	runOneCycle,
	type Sandbox,
	viewIn,
} from '#test/support/memory/sandbox.ts';
import {
	healthyHosts,
	hostNames,
	overrideOf,
	readsOf,
	uptime,
	withSameHealth,
} from '#test/support/memory/world.ts';

const dead = { ...healthyHosts, n1: 'up/up/down' };

/** Runs one observation on c1. Returns the world, and the addresses that were probed. */
async function observeOnce(sandbox: Sandbox, changes: Parameters<Sandbox['open']>[1] = {}) {
	const addresses: string[] = [];
	const context = sandbox.open('c1', changes);
	const probe = async (address: string) => {
		addresses.push(address);
		return await context.probe(address);
	};
	return { world: await observe({ ...context, probe }), addresses };
}

test('KV is read before the networks, so their data is never older', async () => {
	const sandbox = createSandbox(healthyHosts);
	sandbox.after('readAll', () => sandbox.advanceSeconds(1));
	sandbox.after('readNetworks', () => sandbox.advanceSeconds(2));
	const { world, addresses } = await observeOnce(sandbox);
	assert.deepEqual(sandbox.effects.slice(0, 2), ['readAll', 'readNetworks']);
	assert.deepEqual([world.readsBeganAt, world.uptime], [uptime + 1, uptime + 3]);
	assert.equal(world.masakari, null, 'Masakari is not read while all hosts are healthy');
	assert.equal(addresses.length, 6, 'two healthy hosts on each network');
});
test('Masakari is read once a host has failed, but not again by the revalidation', async () => {
	const sandbox = createSandbox(dead);
	await runOneCycle(sandbox);
	const { world } = await observeOnce(sandbox);
	assert.equal(world.masakari?.ok, true);
	const context = sandbox.open();
	const before: (NetworkReadings | undefined)[] = [];
	const readNetworks: typeof context.readNetworks = (stored, options) => {
		before.push(options?.before);
		return context.readNetworks(stored, options);
	};
	const revalidated = await observe({ ...context, readNetworks }, world);
	assert.deepEqual(revalidated.masakari, world.masakari);
	assert.deepEqual(before, [world.reads], 'a network that could not be read is given less time');
	assert.equal(sandbox.effects.filter((effect) => effect === 'readFacts').length, 1);
});
test('Masakari is asked about the failed hosts, and again if the networks show a further one', async () => {
	const sandbox = createSandbox(dead);
	await runOneCycle(sandbox);
	const { masakari } = sandbox.open();
	const questions: string[][] = [];
	const readFacts: typeof masakari.readFacts = async (now, only = new Set()) => {
		questions.push([...only].sort());
		return { ...(await masakari.readFacts(now)), currentOnlyFor: only };
	};
	await observeOnce(sandbox, { masakari: { ...masakari, readFacts } });
	assert.deepEqual(questions.splice(0), [['n1']]);
	sandbox.hosts = { ...dead, n2: 'down/down/down' };
	await observeOnce(sandbox, { masakari: { ...masakari, readFacts } });
	assert.deepEqual(questions, [['n1'], ['n1', 'n2']]);
});
for (const { name, until, isRead } of [
	{ name: 'in force', until: 600, isRead: true },
	{ name: 'expired but not deleted', until: -60, isRead: false },
	{ name: 'ignored because it has no expiry', until: undefined, isRead: false },
]) {
	test(`Masakari is ${isRead ? '' : 'not '}read if a recover override is ${name}`, async () => {
		const sandbox = createSandbox(healthyHosts);
		putInKv(sandbox, 'recover/n1', overrideOf(until));
		assert.equal((await observeOnce(sandbox)).world.masakari !== null, isRead);
	});
}
test('an error from Masakari becomes a value, and does not abort the observation', async () => {
	const sandbox = createSandbox(dead);
	await runOneCycle(sandbox);
	const { masakari } = sandbox.open();
	const readFacts = () => Promise.reject(new Error('no answer\nat all'));
	const { world } = await observeOnce(sandbox, { masakari: { ...masakari, readFacts } });
	assert.deepEqual(world.masakari, { ok: false, error: 'no answer; at all' });
});

test('a failed host is probed, and so are two healthy hosts on each network', async () => {
	const sandbox = createSandbox(dead);
	await runOneCycle(sandbox);
	const { world, addresses } = await observeOnce(sandbox);
	assert.equal(addresses.length, 3 * 2 + 1);
	assert.equal(addresses.filter((address) => address === 'n1').length, 1);
	assert.equal(world.probes['storage']?.get('n1'), 'silent');
});
test('if thousands of hosts fail at once at most 400 are probed, and the others are skipped', async () => {
	const names = hostNames(2000, 'm');
	const sandbox = createSandbox({ ...healthyHosts, ...withSameHealth(names, 'up/up/down') });
	await runOneCycle(sandbox);
	const { world, addresses } = await observeOnce(sandbox);
	assert.ok(addresses.length <= 400, `${addresses.length} probes`);
	const { storage } = world.probes;
	assert.deepEqual([storage?.get('m001'), storage?.get('m900')], ['silent', 'skipped']);
});
test('a host that gossip reports at a new address is probed at its old one for five minutes', async () => {
	const sandbox = createSandbox(healthyHosts);
	const { storage } = readsOf(healthyHosts);
	const node = storage?.ok && storage.nodes.get('n1');
	assert.ok(storage?.ok && node);
	const nodes = new Map([...storage.nodes, ['n1', { ...node, address: 'elsewhere' }]]);
	const readNetworks = async () => ({ ...readsOf(healthyHosts), storage: { ...storage, nodes } });
	const probe = async () => 'silent' as const;
	const addressAfter = async (seconds: number) => {
		sandbox.advanceSeconds(seconds);
		const { world } = await observeOnce(sandbox, { readNetworks, probe });
		putInKv(sandbox, 'networks/storage', world.snapshots['storage']);
		return world.snapshots['storage']?.up['n1'];
	};
	assert.deepEqual(
		[await addressAfter(0), await addressAfter(299), await addressAfter(1)],
		['n1', 'n1', 'elsewhere'],
	);
});
test('a controller whose probes all fail on a network does not trust its reading of it (I5)', async () => {
	const sandbox = createSandbox(dead);
	await runOneCycle(sandbox);
	const { world } = await observeOnce(sandbox, { probe: async () => 'silent' });
	const { view } = plan(world);
	assert.deepEqual(view.networkErrors['storage'], reasons.noProbeAnswered);
	assert.equal(
		viewIn(sandbox)?.networkErrors['storage'],
		null,
		'the stored view still trusts the network',
	);
	assert.ok(view.hosts.get('n1')?.undecidedSince);
	const allDown = readsOf(withSameHealth(Object.keys(healthyHosts), 'down/down/down'));
	const isolated = { readNetworks: async () => allDown, probe: async () => 'silent' as const };
	const { networkErrors } = plan((await observeOnce(sandbox, isolated)).world).view;
	assert.equal(networkErrors['storage'], reasons.noProbeAnswered, 'also if all hosts are down');
});

test('if no compute host is up, the other servers show that a network works', async () => {
	const hosts = withSameHealth(['n1', 'n2'], 'down/down/down');
	const liveVoters = new Map([
		['c1', 'own'],
		['c2', 'other'],
	]);
	const reads = Object.entries(readsOf(hosts)).map(([n, read]) => [n, { ...read, liveVoters }]);
	const { world, addresses } = await observeOnce(createSandbox(hosts), {
		readNetworks: async () => Object.fromEntries(reads),
		probe: async (address) => (address === 'other' ? 'answered' : 'silent'),
	});
	assert.deepEqual(
		[plan(world).view.networkErrors['storage'], addresses.includes('own')],
		[null, false],
	);
});
test('hosts that have left or are in maintenance do not make a network unreadable', async () => {
	const sandbox = createSandbox({
		n1: 'down/down/down',
		n2: 'left/left/left',
		n3: 'down/down/down',
	});
	putInKv(sandbox, 'maintenance/n3', overrideOf());
	assert.equal((await runOneCycle(sandbox)).plan.view.networkErrors['storage'], null);
});

test('observeWithMasakari reads Masakari even if no host has failed', async () => {
	const { masakari } = await observeWithMasakari(createSandbox(healthyHosts).open());
	assert.equal(masakari.ok, true);
});
