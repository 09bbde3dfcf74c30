/**
 * End to end on real Consul clusters: a host crashes, is reported and recovered, and comes back.
 */

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { openHubKv } from '#test/support/clusters/hub-kv.ts';
import {
	type InstalledCloud,
	runningHubUrl,
	startInstalledCloud,
} from '#test/support/clusters/installed-cloud.ts';
import {
	assertNotifiedOnce,
	notifiedIncident,
	stoppedPosts,
} from '#test/support/clusters/notifications.ts';
import { eventually } from '#test/support/eventually.ts';
import { findingLinePattern, healthyPipelinePattern } from '#test/support/findings.ts';
import { slow } from '#test/support/suites/slow.ts';

const host = 'compute-1';
let cloud: InstalledCloud;

before(async () => {
	cloud = await startInstalledCloud({ computes: 2 }, {});
});
after(() => cloud?.close());

test('a host that crashes is reported once, by one of three controllers (I1, I2)', async () => {
	const { masakari, until } = cloud;
	await cloud.host(host).kill();
	const incident = await until('reported', notifiedIncident(host));
	assertNotifiedOnce(masakari, host, incident);
	const { attempt, vector, generated_times } = incident;
	// The matrix needs only storage to be down. The other networks may detect the crash later.
	assert.equal(vector['storage'], 'down');
	// This need not be the first attempt: a process that stalls after its commit sends nothing.
	assert.equal(attempt.outcome, 'accepted');
	assert.match(attempt.controller, /^controller-[123]$/);
	const notification = {
		type: 'COMPUTE_HOST',
		hostname: host,
		generated_time: generated_times[0],
		payload: { event: 'STOPPED', cluster_status: 'OFFLINE', host_status: 'NORMAL' },
	};
	assert.deepEqual(stoppedPosts(masakari), [{ notification }]);
});

test("every controller's check shows the status of Masakari's recovery", async () => {
	const { uuid } = await cloud.until('finished', notifiedIncident(host, 'finished'));
	const line = findingLinePattern('host-reported', 1, uuid);
	const finished = findingLinePattern('host-reported', 1, 'finished');
	for (const controller of cloud.controllers)
		await cloud.untilCheckMatches(controller, line, finished);
});

const readKey = async (key: string) =>
	JSON.parse((await openHubKv(runningHubUrl(cloud)).get(key))?.text ?? '{}');

test('each host has its state in words in KV', async () => {
	await eventually(async () => (await readKey(`status/${host}`)).stage === 'evacuated');
	const { stage, verdict } = await readKey('status/compute-2');
	assert.deepEqual([stage, verdict], ['healthy', 'none']);
});

test('when the host is back, its incident is closed and Masakari gets STARTED', slow, async () => {
	const { masakari, until } = cloud;
	masakari.clearMaintenance(host);
	await cloud.host(host).start();
	const { incidents, record } = await until('STARTED accepted', ({ history, incidents }) => {
		const [entry] = Object.values(history);
		return entry?.value.started?.state === 'accepted' && { incidents, record: entry.value };
	});
	assert.deepEqual(Object.keys(incidents), [], 'closing deletes the incident');
	assert.deepEqual([record.name, record.reason, record.state], [host, 'returned', 'notified']);
	const events = masakari.notifications.map(({ payload }) => payload['event']);
	assert.deepEqual(events, ['STOPPED', 'STARTED']);
	for (const controller of cloud.controllers) {
		const { Status } = await cloud.untilCheckMatches(controller, healthyPipelinePattern(2));
		assert.equal(Status, 'passing');
	}
});

test(
	'if the controller that writes those keys crashes, another takes them over',
	slow,
	async () => {
		const { controller } = await readKey('status-writer/');
		const indexOfKey = async () =>
			(await openHubKv(runningHubUrl(cloud)).get('status/compute-2'))?.index;
		const before = await indexOfKey();
		await cloud.host(controller).kill();
		await eventually(async () => ((await indexOfKey().catch(() => before)) ?? before) !== before);
		assert.notEqual((await readKey('status-writer/')).controller, controller);
	},
);
