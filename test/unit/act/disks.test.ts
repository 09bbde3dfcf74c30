/**
 * Tests the `disks` gate in whole cycles: with `vm_disks: ask`, a host is held if its recovery
 * would erase local disks.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { plan } from '../../../handlers/lib/decide/plan.ts';
import type { Vm } from '../../../handlers/lib/model/openstack.ts';
import { observeWithMasakari } from '../../../handlers/lib/observe.ts';
import { decideFindings } from '../../../handlers/lib/report/pipeline-check.ts';
import { decideProtection } from '../../../handlers/lib/report/protection.ts';
import {
	createFencingSandbox,
	type FencingSandbox,
	fourHealthyHosts,
} from '../../fixtures/memory/fencing.ts';
import { runOperatorCommand } from '../../fixtures/memory/operator.ts';
import { runOneCycle, viewIn } from '../../fixtures/memory/sandbox.ts';

const post = 'POST n1 NORMAL';
const fromImage: Vm = { id: 'db', name: 'db', status: 'SHUTOFF', fault: null };
const fromVolume: Vm = { ...fromImage, id: 'web', bootsFromVolume: true };

/** `n1` has failed and has these VMs, in a cloud with `vm_disks: ask`. */
function labWithVms(...vms: Vm[]): FencingSandbox {
	const lab = createFencingSandbox('down/down/down', { holdsForDisks: true });
	lab.nova.vms = { n1: vms };
	return lab;
}

/** Returns the actions taken on `n1` within a minute. Reading its BMC does not count as one. */
async function actions(lab: FencingSandbox): Promise<string[]> {
	await lab.runCycles(6);
	return lab.requests().filter((action) => action !== 'status n1');
}

test('a host with a local disk is neither powered off nor reported, and is critical', async () => {
	const lab = labWithVms(fromImage, fromVolume);
	assert.deepEqual(await actions(lab), []);
	const cyclePlan = plan(await observeWithMasakari(lab.open()));
	assert.deepEqual(cyclePlan.holds.get('n1'), [{ gate: 'disks', kind: 'local-disks', vms: 1 }]);
	const [finding] = decideFindings((await runOneCycle(lab)).plan);
	assert.deepEqual([finding?.code, finding?.level], ['held-by-disks', 2]);
	assert.deepEqual(Object.keys(viewIn(lab)?.hosts['n1']?.held ?? {}), ['masakari']);
});

test('recover accepts the loss of local disks only with --yes', async () => {
	const lab = labWithVms(fromImage);
	await actions(lab);
	await assert.rejects(
		runOperatorCommand(lab, 'recover', 'n1', '--reason', 'burnt'),
		/erase the disks/,
	);
	await runOperatorCommand(lab, 'recover', 'n1', '--reason', 'burnt', '--yes');
	assert.ok((await actions(lab)).includes(post));
});

test('a host is not held if its VMs boot from volumes, or if it has none', async () => {
	for (const lab of [labWithVms(fromVolume), labWithVms()])
		assert.ok((await actions(lab)).includes(post));
});

test('a host is held only while its cell is unreachable', async () => {
	const lab = labWithVms();
	const { service } = lab.nova;
	lab.nova.service = null;
	assert.deepEqual(await actions(lab), []);
	lab.nova.service = service;
	assert.ok((await actions(lab)).includes(post));
});

test('without vm_disks: ask, a local disk does not hold a host', async () => {
	const lab = createFencingSandbox();
	lab.nova.vms = { n1: [fromImage] };
	assert.ok((await actions(lab)).includes(post));
});

test('the VMs of a healthy host are not read, and the host counts as protected', async () => {
	const lab = labWithVms(fromImage);
	lab.hosts = fourHealthyHosts;
	await lab.runCycles(1);
	const cyclePlan = plan(await observeWithMasakari(lab.open()));
	assert.deepEqual(
		[cyclePlan.world.vms?.size, decideProtection(cyclePlan, []).get('n1')],
		[0, null],
	);
});
