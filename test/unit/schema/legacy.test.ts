/** What another release has stored holds and closes as if this one had. `unit/released.test.ts` has the values of real runs. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runCycle } from '../../../handlers/lib/cycle.ts';
import { mayReturn } from '../../../handlers/lib/decide/recovery/return-to-service.ts';
import { LaterReleaseError } from '../../../handlers/lib/errors.ts';
import { textOf } from '../../../handlers/lib/schema/answers/consul-answers.ts';
import {
	createSandbox,
	incidentIn,
	put,
	run,
	type Sandbox,
	storedIn,
	viewIn,
} from '../../fixtures/memory/effects.ts';
import { operate } from '../../fixtures/memory/operator.ts';
import { networks, notifiedOf, now, quiet } from '../../fixtures/memory/world.ts';

const said = { who: 'ann@c1', why: 'new disks', at: now - 60_000 };
const word = { version: 1, ...said };
const told = ({ posts }: Sandbox) => posts.map((one) => `${one.payload.event} ${one.hostname}`);
const valueIn = ({ kv }: Sandbox, key: string) =>
	JSON.parse(textOf(kv.read(key) ?? assert.fail(key)));

/** A cloud with one dead host, and the snapshots as 0.1.0 has left them. */
function upgradedWith(dead: string): Sandbox {
	const scene = createSandbox({ ...quiet, [dead]: 'down/down/down' });
	const up = Object.keys(quiet).filter((host) => host !== dead);
	const lists = { up, down: [dead], left: [], vanished: [], unknown: [], maintenance: [] };
	for (const network of networks) put(scene, `networks/${network}`, { version: 1, ...lists });
	return scene;
}

/** The check of c1 runs for a minute. */
async function aMinute(scene: Sandbox): Promise<void> {
	for (let i = 0; i < 6; i++) {
		await runCycle(scene.open(), { isCheck: true });
		scene.pass(10);
	}
}

test('a pause of 0.1.0 holds, until it is ended by the name of its user', async () => {
	const scene = upgradedWith('n1');
	put(scene, 'paused', word);
	await aMinute(scene);
	assert.deepEqual(Object.keys(viewIn(scene)?.hosts['n1']?.held ?? {}), ['paused']);
	await operate(scene, 'resume', 'ann', '--yes');
	await aMinute(scene);
	assert.deepEqual(told(scene), ['STOPPED n1']);
});

// 0.1.0 wrote these names as they are. Today the last two would be the keys of other hosts.
for (const host of ['n1', 'compute_1', 'rack_3a_n1', 'gpu__1']) {
	test(`a maintenance that 0.1.0 said of ${host} holds, is renewed, and is cleared`, async () => {
		const scene = upgradedWith(host);
		put(scene, `maintenance/${host}`, word);
		await aMinute(scene);
		assert.deepEqual(Object.keys(viewIn(scene)?.hosts[host]?.held ?? {}), ['maintenance']);
		await operate(scene, 'maintenance', host, '--reason', 'longer');
		assert.equal(valueIn(scene, `maintenance/${host}`).why, 'longer');
		await operate(scene, 'maintenance', '--clear', host, '--yes');
		await aMinute(scene);
		assert.deepEqual(told(scene), [`STOPPED ${host}`]);
	});

	test(`${host}, which 0.1.0 has reported, is not reported again, and its incident closes whole`, async () => {
		const scene = upgradedWith(host);
		const held_before = [{ gate: 'storm', reason: '12 hosts' }];
		put(scene, `hosts/${host}`, { ...notifiedOf(host, -60), approval: said, held_before });
		await aMinute(scene);
		assert.equal(incidentIn(scene, host)?.masakari_status, 'finished');
		scene.hosts = { ...quiet, [host]: 'up/up/up' };
		await aMinute(scene);
		assert.deepEqual(told(scene), [`STARTED ${host}`]);
		assert.equal(scene.kv.read(`hosts/${host}`), null);
		const record = valueIn(scene, `history/${Object.keys(storedIn(scene).history)}`);
		assert.deepEqual([record.recover, record.held_before], [said, held_before]);
	});
}

test('a maintenance of 0.1.0 that is over does not stop the commit of a recovery', async () => {
	const scene = upgradedWith('compute_1');
	put(scene, 'maintenance/compute_1', { ...word, until: now - 30_000 });
	await aMinute(scene);
	assert.deepEqual(told(scene), ['STOPPED compute_1']);
});

test('an incident of 0.1.0 closes when its host is back without the network that was forgotten', async () => {
	const scene = upgradedWith('n1');
	put(scene, 'hosts/n1', { ...notifiedOf('n1', -60), without: { storage: said } });
	scene.hosts = { ...quiet, n1: 'up/up/absent' };
	await aMinute(scene);
	assert.deepEqual([incidentIn(scene), told(scene)], [undefined, []]);
});

test('the history of 0.1.0 keeps who was held, observed, or left', () => {
	const scene = createSandbox(quiet);
	const past = { version: 1, name: 'n1', vector: {}, first_seen: 5, closed_at: now - 700_000 };
	const gates = [{ gate: 'storm', reason: '12 hosts' }];
	put(scene, 'history/1-n1', { ...past, reason: 'held', gates });
	put(scene, 'history/2-n1', { ...past, reason: 'observed', gates: [] });
	put(scene, 'history/3-n1', {
		...notifiedOf('n1', -900),
		closed_at: past.closed_at,
		reason: 'left',
	});
	const stored = storedIn(scene);
	assert.deepEqual(
		Object.values(stored.held).map(({ value }) => [value.fell_at, Object.keys(value.held)]),
		[
			[5, ['storm']],
			[5, ['mode']],
		],
	);
	assert.deepEqual(Object.keys(stored.history), ['3-n1']);
	assert.equal(mayReturn('n1', stored, now), false);
});

test('controllers of 0.1.0 vote against a recovery, until most are upgraded', async () => {
	const scene = upgradedWith('n1');
	const view = { version: 1, boot_id: 'b', configuration: 'x', mode: 'act', networks: {}, due: {} };
	for (const name of ['c1', 'c2', 'c3']) {
		const session = scene.kv.createSession({ name, ttlSeconds: 60, behavior: 'delete' });
		scene.kv.acquire(`controllers/${name}`, JSON.stringify(view), session);
	}
	await aMinute(scene);
	assert.deepEqual(Object.keys(viewIn(scene)?.hosts['n1']?.held ?? {}), ['outvoted']);
	await run(scene, 'c2');
	await aMinute(scene);
	assert.deepEqual(told(scene), ['STOPPED n1']);
});

test('what a later release has added holds nobody, and is still there when the value has changed', async () => {
	const scene = createSandbox({ ...quiet, n1: 'down/down/down' });
	const values = {
		'networks/storage': valueIn(scene, 'networks/storage'),
		paused: { version: 1, pauses: {} },
		'maintenance/n1': { ...word, until: now - 30_000 },
		totals: { version: 1, notifications: {}, recoveries: {}, fencing: {} },
		'rooms/n1': {},
	};
	for (const [key, value] of Object.entries(values)) put(scene, key, { ...value, later: key });
	await aMinute(scene);
	assert.deepEqual(told(scene), ['STOPPED n1']);
	await operate(scene, 'pause', '--reason', 'x');
	await operate(scene, 'maintenance', 'n1', '--reason', 'x');
	for (const key of Object.keys(values)) assert.equal(valueIn(scene, key).later, key);
	assert.equal(valueIn(scene, 'maintenance/n1').until, undefined);
	assert.deepEqual(Object.keys(valueIn(scene, 'networks/storage').down), ['n1']);
});

test('a pause of a higher version holds, and no command replaces it', async () => {
	const scene = createSandbox({ ...quiet, n1: 'down/down/down' });
	put(scene, 'paused', { version: 2 });
	await assert.rejects(operate(scene, 'pause', '--reason', 'x'), LaterReleaseError);
	await aMinute(scene);
	assert.deepEqual([told(scene), valueIn(scene, 'paused')], [[], { version: 2 }]);
});
