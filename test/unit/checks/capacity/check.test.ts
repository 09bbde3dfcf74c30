/**
 * Tests reading the cloud's capacity from the stand-in, and the cached report and inventory.
 */

import assert from 'node:assert/strict';
import { chmodSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { placedVmOf } from '#checks/capacity/answers.ts';
import {
	readCachedCapacityReport,
	readCapacity,
	readReportUnlessDue,
	renewCapacityReport,
} from '#checks/capacity/check.ts';
import { capacityText } from '#checks/messages/capacity.ts';
import { shortageFindings } from '#checks/report/findings/protection/capacity-findings.ts';
import { decideNovaImpairments } from '#checks/report/findings/protection/nova-impairments.ts';
import { readForecastOfDownHosts, requestForecast } from '#core/io/forecast-file.ts';
import { parseVms } from '#core/schema/answers/nova-answers.ts';
import { defaultCapacitySettings } from '#test/support/memory/capacity.ts';
import { masakariOf, worldOf } from '#test/support/memory/world.ts';
import type { ApiResponse } from '#test/support/stand-in/http.ts';
import type { User } from '#test/support/stand-in/keystone.ts';
import { serverFields } from '#test/support/stand-in/nova/fields.ts';
import { newServer, type Server } from '#test/support/stand-in/nova/state.ts';
import { monitorUser, startStandIn } from '#test/support/stand-in/openstack.ts';
import { extendTimeouts } from '#test/support/timeouts.ts';

interface CloudChanges {
	/** The memory of each host in MB. */
	readonly hosts?: Readonly<Record<string, number>>;
	readonly vms?: readonly Server[];
	readonly role?: User['role'];
	readonly forcedResponses?: Readonly<Record<string, ApiResponse>>;
}

/**
 * Starts a cloud in which `n1` is full with three VMs, and `n2` has capacity for two. Lists have
 * two rows per page.
 */
async function startCloud(t: TestContext, changes: CloudChanges = {}) {
	extendTimeouts(t);
	const { hosts = { n1: 3072, n2: 2048 }, role = 'admin' } = changes;
	const { nova, forcedResponses, env, close } = await startStandIn({
		hosts: Object.keys(hosts),
		servers: changes.vms ?? [1, 2, 3].map((number) => newServer(number, 'n1', 1024)),
		users: [{ ...monitorUser, role }],
	});
	nova.pageSize = 2;
	for (const [host, memoryMb] of Object.entries(hosts)) nova.service(host).memoryMb = memoryMb;
	for (const [path, response] of Object.entries(changes.forcedResponses ?? {}))
		forcedResponses.set(path, response);
	const cacheDir = mkdtempSync(join(tmpdir(), 'hostmonitor-room-'));
	t.after(close);
	t.after(() => rmSync(cacheDir, { recursive: true }));
	const file = join(cacheDir, 'hostmonitor.yaml');
	const config = {
		masakari: { auth: 'keystone' },
		file,
		cacheDir,
		capacity: defaultCapacitySettings,
	} as const;
	const run = { env, signal: t.signal };
	const read = async (host?: string) => {
		const reading = await readCapacity(config, run, host);
		return reading.ok ? reading.cloud : assert.fail(JSON.stringify(reading));
	};
	return { nova, forcedResponses, config, read, check: () => renewCapacityReport(config, run) };
}

test('the check caches its report, which is valid for 40 minutes', async (t) => {
	const { config, check } = await startCloud(t);
	assert.equal(readCachedCapacityReport(config, 0)?.doubt?.kind, 'not-read');
	const report = await check();
	const [finding] = shortageFindings(report);
	assert.deepEqual([finding?.code, finding?.level, finding?.host], ['no-room', 1, 'n1']);
	const world = { ...worldOf(), masakari: masakariOf([]) };
	assert.deepEqual(decideNovaImpairments(world, null, report).found[0], finding);
	const reportAfter = (minutes: number) =>
		readCachedCapacityReport(config, (report.read_at ?? 0) + minutes * 60_000);
	assert.deepEqual(reportAfter(40), report);
	assert.deepEqual([reportAfter(41)?.outlook, reportAfter(41)?.doubt?.kind], [null, 'outdated']);
});

test('a reading is due at once, then every 10 min, and when its settings change', async (t) => {
	const { config, check } = await startCloud(t);
	assert.equal(readReportUnlessDue(config, Date.now()), null);
	const report = await check();
	const readAt = report.read_at ?? 0;
	assert.deepEqual(readReportUnlessDue(config, readAt + 599_000), report);
	assert.equal(readReportUnlessDue(config, readAt + 600_000), null);
	const capacity = { ...config.capacity, max_instances_per_host: 50 };
	assert.equal(readReportUnlessDue({ ...config, capacity }, readAt), null);
});

test('a storm gets one new forecast at once, which a cycle can read', async (t) => {
	const { config, check } = await startCloud(t, { hosts: { n1: 8192, n2: 8192 } });
	await check();
	requestForecast(config.cacheDir, ['n1', 'n9'], Date.now());
	assert.equal(readReportUnlessDue(config, Date.now()), null);
	await check();
	assert.deepEqual(readForecastOfDownHosts(config.cacheDir, Date.now()), { n1: true, n9: true });
	requestForecast(config.cacheDir, ['n1'], Date.now());
	assert.notEqual(readReportUnlessDue(config, Date.now()), null);
});

test('a reading without a forecast is repeated soon, and then less often', async (t) => {
	const { config, check } = await startCloud(t, { role: 'reader' });
	for (const seconds of [15, 30, 60, 120, 240, 480, 600, 600]) {
		const dueAt = ((await check()).read_at ?? 0) + seconds * 1000;
		assert.notEqual(readReportUnlessDue(config, dueAt - 1), null);
		assert.equal(readReportUnlessDue(config, dueAt), null);
	}
});

test('while a storm waits for it, a failed reading is repeated within 30 s', async (t) => {
	const { config, check } = await startCloud(t, { role: 'reader' });
	for (let i = 0; i < 4; i++) await check();
	requestForecast(config.cacheDir, ['n1'], Date.now());
	assert.equal(readReportUnlessDue(config, ((await check()).read_at ?? 0) + 30_000), null);
});

test('a list that lacks a cell gives no forecast, and the next reading completes it', async (t) => {
	const { forcedResponses, check } = await startCloud(t, {
		hosts: { n1: 4096, n2: 2048 },
		forcedResponses: { '/v2.1/servers/detail': { json: { servers: [] } } },
	});
	assert.deepEqual((await check()).doubt, { kind: 'missing-vms', about: ['n1'] });
	forcedResponses.clear();
	const { vms, short, not_counted } = (await check()).outlook ?? {};
	assert.deepEqual([vms, short?.length, not_counted], [3, 1, []]);
});

test('a small allocation without a VM is named, and does not prevent the forecast', async (t) => {
	const vms = [newServer(2, 'n1', 256, { status: 'SOFT_DELETED' }), newServer(1, 'n1', 4096)];
	const { check } = await startCloud(t, { hosts: { n1: 8192, n2: 8192 }, vms });
	assert.deepEqual((await check()).outlook?.not_counted, ['unlisted-vms']);
});

test("the lowest valid limit of a host's aggregates counts", async (t) => {
	const aggregates = ['7', '1', 'many'].map((max_instances_per_host) => {
		return { availability_zone: null, hosts: ['n2'], metadata: { max_instances_per_host } };
	});
	const { nova, check } = await startCloud(t);
	nova.aggregates = aggregates;
	assert.equal((await check()).outlook?.short[0]?.without_room, 2);
});

test('the forecast names what it cannot count', async (t) => {
	const extra_specs = { 'hw:cpu_policy': 'dedicated', 'resources:VGPU': '1' };
	const vms = [newServer(1, 'n1', 0, { flavor: { vcpus: 4, ram: 1024, extra_specs } })];
	const { check } = await startCloud(t, { vms });
	assert.match(capacityText(await check()), /^enough .*; not counted: GPUs .*, pinned CPUs$/);
});

test('a later reading fetches only the VMs that are new, moved or deleted', async (t) => {
	const { nova, check, read } = await startCloud(t);
	await check();
	const updatedAt = Date.now();
	nova.rowsSent = 0;
	nova.servers = [
		newServer(1, 'n2', 1024, { updatedAt }),
		newServer(2, 'n1', 1024),
		newServer(3, 'n1', 1024, { updatedAt, status: 'DELETED' }),
		newServer(4, 'n1', 512, { updatedAt }),
	];
	nova.service('n1').memoryMb = 1536;
	const places = (await read()).vms.map(({ name, host }) => `${name} on ${host}`);
	assert.deepEqual([places, nova.rowsSent], [['vm-1 on n2', 'vm-2 on n1', 'vm-4 on n1'], 3]);
});

test('a new host is seen by the next reading', async (t) => {
	const { nova, check } = await startCloud(t);
	await check();
	nova.addHost('n3', 1024);
	assert.deepEqual((await check()).outlook?.short, []);
});

for (const [what, change] of [
	['old', { listedAt: 0 }],
	['malformed', { vms: 7 }],
	['from another Nova', { source: 'other' }],
] as const) {
	test(`all VMs are listed again if the cached inventory is ${what}`, async (t) => {
		const { nova, config, check } = await startCloud(t);
		await check();
		const file = join(config.cacheDir, 'room-inventory.json');
		writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), ...change }));
		nova.servers.shift();
		assert.equal((await check()).outlook?.vms, 2);
	});
}

test('a command caches nothing, and sees new metadata on the host that it is given', async (t) => {
	const { nova, config, check, read } = await startCloud(t);
	await read();
	assert.deepEqual(readdirSync(config.cacheDir), []);
	await check();
	nova.servers[0] = newServer(1, 'n1', 1024, { metadata: { HA_Enabled: 'yes', '': null } });
	assert.equal((await read('n1')).vms[0]?.isMarked, true);
});

test('a command drops a VM that has vanished from its host without a deletion record', async (t) => {
	const { nova, check, read } = await startCloud(t);
	await check();
	nova.servers.shift();
	assert.deepEqual(
		(await read('n1')).vms.map(({ name }) => name),
		['vm-2', 'vm-3'],
	);
});

test('in a large cloud only the check may list all VMs', async (t) => {
	const hosts = Object.fromEntries(Array.from({ length: 51 }, (_, i) => [`n${i + 1}`, 4096]));
	const { nova, read } = await startCloud(t, { hosts });
	await assert.rejects(read(), /not-read/);
	assert.equal(nova.rowsSent, 0);
});

test('GPUs and network cards do not make a cloud large', async (t) => {
	const { nova, forcedResponses, read } = await startCloud(t);
	const resources = { MEMORY_MB: { capacity: 4096, used: 0 } };
	const provider_summaries = Object.fromEntries(
		Array.from({ length: 60 }, (_, i) => [
			nova.services[i]?.hypervisorId ?? `device-${i}`,
			{ resources: i < 2 ? resources : {}, traits: [] },
		]),
	);
	forcedResponses.set('/allocation_candidates', { json: { provider_summaries } });
	assert.equal((await read()).hosts.length, 2);
});

test('server groups are read beyond the first page', async (t) => {
	const groups = ['1', 2, 3].map((max) => ({
		policy: 'anti-affinity',
		members: [],
		rules: { max_server_per_host: max },
	}));
	const { nova, read } = await startCloud(t);
	nova.groups = groups;
	assert.deepEqual(
		(await read()).groups.map(({ maxPerHost }) => maxPerHost),
		[1, 2, 3],
	);
});

for (const [kind, changes] of [
	['not-admin', { role: 'reader' }],
	[
		'left-out',
		{ forcedResponses: { '/allocation_candidates': { json: { provider_summaries: {} } } } },
	],
	['unreadable', { forcedResponses: { '/v2.1/servers/detail': { json: { servers: [{}] } } } }],
] as const) {
	test(`incomplete data gives no forecast: ${kind}`, async (t) => {
		const { outlook, doubt } = await (await startCloud(t, changes)).check();
		assert.deepEqual([outlook, doubt?.kind], [null, kind]);
	});
}

test('an unreachable cell is named, even if the listing of VMs fails', async (t) => {
	const { forcedResponses, check } = await startCloud(t);
	await check();
	forcedResponses.set('/v2.1/servers/detail', { status: 500 });
	forcedResponses.set('/v2.1/os-services', {
		json: { services: [{ host: 'n2', status: 'UNKNOWN' }] },
	});
	assert.deepEqual((await check()).doubt, { kind: 'silent-cell', about: ['n2'] });
});

test('no VMs are listed if a permission is missing or the cache cannot be used', async (t) => {
	const { nova, forcedResponses, config, check } = await startCloud(t, {
		forcedResponses: { '/allocation_candidates': { status: 401 } },
	});
	assert.equal((await check()).doubt?.kind, 'refused');
	forcedResponses.clear();
	chmodSync(config.cacheDir, 0o777);
	assert.deepEqual([(await check()).doubt?.kind, nova.rowsSent], ['unreadable', 0]);
});

/** Returns a VM as Nova lists it, with these fields replaced. */
const listedVm = (fields: object = {}) => ({ ...serverFields(newServer(1, 'n1')), ...fields });

test('a VM that boots from a volume needs no root disk, and extra specs are counted', () => {
	const extra_specs = {
		'hw:cpu_policy': 'dedicated',
		'resources:CUSTOM_LICENCE': '2',
		'trait:CUSTOM_OLD': 'forbidden',
	};
	const flavor = { vcpus: 4, ram: 512, disk: 10, ephemeral: 0, swap: 1025, extra_specs };
	const listed = listedVm({ image: '', flavor, pinned_availability_zone: 'east' });
	const { needs, traits, zone, hasOwnDisk } = placedVmOf(listed, 'HA_Enabled') ?? {};
	assert.deepEqual(needs, { MEMORY_MB: 512, PCPU: 4, DISK_GB: 2, CUSTOM_LICENCE: 2 });
	assert.deepEqual([traits, zone, hasOwnDisk], [{ CUSTOM_OLD: false }, 'east', false]);
	const vms = parseVms({ servers: [listed, listedVm()] }, 'servers');
	assert.deepEqual(
		vms.map(({ bootsFromVolume }) => bootsFromVolume),
		[true, undefined],
	);
});

const mixed = { 'hw:cpu_policy': 'mixed' };
for (const [extra_specs, cpus, uncounted] of [
	[{ 'hw:mem_page_size': 'small' }, { VCPU: 8 }, undefined],
	[{ 'hw:mem_page_size': '1GB', 'hw:numa_nodes': '2' }, { VCPU: 8 }, ['numa', 'huge-pages']],
	[{ 'pci_passthrough:alias': 'a100:1' }, { VCPU: 8 }, ['devices']],
	[{ ...mixed, 'hw:cpu_dedicated_mask': '0-5,^2' }, { VCPU: 3, PCPU: 5 }, ['mixed-cpus']],
	[{ ...mixed, 'hw:cpu_realtime_mask': '^0-1' }, { VCPU: 2, PCPU: 6 }, ['mixed-cpus']],
	[
		{ 'hw:cpu_policy': 'dedicated', 'hw:emulator_threads_policy': 'isolate' },
		{ PCPU: 9 },
		['pinned-cpus', 'isolated-cpus'],
	],
] as const) {
	test(`a flavor with 8 vCPUs and ${JSON.stringify(extra_specs)}`, () => {
		const vm = placedVmOf(listedVm({ flavor: { vcpus: 8, extra_specs } }), '');
		assert.deepEqual(
			[vm?.needs, vm?.uncounted],
			[{ MEMORY_MB: 0, DISK_GB: 0, ...cpus }, uncounted],
		);
	});
}
