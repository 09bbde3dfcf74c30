/**
 * Tests which hosts are powered off and reported, with real Consul, the real fence_ipmilan and a
 * BMC for each host. A host dies when its agents are killed. Its power state is only that of its
 * BMC.
 */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { lastReadingAt } from '#core/model/incident.ts';
import { runBundle } from '#test/support/bundle.ts';
import { openHubKv } from '#test/support/clusters/hub-kv.ts';
import {
	type InstalledCloud,
	runningHubUrl,
	startInstalledCloud,
	waitTimeoutMs,
} from '#test/support/clusters/installed-cloud.ts';
import {
	assertNotifiedOnce,
	notifiedIncident,
	stoppedPostTimes,
} from '#test/support/clusters/notifications.ts';
import { consulGet } from '#test/support/consul/api.ts';
import { eventually } from '#test/support/eventually.ts';
import { type Bmc, bmcPassword, startBmc, writeFencingFile } from '#test/support/fence/bmc.ts';
import { codesIn, findingLinePattern } from '#test/support/findings.ts';
import { slow } from '#test/support/suites/slow.ts';

const hosts = ['compute-1', 'compute-2', 'compute-3', 'compute-4'] as const;
const [normalHost, wrongPasswordHost, switchedOnHost, stuckOnHost] = hosts;
const bmcs = new Map<string, Bmc>();
const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-fencing-'));
const fencingFile = join(dir, 'fencing.yaml');
let cloud: InstalledCloud;

const leaderWait = { timeoutMs: waitTimeoutMs, what: 'a leader of the hub' };
const bmcOf = (host: string): Bmc => bmcs.get(host) ?? assert.fail(host);

before(async () => {
	for (const host of hosts) bmcs.set(host, await startBmc());
	const options = Object.fromEntries([...bmcs].map(([host, bmc]) => [host, bmc.options]));
	writeFencingFile(fencingFile, {
		...options,
		[wrongPasswordHost]: { ...options[wrongPasswordHost], password: `not ${bmcPassword}` },
	});
	cloud = await startInstalledCloud(
		{ computes: hosts },
		{
			// The tests kill one host after the other, which must not close the storm gate.
			storm: { at_once: 100, per_hour: 100 },
			fencing: { mode: 'power-off', file: fencingFile, timeout: '30s' },
		},
	);
});
after(async () => {
	await cloud?.close();
	for (const bmc of bmcs.values()) await bmc.close();
	rmSync(dir, { recursive: true, force: true });
});

test('checks/fencing detects a BMC that cannot be read, and one that belongs to another host', async () => {
	bmcOf(switchedOnHost).setPower('off');
	const config = join(cloud.host('controller-1').dir, 'hostmonitor.yaml');
	const { exitCode, stdout, all } = await runBundle('checks/fencing', ['--config', config], '');
	bmcOf(switchedOnHost).setPower('on');
	// The stored fault would keep a controller from fencing this host until its next check, in 5 min.
	const removeFaults = () => openHubKv(runningHubUrl(cloud)).remove('bmcs/?recurse');
	await eventually(() => removeFaults().then(() => true), leaderWait);
	assert.equal(exitCode, 2, all);
	assert.deepEqual(codesIn(stdout), ['bmc-unreadable', 'bmc-foreign']);
	assert.match(stdout, findingLinePattern('bmc-unreadable', 2, wrongPasswordHost));
	assert.match(stdout, findingLinePattern('bmc-foreign', 2, switchedOnHost));
});

test('a dead host is powered off, proven off, and reported once (I2)', async () => {
	await cloud.host(normalHost).kill();
	const incident = await cloud.until(`${normalHost} reported`, notifiedIncident(normalHost));
	assertNotifiedOnce(cloud.masakari, normalHost, incident);
	assert.equal(stoppedPostTimes(cloud.masakari, normalHost).length, 1);
	assert.deepEqual([bmcOf(normalHost).power(), bmcOf(normalHost).powerOffCount()], ['off', 1]);
	const { fencing, attempt } = incident;
	assert.equal(fencing?.readings, 3);
	assert.ok(
		(fencing?.proven_at ?? Infinity) <= attempt.committed_at,
		'proven off before the notification',
	);
});

test(
	'with a wrong password, or a host that stays on, no host is reported and the check says why',
	slow,
	async () => {
		bmcOf(stuckOnHost).setIgnoresPowerCommands(true);
		await Promise.all([cloud.host(wrongPasswordHost).kill(), cloud.host(stuckOnHost).kill()]);
		const [controller = assert.fail()] = cloud.controllers;
		await cloud.untilCheckMatches(
			controller,
			findingLinePattern('not-reported-yet', 2, wrongPasswordHost),
			findingLinePattern('not-reported-yet', 2, 'exited with 1'),
			findingLinePattern('not-reported-yet', 2, stuckOnHost),
		);
		assert.deepEqual(
			[bmcOf(wrongPasswordHost).power(), bmcOf(wrongPasswordHost).powerOffCount()],
			['on', 0],
		);
		for (const host of [wrongPasswordHost, stuckOnHost])
			assert.deepEqual(stoppedPostTimes(cloud.masakari, host), [], host);
		bmcOf(stuckOnHost).setIgnoresPowerCommands(false);
		const incident = await cloud.until(
			`${stuckOnHost} reported in the end`,
			notifiedIncident(stuckOnHost),
		);
		assertNotifiedOnce(cloud.masakari, stuckOnHost, incident);
		assert.equal(bmcOf(stuckOnHost).power(), 'off');
		assert.deepEqual(stoppedPostTimes(cloud.masakari, wrongPasswordHost), []);
	},
);

test(
	'a fenced host that is switched on while Masakari is away is not reported, and keeps its power (I1)',
	slow,
	async () => {
		const { masakari } = cloud;
		await cloud.host(switchedOnHost).kill();
		// On a busy machine KV may show the power-off only after the notification.
		await eventually(() => bmcOf(switchedOnHost).powerOffCount() > 0, { timeoutMs: 240_000 });
		await masakari.stopListening();
		await cloud.until('proven off a while ago', ({ incidents }) => {
			const fencing = incidents[switchedOnHost]?.value.fencing;
			return fencing?.proven_at && Date.now() - (lastReadingAt(fencing) ?? Infinity) > 10_000;
		});
		bmcOf(switchedOnHost).setPower('on');
		await masakari.listenAgain();
		await cloud.until('its BMC reads on again', ({ incidents }) => {
			// `doubt` is the reason why the power-off is no longer a proof.
			return incidents[switchedOnHost]?.value.fencing?.doubt;
		});
		await cloud.host(switchedOnHost).start();
		await cloud.until('closed', ({ incidents }) => incidents[switchedOnHost] === undefined);
		assert.deepEqual(stoppedPostTimes(masakari, switchedOnHost), []);
		assert.deepEqual(
			[bmcOf(switchedOnHost).power(), bmcOf(switchedOnHost).powerOffCount()],
			['on', 1],
		);
	},
);

test('no value of a fence agent option is in KV (I7)', async () => {
	const readKv = () => consulGet(runningHubUrl(cloud), '/v1/kv/?recurse');
	const entries = (await eventually(readKv, leaderWait)) as { Value: string | null }[];
	const values = entries.map(({ Value }) => Buffer.from(Value ?? '', 'base64').toString());
	assert.ok(values.length > 0, 'KV is not empty');
	assert.ok(!values.some((value) => value.includes(bmcPassword)), 'a password is in KV');
});
