/** Tests the decisions and the messages for the cablings of docs/storage.md#storage-arrays, with its own matrices. */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import type { QueuedEvent } from '#checks/model/event.ts';
import { withHostGroups } from '#checks/report/findings/pipeline/host-groups.ts';
import { readRepositoryFile } from '#cli/repository.ts';
import { Cloud } from '#cli/simulator/cloud.ts';
import { findingsOf } from '#cli/simulator/idle-cycles.ts';
import { Programs } from '#cli/simulator/programs.ts';
import { hostNames } from '#test/simulated/scenarios/scenario.ts';
import { loadConfigFor } from '#test/simulated/search/world/setup.ts';

const twoFabrics = ['management', 'tenant', 'storage', 'storage2'];
const fibreChannel = ['management', 'tenant'];
const hosts = hostNames(6);
const everyone = [...hosts, 'c1', 'c2', 'c3'];

describe('storage arrays', () => {
	const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-arrays-'));
	after(() => rmSync(dir, { recursive: true }));

	async function startCloud(names: readonly string[]) {
		const file = join(dir, 'matrix.yaml');
		const matrix = /sequence: \[management, tenant\][^`]+/;
		writeFileSync(file, matrix.exec(readRepositoryFile('docs/storage.md'))?.[0] ?? assert.fail());
		const networks = names.map((name) => [name, { http_addr: `unix:///run/${name}.sock` }]);
		const { settings } = await loadConfigFor(
			{ fencing: 'power-off', features: [] },
			// Two fabrics need no matrix of their own.
			{
				networks: Object.fromEntries(networks),
				...(names === fibreChannel && { matrix_file: file }),
			},
		);
		const cloud = new Cloud(1, hosts, settings);
		for (const controller of cloud.controllers) controller.hasWatches = true;
		[cloud.skipsIdleCycles, cloud.engine.waitSeconds] = [true, 0];
		const events: QueuedEvent[] = [];
		new Programs(cloud).startChecks((event) => events.push(event));
		const cut = (nodes: readonly string[], on: readonly string[], at = 30) => {
			for (const node of nodes) cloud.networks.cut(node, at, Infinity, on);
		};
		/** Returns the level and the summary of each finding at that time. */
		const findingsAt = async (seconds: number) => {
			await cloud.time.runUntil(seconds);
			assert.deepEqual(cloud.bugs, []);
			const plan = cloud.controller('c1').lastPlan ?? assert.fail();
			return withHostGroups(findingsOf(plan), plan).map((one) => `${one.level} ${one.summary}`);
		};
		return { cloud, events, cut, findingsAt };
	}

	for (const [title, networks, nodes, lost] of [
		['a host that loses the first fabric', twoFabrics, ['n01'], ['storage']],
		['a rack that loses the second fabric', twoFabrics, ['n01', 'n02'], ['storage2']],
		[
			'a rack that loses a fabric and management',
			twoFabrics,
			['n01', 'n02'],
			['management', 'storage'],
		],
		[
			'with Fibre Channel, a rack that loses management',
			fibreChannel,
			['n01', 'n02'],
			['management'],
		],
	] as const) {
		test(`${title} causes only a warning, and its VMs keep running`, async () => {
			const { cloud, events, cut, findingsAt } = await startCloud(networks);
			cut(nodes, lost);
			assert.match(
				(await findingsAt(400)).join('\n'),
				/^1 .* VMs (have another path|do not need it)$/,
			);
			assert.deepEqual([...cloud.power.poweredOff], []);
			assert.deepEqual([...new Set(events.map(({ level }) => level))], ['warning']);
		});
	}

	for (const [title, networks, lost, summary] of [
		['both fabrics', twoFabrics, ['storage', 'storage2'], /n01 lost storage: .* cannot reach/],
		['all networks beside Fibre Channel', fibreChannel, fibreChannel, /n01 is unreachable/],
	] as const) {
		test(`a host that loses ${title} is powered off and evacuated`, async () => {
			const { cloud, cut, findingsAt } = await startCloud(networks);
			cut(['n01'], lost);
			assert.match((await findingsAt(65)).join(), summary);
			await findingsAt(200);
			assert.deepEqual([[...cloud.power.poweredOff], cloud.nova.vmsOn('n01')], [['n01'], []]);
		});
	}

	test('hosts that have lost one fabric still take the VMs of a host that crashes', async () => {
		const { cloud, cut, findingsAt } = await startCloud(twoFabrics);
		cut(['n02', 'n03'], ['storage']);
		cloud.nova.fullHosts = new Set(['n04', 'n05', 'n06']);
		cloud.machine('n01').fail('hung', 500);
		await findingsAt(700);
		assert.match(`${cloud.nova.vms[0]?.status} ${cloud.nova.vms[0]?.host}`, /^ACTIVE n0[23]$/);
	});

	test('the loss of a whole fabric pages for the lost protection, and not for lost disks', async () => {
		const { cloud, events, cut, findingsAt } = await startCloud(twoFabrics);
		cut(everyone, ['storage']);
		const texts = [...(await findingsAt(400)), ...events.map(({ text }) => text)];
		assert.doesNotMatch(texts.join('\n'), /disks|cut off/);
		const pages = events.filter(({ level }) => level === 'critical');
		assert.deepEqual(
			pages.map(({ code }) => code),
			['network-unreadable'],
		);
		assert.deepEqual([...cloud.power.poweredOff], []);
	});

	test('a host that its BMC shows as off is reported as soon with a PDU as without', async () => {
		const { cloud, findingsAt } = await startCloud(twoFabrics);
		cloud.power.pdus.set('n01', 'pdu');
		cloud.machine('n01').fail('off', 30);
		await findingsAt(65);
		assert.equal(cloud.masakari.stoppedNotifications.length, 1);
	});

	for (const seconds of [4, 5, 8]) {
		test(`hosts that are off together are evacuated although their BMCs take ${seconds} s, and their outlets stay on`, async () => {
			const { settings } = await loadConfigFor({ fencing: 'none', features: [], storage: 'block' });
			const cloud = new Cloud(1, hostNames(9), settings);
			const rack = hostNames(3);
			[cloud.skipsIdleCycles, cloud.power.bmcSeconds] = [true, seconds];
			for (const host of rack) {
				cloud.power.pdus.set(host, 'pdu');
				cloud.machine(host).fail('off', 30);
			}
			await cloud.time.runUntil(30 + 8 * 60);
			assert.deepEqual(cloud.masakari.stoppedNotifications.map(({ host }) => host).sort(), rack);
		});
	}

	test('ten hosts with silent BMCs are recovered through one PDU, and none begins its wait anew', async () => {
		const { settings } = await loadConfigFor({ fencing: 'none', features: [], storage: 'block' });
		const cloud = new Cloud(1, hostNames(30), settings);
		const rack = hostNames(10);
		[cloud.skipsIdleCycles, cloud.engine.waitSeconds] = [true, 0];
		cloud.power.bmcReading = (host) => (rack.includes(host) ? 'nothing' : 'on');
		for (const host of rack) {
			cloud.power.pdus.set(host, 'pdu');
			cloud.networks.cut(host, 30);
		}
		// The turns at the PDU take up to five minutes, by chance. A second wait would add five more.
		await cloud.time.runUntil(30 + 10.5 * 60);
		assert.deepEqual(cloud.bugs, []);
		assert.deepEqual(cloud.masakari.stoppedNotifications.map(({ host }) => host).sort(), rack);
	});
});
