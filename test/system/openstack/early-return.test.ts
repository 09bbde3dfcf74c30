/**
 * A fenced host boots again at each phase of its evacuation (I12). Masakari has to wait longer here
 * than in the other tests, so this file starts an OpenStack of its own.
 */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { type CloudObserver, observeCloud } from '#test/support/clusters/installed-cloud.ts';
import { notifiedIncident } from '#test/support/clusters/notifications.ts';
import { eventually } from '#test/support/eventually.ts';
import { type Bmc, startBmc, writeFencingFile } from '#test/support/fence/bmc.ts';
import { findingLinePattern, healthyPipelinePattern } from '#test/support/findings.ts';
import { listAt, textAt } from '#test/support/openstack/real-keystone.ts';
import { whilePaused } from '#test/support/openstack/service.ts';
import {
	computeHosts,
	type OpenStackCloud,
	readStoredNotifications,
	startOpenStackCloud,
} from '#test/support/openstack/with-consul.ts';
import { slow } from '#test/support/suites/slow.ts';
import { isActiveElsewhere, settings } from './testbed.ts';

const [first, second, target] = computeHosts;
const timeoutMs = 180_000;

describe('a fenced host that boots again', slow, () => {
	let testbed: OpenStackCloud & CloudObserver;
	const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-fencing-'));
	const bmcs = new Map<string, Bmc>();
	const bmcOf = (host: string) => bmcs.get(host) ?? assert.fail(host);
	const untilCheckMatches = (pattern: RegExp) =>
		testbed.untilCheckMatches(testbed.cloud.controllers[0] ?? assert.fail(), pattern);

	before(async () => {
		const started = await startOpenStackCloud({
			masakariWaitSeconds: 15,
			hasDefaultNovaTimeouts: true,
		});
		testbed = { ...started, ...observeCloud(started.cloud) };
		for (const host of computeHosts) bmcs.set(host, await startBmc());
		const file = join(dir, 'fencing.yaml');
		writeFencingFile(file, Object.fromEntries([...bmcs].map(([host, bmc]) => [host, bmc.options])));
		await testbed.installHostmonitor({ ...settings, fencing: { mode: 'power-off', file } });
		await untilCheckMatches(healthyPipelinePattern(3));
	});
	after(async () => {
		await testbed?.close();
		for (const bmc of bmcs.values()) await bmc.close();
		rmSync(dir, { recursive: true, force: true });
	});

	/** Gives the host a VM, cuts its power, and waits until Masakari has begun its wait. */
	async function losePower(host: string): Promise<string> {
		const vm = await testbed.nova.bootVm(`vm-${host}`, host);
		bmcOf(host).setPower('off');
		await testbed.kill(host);
		const { nova } = await testbed.until(`${host} reported`, notifiedIncident(host), timeoutMs);
		assert.ok(nova?.down_at, `it is not forced down: ${nova?.error}`);
		await testbed.nova.untilService(host, 'disabled', 'down');
		return vm;
	}

	/** Switches the host on, and starts these programs. A power-off kills them. */
	async function boot(
		host: string,
		programs: readonly { start(): Promise<void> }[],
	): Promise<void> {
		bmcOf(host).setPower('on');
		const started = Promise.allSettled(programs.map((program) => program.start()));
		bmcOf(host).setHostPids(testbed.pids(host));
		await started;
	}
	const agentsOf = (host: string) => testbed.cloud.host(host).agents;

	async function untilPoweredOffAgain(host: string): Promise<void> {
		await eventually(() => bmcOf(host).power() === 'off', { what: `${host} off`, timeoutMs });
	}

	async function untilEvacuated(host: string, vm: string): Promise<void> {
		await testbed.until(`${host} finished`, notifiedIncident(host, 'finished'), timeoutMs);
		assert.ok(isActiveElsewhere(host)(await testbed.nova.readVm(vm)));
		const rows = await readStoredNotifications(testbed.openstack);
		assert.equal(rows.filter((row) => row.host === host).length, 1, 'it is reported once (I2)');
		assert.deepEqual([bmcOf(host).power(), bmcOf(host).powerOffCount()], ['off', 1]);
	}

	const evacuationsOf = async (host: string) =>
		(
			await testbed.openstack.sql(
				'nova',
				`select status from migrations where source_compute = '${host}'`,
			)
		).flat();

	/** Asks Nova to change `forced_down`. Returns its refusal, or null. */
	async function setForcedDown(host: string, forced_down: boolean): Promise<string | null> {
		const { rest, novaUrl } = testbed.openstack;
		const version = { 'openstack-api-version': 'compute 2.53' };
		const list = await rest('GET', `${novaUrl}/os-services?host=${host}`, undefined, version);
		const url = `${novaUrl}/os-services/${textAt(listAt(list, 'services')[0], 'id')}`;
		return await rest('PUT', url, { forced_down }, version).then(() => null, String);
	}

	test("during Masakari's wait is powered off again, and its VM is evacuated", async () => {
		const vm = await losePower(first);
		await whilePaused(testbed.openstack.service('masakari-engine'), async () => {
			await boot(first, [...agentsOf(first), testbed.openstack.service(`nova-compute-${first}`)]);
			await untilPoweredOffAgain(first);
			assert.deepEqual(await evacuationsOf(first), [], 'no VM has moved yet');
		});
		await untilEvacuated(first, vm);
	});

	test('while a VM is being moved is powered off again, and the move completes', async () => {
		const { openstack, nova } = testbed;
		const vm = await losePower(second);
		// Nova has the only target up for another minute, so the rebuild waits in its queue.
		await whilePaused(openstack.service(`nova-compute-${target}`), async () => {
			await nova.untilVm(vm, 'REBUILD', ({ status }) => status === 'REBUILD');
			// Without nova-compute, whose start would race with the rebuild for the migration's status.
			await boot(second, agentsOf(second));
			await untilPoweredOffAgain(second);
			assert.deepEqual([...new Set(await evacuationsOf(second))], ['accepted']);
			assert.equal(await setForcedDown(second, false), null, 'Nova would allow the withdrawal');
			assert.equal(await setForcedDown(second, true), null);
		});
		await untilCheckMatches(findingLinePattern('vms-run-twice', 2, second));
		await untilEvacuated(second, vm);
	});

	test('after its evacuation keeps its power, and its incident is closed', async () => {
		assert.match((await setForcedDown(first, false)) ?? '', /Unable to force up/);
		bmcOf(first).setPower('on');
		await testbed.start(first);
		bmcOf(first).setHostPids(testbed.pids(first));
		await testbed.until(`${first} closed`, ({ incidents }) => !incidents[first], timeoutMs);
		assert.deepEqual([bmcOf(first).power(), bmcOf(first).powerOffCount()], ['on', 1]);
		await eventually(async () => (await evacuationsOf(first)).join() === 'completed', {
			what: 'the old copy removed',
			timeoutMs,
		});
	});
});
