/**
 * Consul's watches back off while there is no leader, and stay in that back-off when the leader
 * returns. Tests that the pipeline check does their work meanwhile.
 */

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import {
	type InstalledCloud,
	startInstalledCloud,
} from '#test/support/clusters/installed-cloud.ts';
import { assertNotifiedOnce, notifiedIncident } from '#test/support/clusters/notifications.ts';
import { consulGet } from '#test/support/consul/api.ts';
import type { Host } from '#test/support/consul/cloud.ts';
import { eventually } from '#test/support/eventually.ts';
import { findingLinePattern } from '#test/support/findings.ts';

let cloud: InstalledCloud;
let controller: Host;
/** Without this server no network has a leader. It runs no watches, which would do the work. */
let plainServer: Host;

before(async () => {
	// Without a cache directory the hub's outage is not recorded. It would be an observation gap,
	// which holds the host. The default directory may exist on this machine.
	const settings = { cache_dir: 'missing' };
	cloud = await startInstalledCloud({ controllers: 2, installedCount: 1, computes: 1 }, settings);
	[controller = assert.fail('no controller'), plainServer = assert.fail('no second server')] =
		cloud.controllers;
});
after(() => cloud?.close());

/** Waits until the agent logs that a watch will retry in three minutes, its maximum back-off. */
const untilMaxBackoff = (network: string, type: string) => {
	const backoffLine = new RegExp(`Watch errored: type=${type} .*retry=3m0s`);
	const what = `the maximum back-off of the ${type} watch on ${network}`;
	const waitOptions = { timeoutMs: 600_000, everyMs: 1000, what };
	return eventually(() => backoffLine.test(controller.agent(network).logs()), waitOptions);
};

test('a host that dies while all watches are backing off is reported, and the check warns of the watches (I1, I2)', async () => {
	await plainServer.kill();
	// A blocking query that began under a leader can run for minutes before it first fails. The
	// reload restarts it.
	for (const agent of controller.agents) {
		const hasNoLeader = async () => (await consulGet(agent.http, '/v1/status/leader')) === '';
		await eventually(hasNoLeader, { timeoutMs: 60_000, what: `${agent.network} without a leader` });
		await agent.reload();
	}
	for (const network of cloud.networks) await untilMaxBackoff(network, 'checks');
	await untilMaxBackoff(cloud.hub, 'keyprefix');
	await plainServer.start();
	for (const network of cloud.networks) await cloud.untilLeader(network);
	await cloud.host('compute-1').kill();
	assertNotifiedOnce(
		cloud.masakari,
		'compute-1',
		await cloud.until('reported', notifiedIncident('compute-1')),
	);
	const watchDeadLine = (network: string) =>
		findingLinePattern('watch-dead', 1, `snapshot-network ${network}`);
	await Promise.all(
		cloud.networks.map((network) => cloud.untilCheckMatches(controller, watchDeadLine(network))),
	);
});
