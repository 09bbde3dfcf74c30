/**
 * Tests that a dead host is still recovered when one controller is faulty, or after a cluster has
 * lost its quorum (I1, I5, I9).
 */

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, afterEach, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { isHeldByStormGates } from '#core/decide/host/state.ts';
import type { Incident } from '#core/model/incident.ts';
import type { Stored } from '#core/model/world.ts';
import { matrixYamlOf, networks, yamlRowsOf } from '#test/fixtures/samples/matrix.ts';
import { runCli } from '#test/support/clusters/holds.ts';
import { openHubKv } from '#test/support/clusters/hub-kv.ts';
import {
	runningHubUrl,
	untilFaultTolerant,
	waitTimeoutMs,
} from '#test/support/clusters/installed-cloud.ts';
import { isStoppedFor } from '#test/support/clusters/notifications.ts';
import { eventually } from '#test/support/eventually.ts';
import { findingLinePattern } from '#test/support/findings.ts';
import { slow, slowIf } from '#test/support/suites/slow.ts';
import { type PartitionCloud, startPartitionCloud } from './partition.ts';

let cloud: PartitionCloud;
const confirmSeconds = 6;
/** Relaxes the storm gate, because the tests kill one host after another. */
const storm = { at_once: 100, per_hour: 100 };
const deadHosts: string[] = [];
const [first, second, third] = ['controller-1', 'controller-2', 'controller-3'] as const;

before(async () => {
	const size = { computes: 10, gossip: 'default' } as const;
	cloud = await startPartitionCloud(size, { confirm: `${confirmSeconds}s`, storm });
});
after(() => cloud?.close());

/** Restarts the servers of a network that are not voters, or that the leader cannot reach. */
async function restartLostServers(network: string): Promise<void> {
	const { Servers } = await eventually(async () => {
		const url = `${(await cloud.untilLeader(network)).agent(network).http}/v1/operator/autopilot/health`;
		// The status is 429 if any server is unhealthy, so it is not checked.
		const answer = await fetch(url, { signal: AbortSignal.timeout(5000) });
		return (await answer.json()) as {
			Servers: { Name: string; Healthy: boolean; Voter: boolean }[];
		};
	});
	for (const controller of cloud.controllers) {
		if (Servers.some(({ Name, Healthy, Voter }) => Name === controller.name && Healthy && Voter))
			continue;
		await controller.agent(network).stop();
		await controller.agent(network).start();
	}
}

// Restores each cluster's fault tolerance. Autopilot removes a server that is cut off, and that
// server does not always rejoin.
afterEach(async () => {
	await untilFaultTolerant(cloud, 60_000).catch(() =>
		Promise.all(cloud.networks.map(restartLostServers)),
	);
	await untilFaultTolerant(cloud);
});

async function powerOff(host: string): Promise<void> {
	deadHosts.push(host);
	await cloud.powerOff(host);
}

/**
 * After a long outage of the hub, a dead host is held for five minutes. This ends that wait as an
 * operator would, and then removes the records of the outage, which would hold the next test's host.
 */
async function untilReportedAfterOutage(host: string): Promise<Incident> {
	// A controller behind a firewall has no leader, and cannot write.
	const throughLeader = async () => ({ ...cloud, controllers: [await cloud.untilLeader()] });
	const isHeld = ({ views }: Stored) =>
		Object.values(views).some(({ value }) => isHeldByStormGates(value.hosts.get(host)));
	// One controller that holds the host may tie the vote, or be outvoted at any moment. `recover`
	// is then refused, so each attempt reads KV again.
	const releaseIfHeld = async () => {
		const stored = await cloud.until('KV', (stored) => stored);
		if (stored.incidents[host]) return true;
		return isHeld(stored) && runCli(await throughLeader(), 'recover', host, '--reason', 'no power');
	};
	await eventually(releaseIfHeld, { timeoutMs: waitTimeoutMs, what: `${host} held or reported` });
	const incident = await cloud.untilReportedOnce(host);
	// Two servers are enough to report the host. The third may cause an election when it rejoins.
	const removeViews = async () => {
		cloud.forgetHubOutage();
		await openHubKv(runningHubUrl(await throughLeader())).remove('controllers/?recurse');
		return true;
	};
	await eventually(removeViews, { timeoutMs: waitTimeoutMs, what: 'a leader removes the views' });
	return incident;
}

test('a host that one controller could not reach is recovered when it dies', async () => {
	await cloud.nets.blockBetween(first, 'compute-1');
	await powerOff('compute-1');
	await cloud.untilReportedOnce('compute-1');
	await cloud.nets.clearFilters(first);
});

test('if one controller has an old matrix that ignores a dead storage link, the others recover the host', async () => {
	const matrix_file = join(cloud.dir, 'old-matrix.yaml');
	const onlyIfAllAreDown = [...Array<'none'>(7).fill('none'), 'recovery' as const];
	writeFileSync(matrix_file, matrixYamlOf(networks, yamlRowsOf(3, onlyIfAllAreDown)));
	await cloud.configure({ matrix_file }, cloud.host(second));
	await cloud.untilCheckMatches(
		cloud.host(first),
		findingLinePattern('configuration-differs', 1, 'controller-2'),
	);
	deadHosts.push('compute-2');
	await cloud.nets.cut('compute-2', 'storage');
	const { attempt } = await cloud.untilReportedOnce('compute-2');
	assert.notEqual(attempt.controller, second);
	await cloud.configure({}, cloud.host(second));
});

test("if a firewall blocks one controller's gossip on storage, the others recover a dead host", async () => {
	// Uses a follower: a leader without gossip would keep all other controllers from reading.
	const leader = await cloud.untilLeader('storage');
	const { name } =
		cloud.controllers.find((controller) => controller !== leader) ?? assert.fail('no follower');
	await cloud.nets.blockGossip(name, 'storage');
	await powerOff('compute-3');
	await cloud.untilReportedOnce('compute-3');
	await cloud.nets.clearFilters(name);
});

test('if the storage leader loses its storage link, the others recover a dead host', async () => {
	const { name } = await cloud.untilLeader('storage');
	await cloud.nets.cut(name, 'storage');
	await cloud.untilCheckMatches(
		cloud.host(name),
		findingLinePattern('network-unreadable', 2, 'storage'),
	);
	await powerOff('compute-4');
	const { attempt } = await cloud.untilReportedOnce('compute-4');
	assert.notEqual(attempt.controller, name);
	await cloud.nets.reconnect(name, 'storage');
});

for (const [index, { network, host, expectedLine }] of [
	{ network: 'management', host: 'compute-5', expectedLine: findingLinePattern('hub-silent', 2) },
	{
		network: 'storage',
		host: 'compute-6',
		expectedLine: findingLinePattern('network-unreadable', 2, 'storage'),
	},
].entries()) {
	const name = `${network} loses its quorum, and a host dies: recovered once the quorum is back`;
	test(name, slowIf(index > 0), async () => {
		for (const name of [second, third]) await cloud.nets.cut(name, network);
		await cloud.untilCheckMatches(cloud.host(first), expectedLine);
		await powerOff(host);
		await cloud.untilGossipLossesMatch('tenant', (lost) => lost.includes(host), first);
		await sleep(2 * confirmSeconds * 1000);
		const reconnectedAt = Date.now();
		for (const name of [second, third]) await cloud.nets.reconnect(name, network);
		const { attempt } = await untilReportedAfterOutage(host);
		assert.ok(attempt.committed_at > reconnectedAt, 'no attempt is committed without a quorum');
	});
}

test(
	'a host is reported once if the controller that reports it is cut off (I2)',
	slow,
	async () => {
		const { masakari } = cloud;
		const hangingPost = masakari.injectFault({
			at: 'after',
			act: 'hang',
			when: isStoppedFor('compute-7'),
		});
		await powerOff('compute-7');
		await cloud.until('an incident of compute-7', ({ incidents }) => incidents['compute-7']);
		await masakari.waitFor(() => hangingPost.affected.length > 0, waitTimeoutMs);
		const { incidents } = await cloud.until('KV', (stored) => stored);
		const holder =
			incidents['compute-7']?.value.attempt.controller ?? assert.fail('no attempt was committed');
		await cloud.nets.cut(holder);
		await powerOff('compute-8');
		const { attempt } = await cloud.untilReportedOnce('compute-8');
		assert.notEqual(attempt.controller, holder);
		await cloud.untilReportedOnce('compute-7');
		await cloud.nets.reconnect(holder);
		hangingPost.release();
	},
);

test(
	"if a firewall blocks the gossip of the hub's leader, a dead host is recovered once there is a new leader",
	slow,
	async () => {
		const { name } = await cloud.untilLeader('management');
		await cloud.nets.blockGossip(name, 'management');
		for (const other of cloud.controllers.filter((controller) => controller.name !== name)) {
			await cloud.untilCheckMatches(other, findingLinePattern('hub-silent', 2));
		}
		await powerOff('compute-9');
		// The runbook's fix is to restart that agent.
		const agent = cloud.host(name).agent('management');
		await agent.stop();
		await agent.start();
		await untilReportedAfterOutage('compute-9');
		await cloud.nets.clearFilters(name);
	},
);

test('each dead host was reported exactly once, and no other host was', () =>
	cloud.assertReportedExactly(...deadHosts));
