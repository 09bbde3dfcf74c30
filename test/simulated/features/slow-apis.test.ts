/** On the simulator: APIs that answer within 20 s may delay a recovery, and change no outcome (I1, I2). */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Cloud } from '#cli/simulator/cloud.ts';
import { Programs } from '#cli/simulator/programs.ts';
import { settingsDigest } from '#core/schema/files/config.ts';
import { hostNames } from '#test/simulated/scenarios/scenario.ts';
import { loadConfigFor } from '#test/simulated/search/world/setup.ts';

type Options = Parameters<typeof loadConfigFor>[0];
type AnswerSeconds = { readonly nova: number; readonly masakari: number };

/** Returns the power-offs and notifications in the five minutes after the fault, which begins at 30 s. */
async function actionsAfter(fault: (cloud: Cloud) => void, slow: AnswerSeconds, options: Options) {
	const { settings } = await loadConfigFor(options);
	const cloud = new Cloud(1, hostNames(6), settings);
	const actions: string[] = [];
	cloud.journal.on('action', (action, host) => actions.push(`${action} ${host}`));
	new Programs(cloud).startChecks(() => {});
	cloud.nova.answerSeconds = slow.nova;
	cloud.masakari.answerSeconds = slow.masakari;
	fault(cloud);
	await cloud.time.runUntil(330);
	assert.deepEqual(cloud.bugs, []);
	return actions;
}

const firewall = ({ networks }: Cloud) => networks.cut('n01', 30, Infinity, undefined, 'firewall');
const crash = (cloud: Cloud) => cloud.machine('n01').fail('hung', 30);
const withFencing: Options = { fencing: 'power-off', features: [] };
const reportsIn = (actions: readonly string[]) => actions.filter((one) => one.startsWith('report'));

for (const [nova, masakari, fencing] of [
	[13, 0, 'none'],
	[19, 0, 'power-off'],
	[0, 19, 'none'],
	[8, 8, 'power-off'],
	[19, 19, 'power-off'],
] as const) {
	const title = `if Nova needs ${nova} s and Masakari ${masakari} s, with fencing: ${fencing}`;
	const play = (fault: typeof crash) =>
		actionsAfter(fault, { nova, masakari }, { fencing, features: [] });

	test(`${title}, a host behind a firewall is left alone`, async () => {
		assert.deepEqual(await play(firewall), []);
	});

	test(`${title}, a dead host is reported once`, async () => {
		assert.deepEqual(reportsIn(await play(crash)), ['report n01']);
	});
}

test('a host that has lost storage is reported, although its BMC and both APIs are slow', async () => {
	const loseStorage = ({ networks, power }: Cloud) => {
		power.slowBmcSeconds.set('n01', 5);
		networks.cut('n01', 30, Infinity, ['storage']);
	};
	const actions = await actionsAfter(loseStorage, { nova: 8, masakari: 19 }, withFencing);
	assert.deepEqual(reportsIn(actions), ['report n01']);
});

test('mode: observe also stops the process that is waiting for slow APIs', async () => {
	const crashThenObserve = (cloud: Cloud) => {
		crash(cloud);
		cloud.time.at(70, () => {
			for (const controller of cloud.controllers)
				controller.settings = { ...controller.settings, mode: 'observe' };
		});
	};
	assert.deepEqual(
		await actionsAfter(crashThenObserve, { nova: 8, masakari: 19 }, withFencing),
		[],
	);
});

test('a new configuration replaces the process that is waiting for slow APIs', async () => {
	const changedAt = 210;
	const restarted = new Set<string>();
	const reconfigureDuringEvacuation = (cloud: Cloud) => {
		crash(cloud);
		// While the evacuation lasts, the process has no other reason to end.
		cloud.engine.waitSeconds = 600;
		cloud.time.at(changedAt, () => {
			for (const controller of cloud.controllers) {
				controller.settings = { ...controller.settings, confirmMs: 25_000 };
				controller.digest = settingsDigest(controller.settings);
			}
		});
		const start = cloud.startPatientCycles.bind(cloud);
		cloud.startPatientCycles = (controller) => {
			if (cloud.time.seconds > changedAt) restarted.add(controller);
			start(controller);
		};
	};
	await actionsAfter(reconfigureDuringEvacuation, { nova: 8, masakari: 19 }, withFencing);
	assert.deepEqual([...restarted].sort(), ['c1', 'c2', 'c3']);
});

test('with vm_disks: ask, a slow Nova does not hold a host whose VMs boot from volumes', async () => {
	const crashWithVolumes = (cloud: Cloud) => {
		for (const vm of cloud.nova.vms) vm.hasLocalDisk = false;
		crash(cloud);
	};
	const options: Options = { fencing: 'none', features: ['local-disks'] };
	const actions = await actionsAfter(crashWithVolumes, { nova: 8, masakari: 0 }, options);
	assert.deepEqual(actions, ['report n01']);
});

test('while a host is recovered, a slow Nova lists its services no more often than a fast one', async () => {
	const countLists = async (nova: number) => {
		let lists = 0;
		const crashAndCount = (cloud: Cloud) => {
			const openNova = cloud.power.openNova.bind(cloud.power);
			cloud.power.openNova = (...args) => {
				const client = openNova(...args);
				const readServices = () => {
					lists++;
					return client.readServices();
				};
				return { ...client, readServices };
			};
			cloud.engine.waitSeconds = 300;
			crash(cloud);
		};
		await actionsAfter(crashAndCount, { nova, masakari: 0 }, withFencing);
		return lists;
	};
	const [fast, slow] = [await countLists(0), await countLists(6)];
	assert.ok(slow > 0 && slow <= fast, `${slow} against ${fast}`);
});
