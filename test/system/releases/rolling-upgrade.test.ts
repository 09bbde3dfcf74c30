/**
 * Upgrades a cloud from the previous release and rolls it back, controller by controller, on real
 * Consul, while hosts fail and return.
 */

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { isHeldBy, lastOutageStart } from '#core/decide/host/state.ts';
import type { parseStored } from '#core/schema/kv/stored.ts';
import { openHubKv } from '#test/support/clusters/hub-kv.ts';
import {
	type CloudObserver,
	observeCloud,
	runningHubUrl,
} from '#test/support/clusters/installed-cloud.ts';
import { recordKv } from '#test/support/clusters/kv-recorder.ts';
import {
	assertNotifiedOnce,
	notifiedIncident,
	stoppedPosts,
} from '#test/support/clusters/notifications.ts';
import { type Cloud, computeNames, startCloud } from '#test/support/consul/cloud.ts';
import { findingLinePattern } from '#test/support/findings.ts';
import { type MasakariApi, startMasakariApi } from '#test/support/stand-in/masakari/api.ts';
import { slow } from '#test/support/suites/slow.ts';
import {
	buildRelease,
	current,
	install,
	type Release,
	readChecks,
	runCli,
	setUp,
	untilAllPass,
} from './earlier-cloud.ts';
import { previousRelease } from './upgrade-sources.ts';

let earlier: Release;
let cloud: Cloud & CloudObserver;
let masakari: MasakariApi;
let stopRecording: ReturnType<typeof recordKv> | undefined;
let pollTimer: NodeJS.Timeout | undefined;
/** Every line that any check has printed, except each output's first line, which is a summary. */
const checkLines = new Set<string>();

const controller = (number: number) => cloud.host(`controller-${number}`);

before(async () => {
	earlier = await buildRelease(previousRelease);
	masakari = await startMasakariApi({ hosts: computeNames(4) });
	const started = await startCloud({ computes: 4 });
	cloud = { ...started, ...observeCloud(started) };
	await setUp(earlier, cloud, masakari);
	stopRecording = recordKv(runningHubUrl(cloud));
	// Polls the agents, because the catalog gets a check's new output late. An output lasts at least
	// 10 s, so none is missed.
	pollTimer = setInterval(async () => {
		for (const { Output } of await readChecks(cloud).catch(() => [])) {
			for (const line of Output.trim().split('\n').slice(1)) checkLines.add(line);
		}
	}, 1000);
});
after(async () => {
	clearInterval(pollTimer);
	await stopRecording?.();
	await cloud?.close();
	await masakari?.close();
});

test('a host that dies in the middle of an upgrade is reported once (I2)', async () => {
	await runCli(controller(1), 'maintenance', 'compute-3', '--reason', 'new disks');
	await cloud.host('compute-3').kill();
	await install(current, controller(1));
	await cloud.host('compute-1').kill();
	await install(current, controller(2));
	assertNotifiedOnce(
		masakari,
		'compute-1',
		await cloud.until('reported', notifiedIncident('compute-1', 'finished')),
	);
});

test('while both releases run, each counts the running hosts as protected', async () => {
	// A key of a future release, placed by the rule in schema/kv/stored.ts.
	await openHubKv(runningHubUrl(cloud)).put('later/compute-2/', '{"version":1}');
	for (const host of cloud.controllers) {
		const { protection } = JSON.parse(await runCli(host, 'status', '--json'));
		assert.deepEqual([protection['compute-2'], protection['compute-4']], [null, null], host.name);
	}
});

test('a host that dies while the last controller is upgraded is reported once (I2)', async () => {
	await cloud.host('compute-2').kill();
	await install(current, controller(3));
	assertNotifiedOnce(
		masakari,
		'compute-2',
		await cloud.until('reported', notifiedIncident('compute-2')),
	);
});

test(`after a rollback, ${previousRelease.version} closes the incidents that this release opened`, async () => {
	await runCli(controller(1), 'pause', '--name', 'back', '--reason', 'the way back');
	await runCli(controller(1), 'maintenance', 'compute-3', '--reason', 'more disks', '--for', '1h');
	const bringBack = (name: string) => {
		masakari.clearMaintenance(name);
		return cloud.host(name).start();
	};
	await bringBack('compute-1');
	await install(earlier, controller(1));
	await install(earlier, controller(2), controller(3));
	await Promise.all(['compute-2', 'compute-3'].map(bringBack));
	await cloud.until('both are back', ({ history }) => {
		return (
			Object.values(history).filter(({ value }) => value.started?.state === 'accepted').length === 2
		);
	});
	// compute-3 has no incident, so the history does not show that gossip has found it again.
	await cloud.until('compute-3 is back', ({ snapshots }) =>
		cloud.networks.every((network) => snapshots[network]?.value.up['compute-3'] !== undefined),
	);
	await runCli(controller(2), 'resume', 'back');
	await runCli(controller(2), 'maintenance', '--clear', 'compute-3');
	await untilAllPass(cloud);
	const reportedHosts = stoppedPosts(masakari).map(({ notification }) => notification.hostname);
	assert.deepEqual(
		reportedHosts,
		['compute-1', 'compute-2'],
		'the host in maintenance must not be reported',
	);
});

test(`${previousRelease.version} can read every value that was stored, and all controllers had the same digest`, async () => {
	const earlierParser: { parseStored: typeof parseStored } = await import(
		join(earlier.root, 'handlers/lib/schema/kv/stored.ts')
	);
	const values = ((await stopRecording?.()) ?? []).map((entry) =>
		earlierParser.parseStored([entry], 0),
	);
	assert.deepEqual(
		values.flatMap(({ unreadable }) => unreadable),
		[],
	);
	const views = values.flatMap((stored) => Object.values(stored.views));
	assert.equal(new Set(views.map(({ value }) => value.digest)).size, 1);
});

test('no check was critical, or mentioned anything but the dead hosts and the pause', (t) => {
	for (const line of checkLines) t.diagnostic(line);
	assert.ok(checkLines.size > 0);
	assert.doesNotMatch([...checkLines].join('\n'), findingLinePattern('held-by-outvoted'));
	assert.deepEqual(
		[...checkLines].filter((line) => !/^warning: .*(compute-[123]|the way back)/.test(line)),
		[],
	);
});

// This comes last, because its checks are critical, and its hosts hold others for minutes afterwards.
test(
	'hosts that have failed together stay held, with their dates, through an upgrade and a rollback (I6)',
	slow,
	async () => {
		const rack = ['compute-2', 'compute-3', 'compute-4'];
		const datesOfHeldRack = () =>
			cloud.until('every controller holds the rack', ({ views }) => {
				const states = cloud.controllers.flatMap(({ name }) =>
					rack.map((host) => views[name]?.value.hosts.get(host)),
				);
				return states.every((state) => isHeldBy(state, 'together')) && states.map(lastOutageStart);
			});
		const postsBefore = stoppedPosts(masakari).length;
		await Promise.all(rack.map((host) => cloud.host(host).kill()));
		const dates = await datesOfHeldRack();

		await install(current, controller(1));
		await install(current, controller(2), controller(3));
		await cloud.until('every ledger has the rack', ({ annotations }) =>
			cloud.controllers.every(({ name }) =>
				rack.every((host) => annotations.outages[name]?.value.hosts[host]),
			),
		);
		assert.deepEqual(await datesOfHeldRack(), dates);

		await install(earlier, controller(1), controller(2), controller(3));
		assert.deepEqual(await datesOfHeldRack(), dates);
		assert.equal(stoppedPosts(masakari).length, postsBefore);
	},
);
