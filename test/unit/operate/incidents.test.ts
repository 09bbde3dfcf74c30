import assert from 'node:assert/strict';
import { test } from 'node:test';
import { emptySnapshot } from '../../../handlers/lib/decide/network/snapshot.ts';
import type { Snapshot } from '../../../handlers/lib/model/kv.ts';
import { decideFindings } from '../../../handlers/lib/report/pipeline-check.ts';
import {
	createSandbox,
	incidentIn,
	put,
	run,
	type Sandbox,
	storedIn,
} from '../../fixtures/memory/effects.ts';
import { fencedOf } from '../../fixtures/memory/fencing.ts';
import { operate } from '../../fixtures/memory/operator.ts';
import { notifiedOf, now, quiet, wordOf } from '../../fixtures/memory/world.ts';

/** A cloud in which `storage` says this of n1, and no other network knows it. */
function sceneWith(storage: Partial<Snapshot>): Sandbox {
	const scene = createSandbox(quiet);
	scene.unreadable = ['management', 'tenant', 'storage'];
	put(scene, 'networks/management', emptySnapshot);
	put(scene, 'networks/tenant', emptySnapshot);
	put(scene, 'networks/storage', { ...emptySnapshot, ...storage });
	return scene;
}

for (const [state, because] of [
	['up', /n1 is up on storage\. .*: hostmonitor maintenance n1 --reason "TEXT"$/],
	['down', /n1 is down on storage, not gone\. .*: consul force-leave -prune n1$/],
] as const) {
	test(`I4: a host that is ${state} somewhere is not forgotten`, async () => {
		const scene = sceneWith({ [state]: { n1: '' } });
		await assert.rejects(operate(scene, 'forget', 'n1'), because);
	});
}

for (const state of ['left', 'vanished'] as const) {
	test(`a host that is ${state} is forgotten, with all that was said of it`, async () => {
		const scene = sceneWith({ [state]: { n1: '', n2: '' }, maintenance: ['n1'] });
		put(scene, 'hosts/n1', notifiedOf('n1', -60));
		put(scene, 'maintenance/n1', wordOf());
		const said = await operate(scene, 'forget', 'N1', '--reason', 'scrapped');
		assert.match(said, /^Forgotten: n1\. Its incident is closed within 10 s\./);
		const { snapshots, maintenance } = storedIn(scene);
		assert.deepEqual(snapshots['storage']?.value, { ...emptySnapshot, [state]: { n2: '' } });
		assert.deepEqual(Object.keys(maintenance), []);
		assert.equal(incidentIn(scene)?.forgotten?.why, 'scrapped');
	});
}

test('a host that was forgotten has no open incident any more after the next look', async () => {
	const scene = createSandbox({ ...quiet, n1: 'absent/absent/absent' });
	const { n1: _, ...others } = quiet;
	for (const network of ['management', 'tenant', 'storage']) {
		put(scene, `networks/${network}`, { ...emptySnapshot, up: others, vanished: { n1: '' } });
	}
	put(scene, 'hosts/n1', notifiedOf('n1', -60));
	await operate(scene, 'forget', 'n1');
	await run(scene);
	assert.equal(incidentIn(scene), undefined);
});

test('only a recovery that people have to end is acknowledged', async () => {
	const scene = createSandbox(quiet);
	await assert.rejects(operate(scene, 'acknowledge', 'n1'), /n1 has no open incident/);
	put(scene, 'hosts/n1', notifiedOf('n1', -60));
	await assert.rejects(operate(scene, 'acknowledge', 'n1'), /is new: nothing to acknowledge/);
	for (const [masakari_status, more] of [
		['failed', {}],
		['ignored', {}],
		['finished', { vms: { total: 2, running: 1, failed: 1, why: ['x'] } }],
		['finished', { nova: { since: 0, down_at: 0, reports: 2 } }],
	] as const) {
		put(scene, 'hosts/n1', notifiedOf('n1', -60, { masakari_status, ...more }));
		const said = await operate(scene, 'acknowledge', 'n1', '--reason', 'moved by hand');
		assert.match(said, /until n1 is back\.$/);
		assert.equal(incidentIn(scene)?.acknowledged?.why, 'moved by hand');
	}
});

test('a host is forgotten on one network alone, keeps its maintenance, and its incident ends', async () => {
	const scene = createSandbox({ ...quiet, n1: 'up/up/absent' });
	put(scene, 'networks/storage', { ...emptySnapshot, vanished: { n1: '' }, maintenance: ['n1'] });
	put(scene, 'hosts/n1', notifiedOf('n1', -60));
	put(scene, 'maintenance/n1', wordOf());
	await assert.rejects(operate(scene, 'forget', 'n1', '--network', 'tenant'), /is up on tenant/);
	await assert.rejects(operate(scene, 'forget', 'n1', '--network', 'san'), /one of management/);
	assert.match(
		await operate(scene, 'forget', 'n1', '--network', 'storage'),
		/matrix needs storage/,
	);
	const { snapshots, maintenance } = storedIn(scene);
	assert.deepEqual(snapshots['storage']?.value, { ...emptySnapshot, maintenance: ['n1'] });
	assert.deepEqual(Object.keys(maintenance), ['n1']);
	await run(scene);
	assert.equal(incidentIn(scene), undefined);
});

test('a host that is forgotten on one network keeps its incident while it is not up on the others', async () => {
	const scene = sceneWith({ vanished: { n1: '' } });
	put(scene, 'hosts/n1', notifiedOf('n1', -60));
	assert.match(await operate(scene, 'forget', 'n1', '--network', 'storage'), /stays open/);
	assert.equal(incidentIn(scene)?.forgotten, undefined);
});

test('a host that may have died again is acknowledged, although its recovery was good', async () => {
	const scene = createSandbox({ ...quiet, n1: 'down/down/down' });
	const good = { masakari_status: 'finished', outages: { storage: 50 } } as const;
	put(scene, 'hosts/n1', notifiedOf('n1', -600, good));
	const levels = async () => decideFindings((await run(scene)).planned).map(({ level }) => level);
	assert.deepEqual(await levels(), [2, 1]);
	await operate(scene, 'acknowledge', 'n1');
	assert.deepEqual(await levels(), [1, 1]);
});

test('VMs that our power-off has stopped wake somebody until that is acknowledged, unless none ran', async () => {
	const scene = createSandbox(quiet);
	const incident = fencedOf('n1', -600, { proven_at: now - 590_000 });
	put(scene, 'history/x-n1', { ...incident, closed_at: now, reason: 'returned' });
	const levelsWith = async (at: number, running: string[]) => {
		put(scene, 'before/n1/', { version: 1, at, running });
		return decideFindings((await run(scene)).planned).map(({ level }) => level);
	};
	assert.deepEqual(await levelsWith(incident.opened_at, []), [1]);
	assert.deepEqual(await levelsWith(now, []), [2], 'they were stopped by then');
	assert.deepEqual(await levelsWith(incident.opened_at, ['vm-1']), [2]);
	await operate(scene, 'acknowledge', 'n1');
	assert.deepEqual(await levelsWith(incident.opened_at, ['vm-1']), [1]);
});
