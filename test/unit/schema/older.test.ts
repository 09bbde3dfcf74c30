/**
 * Tests that KV values of other releases hold hosts and close incidents just like those of this
 * release. `released.test.ts` covers values from real runs.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { mayAutoReturn } from '#core/act/return/return-steps.ts';
import { LaterReleaseError } from '#core/base/errors.ts';
import { runCheckCycle } from '#core/cycle/cycle.ts';
import { decodeValue } from '#core/schema/kv/entry.ts';
import { runOperatorCommand } from '#test/support/memory/operator.ts';
import {
	createSandbox,
	gatesIn,
	incidentIn,
	putInKv,
	runOneCycle,
	type Sandbox,
	storedIn,
} from '#test/support/memory/sandbox.ts';
import { healthyHosts, networks, notifiedIncidentOf, now } from '#test/support/memory/world.ts';

const overrideFields = { who: 'ann@c1', why: 'new disks', at: now - 60_000 };
const override = { version: 1, ...overrideFields };
const notifications = ({ posts }: Sandbox) =>
	posts.map((post) => `${post.payload.event} ${post.hostname}`);
const valueIn = ({ kv }: Sandbox, key: string) =>
	JSON.parse(decodeValue(kv.read(key) ?? assert.fail(key)));

/** Returns a sandbox with one dead host, and snapshots in the format of 0.1.0. */
function upgradedWith(dead: string): Sandbox {
	const sandbox = createSandbox({ ...healthyHosts, [dead]: 'down/down/down' });
	const up = Object.keys(healthyHosts).filter((host) => host !== dead);
	const lists = { up, down: [dead], left: [], vanished: [], unknown: [], maintenance: [] };
	for (const network of networks) putInKv(sandbox, `networks/${network}`, { version: 1, ...lists });
	return sandbox;
}

/** Runs the check of c1 for one minute. */
async function runForOneMinute(sandbox: Sandbox): Promise<void> {
	for (let i = 0; i < 6; i++) {
		await runCheckCycle(sandbox.open());
		sandbox.advanceSeconds(10);
	}
}

test("a pause of 0.1.0 holds hosts until it is resumed under its user's name", async () => {
	const sandbox = upgradedWith('n1');
	putInKv(sandbox, 'paused', override);
	await runForOneMinute(sandbox);
	assert.deepEqual(gatesIn(sandbox), ['paused']);
	await runOperatorCommand(sandbox, 'resume', 'ann', '--yes');
	await runForOneMinute(sandbox);
	assert.deepEqual(notifications(sandbox), ['STOPPED n1']);
});

// 0.1.0 wrote these names unescaped. In the current encoding, the last two would be the keys of
// other hosts.
for (const host of ['n1', 'compute_1', 'rack_3a_n1', 'gpu__1']) {
	test(`a maintenance of ${host} that 0.1.0 stored holds the host, and can be renewed and cleared`, async () => {
		const sandbox = upgradedWith(host);
		putInKv(sandbox, `maintenance/${host}`, override);
		await runForOneMinute(sandbox);
		assert.deepEqual(gatesIn(sandbox, host), ['maintenance']);
		await runOperatorCommand(sandbox, 'maintenance', host, '--reason', 'longer');
		assert.equal(valueIn(sandbox, `maintenance/${host}`).why, 'longer');
		await runOperatorCommand(sandbox, 'maintenance', '--clear', host, '--yes');
		await runForOneMinute(sandbox);
		assert.deepEqual(notifications(sandbox), [`STOPPED ${host}`]);
	});

	test(`${host}, which 0.1.0 has reported, is not reported again, and its closed incident keeps all fields`, async () => {
		const sandbox = upgradedWith(host);
		const held_before = [{ gate: 'storm', reason: '12 hosts' }];
		putInKv(sandbox, `hosts/${host}`, {
			...notifiedIncidentOf(host, -60),
			approval: overrideFields,
			held_before,
		});
		await runForOneMinute(sandbox);
		assert.equal(incidentIn(sandbox, host)?.masakari_status, 'finished');
		sandbox.hosts = { ...healthyHosts, [host]: 'up/up/up' };
		await runForOneMinute(sandbox);
		assert.deepEqual(notifications(sandbox), [`STARTED ${host}`]);
		assert.equal(sandbox.kv.read(`hosts/${host}`), null);
		const record = valueIn(sandbox, `history/${Object.keys(storedIn(sandbox).history)}`);
		assert.deepEqual([record.recover, record.held_before], [overrideFields, held_before]);
	});
}

test('an expired maintenance of 0.1.0 does not block the commit of a recovery', async () => {
	const sandbox = upgradedWith('compute_1');
	putInKv(sandbox, 'maintenance/compute_1', { ...override, until: now - 30_000 });
	await runForOneMinute(sandbox);
	assert.deepEqual(notifications(sandbox), ['STOPPED compute_1']);
});

test('an incident of 0.1.0 closes when its host is back without the network that was forgotten', async () => {
	const sandbox = upgradedWith('n1');
	putInKv(sandbox, 'hosts/n1', {
		...notifiedIncidentOf('n1', -60),
		without: { storage: overrideFields },
	});
	sandbox.hosts = { ...healthyHosts, n1: 'up/up/absent' };
	await runForOneMinute(sandbox);
	assert.deepEqual([incidentIn(sandbox), notifications(sandbox)], [undefined, []]);
});

test('the history of 0.1.0 keeps the hosts that were held, were only observed, or left', () => {
	const sandbox = createSandbox(healthyHosts);
	const pastOutage = {
		version: 1,
		name: 'n1',
		vector: {},
		first_seen: 5,
		closed_at: now - 700_000,
	};
	const gates = [{ gate: 'storm', reason: '12 hosts' }];
	putInKv(sandbox, 'history/1-n1', { ...pastOutage, reason: 'held', gates });
	putInKv(sandbox, 'history/2-n1', { ...pastOutage, reason: 'observed', gates: [] });
	putInKv(sandbox, 'history/3-n1', {
		...notifiedIncidentOf('n1', -900),
		closed_at: pastOutage.closed_at,
		reason: 'left',
	});
	const stored = storedIn(sandbox);
	assert.deepEqual(
		Object.values(stored.heldOutages).map(({ value }) => [
			value.failed_at,
			value.holds.map(({ gate }) => gate),
		]),
		[
			[5, ['storm']],
			[5, ['mode']],
		],
	);
	assert.deepEqual(Object.keys(stored.history), ['3-n1']);
	assert.equal(mayAutoReturn('n1', stored, now), false);
});

test('controllers of 0.1.0 vote against a recovery until the majority is upgraded', async () => {
	const sandbox = upgradedWith('n1');
	const common = { version: 1, configuration: 'x', mode: 'act', networks: {}, due: {} };
	for (const name of ['c1', 'c2', 'c3']) {
		const view = { ...common, boot_id: `boot-${name}` };
		const session = sandbox.kv.createSession({ name, ttlSeconds: 60, behavior: 'delete' });
		sandbox.kv.acquire(`controllers/${name}`, JSON.stringify(view), session);
	}
	await runForOneMinute(sandbox);
	assert.deepEqual(gatesIn(sandbox), ['outvoted']);
	await runOneCycle(sandbox, 'c2');
	await runForOneMinute(sandbox);
	assert.deepEqual(notifications(sandbox), ['STOPPED n1']);
});

test('fields and keys of a later release hold no host, and are preserved when a value is updated', async () => {
	const sandbox = createSandbox({ ...healthyHosts, n1: 'down/down/down' });
	const values = {
		'networks/storage': valueIn(sandbox, 'networks/storage'),
		paused: { version: 1, pauses: {} },
		'maintenance/n1': { ...override, until: now - 30_000 },
		totals: { version: 1, notifications: {}, recoveries: {}, fencing: {} },
		'rooms/n1': {},
	};
	for (const [key, value] of Object.entries(values))
		putInKv(sandbox, key, { ...value, later: key });
	await runForOneMinute(sandbox);
	assert.deepEqual(notifications(sandbox), ['STOPPED n1']);
	await runOperatorCommand(sandbox, 'pause', '--reason', 'x');
	await runOperatorCommand(sandbox, 'maintenance', 'n1', '--reason', 'x');
	for (const key of Object.keys(values)) assert.equal(valueIn(sandbox, key).later, key);
	assert.equal(valueIn(sandbox, 'maintenance/n1').until, undefined);
	assert.deepEqual(Object.keys(valueIn(sandbox, 'networks/storage').down), ['n1']);
});

test('a pause of a higher version holds hosts, and no command replaces it', async () => {
	const sandbox = createSandbox({ ...healthyHosts, n1: 'down/down/down' });
	putInKv(sandbox, 'paused', { version: 2 });
	await assert.rejects(runOperatorCommand(sandbox, 'pause', '--reason', 'x'), LaterReleaseError);
	await runForOneMinute(sandbox);
	assert.deepEqual([notifications(sandbox), valueIn(sandbox, 'paused')], [[], { version: 2 }]);
});
