/**
 * The main job on real Consul and the real Masakari: as the specification has it, and with the
 * defaults. The assertions use Masakari's database, Nova and the BMCs.
 */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { openNova } from '#core/io/openstack/nova-client.ts';
import { causeText } from '#core/messages/hold-causes.ts';
import { runBundle } from '#test/support/bundle.ts';
import { type CloudObserver, observeCloud } from '#test/support/clusters/installed-cloud.ts';
import { notifiedIncident } from '#test/support/clusters/notifications.ts';
import { eventually } from '#test/support/eventually.ts';
import { type Bmc, startBmc, writeFencingFile } from '#test/support/fence/bmc.ts';
import { findingLinePattern, healthyPipelinePattern } from '#test/support/findings.ts';
import { readAttachedHosts } from '#test/support/openstack/real-cinder.ts';
import { listAt } from '#test/support/openstack/real-keystone.ts';
import { whilePaused } from '#test/support/openstack/service.ts';
import {
	computeHosts,
	type OpenStackCloud,
	readStoredNotifications,
	startOpenStackCloud,
} from '#test/support/openstack/with-consul.ts';
import { waivers } from '#test/support/waivers.ts';
import { isActiveElsewhere, settings } from './testbed.ts';

const [deadHost, cutOffHost, healthyHost] = computeHosts;
const timeoutMs = 180_000;

/** By host, the networks that it loses. `healthyHost` has the eighth row of the matrix. */
const lostNetworks: Readonly<Record<string, readonly string[]>> = {
	'lost-s': ['storage'],
	'lost-t': ['tenant'],
	'lost-ts': ['tenant', 'storage'],
	'lost-m': ['management'],
	'lost-ms': ['management', 'storage'],
	'lost-mt': ['management', 'tenant'],
	'lost-mts': ['management', 'tenant', 'storage'],
};
const rowHosts = Object.keys(lostNetworks);

let testbed: OpenStackCloud & CloudObserver;
const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-main-job-'));
const file = join(dir, 'fencing.yaml');
const bmcs = new Map<string, Bmc>();
const bmcOf = (host: string) => bmcs.get(host) ?? assert.fail(host);
const controller = () => testbed.cloud.host('controller-1');

const readReportedHosts = async () =>
	(await readStoredNotifications(testbed.openstack)).map(({ host }) => host).sort();

async function hostmonitor(...argv: string[]): Promise<string> {
	const config = join(controller().dir, 'hostmonitor.yaml');
	const env = { OS_CLIENT_CONFIG_FILE: testbed.openstack.cloudsFile };
	return (await runBundle('scripts/hostmonitor', [...argv, '--config', config], '', env)).stdout;
}

/** Leaves `fencing.mode` and `vm_disks` to their defaults. The hosts of the matrix's rows have no BMC, and are left out. */
const installWithDefaults = () =>
	testbed.installHostmonitor({
		...settings,
		hosts: { exclude: rowHosts },
		fencing: { file },
		rabbitmq: undefined,
		vm_disks: undefined,
	});

before(async () => {
	const started = await startOpenStackCloud({ hostsWithoutVms: rowHosts, masakariWaitSeconds: 15 });
	testbed = { ...started, ...observeCloud(started.cloud) };
	for (const host of computeHosts) bmcs.set(host, await startBmc());
	writeFencingFile(file, Object.fromEntries([...bmcs].map(([host, bmc]) => [host, bmc.options])));
});
after(async () => {
	await testbed?.close();
	for (const bmc of bmcs.values()) await bmc.close();
	rmSync(dir, { recursive: true, force: true });
});

test('with the two waivers, Masakari is notified of exactly the four rows without storage', async () => {
	await testbed.installHostmonitor({ ...settings, ...waivers });
	await testbed.untilCheckMatches(controller(), healthyPipelinePattern(10));
	const losses = Object.entries(lostNetworks).flatMap(([host, networks]) =>
		networks.map((network) => ({ host, network })),
	);
	const lose = async (some: typeof losses) => {
		await Promise.all(
			some.map(({ host, network }) => testbed.cloud.host(host).agent(network).kill()),
		);
		await testbed.until(
			'the snapshots to show the losses',
			({ snapshots }) =>
				some.every(({ host, network }) => host in (snapshots[network]?.value.down ?? {})),
			timeoutMs,
		);
	};
	// The rows without an action begin first, so that they last longer than any that is reported.
	await lose(losses.filter(({ network }) => network !== 'storage'));
	await lose(losses.filter(({ network }) => network === 'storage'));
	const expected = ['lost-ms', 'lost-mts', 'lost-s', 'lost-ts'];
	for (const host of expected)
		await testbed.until(`${host} reported`, notifiedIncident(host), timeoutMs);
	assert.deepEqual(await readReportedHosts(), expected);
});

test('with the defaults, a dead host whose BMC reports off is evacuated, and the volume of its VM moves along', async () => {
	const vm = await testbed.nova.bootVm('of-the-dead-host', deadHost);
	await installWithDefaults();
	bmcOf(deadHost).setPower('off');
	await testbed.kill(deadHost);
	const { fencing } = await testbed.until(
		'finished',
		notifiedIncident(deadHost, 'finished'),
		timeoutMs,
	);
	assert.deepEqual(
		[fencing?.mode, fencing?.power, bmcOf(deadHost).powerOffCount()],
		['verify', 'off', 0],
	);
	const moved = await testbed.nova.readVm(vm);
	assert.ok(isActiveElsewhere(deadHost)(moved));
	assert.deepEqual(await readAttachedHosts(testbed.openstack, vm), [moved.host]);
});

test('without vm_disks, a host whose VM boots from an image is not called protected', async () => {
	await testbed.nova.bootVm('of-the-healthy-host', healthyHost, testbed.nova.localDisk);
	await installWithDefaults();
	const { decision } = JSON.parse(await hostmonitor('explain', healthyHost, '--json'));
	assert.equal(decision.outcome, 'held');
	const config = join(controller().dir, 'hostmonitor.yaml');
	const env = { OS_CLIENT_CONFIG_FILE: testbed.openstack.cloudsFile };
	await eventually(
		async () => {
			await runBundle('checks/room', ['--config', config], '', env);
			const { protection } = JSON.parse(await hostmonitor('status', '--json'));
			return protection[healthyHost]?.why.holds?.[0]?.kind === 'local-disks';
		},
		{ timeoutMs, what: 'status to name the local disks' },
	);
});

test('with the defaults, a dead host with a local disk stays held while Nova lists none of its VMs', async () => {
	const { rest, sql, novaUrl } = testbed.openstack;
	const untilHeldFor = (cause: RegExp) =>
		testbed.until(
			`${healthyHost} held, because ${cause}`,
			({ views }) =>
				Object.values(views).every(({ value }) =>
					value.hosts
						.get(healthyHost)
						?.holds.some((hold) => hold.gate === 'disks' && cause.test(causeText(hold))),
				),
			timeoutMs,
		);
	bmcOf(healthyHost).setPower('off');
	await testbed.kill(healthyHost);
	await untilHeldFor(/local disks of/);
	// Each query for VMs joins this table, and no query for services does.
	await sql('nova', 'alter table instance_info_caches rename to hidden');
	try {
		const list = await rest('GET', `${novaUrl}/servers/detail?all_tenants=1&host=${healthyHost}`);
		assert.deepEqual(listAt(list, 'servers'), [], 'Nova answers 200');
		await untilHeldFor(/Nova: 500/);
	} finally {
		await sql('nova', 'alter table hidden rename to instance_info_caches');
	}
	await untilHeldFor(/local disks of/);
	assert.ok(!(await readReportedHosts()).includes(healthyHost));
});

test("with the defaults, a host that boots during Masakari's wait is not evacuated (I12)", async () => {
	const { openstack, nova } = testbed;
	await hostmonitor('recover', healthyHost, '--reason', 'the disks may go', '--yes');
	const reported = await testbed.until('reported', notifiedIncident(healthyHost), timeoutMs);
	assert.ok(reported.nova?.down_at, `it is not forced down: ${reported.nova?.error}`);
	await nova.untilService(healthyHost, 'disabled', 'down');
	// The pause stretches the wait, however long the host needs on this machine.
	await whilePaused(openstack.service('masakari-engine'), async () => {
		bmcOf(healthyHost).setPower('on');
		await testbed.start(healthyHost);
		await nova.untilService(healthyHost, 'disabled', 'up');
	});
	await testbed.until('failed', notifiedIncident(healthyHost, 'failed'), timeoutMs);
	const records = `select status from migrations where source_compute = '${healthyHost}'`;
	assert.deepEqual(
		[await openstack.sql('nova', records), bmcOf(healthyHost).powerOffCount()],
		[[], 0],
	);
});

test("a hypervisor's VMs leave out one that is soft-deleted, as Nova's list does", async () => {
	const { masakariUrl, novaUrl, issueToken, sql } = testbed.openstack;
	const headers = { 'X-Auth-Token': await issueToken('monitor', 'service') };
	const client = openNova(async () => ({ endpoint: masakariUrl, nova: novaUrl, headers }), {
		signal: new AbortController().signal,
		timeoutMs,
		connectTimeoutMs: timeoutMs,
		now: Date.now,
	});
	const before = await client.readVmIds(healthyHost);
	assert.ok(before.ok && before.value.length > 0);
	await sql('nova', `update instances set vm_state = 'soft-delete' where host = '${healthyHost}'`);
	const none = { ok: true, value: [] };
	assert.deepEqual(
		[await client.readVms(healthyHost), await client.readVmIds(healthyHost)],
		[none, none],
	);
});

test('with the defaults, a host that is cut off is held, and keeps its power and its VM', async () => {
	const vm = await testbed.nova.bootVm('of-the-cut-off-host', cutOffHost);
	await installWithDefaults();
	await testbed.kill(cutOffHost);
	await testbed.until(
		'two readings of its BMC',
		({ incidents }) => (incidents[cutOffHost]?.value.fencing?.failures ?? 0) >= 2,
		timeoutMs,
	);
	await testbed.untilCheckMatches(
		controller(),
		findingLinePattern('not-reported-yet', 2, cutOffHost),
	);
	assert.ok(!(await readReportedHosts()).includes(cutOffHost));
	assert.deepEqual([bmcOf(cutOffHost).power(), bmcOf(cutOffHost).powerOffCount()], ['on', 0]);
	assert.equal((await testbed.nova.readVm(vm)).host, cutOffHost);
});
