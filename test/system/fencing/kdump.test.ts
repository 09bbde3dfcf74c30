/**
 * Crash kernels on real networks, with real agents and Debian's `fence_kdump_send`. The grace period
 * is ten minutes, so a host that is reported here was reported for its crash kernel.
 */

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { fromRoot } from '#cli/repository.ts';
import { graceStartOf } from '#core/decide/host/state.ts';
import { systemClock } from '#core/io/clock.ts';
import { nonPowerProofOf } from '#core/model/incident.ts';
import { startBmc, writeFencingFile } from '#test/support/fence/bmc.ts';
import { startPartitionCloud } from '../partition/partition.ts';

const sender = fromRoot('.cache/fencing/usr/libexec/fence-agents/fence_kdump_send');
/** Hosts are numbered from 1, the three controllers first. */
const [controllerNumbers, numberOf] = [[1, 2, 3], (host: string) => 3 + Number(host.at(-1))];

async function startCloud(t: TestContext) {
	const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-kdump-'));
	const storm = { at_once: 100, per_hour: 100 };
	const cloud = await startPartitionCloud({ computes: 4 }, { confirm: '10m', storm });
	const bmc = await startBmc(cloud.nets.bridgeAddress);
	t.after(async () => {
		await Promise.all([cloud.close(), bmc.close()]);
		rmSync(dir, { recursive: true, force: true });
	});
	const file = join(dir, 'fencing.yaml');
	writeFencingFile(file, { 'compute-1': bmc.options });
	await cloud.configure({ fencing: { mode: 'power-off', file, kdump: true } });
	/** Sends from the host's management address, as kdump does with `fence_kdump_nodes`. */
	const send = (host: string) => {
		const targets = controllerNumbers.map((number) => cloud.nets.address(0, number));
		const [command = '', ...args] = [...cloud.nets.enter(numberOf(host)), sender, '-i', '1'];
		const child = spawn(command, [...args, ...targets], { stdio: 'ignore' });
		t.after(() => child.kill());
	};
	return { cloud, bmc, send };
}

test('only the messages of a host that is down on all networks have it reported, and it keeps its power', async (t) => {
	const { cloud, bmc, send } = await startCloud(t);
	// The crash kernel has one interface, on which it refuses probes.
	await cloud.nets.cut('compute-1', 'tenant', 'storage');
	await Promise.all([cloud.host('compute-1').kill(), cloud.nets.cut('compute-2', 'storage')]);
	send('compute-2');
	send('compute-3');
	const stored = await cloud.until('both failed for a while', (current) => {
		const isFailed = (host: string) =>
			Object.values(current.views).every(
				({ value }) =>
					systemClock.uptime() - (graceStartOf(value.hosts.get(host)) ?? Infinity) > 12,
			);
		return isFailed('compute-1') && isFailed('compute-2') && current;
	});
	assert.deepEqual(Object.keys(stored.annotations['crash-kernel']), []);
	cloud.assertNoneReported();

	const sentAt = Date.now();
	send('compute-1');
	const incident = await cloud.untilReportedOnce('compute-1');
	t.diagnostic(`reported ${(incident.notified_at ?? 0) - sentAt} ms after the first message`);
	assert.equal(nonPowerProofOf(incident), 'crash-kernel');
	assert.deepEqual([bmc.power(), bmc.powerOffCount()], ['on', 0]);
	cloud.assertReportedExactly('compute-1');
});
