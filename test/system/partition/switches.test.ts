/**
 * Tests correlated failures with default settings. The hosts are held until their switch is back,
 * or until an operator decides (I6).
 */

import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { heldBy, heldWithFailureOlderThan, runCli } from '#test/support/clusters/holds.ts';
import { notifiedIncident } from '#test/support/clusters/notifications.ts';
import { findingLinePattern, healthyPipelinePattern } from '#test/support/findings.ts';
import { slow, slowIf } from '#test/support/suites/slow.ts';
import {
	assertLeafSwitchFailureIsHeld,
	type PartitionCloud,
	startPartitionCloud,
} from './partition.ts';

let cloud: PartitionCloud;

before(async () => {
	cloud = await startPartitionCloud({ computes: 8, gossip: 'default' }, { confirm: '15s' });
});
after(() => cloud?.close());

for (const [index, { hosts, on }] of [
	{ hosts: [1, 2], on: ['management', 'tenant', 'storage'] },
	{ hosts: [3, 4, 5], on: ['management', 'storage'] },
	{ hosts: [1, 2, 3, 4, 5, 6], on: ['storage'] },
].entries()) {
	const name = `${hosts.length} of 8 hosts lose ${on.join(', ')} at a leaf switch: none is reported`;
	test(name, slowIf(index > 0), async () => {
		const names = hosts.map((i) => `compute-${i}`);
		await assertLeafSwitchFailureIsHeld(cloud, names, ...on);
	});
}

test('a host that dies while another keeps flapping is eventually reported', slow, async (t) => {
	await cloud.resetHistory();
	const stopFlapping = new AbortController();
	t.after(() => stopFlapping.abort());
	const flapping = (async () => {
		while (!stopFlapping.signal.aborted) {
			await cloud.nets.cut('compute-1');
			await sleep(20_000);
			await cloud.nets.reconnect('compute-1');
			await sleep(30_000, null, { signal: stopFlapping.signal }).catch(() => {});
		}
	})();
	await cloud.until('the port flaps', ({ views }) =>
		Object.values(views).some(({ value }) => value.hosts.get('compute-1')),
	);
	await cloud.powerOff('compute-2');
	await cloud.until('held', heldBy('compute-2', 'together'));
	// For seven minutes the cause could be one switch that keeps rebooting.
	await cloud.until('reported', notifiedIncident('compute-2'), 600_000);
	await cloud.untilReportedOnce('compute-2');
	stopFlapping.abort();
	await flapping;
	await cloud.untilListed('compute-1', 'up');
	cloud.assertReportedExactly('compute-2');
	await cloud.powerOn('compute-2');
});

test('no host is reported when the whole storage switch dies and comes back (I5)', async () => {
	await cloud.resetHistory();
	await cloud.nets.switchOff('storage');
	await cloud.untilAllChecksMatch(findingLinePattern('network-unreadable', 2, 'storage'));
	// One of these servers will become the leader, and at first rely on its own outdated gossip.
	await cloud.untilGossipLossesMatch('storage', (lost) => lost.length > 0);
	await cloud.nets.switchOn('storage');
	await cloud.untilGossipLossesMatch('storage', (lost) => lost.length === 0);
	await cloud.untilAllChecksMatch(healthyPipelinePattern(8));
	cloud.assertNoneReported();
});

test(
	'a host whose port is late after the core switch has restarted is held (I6)',
	slow,
	async () => {
		await cloud.resetHistory();
		const [late = '', ...others] = [...cloud.computes, ...cloud.controllers].map(
			({ name }) => name,
		);
		await Promise.all([late, ...others].map((name) => cloud.nets.cut(name)));
		await sleep(60_000);
		for (const name of others) await cloud.nets.reconnect(name);
		await cloud.until('held', heldWithFailureOlderThan(30, late, 'together'));
		await cloud.nets.reconnect(late);
		await cloud.untilListed(late, 'up');
		cloud.assertNoneReported();
	},
);

test('two hosts that lose power are held until an operator runs `recover`', async () => {
	const dead = ['compute-7', 'compute-8'];
	await cloud.resetHistory();
	await Promise.all(dead.map((host) => cloud.powerOff(host)));
	await cloud.until('held', (stored) =>
		dead.every((host) => heldWithFailureOlderThan(30, host, 'together')(stored)),
	);
	cloud.assertNoneReported();
	await runCli(cloud, 'recover', ...dead, '--reason', 'their PDU burns');
	for (const host of dead) await cloud.untilReportedOnce(host);
	cloud.assertReportedExactly(...dead);
});
