/**
 * Follows the runbook's "Most controllers are gone for good" on real agents with TLS and ACLs, on
 * loopback addresses. The test stops and starts the agents in place of systemd.
 */

import assert from 'node:assert/strict';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { execa } from 'execa';
import { runBundle } from '#test/support/bundle.ts';
import { notifiedIncident, stoppedPostTimes } from '#test/support/clusters/notifications.ts';
import {
	type Network,
	networks,
	type Placement,
	type RenderedCloud,
	startRenderedCloudOn,
} from '#test/support/clusters/rendered-cloud.ts';
import { eventually } from '#test/support/eventually.ts';
import { claimCloudNumber, hostAddress } from '#test/support/processes.ts';
import { readText } from '#test/support/repository.ts';

const [survivor, lost] = ['controller-1', ['controller-2', 'controller-3']] as const;
const claim = await claimCloudNumber();
const loopback: Placement = {
	address: (network, host) => hostAddress(network, claim.number, host),
	httpAddress: (host) => hostAddress(0, claim.number, host),
	bridgeAddress: '127.0.0.1',
	enter: () => [],
	cut: async () => {},
};
let cloud: RenderedCloud<Placement>;

before(async () => {
	// All hosts share one kernel here, so a refused probe proves nothing.
	const computes = ['compute-1', 'compute-2', 'compute-3'];
	cloud = await startRenderedCloudOn(async () => loopback, computes, { agent_probe: false });
});
after(async () => {
	await cloud?.close();
	claim.release();
});

async function hostmonitor(...args: string[]): Promise<void> {
	const { exitCode, all } = await runBundle(
		'scripts/hostmonitor',
		[...args, '--config', cloud.host(survivor).config],
		'',
		{},
	);
	assert.equal(exitCode, 0, all);
}

const read = async (network: Network, path: string) =>
	JSON.parse((await cloud.send(survivor, network, `GET /v1/${path}`)).text);

function untilVoters(network: Network, count: number) {
	const hasThem = async () => {
		const { Servers } = await read(network, 'operator/raft/configuration');
		return Servers.filter(({ Voter }: { Voter: boolean }) => Voter).length === count;
	};
	return eventually(hasThem, {
		timeoutMs: 90_000,
		everyMs: 500,
		what: `${count} voters on ${network}`,
	});
}

async function followRunbook(network: Network): Promise<void> {
	const { dir, agents } = cloud.host(survivor);
	const pattern = /### Most controllers are gone.*?systemctl stop \S+ &&(.*?)&&\s+systemctl start/s;
	const [, block = assert.fail()] = pattern.exec(readText('docs/runbook.md')) ?? [];
	const { ports } = JSON.parse(readFileSync(join(dir, 'consul.d', network, 'server.json'), 'utf8'));
	const script = block
		.replace('/var/lib/consul/NETWORK', join(dir, network, 'data'))
		.replace('ADDRESS:PORT', `${agents[network].address}:${ports.server}`);
	await agents[network].stop();
	await execa('sh', ['-ec', script]);
	await agents[network].start();
}

test('the last controller becomes the leader, and keeps the pause and the open recovery', async () => {
	await cloud.powerOff('compute-1');
	const { uuid } = await cloud.until('the notification', notifiedIncident('compute-1'));
	await hostmonitor('pause', '--name', 'work', '--reason', 'test');
	await cloud.powerOff('compute-2');
	await cloud.until(
		'the hold',
		({ views }) => views[survivor]?.value.hosts.get('compute-2')?.holds[0]?.gate === 'paused',
	);
	await Promise.all(lost.map(cloud.powerOff));
	await eventually(async () => (await read('management', 'status/leader')) === '', {
		what: 'no leader',
	});

	for (const network of networks.toReversed()) {
		await followRunbook(network);
		await untilVoters(network, 1);
	}
	const { paused, incidents } = await cloud.until('KV', (stored) => stored);
	assert.deepEqual(Object.keys(paused?.value.pauses ?? {}), ['work']);
	assert.equal(incidents['compute-1']?.value.uuid, uuid);
});

test('that controller alone has the waiting host evacuated', async () => {
	await hostmonitor('resume', '--yes');
	// Without this, the host is held for five minutes after the outage of Consul.
	await hostmonitor('recover', 'compute-2', '--reason', 'test');
	await cloud.until('the notification', notifiedIncident('compute-2'));
});

test('new controllers at other addresses become voters, and no host is reported twice', async () => {
	for (const [index, network] of networks.entries()) {
		for (const name of lost)
			await cloud.send(survivor, network, `PUT /v1/agent/force-leave/${name}?prune=1`);
		for (const { dir, agents, number } of lost.map(cloud.host)) {
			// Only the agent's tokens stay, which an installation would set again.
			for (const entry of ['raft', 'serf', 'node-id'])
				rmSync(join(dir, network, 'data', entry), { recursive: true });
			await agents[network].start(undefined, loopback.address(index, 100 + number));
		}
		await untilVoters(network, 3);
	}
	await cloud.untilAllChecksMatch(/\[host-reported\]/);
	const counts = [1, 2, 3].map((i) => stoppedPostTimes(cloud.masakari, `compute-${i}`).length);
	assert.deepEqual(counts, [1, 1, 0]);
});
