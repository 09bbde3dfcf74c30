/** On the simulator: a Nova that answers within 20 s may delay a recovery, and changes no outcome (I1). */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Cloud } from '#cli/simulator/cloud.ts';
import { Programs } from '#cli/simulator/programs.ts';
import { hostNames } from '#test/simulated/scenarios/scenario.ts';
import { loadConfigFor } from '#test/simulated/search/world/setup.ts';

type Options = Parameters<typeof loadConfigFor>[0];

/** Returns what is done to hosts in the five minutes after the fault, which begins at 30 s. */
async function actionsAfter(
	fault: (cloud: Cloud) => void,
	answerSeconds: number,
	options: Options,
) {
	const { settings } = await loadConfigFor(options);
	const cloud = new Cloud(1, hostNames(6), settings);
	const actions: string[] = [];
	cloud.journal.on('action', (action, host) => actions.push(`${action} ${host}`));
	new Programs(cloud).startChecks(() => {});
	cloud.nova.answerSeconds = answerSeconds;
	fault(cloud);
	await cloud.time.runUntil(330);
	assert.deepEqual(cloud.bugs, []);
	return actions;
}

const firewall = ({ networks }: Cloud) => networks.cut('n01', 30, Infinity, undefined, 'firewall');
const crash = (cloud: Cloud) => cloud.machine('n01').fail('hung', 30);

for (const [seconds, fencing] of [
	[13, 'none'],
	[19, 'power-off'],
] as const) {
	test(`if Nova needs ${seconds} s, a host behind a firewall is left alone, with fencing: ${fencing}`, async () => {
		assert.deepEqual(await actionsAfter(firewall, seconds, { fencing, features: [] }), []);
	});

	test(`if Nova needs ${seconds} s, a dead host is reported once, with fencing: ${fencing}`, async () => {
		const actions = await actionsAfter(crash, seconds, { fencing, features: [] });
		assert.deepEqual(
			actions.filter((action) => action.startsWith('report')),
			['report n01'],
		);
	});
}

test('with vm_disks: ask, a slow Nova does not hold a host whose VMs boot from volumes', async () => {
	const crashWithVolumes = (cloud: Cloud) => {
		for (const vm of cloud.nova.vms) vm.hasLocalDisk = false;
		crash(cloud);
	};
	const options: Options = { fencing: 'none', features: ['local-disks'] };
	assert.deepEqual(await actionsAfter(crashWithVolumes, 8, options), ['report n01']);
});
