/**
 * `recover --power-off` with the default fencing, on real Consul, Nova and Masakari, and with the real
 * `fence_ipmilan` (I27).
 */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { runBundle } from '#test/support/bundle.ts';
import { type CloudObserver, observeCloud } from '#test/support/clusters/installed-cloud.ts';
import { notifiedIncident } from '#test/support/clusters/notifications.ts';
import { type Bmc, startBmc, writeFencingFile } from '#test/support/fence/bmc.ts';
import { healthyPipelinePattern } from '#test/support/findings.ts';
import {
	computeHosts,
	type OpenStackCloud,
	startOpenStackCloud,
} from '#test/support/openstack/with-consul.ts';
import { isActiveElsewhere } from './testbed.ts';

const [hungHost, hostWithoutStorage] = computeHosts;
const timeoutMs = 240_000;

describe('an operator orders a power-off', () => {
	let testbed: OpenStackCloud & CloudObserver;
	const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-order-'));
	const bmcs = new Map<string, Bmc>();
	const controller = () => testbed.cloud.host('controller-1');

	before(async () => {
		const started = await startOpenStackCloud({ masakariWaitSeconds: 15 });
		testbed = { ...started, ...observeCloud(started.cloud) };
		for (const host of computeHosts) bmcs.set(host, await startBmc());
		const file = join(dir, 'fencing.yaml');
		writeFencingFile(file, Object.fromEntries([...bmcs].map(([host, bmc]) => [host, bmc.options])));
		// The storm gate is relaxed, because the second host fails soon after the first.
		await testbed.installHostmonitor({
			confirm: undefined,
			storm: { at_once: 2 },
			fencing: { file },
			rabbitmq: undefined,
			vm_disks: undefined,
		});
		await testbed.untilCheckMatches(controller(), healthyPipelinePattern(3));
	});
	after(async () => {
		await testbed?.close();
		for (const bmc of bmcs.values()) await bmc.close();
		rmSync(dir, { recursive: true, force: true });
	});

	async function hostmonitor(...argv: string[]) {
		const config = join(controller().dir, 'hostmonitor.yaml');
		const env = { OS_CLIENT_CONFIG_FILE: testbed.openstack.cloudsFile };
		return runBundle('scripts/hostmonitor', [...argv, '--config', config], '', env);
	}

	const failures = {
		hangs: async (host: string) => {
			for (const pid of testbed.pids(host)) process.kill(pid, 'SIGSTOP');
		},
		'has lost only its storage': (host: string) => testbed.cloud.host(host).agent('storage').kill(),
	};

	for (const [how, host] of [
		['hangs', hungHost],
		['has lost only its storage', hostWithoutStorage],
	] as const)
		test(`the VM of a host that ${how} runs again after the one command that is offered`, async () => {
			const bmc = bmcs.get(host) ?? assert.fail(host);
			const vm = await testbed.nova.bootVm(`of-${host}`, host, testbed.nova.localDisk);
			await failures[how](host);
			bmc.setHostPids(testbed.pids(host));
			await testbed.until(
				`${host} held for its disks, and its BMC read`,
				({ views }) => {
					const state = views[controller().name]?.value.hosts.get(host);
					return state?.power?.answer === 'on' && state.holds[0]?.gate === 'disks';
				},
				timeoutMs,
			);
			assert.equal(bmc.powerOffCount(), 0);
			const status = (await hostmonitor('status')).stdout.replace(/\s+/g, ' ');
			const command = `recover ${host} --power-off --reason "TEXT" --yes`;
			assert.ok(status.includes(`hostmonitor ${command}`), status);
			const { stdout, stderr } = await hostmonitor(...command.replaceAll('"', '').split(' '));
			assert.match(stdout, /it will be powered off/, stderr);
			const incident = await testbed.until(
				'finished',
				notifiedIncident(host, 'finished'),
				timeoutMs,
			);
			bmc.setHostPids([]);
			assert.deepEqual(
				[bmc.power(), bmc.powerOffCount(), incident.power_off_order?.why],
				['off', 1, 'TEXT'],
			);
			assert.ok(isActiveElsewhere(host)(await testbed.nova.readVm(vm)));
		});
});
