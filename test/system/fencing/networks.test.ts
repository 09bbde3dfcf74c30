/**
 * Correlated failures on real networks, with default settings, the real fence_ipmilan and a BMC for
 * each host. Hosts without power are reported without an operator. Hosts behind a dead switch are
 * not.
 */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import type { HostState } from '#core/model/view.ts';
import type { Stored } from '#core/model/world.ts';
import { heldWithFailureOlderThan } from '#test/support/clusters/holds.ts';
import { waitTimeoutMs } from '#test/support/clusters/installed-cloud.ts';
import { type Bmc, startBmc, writeFencingFile } from '#test/support/fence/bmc.ts';
import { type PartitionCloud, startPartitionCloud } from '../partition/partition.ts';

const hosts = ['compute-1', 'compute-2', 'compute-3', 'compute-4'] as const;
const unpowered = hosts.slice(0, 2);
const unreachable = hosts.slice(2);
const bmcs = new Map<string, Bmc>();
const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-fencing-'));
let cloud: PartitionCloud;

before(async () => {
	const file = join(dir, 'fencing.yaml');
	cloud = await startPartitionCloud({ computes: 8, gossip: 'default' }, { confirm: '15s' });
	for (const host of hosts) bmcs.set(host, await startBmc(cloud.nets.bridgeAddress));
	writeFencingFile(
		file,
		Object.fromEntries([...bmcs].map(([host, { options }]) => [host, options])),
	);
	await cloud.configure({ fencing: { mode: 'power-off', file } });
});
after(async () => {
	await cloud?.close();
	for (const bmc of bmcs.values()) await bmc.close();
	rmSync(dir, { recursive: true, force: true });
});

test('of four hosts that fail together, exactly the two without power are reported (I6)', async () => {
	for (const host of unpowered) bmcs.get(host)?.setPower('off');
	await Promise.all([
		...unpowered.map((host) => cloud.powerOff(host)),
		...unreachable.map((host) => cloud.nets.cut(host)),
	]);
	const hasPower = (power: string) => (state: HostState) => state.power?.answer === power;
	const heldSeconds = 180;
	const areHeld = (names: readonly string[], power: string, stored: Stored) =>
		names.every((host) =>
			heldWithFailureOlderThan(heldSeconds, host, 'together', hasPower(power))(stored),
		);
	await cloud.until(
		'all held for three minutes',
		(stored) => areHeld(unpowered, 'off', stored) && areHeld(unreachable, 'on', stored),
		heldSeconds * 1000 + waitTimeoutMs,
	);
	cloud.assertNoneReported();
	for (const host of unpowered) await cloud.untilReportedOnce(host);
	cloud.assertReportedExactly(...unpowered);
	for (const [host, bmc] of bmcs)
		assert.equal(bmc.powerOffCount(), 0, `${host} must not get a power-off`);
	for (const host of unreachable) await cloud.nets.reconnect(host);
	for (const host of unreachable) await cloud.untilListed(host, 'up');
	cloud.assertReportedExactly(...unpowered);
});
