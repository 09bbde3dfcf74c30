import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { StatusRead } from '../../../handlers/lib/io/openstack/masakari-client.ts';
import {
	createSandbox,
	incidentIn,
	lockBy,
	noAnswer,
	put,
	run,
} from '../../fixtures/memory/effects.ts';
import { all, incidentOf, notifiedOf, quiet, rowOf, timeAt } from '../../fixtures/memory/world.ts';

const both = { ...quiet, ...all(['n1', 'n2'], 'down/down/down') };

test('what Masakari says of a recovery is written down, also if another controller has the lock', async () => {
	const scene = createSandbox({ ...quiet, n1: 'down/down/down' });
	put(scene, 'hosts/n1', notifiedOf('n1', -60));
	lockBy(scene);
	const { done } = await run(scene);
	assert.equal(incidentIn(scene)?.masakari_status, 'finished');
	assert.deepEqual([done.elsewhere, done.failures], [false, []], 'nothing needs the lock');
	const { effects } = scene;
	await run(scene);
	assert.equal(effects.filter((effect) => effect === 'readStatus').length, 1, 'that was final');
});
test('a host of which Masakari says nothing stops nobody else', async () => {
	const scene = createSandbox(both);
	for (const host of ['n1', 'n2']) put(scene, `hosts/${host}`, notifiedOf(host, -60));
	const { masakari } = scene.open();
	const readStatus = async (uuid: string): Promise<StatusRead> =>
		uuid === 'row-n1-60' ? { ok: false, error: '500' } : { ok: true, status: 'running' };
	const { done } = await run(scene, 'c1', { masakari: { ...masakari, readStatus } });
	assert.deepEqual(done.failures, ['n1: status of row-n1-60 unknown: 500']);
	assert.equal(incidentIn(scene, 'n2')?.masakari_status, 'running');
});
test('a status that comes late does not land in the next incident of the host (I2)', async () => {
	const scene = createSandbox({ ...quiet, n1: 'down/down/down' });
	put(scene, 'hosts/n1', notifiedOf('n1', -600));
	const next = notifiedOf('n1', -20);
	scene.after('readStatus', () => put(scene, 'hosts/n1', next));
	await run(scene);
	assert.deepEqual(incidentIn(scene), next);
});

test('a row that the POST of a dead process left in Masakari is adopted, not sent again (I2)', async () => {
	const scene = createSandbox({ ...quiet, n1: 'down/down/down' });
	put(scene, 'hosts/n1', incidentOf('n1', -5));
	const { masakari } = scene.open();
	const readFacts: typeof masakari.readFacts = async (now) => {
		const facts = await masakari.readFacts(now);
		return facts.ok ? { ...facts, rows: [rowOf('n1', -5)] } : facts;
	};
	await run(scene, 'c2', { masakari: { ...masakari, readFacts } });
	const { state, uuid, generated_times } = incidentIn(scene) ?? {};
	assert.deepEqual([state, uuid, generated_times], ['notified', 'row-n1-5', [timeAt(-5)]]);
	assert.equal(scene.posts.length, 0);
});

test('of two dead hosts that may be reported, one is in each cycle', async () => {
	const scene = createSandbox(both, { storm: { atOnce: 2, perHour: 2 } });
	await run(scene);
	scene.pass(16);
	const { done } = await run(scene);
	assert.deepEqual([done.notified, scene.posts.length], [['n1'], 1]);
	await run(scene);
	assert.deepEqual(
		scene.posts.map(({ hostname }) => hostname),
		['n1', 'n2'],
	);
});
test('what fails beside the lock is said, and is no reason to keep it', async () => {
	const scene = createSandbox(quiet);
	put(scene, 'hosts/n1', notifiedOf('n1', -600, { masakari_status: 'finished' }));
	await run(scene);
	scene.pass(16);
	scene.before('transact', noAnswer);
	const { done } = await run(scene);
	assert.deepEqual([done.closed, done.failures], [[], ['no answer']]);
	assert.deepEqual((await run(scene)).done.closed, ['n1'], 'the next cycle does it');
});
