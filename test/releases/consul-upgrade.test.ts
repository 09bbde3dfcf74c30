/** Consul is upgraded on one controller after the other, and a host dies while both versions run. */

import assert from 'node:assert/strict';
import { resolve } from 'node:path';
import { after, before, test } from 'node:test';
import { execa } from 'execa';
import {
	type InstalledCloud,
	startInstalled,
	untilServersWell,
} from '../fixtures/clusters/installed-cloud.ts';
import { assertOne, notified, posted } from '../fixtures/clusters/notified.ts';
import { wellPattern } from '../fixtures/findings.ts';
import { consulGet } from '../harness/consul/api.ts';
import type { Host } from '../harness/consul/cloud.ts';

const host = 'compute-1';
let cloud: InstalledCloud;
let newer: string;

before(async () => {
	const setup = resolve(import.meta.dirname, '../../scripts/setup-consul');
	({ stdout: newer } = await execa('sh', [setup, '1.14.11'], { timeout: 1_200_000 }));
	cloud = await startInstalled({ computes: 2 }, {});
});
after(() => cloud?.close());

/** As its package does it: the agents are restarted with another binary, and keep their data. */
async function upgrade({ agents }: Host): Promise<void> {
	for (const agent of agents) {
		await agent.stop();
		await agent.start(newer);
	}
}

/** The versions that the controllers' agents run. */
async function versions(): Promise<readonly string[]> {
	const ask = async ({ agents: [agent = assert.fail('no agent')] }: Host) => {
		const self = (await consulGet(agent.http, '/v1/agent/self')) as { Config: { Version: string } };
		return self.Config.Version;
	};
	return await Promise.all(cloud.controllers.map(ask));
}

test('a host that dies between two upgrades of Consul is reported once (I1, I2)', async () => {
	const [first, second, last] = cloud.controllers;
	for (const one of [first, second]) {
		await upgrade(one ?? assert.fail('three controllers'));
		await untilServersWell(cloud);
	}
	assert.deepEqual(await versions(), ['1.14.11', '1.14.11', '1.8.7']);
	await cloud.host(host).kill();
	await upgrade(last ?? assert.fail('three controllers'));
	assertOne(cloud.masakari, host, await cloud.until('reported', notified(host, 'finished')));
});

test('no living host is reported when its own agents are upgraded, and the dead one comes back', async () => {
	await upgrade(cloud.host('compute-2'));
	cloud.masakari.clearMaintenance(host);
	for (const agent of cloud.host(host).agents) await agent.start(newer);
	await cloud.until('STARTED accepted', ({ history }) =>
		Object.values(history).some(({ value }) => value.started?.state === 'accepted'),
	);
	for (const one of cloud.controllers) await cloud.says(one, wellPattern(2));
	const hosts = posted(cloud.masakari).map(({ notification }) => notification.hostname);
	assert.deepEqual(hosts, [host]);
});
