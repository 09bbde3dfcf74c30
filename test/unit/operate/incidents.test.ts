/** Tests `hostmonitor forget` and `hostmonitor acknowledge`. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decidePipelineFindings } from '#checks/report/findings/pipeline/pipeline-findings.ts';
import type { Snapshot } from '#core/model/kv.ts';
import { emptySnapshot } from '#core/model/snapshot.ts';
import { fencingIncidentOf } from '#test/support/memory/fencing.ts';
import { runOperatorCommand } from '#test/support/memory/operator.ts';
import {
	createSandbox,
	incidentIn,
	putInKv,
	runOneCycle,
	type Sandbox,
	storedIn,
} from '#test/support/memory/sandbox.ts';
import { healthyHosts, notifiedIncidentOf, now, overrideOf } from '#test/support/memory/world.ts';

/**
 * Returns a sandbox in which `storage` has this snapshot, and the other networks' snapshots are
 * empty.
 */
function sandboxWithStorageSnapshot(storage: Partial<Snapshot>): Sandbox {
	const sandbox = createSandbox(healthyHosts);
	sandbox.unreadable = ['management', 'tenant', 'storage'];
	putInKv(sandbox, 'networks/management', emptySnapshot);
	putInKv(sandbox, 'networks/tenant', emptySnapshot);
	putInKv(sandbox, 'networks/storage', { ...emptySnapshot, ...storage });
	return sandbox;
}

for (const [state, expectedError] of [
	['up', /n1 is up on the storage network, .*: hostmonitor maintenance n1 --reason "TEXT"$/],
	['down', /lists n1 as down on the storage network, .*: consul force-leave -prune n1$/],
] as const) {
	test(`I4: a host that is ${state} on any network is not forgotten`, async () => {
		const sandbox = sandboxWithStorageSnapshot({ [state]: { n1: '' } });
		await assert.rejects(runOperatorCommand(sandbox, 'forget', 'n1'), expectedError);
	});
}

for (const state of ['left', 'vanished'] as const) {
	test(`a host in the state ${state} is forgotten, together with its overrides`, async () => {
		const sandbox = sandboxWithStorageSnapshot({
			[state]: { n1: '', n2: '' },
			maintenance: ['n1'],
		});
		putInKv(sandbox, 'hosts/n1', notifiedIncidentOf('n1', -60));
		putInKv(sandbox, 'maintenance/n1', overrideOf());
		const output = await runOperatorCommand(sandbox, 'forget', 'N1', '--reason', 'scrapped');
		assert.match(output, /^Forgotten: n1\. Its incident will be closed within 10 s\./);
		const { snapshots, maintenance } = storedIn(sandbox);
		assert.deepEqual(snapshots['storage']?.value, { ...emptySnapshot, [state]: { n2: '' } });
		assert.deepEqual(Object.keys(maintenance), []);
		assert.equal(incidentIn(sandbox)?.forgotten?.why, 'scrapped');
	});
}

test('the incident of a forgotten host is closed by the next cycle', async () => {
	const sandbox = createSandbox({ ...healthyHosts, n1: 'absent/absent/absent' });
	const { n1: _, ...others } = healthyHosts;
	for (const network of ['management', 'tenant', 'storage']) {
		putInKv(sandbox, `networks/${network}`, { ...emptySnapshot, up: others, vanished: { n1: '' } });
	}
	putInKv(sandbox, 'hosts/n1', notifiedIncidentOf('n1', -60));
	await runOperatorCommand(sandbox, 'forget', 'n1');
	await runOneCycle(sandbox);
	assert.equal(incidentIn(sandbox), undefined);
});

test('only a recovery that needs an operator can be acknowledged', async () => {
	const sandbox = createSandbox(healthyHosts);
	await assert.rejects(runOperatorCommand(sandbox, 'acknowledge', 'n1'), /n1 has no open incident/);
	putInKv(sandbox, 'hosts/n1', notifiedIncidentOf('n1', -60));
	await assert.rejects(
		runOperatorCommand(sandbox, 'acknowledge', 'n1'),
		/status "new" .* nothing to acknowledge/,
	);
	for (const [masakari_status, fields] of [
		['failed', {}],
		['ignored', {}],
		['finished', { vms: { total: 2, running: 1, failed: 1, why: ['x'] } }],
		['finished', { nova: { since: 0, down_at: 0, reports: 2 } }],
	] as const) {
		putInKv(sandbox, 'hosts/n1', notifiedIncidentOf('n1', -60, { masakari_status, ...fields }));
		const output = await runOperatorCommand(
			sandbox,
			'acknowledge',
			'n1',
			'--reason',
			'moved by hand',
		);
		assert.match(output, /until n1 is back\.$/);
		assert.equal(incidentIn(sandbox)?.acknowledged?.why, 'moved by hand');
	}
});

test('several hosts are acknowledged at once, beside one that is refused, and by a pattern only with --yes', async () => {
	const sandbox = createSandbox(healthyHosts);
	for (const host of ['n1', 'n3'])
		putInKv(sandbox, `hosts/${host}`, notifiedIncidentOf(host, -60, { masakari_status: 'failed' }));
	const areAcknowledged = () =>
		['n1', 'n3'].map((host) => !!incidentIn(sandbox, host)?.acknowledged);
	await assert.rejects(runOperatorCommand(sandbox, 'acknowledge', 'n*'), /n1, n3, add --yes/);
	assert.deepEqual(areAcknowledged(), [false, false]);
	assert.match(
		await runOperatorCommand(sandbox, 'acknowledge', 'n[1:3]').catch(String),
		/not acknowledged: n2$/,
	);
	assert.deepEqual(areAcknowledged(), [true, true]);
});

test('a stray guest is never acknowledged together with other hosts', async () => {
	const sandbox = createSandbox(healthyHosts);
	for (const host of ['n1', 'n2'])
		putInKv(sandbox, `hosts/${host}`, notifiedIncidentOf(host, -60, { masakari_status: 'failed' }));
	const overlaps = [{ id: 'a', name: 'a', hosts: ['n3'] }];
	putInKv(sandbox, 'must-run/n1/', { version: 1, name: 'n1', at: now, overlaps });
	await assert.rejects(
		runOperatorCommand(sandbox, 'acknowledge', 'n1', 'n2', '--yes'),
		/not acknowledged: n1$/,
	);
	assert.match(await runOperatorCommand(sandbox, 'acknowledge', 'n1'), /evacuated-twice ends/);
});

test('a host that is forgotten on one network keeps its maintenance, and its incident is closed', async () => {
	const sandbox = createSandbox({ ...healthyHosts, n1: 'up/up/absent' });
	putInKv(sandbox, 'networks/storage', {
		...emptySnapshot,
		vanished: { n1: '' },
		maintenance: ['n1'],
	});
	putInKv(sandbox, 'hosts/n1', notifiedIncidentOf('n1', -60));
	putInKv(sandbox, 'maintenance/n1', overrideOf());
	await assert.rejects(
		runOperatorCommand(sandbox, 'forget', 'n1', '--network', 'tenant'),
		/as up on the tenant network/,
	);
	await assert.rejects(
		runOperatorCommand(sandbox, 'forget', 'n1', '--network', 'san'),
		/one of management/,
	);
	assert.match(
		await runOperatorCommand(sandbox, 'forget', 'n1', '--network', 'storage'),
		/matrix needs the storage network/,
	);
	const { snapshots, maintenance } = storedIn(sandbox);
	assert.deepEqual(snapshots['storage']?.value, { ...emptySnapshot, maintenance: ['n1'] });
	assert.deepEqual(Object.keys(maintenance), ['n1']);
	await runOneCycle(sandbox);
	assert.equal(incidentIn(sandbox), undefined);
});

test('a host that is forgotten on one network keeps its incident while it is not up on the others', async () => {
	const sandbox = sandboxWithStorageSnapshot({ vanished: { n1: '' } });
	putInKv(sandbox, 'hosts/n1', notifiedIncidentOf('n1', -60));
	assert.match(
		await runOperatorCommand(sandbox, 'forget', 'n1', '--network', 'storage'),
		/stays open/,
	);
	assert.equal(incidentIn(sandbox)?.forgotten, undefined);
});

test('a host that may have failed again can be acknowledged, although its recovery succeeded', async () => {
	const sandbox = createSandbox({ ...healthyHosts, n1: 'down/down/down' });
	const succeeded = { masakari_status: 'finished', outages: { storage: 50 } } as const;
	putInKv(sandbox, 'hosts/n1', notifiedIncidentOf('n1', -600, succeeded));
	const levels = async () =>
		decidePipelineFindings((await runOneCycle(sandbox)).plan).map(({ level }) => level);
	assert.deepEqual(await levels(), [2, 1]);
	await runOperatorCommand(sandbox, 'acknowledge', 'n1');
	assert.deepEqual(await levels(), [1, 1]);
});

test('VMs that fencing stopped are critical until acknowledged, unless none was running', async () => {
	const sandbox = createSandbox(healthyHosts);
	const incident = fencingIncidentOf('n1', -600, { proven_at: now - 590_000 });
	putInKv(sandbox, 'history/x-n1', { ...incident, closed_at: now, reason: 'returned' });
	const levelsWith = async (at: number, running: string[]) => {
		putInKv(sandbox, 'before/n1/', { version: 1, at, running });
		return decidePipelineFindings((await runOneCycle(sandbox)).plan).map(({ level }) => level);
	};
	assert.deepEqual(await levelsWith(incident.opened_at, []), [1]);
	assert.deepEqual(
		await levelsWith(now, []),
		[2],
		'a baseline taken after the power-off proves nothing',
	);
	assert.deepEqual(await levelsWith(incident.opened_at, ['vm-1']), [2]);
	await runOperatorCommand(sandbox, 'acknowledge', 'n1');
	assert.deepEqual(await levelsWith(incident.opened_at, ['vm-1']), [1]);
});
