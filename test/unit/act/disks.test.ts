import assert from 'node:assert/strict';
import { test } from 'node:test';
import { plan } from '../../../handlers/lib/decide/plan.ts';
import type { Vm } from '../../../handlers/lib/model/openstack.ts';
import { observeAll } from '../../../handlers/lib/observe.ts';
import { decideFindings } from '../../../handlers/lib/report/pipeline-check.ts';
import { decideProtection } from '../../../handlers/lib/report/protection.ts';
import { run, viewIn } from '../../fixtures/memory/effects.ts';
import { createLab, type FenceLab, well } from '../../fixtures/memory/fencing.ts';
import { operate } from '../../fixtures/memory/operator.ts';

const post = 'POST n1 NORMAL';
const fromImage: Vm = { id: 'db', name: 'db', status: 'SHUTOFF', fault: null };
const fromVolume: Vm = { ...fromImage, id: 'web', bootsFromVolume: true };

/** `n1` is dead and has these VMs, in a cloud with `vm_disks: ask`. */
function asking(...vms: Vm[]): FenceLab {
	const lab = createLab('down/down/down', { holdsForDisks: true });
	lab.nova.vms = { n1: vms };
	return lab;
}

/** What is done to `n1` within a minute. To read its BMC does nothing to it. */
async function deeds(lab: FenceLab): Promise<string[]> {
	await lab.cycles(6);
	return lab.said().filter((deed) => deed !== 'status n1');
}

test('a host with a local disk is neither powered off nor reported, and is critical', async () => {
	const lab = asking(fromImage, fromVolume);
	assert.deepEqual(await deeds(lab), []);
	const planned = plan(await observeAll(lab.open()));
	assert.deepEqual(planned.holds.get('n1'), [{ gate: 'disks', kind: 'local-disks', vms: 1 }]);
	const [found] = decideFindings((await run(lab)).planned);
	assert.deepEqual([found?.code, found?.level], ['held-by-disks', 2]);
	assert.deepEqual(Object.keys(viewIn(lab)?.hosts['n1']?.held ?? {}), ['masakari']);
});

test('recover gives local disks up only with --yes', async () => {
	const lab = asking(fromImage);
	await deeds(lab);
	await assert.rejects(operate(lab, 'recover', 'n1', '--reason', 'burnt'), /erase the disks/);
	await operate(lab, 'recover', 'n1', '--reason', 'burnt', '--yes');
	assert.ok((await deeds(lab)).includes(post));
});

test('VMs that boot from volumes hold nobody, nor does an empty host wait', async () => {
	for (const lab of [asking(fromVolume), asking()]) assert.ok((await deeds(lab)).includes(post));
});

test('a host is held while its cell is silent, and no longer', async () => {
	const lab = asking();
	const { service } = lab.nova;
	lab.nova.service = null;
	assert.deepEqual(await deeds(lab), []);
	lab.nova.service = service;
	assert.ok((await deeds(lab)).includes(post));
});

test('without vm_disks: ask, a local disk holds nobody', async () => {
	const lab = createLab();
	lab.nova.vms = { n1: [fromImage] };
	assert.ok((await deeds(lab)).includes(post));
});

test('Nova is not asked about a living host, and the host counts as protected', async () => {
	const lab = asking(fromImage);
	lab.hosts = well;
	await lab.cycles(1);
	const planned = plan(await observeAll(lab.open()));
	assert.deepEqual([planned.world.vms?.size, decideProtection(planned, []).get('n1')], [0, null]);
});
