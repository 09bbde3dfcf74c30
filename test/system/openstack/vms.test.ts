/**
 * Tests running hosts that have lost their storage network. Their VMs are evacuated only with
 * fencing.
 */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { runCli } from '#test/support/clusters/holds.ts';
import { notifiedIncident } from '#test/support/clusters/notifications.ts';
import { type Bmc, startBmc, writeFencingFile } from '#test/support/fence/bmc.ts';
import { findingLinePattern } from '#test/support/findings.ts';
import { computeHosts } from '#test/support/openstack/with-consul.ts';
import { isActiveElsewhere, type OpenStackTestbed, openTestbed, settings } from './testbed.ts';

const [, unfenced, fenced] = computeHosts;

describe('VMs of a host whose storage network is down', () => {
	let testbed: OpenStackTestbed;
	let bmc: Bmc;
	const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-fencing-'));
	const vms = new Map<string, string>();
	const vmOf = (host: string) => vms.get(host) ?? assert.fail(host);

	before(async () => {
		testbed = await openTestbed();
		bmc = await startBmc();
		const boot = async (host: string) =>
			vms.set(host, await testbed.nova.bootVm(`vm-${host}`, host));
		await Promise.all([unfenced, fenced].map(boot));
	});
	after(async () => {
		await bmc?.close();
		rmSync(dir, { recursive: true, force: true });
	});

	test('stay if the host is not fenced, which is critical until it is acknowledged', async () => {
		const { cloud, nova } = testbed;
		await cloud.host(unfenced).agent('storage').kill();
		await testbed.untilRecoveryEnded(unfenced, 'failed');
		await testbed.untilAllChecksMatch(
			/^critical: /,
			findingLinePattern('recovery-failed', 2, unfenced),
		);
		assert.equal((await nova.readVm(vmOf(unfenced))).host, unfenced);
		await nova.untilService(unfenced, 'disabled', 'up');
		await runCli(
			cloud,
			'acknowledge',
			unfenced,
			'--reason',
			'Nova refuses: its nova-compute lives',
		);
		await testbed.untilAllChecksMatch(
			/^warning: /,
			findingLinePattern('host-reported', 1, unfenced),
		);
	});

	test('move if the host is fenced, after its power has been cut', async () => {
		const { cloud, nova } = testbed;
		const file = join(dir, 'fencing.yaml');
		writeFencingFile(file, { [fenced]: bmc.options });
		bmc.setHostPids(testbed.pids(fenced));
		await testbed.installHostmonitor({ ...settings, fencing: { mode: 'power-off', file } });
		await cloud.host(fenced).agent('storage').kill();
		bmc.setHostPids(testbed.pids(fenced));
		const {
			fencing,
			nova: forceDown,
			attempt,
		} = await testbed.until(`${fenced} reported`, notifiedIncident(fenced));
		assert.deepEqual([bmc.power(), bmc.powerOffCount()], ['off', 1]);
		assert.deepEqual(testbed.pids(fenced), [], 'no process of the host is running');
		assert.ok(
			(fencing?.proven_at ?? Infinity) <= attempt.committed_at,
			'proven off before the notification',
		);
		assert.ok(
			(forceDown?.down_at ?? Infinity) <= attempt.committed_at,
			`forced down in Nova before the notification: ${forceDown?.error}`,
		);
		await testbed.untilRecoveryEnded(fenced, 'finished');
		assert.ok(isActiveElsewhere(fenced)(await nova.readVm(vmOf(fenced))));
		await testbed.installHostmonitor(settings);
	});
});
