/** Nova can leave VMs out of a list, and still answer 200. Such a list releases no host. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Cloud } from '#cli/simulator/cloud.ts';
import type { Nova } from '#core/io/openstack/nova-client.ts';
import { startCloud } from './operated-cloud.ts';

const defaults = { fencing: undefined, vm_disks: undefined };

/** Replaces calls of each client of Nova that a controller opens from now on. */
function changeClients({ scheduler }: Cloud, changesTo: (nova: Nova) => Partial<Nova>): void {
	const spawn = scheduler.spawn.bind(scheduler);
	scheduler.spawn = (controller, name, body) =>
		spawn(controller, name, (context, ...rest) => {
			for (const nova of new Set([context.nova, context.patientNova]))
				if (nova) Object.assign(nova, changesTo({ ...nova }));
			return body(context, ...rest);
		});
}

const onlyOnVolumes =
	(readVms: Nova['readVms']): Nova['readVms'] =>
	async (host) => {
		const list = await readVms(host);
		return list.ok ? { ok: true, value: list.value.filter((vm) => vm.bootsFromVolume) } : list;
	};

const omissions: Readonly<Record<string, (cloud: Cloud) => unknown>> = {
	'lists no VM': ({ nova }) => Object.assign(nova, { omitsVms: true }),
	'lists only the VMs on volumes': (cloud) =>
		changeClients(cloud, ({ readVms }) => ({ readVms: onlyOnVolumes(readVms) })),
	'lists only the VMs on volumes, and fails to show its hypervisors': (cloud) =>
		changeClients(cloud, ({ readVms }) => ({
			readVms: onlyOnVolumes(readVms),
			readVmIds: async () => ({ ok: false, error: 'Nova: 500', status: 500 }),
		})),
	'lists no VM, and refuses to show its hypervisors': (cloud) =>
		changeClients(cloud, () => ({
			readVms: async () => ({ ok: true, value: [] }),
			readVmIds: async () => ({ ok: false, error: 'Nova: 403', status: 403 }),
		})),
};

async function startWithLocalDisk(otherSettings: object = defaults) {
	const story = await startCloud({ otherSettings });
	const vm = Object.assign(story.own[0] ?? assert.fail(), { hasLocalDisk: true });
	return { ...story, vm };
}

for (const [what, omit] of Object.entries(omissions))
	test(`a host that is held for a local disk stays held if Nova then ${what} (I24)`, async () => {
		const { cloud, until, wait, pages } = await startWithLocalDisk();
		cloud.machine('n01').fail('off', 20);
		await until(() => pages().some(({ code }) => code === 'held-by-disks'));
		omit(cloud);
		await wait(400);
		assert.deepEqual(cloud.masakari.rows, []);
	});

test('a host with a local disk keeps its power if Nova lists no VM from the start (I24)', async () => {
	const { cloud, wait, pages } = await startWithLocalDisk({ vm_disks: undefined });
	cloud.nova.omitsVms = true;
	cloud.networks.cut('n01', 20, Infinity, ['storage']);
	await wait(400);
	assert.deepEqual([cloud.masakari.rows, [...cloud.power.poweredOff]], [[], []]);
	assert.deepEqual(
		pages().map(({ code }) => code),
		['held-by-disks'],
	);
});

test('an empty list that no hypervisor confirms releases no host, even from the start (I24)', async () => {
	const { cloud, wait } = await startWithLocalDisk();
	omissions['lists no VM, and refuses to show its hypervisors']?.(cloud);
	cloud.machine('n01').fail('off', 20);
	await wait(400);
	assert.deepEqual(cloud.masakari.rows, []);
});

test("the specification's two lines wait for no list of VMs", async () => {
	const { cloud, until } = await startCloud({ otherSettings: { fencing: { mode: 'none' } } });
	cloud.nova.omitsVms = true;
	cloud.machine('n01').fail('off', 20);
	await until(() => cloud.masakari.rows.length > 0);
	assert.ok(cloud.time.seconds < 120, `${cloud.time.seconds} s`);
});

test('a disabled host does not count as drained because Nova lists none of its VMs (I17)', async () => {
	const { cloud, own, until, wait } = await startCloud({ otherSettings: defaults });
	cloud.nova.editService('n01', { isEnabled: false });
	cloud.nova.omitsVms = true;
	cloud.machine('n01').fail('off', 20);
	await wait(200);
	cloud.nova.omitsVms = false;
	await until(() => own.every(({ host, status }) => host !== 'n01' && status === 'ACTIVE'));
});

test('with shared disks, a host is neither powered off nor reported until Nova lists its VMs (I17)', async () => {
	const { cloud, own, until, wait } = await startCloud();
	cloud.nova.omitsVms = true;
	cloud.machine('n01').fail('hung', 20);
	await wait(400);
	assert.deepEqual([cloud.masakari.rows, [...cloud.power.poweredOff]], [[], []]);
	cloud.nova.omitsVms = false;
	await until(() => own.every(({ host, status }) => host !== 'n01' && status === 'ACTIVE'));
});

for (const [what, isDeleted] of [
	[
		'its VM with the local disk is deleted',
		({ hasLocalDisk }: { hasLocalDisk: boolean }) => hasLocalDisk,
	],
	['all its VMs are deleted', () => true],
] as const)
	test(`a host that is held for a local disk is reported once ${what}`, async () => {
		const { cloud, own, until, pages } = await startWithLocalDisk();
		cloud.machine('n01').fail('off', 20);
		await until(() => pages().length > 0);
		for (const vm of own.filter(isDeleted)) cloud.nova.deleteVm(vm);
		await until(() => cloud.masakari.rows.length > 0);
	});
