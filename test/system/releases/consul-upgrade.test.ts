/** Upgrades Consul controller by controller, and kills a host while both versions run. */

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { execa } from 'execa';
import { fromRoot } from '#cli/repository.ts';
import {
	type InstalledCloud,
	startInstalledCloud,
	untilFaultTolerant,
} from '#test/support/clusters/installed-cloud.ts';
import {
	assertNotifiedOnce,
	notifiedIncident,
	stoppedPosts,
} from '#test/support/clusters/notifications.ts';
import { consulGet } from '#test/support/consul/api.ts';
import type { Host } from '#test/support/consul/cloud.ts';
import { healthyPipelinePattern } from '#test/support/findings.ts';

const host = 'compute-1';
let cloud: InstalledCloud;
let newBinary: string;

before(async () => {
	const setup = fromRoot('scripts/setup-consul');
	({ stdout: newBinary } = await execa('sh', [setup, '1.14.11'], { timeout: 1_200_000 }));
	cloud = await startInstalledCloud({ computes: 2 }, {});
});
after(() => cloud?.close());

/**
 * Upgrades as Consul's package does: the agents restart with the new binary, and keep their data.
 */
async function upgrade({ agents }: Host): Promise<void> {
	for (const agent of agents) {
		await agent.stop();
		await agent.start(newBinary);
	}
}

/** Returns the Consul version of each controller. */
async function readVersions(): Promise<readonly string[]> {
	const readVersion = async ({ agents: [agent = assert.fail('no agent')] }: Host) => {
		const self = (await consulGet(agent.http, '/v1/agent/self')) as { Config: { Version: string } };
		return self.Config.Version;
	};
	return await Promise.all(cloud.controllers.map(readVersion));
}

test('a host that dies between two upgrades of Consul is reported once (I1, I2)', async () => {
	const [first, second, last] = cloud.controllers;
	for (const controller of [first, second]) {
		await upgrade(controller ?? assert.fail('three controllers are needed'));
		await untilFaultTolerant(cloud);
	}
	assert.deepEqual(await readVersions(), ['1.14.11', '1.14.11', '1.8.7']);
	await cloud.host(host).kill();
	await upgrade(last ?? assert.fail('three controllers are needed'));
	assertNotifiedOnce(
		cloud.masakari,
		host,
		await cloud.until('reported', notifiedIncident(host, 'finished')),
	);
});

test('a running host is not reported when its own agents are upgraded, and the dead one comes back', async () => {
	await upgrade(cloud.host('compute-2'));
	cloud.masakari.clearMaintenance(host);
	for (const agent of cloud.host(host).agents) await agent.start(newBinary);
	await cloud.until('STARTED accepted', ({ history }) =>
		Object.values(history).some(({ value }) => value.started?.state === 'accepted'),
	);
	for (const controller of cloud.controllers)
		await cloud.untilCheckMatches(controller, healthyPipelinePattern(2));
	const hosts = stoppedPosts(cloud.masakari).map(({ notification }) => notification.hostname);
	assert.deepEqual(hosts, [host]);
});
