/** One controller that is wrong, and clusters without a quorum: who dies is recovered all the same (I1, I5, I9). */

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, afterEach, before, test } from 'node:test';
import { setTimeout as pass } from 'node:timers/promises';
import { linePattern } from '../../handlers/lib/messages/findings.ts';
import { untilServersWell, waitTimeoutMs } from '../fixtures/clusters/installed-cloud.ts';
import { about } from '../fixtures/clusters/notified.ts';
import { fileOf, networks, rowsOf } from '../fixtures/samples/matrix.ts';
import { eventually } from '../harness/eventually.ts';
import { inTurn, type PartitionCloud, startPartition } from './partition.ts';

let cloud: PartitionCloud;
const confirmSeconds = 6;
/** One host after the other dies, at a time that suits the tests. */
const storm = { at_once: 100, per_hour: 100 };
const dead: string[] = [];
const [first, second, third] = ['controller-1', 'controller-2', 'controller-3'] as const;

before(async () => {
	// Nine of them die. A controller believes a network only while somebody answers its knocks there.
	const size = { computes: 10, gossip: 'default' } as const;
	cloud = await startPartition(size, { confirm: `${confirmSeconds}s`, storm });
});
after(() => cloud?.close());

/** Restarts the servers of a network that do not vote, or that the leader does not reach. */
async function restartLost(network: string): Promise<void> {
	const { Servers } = await eventually(async () => {
		const url = `${(await cloud.leader(network)).agent(network).http}/v1/operator/autopilot/health`;
		// With a server that is not healthy the status is 429.
		const answer = await fetch(url, { signal: AbortSignal.timeout(5000) });
		return (await answer.json()) as {
			Servers: { Name: string; Healthy: boolean; Voter: boolean }[];
		};
	});
	for (const one of cloud.controllers) {
		if (Servers.some(({ Name, Healthy, Voter }) => Name === one.name && Healthy && Voter)) continue;
		await one.agent(network).stop();
		await one.agent(network).start();
	}
}

// Each cluster can lose a server again. Autopilot removes a server that is cut off, and it does not always come back.
afterEach(async () => {
	await untilServersWell(cloud, 60_000).catch(() => Promise.all(cloud.networks.map(restartLost)));
	await untilServersWell(cloud);
});

async function powerOff(host: string): Promise<void> {
	dead.push(host);
	await cloud.powerOff(host);
}

test('one cannot reach a host, which dies: recovered', async () => {
	await cloud.nets.part(first, 'compute-1');
	await powerOff('compute-1');
	await cloud.assertRecovered('compute-1');
	await cloud.nets.clear(first);
});

test('one has an old matrix, by which a dead storage link is no reason: recovered by the others', async () => {
	const matrix_file = join(cloud.dir, 'old-matrix.yaml');
	const onlyIfAllAreDown = [...Array<'none'>(7).fill('none'), 'recovery' as const];
	writeFileSync(matrix_file, fileOf(networks, rowsOf(3, onlyIfAllAreDown)));
	await cloud.configure({ matrix_file }, cloud.host(second));
	await cloud.says(cloud.host(first), linePattern('configuration-differs', 1, 'controller-2'));
	dead.push('compute-2');
	await cloud.nets.cut('compute-2', 'storage');
	const { attempt } = await cloud.assertRecovered('compute-2');
	assert.notEqual(attempt.controller, second);
	await cloud.configure({}, cloud.host(second));
});

test("a firewall blocks one's gossip on storage, and a host dies: recovered by the others", async () => {
	// A leader without gossip would keep everybody else from reading.
	const leader = await cloud.leader('storage');
	const { name } = cloud.controllers.find((one) => one !== leader) ?? assert.fail('a follower');
	await cloud.nets.blockGossip(name, 'storage');
	await powerOff('compute-3');
	await cloud.assertRecovered('compute-3');
	await cloud.nets.clear(name);
});

test("the storage card of that network's leader dies, then a host: recovered by the others", async () => {
	const { name } = await cloud.leader('storage');
	await cloud.nets.cut(name, 'storage');
	await cloud.says(cloud.host(name), linePattern('network-unreadable', 2, 'storage'));
	await powerOff('compute-4');
	const { attempt } = await cloud.assertRecovered('compute-4');
	assert.notEqual(attempt.controller, name);
	await cloud.nets.mend(name, 'storage');
});

for (const [turn, { network, host, said }] of [
	{ network: 'management', host: 'compute-5', said: linePattern('hub-silent', 2) },
	{ network: 'storage', host: 'compute-6', said: linePattern('network-unreadable', 2, 'storage') },
].entries()) {
	const name = `${network} loses its quorum, and a host dies: recovered once the quorum is back`;
	test(name, inTurn(turn, 4), async () => {
		for (const name of [second, third]) await cloud.nets.cut(name, network);
		await cloud.says(cloud.host(first), said);
		await powerOff(host);
		await cloud.untilLost('tenant', (lost) => lost.includes(host), first);
		await pass(2 * confirmSeconds * 1000);
		const mendedAt = Date.now();
		for (const name of [second, third]) await cloud.nets.mend(name, network);
		const { attempt } = await cloud.assertRecovered(host);
		assert.ok(attempt.committed_at > mendedAt, 'nothing was committed to without a quorum');
	});
}

test('one is cut off while it reports a host: once (I2)', inTurn(2, 4), async () => {
	const { masakari } = cloud;
	const made = masakari.fault({ at: 'after', act: 'hang', when: about('compute-7') });
	await powerOff('compute-7');
	await masakari.waitFor(() => made.met.length > 0, waitTimeoutMs);
	const { incidents } = await cloud.until('KV', (stored) => stored);
	const holder = incidents['compute-7']?.value.attempt.controller ?? assert.fail('committed');
	await cloud.nets.cut(holder);
	await powerOff('compute-8');
	const { attempt } = await cloud.assertRecovered('compute-8');
	assert.notEqual(attempt.controller, holder);
	await cloud.assertRecovered('compute-7');
	await cloud.nets.mend(holder);
	made.release();
});

test(
	"a firewall blocks gossip of the hub's leader, and a host dies: recovered once another leads",
	inTurn(3, 4),
	async () => {
		const { name } = await cloud.leader('management');
		await cloud.nets.blockGossip(name, 'management');
		for (const other of cloud.controllers.filter((one) => one.name !== name)) {
			await cloud.says(other, linePattern('hub-silent', 2));
		}
		await powerOff('compute-9');
		// What the runbook says.
		const agent = cloud.host(name).agent('management');
		await agent.stop();
		await agent.start();
		await cloud.assertRecovered('compute-9');
		await cloud.nets.clear(name);
	},
);

test('each dead host was reported exactly once, and nobody else', () => cloud.assertTold(...dead));
