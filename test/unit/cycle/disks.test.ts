/**
 * Tests the `disks` gate in whole cycles: with `vm_disks: ask`, a host is held if its recovery
 * would erase local disks.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decidePipelineFindings } from '#checks/report/findings/pipeline/pipeline-findings.ts';
import { decideProtection } from '#checks/report/status/protection.ts';
import { plan } from '#core/decide/plan.ts';
import { reasons } from '#core/messages/reasons.ts';
import type { Vm } from '#core/model/openstack.ts';
import { mayHaveLocalDisk } from '#core/model/vm-condition.ts';
import { observeWithMasakari } from '#core/observe/observe.ts';
import { parseVms } from '#core/schema/answers/nova-answers.ts';
import {
	createFencingSandbox,
	type FencingSandbox,
	fourHealthyHosts,
} from '#test/support/memory/fencing.ts';
import { runOperatorCommand } from '#test/support/memory/operator.ts';
import { gatesIn, runOneCycle } from '#test/support/memory/sandbox.ts';

const post = 'POST n1 NORMAL';
const fromImage: Vm = { id: 'db', name: 'db', status: 'SHUTOFF', fault: null };
const fromVolume: Vm = { ...fromImage, id: 'web', bootsFromVolume: true };

/** `n1` has failed and has these VMs, in a cloud with `vm_disks: ask`. */
function sandboxWithVms(...vms: Vm[]): FencingSandbox {
	const sandbox = createFencingSandbox('down/down/down', { holdsForDisks: true });
	sandbox.nova.vms = { n1: vms };
	return sandbox;
}

/** Returns the actions taken on `n1` within a minute. Reading its BMC does not count as one. */
async function actions(sandbox: FencingSandbox): Promise<string[]> {
	await sandbox.runCycles(6);
	return sandbox.requests().filter((action) => action !== 'status n1');
}

test('a host with a local disk is neither powered off nor reported, and is critical', async () => {
	const sandbox = sandboxWithVms(fromImage, { ...fromVolume, status: 'ACTIVE' });
	assert.deepEqual(await actions(sandbox), []);
	const cyclePlan = plan(await observeWithMasakari(sandbox.open()));
	assert.deepEqual(cyclePlan.holds.get('n1'), [{ gate: 'disks', kind: 'local-disks', vms: 1 }]);
	const [finding] = decidePipelineFindings((await runOneCycle(sandbox)).plan);
	assert.deepEqual([finding?.code, finding?.level], ['held-by-disks', 2]);
	assert.deepEqual(gatesIn(sandbox, 'n1'), ['disks']);
});

test('a host is held for the ephemeral disk of a VM that boots from a volume', async () => {
	const sandbox = sandboxWithVms({ ...fromVolume, mayHaveEphemeralDisk: true });
	assert.deepEqual(await actions(sandbox), []);
	assert.deepEqual(gatesIn(sandbox, 'n1'), ['disks']);
});

for (const [what, flavor, mayLoseData] of [
	['has an ephemeral disk', { ephemeral: 200, swap: 0 }, true],
	['has only swap', { ephemeral: 0, swap: 512 }, false],
	['is shown only by its id, as before microversion 2.47', { id: '1' }, true],
] as const) {
	test(`a VM on a volume ${mayLoseData ? 'may lose' : 'loses no'} data if its flavor ${what}`, () => {
		const [vm] = parseVms({ servers: [{ id: 'a', status: 'ACTIVE', image: '', flavor }] }, '');
		assert.equal(mayHaveLocalDisk(vm ?? assert.fail()), mayLoseData);
	});
}

test('recover accepts the loss of local disks only with --yes', async () => {
	const sandbox = sandboxWithVms(fromImage);
	await actions(sandbox);
	await assert.rejects(
		runOperatorCommand(sandbox, 'recover', 'n1', '--reason', 'burnt'),
		/erase the local disks/,
	);
	await runOperatorCommand(sandbox, 'recover', 'n1', '--reason', 'burnt', '--yes');
	assert.ok((await actions(sandbox)).includes(post));
});

test('a host is not held if its VMs boot from volumes, or if it has none', async () => {
	for (const sandbox of [sandboxWithVms(fromVolume), sandboxWithVms()])
		assert.ok((await actions(sandbox)).includes(post));
});

test('a host is held only while its cell is unreachable', async () => {
	const sandbox = sandboxWithVms();
	const { service } = sandbox.nova;
	sandbox.nova.service = null;
	assert.deepEqual(await actions(sandbox), []);
	sandbox.nova.service = service;
	assert.ok((await actions(sandbox)).includes(post));
});

test('without vm_disks: ask, a local disk does not hold a host', async () => {
	const sandbox = createFencingSandbox();
	sandbox.nova.vms = { n1: [fromImage] };
	assert.ok((await actions(sandbox)).includes(post));
});

for (const [forecast, counts, cause] of [
	['counts a local disk there', { n1: 2 }, { kind: 'local-disks', vms: 2 }],
	['has local disks only elsewhere', { n2: 1 }, null],
	['is missing', null, { kind: 'disks-unknown', error: reasons.noForecast }],
] as const) {
	test(`a healthy host is ${cause ? 'not ' : ''}protected if the forecast ${forecast}, and its VMs are not read`, async () => {
		const sandbox = sandboxWithVms(fromImage);
		sandbox.hosts = fourHealthyHosts;
		await sandbox.runCycles(1);
		const world = await observeWithMasakari({ ...sandbox.open(), readOwnDisks: () => counts });
		assert.equal(world.vms?.size, 0);
		assert.deepEqual(
			decideProtection(plan(world), []).get('n1')?.why,
			cause ? { name: 'n1', holds: [{ gate: 'disks', ...cause }], dead: false } : undefined,
		);
	});
}
