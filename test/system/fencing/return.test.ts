/** `hostmonitor return --power-on` with real Consul, the real fence_ipmilan, and a BMC for each host. */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { execa } from 'execa';
import { fromRoot } from '#cli/repository.ts';
import { controllerPaths } from '#dev/testbed/controller-files.ts';
import { isRunning, openHealthyTestbed } from '#dev/testbed/testbed.ts';
import { observeCloud, waitTimeoutMs } from '#test/support/clusters/installed-cloud.ts';
import { notifiedIncident } from '#test/support/clusters/notifications.ts';
import { eventually } from '#test/support/eventually.ts';
import { type Bmc, startBmc, writeFencingFile } from '#test/support/fence/bmc.ts';
import { startRabbitmq } from '#test/support/stand-in/rabbitmq.ts';

const rack = ['compute-1', 'compute-2', 'compute-3'] as const;
const brokenHost = 'compute-3';

test('return --power-on brings a rack back, also after Ctrl-C and beside a host that does not boot', async (t) => {
	const vmsByHost = {
		...Object.fromEntries(rack.map((name) => [name, [`on-${name}`]])),
		spare: [],
	};
	const bmcs = new Map<string, Bmc>();
	for (const name of Object.keys(vmsByHost)) bmcs.set(name, await startBmc());
	const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-return-'));
	const file = join(dir, 'fencing.yaml');
	writeFencingFile(file, Object.fromEntries([...bmcs].map(([name, bmc]) => [name, bmc.options])));
	const rabbitmq = await startRabbitmq({ username: 'hostmonitor', password: 'secret' });
	const queues = new Set(Object.keys(vmsByHost).map((name) => `compute.${name}`));
	rabbitmq.queues.set('/', queues.add('conductor'));
	const passwordFile = join(dir, 'rabbitmq.password');
	writeFileSync(passwordFile, 'secret', { mode: 0o600 });
	const settings = {
		rabbitmq: { url: rabbitmq.origin, password_file: passwordFile },
		storm: { at_once: 100, per_hour: 100 },
		fencing: { mode: 'power-off', file, timeout: '30s' },
	};
	const testbed = await openHealthyTestbed({ vmsByHost, settings });
	t.after(async () => {
		await testbed.close();
		await rabbitmq.close();
		for (const bmc of bmcs.values()) await bmc.close();
		rmSync(dir, { recursive: true });
	});
	const { cloud, openstack } = testbed;
	const observer = observeCloud(cloud);
	// With so few hosts, three that fail together would look like a failed network.
	for (const name of rack) {
		await cloud.host(name).kill();
		await observer.until(`${name} evacuated`, notifiedIncident(name, 'finished'));
	}
	assert.ok(rack.every((name) => bmcs.get(name)?.power() === 'off'));

	const { config } = controllerPaths(cloud.controllers[0] ?? assert.fail());
	/** The operator presses Ctrl-C once the output has all of these texts. */
	async function runReturn(...interruptAfter: readonly string[]) {
		const args = ['return', 'compute-[1:3]', '--power-on', '--config', config];
		const options = { stdin: 'ignore', all: true, reject: false, timeout: waitTimeoutMs } as const;
		const child = execa(
			process.execPath,
			[fromRoot('dist/scripts/hostmonitor.js'), ...args],
			options,
		);
		let printed = '';
		child.stdout.on('data', (lines) => {
			printed += lines;
			const isDue =
				interruptAfter.length > 0 && interruptAfter.every((one) => printed.includes(one));
			if (isDue && !child.nodeChildProcess.killed) child.kill('SIGINT');
		});
		const { exitCode, all } = await child;
		t.diagnostic(all);
		assert.doesNotMatch(all, /was cancelled/);
		return { exitCode, all };
	}
	const bootOnceOn = async (name: string) => {
		await eventually(() => bmcs.get(name)?.power() === 'on', { timeoutMs: waitTimeoutMs });
		assert.ok(!queues.has(`compute.${name}`));
		queues.add(`compute.${name}`);
		await testbed.powerOn(cloud.host(name));
	};
	const hostsInService = () =>
		rack.filter((name) => openstack.nova.service(name).disabledReason === null);

	const booted = Promise.all(rack.filter((name) => name !== brokenHost).map(bootOnceOn));
	const first = await runReturn('switched on');
	assert.match(first.all, /0 of 3 hosts are in service\. To go on, run the command again\./);
	const inService = ['compute-1 is in service', 'compute-2 is in service'];
	const second = await runReturn(...inService, `${brokenHost}: `);
	await booted;
	assert.match(second.all, /compute-3: .*minutes to boot.*2 of 3 hosts are in service/s);
	assert.deepEqual(
		[hostsInService(), isRunning(cloud.host(brokenHost))],
		[rack.slice(0, 2), false],
	);

	await bootOnceOn(brokenHost);
	const third = await runReturn();
	assert.deepEqual([third.exitCode, hostsInService()], [0, rack], third.all);
	assert.deepEqual(
		rack.map((name) => bmcs.get(name)?.powerOffCount()),
		[1, 1, 1],
	);
});
