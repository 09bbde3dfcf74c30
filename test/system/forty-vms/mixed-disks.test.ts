/** A host with a VM on a volume and a VM with a local disk hangs, on the real Nova, Cinder and Masakari (I24). */

import assert from 'node:assert/strict';
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { parse, stringify } from 'yaml';
import {
	pagesOf,
	untilBooted,
	untilGuests,
	untilPage,
	untilPageSays,
	withVms,
} from './full-host.ts';
import type { LabSetup } from './lab.ts';
import { openLab, type RealLab } from './real-lab.ts';

const setup: LabSetup = {
	sources: ['n1', 'n2'],
	spares: ['s1', 's2'],
	masakariWaitSeconds: 1,
	moveTimeoutSeconds: 60,
	fencing: 'power-off',
	evacuatesVms: true,
	hasSharedDisks: false,
};

/** The guest's file stands for its local disk: nova-compute removes both when it cleans up after an evacuation. */
async function diskOf({ real, host, readVms }: RealLab) {
	const { id } = (await readVms()).find(({ name }) => name === 'local') ?? assert.fail();
	const { ino, birthtimeMs } = statSync(real.openstack.site.path('state', host, 'guests', id));
	return [ino, birthtimeMs];
}

async function withHungHost(host: string) {
	const lab = await withVms(openLab(host, setup));
	await lab.createVms('local', 'shop', 1, { bootsFromImage: true });
	await untilBooted(lab, 2);
	const disk = await diskOf(lab);
	await lab.setRoom(['s1']);
	await lab.hang(host);
	const returnHost = async () => {
		await lab.start();
		const { ok, text } = await lab.hostmonitor('return', host, '--power-on');
		assert.ok(ok, text);
	};
	const assertUnharmed = async () => {
		await untilGuests(lab, host, 's1');
		const moved = (await lab.readEvacuations()).map(({ vm }) => vm);
		assert.deepEqual([await diskOf(lab), moved], [disk, ['db']]);
	};
	return { lab, returnHost, assertUnharmed };
}

const commandIn = (text: string) =>
	/run: hostmonitor (.*)/.exec(text)?.[1]?.replaceAll('"', '').split(' ') ?? assert.fail(text);

test('with evacuate_vms, the VM on a volume moves, and the other starts on its host with its disk', async () => {
	const { lab, returnHost, assertUnharmed } = await withHungHost('n1');
	const page = await untilPage(lab, 'host-reported');
	assert.match(
		page.text,
		/Moved by evacuate_vms: 1 VM .* local disks: local\. .* return n1 --power-on$/,
	);
	await untilGuests(lab, '', 's1');
	assert.deepEqual(await lab.readStatuses(), ['ignored']);
	await returnHost();
	await assertUnharmed();
	assert.equal(pagesOf(lab).length, 1);
});

test('without evacuate_vms, the commands of the pages do the same', async () => {
	const { lab, returnHost, assertUnharmed } = await withHungHost('n2');
	const file = join(lab.real.controller.dir, 'hostmonitor.yaml');
	writeFileSync(file, stringify({ ...parse(readFileSync(file, 'utf8')), evacuate_vms: 'manual' }));
	const recover = commandIn((await untilPage(lab, 'held-by-disks')).text);
	assert.ok(recover.includes('--keep-disks'), `${recover}`);
	assert.ok((await lab.hostmonitor(...recover)).ok);
	const { text } = await lab.hostmonitor(
		...commandIn((await untilPage(lab, 'host-reported')).text),
	);
	assert.match(text, /1 of 2 VMs runs? again/);
	await returnHost();
	const restart = await lab.hostmonitor(
		...commandIn((await untilPageSays(lab, /n2 is back/)).text),
	);
	assert.ok(restart.ok, restart.text);
	await assertUnharmed();
});
