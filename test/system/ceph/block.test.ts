/**
 * The block in a real Ceph, with real RBD writers, real Consul on real networks, the real
 * fence_ipmilan and default timers. OpenStack is the stand-in.
 */

import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { hostname, tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { execa } from 'execa';
import { answerCephRequest, openCephCommand } from '#core/io/ceph/ceph-command.ts';
import { reasons } from '#core/messages/reasons.ts';
import { runBundle } from '#test/support/bundle.ts';
import { startCeph } from '#test/support/ceph/ceph.ts';
import { observeCloud, waitTimeoutMs } from '#test/support/clusters/installed-cloud.ts';
import { notifiedIncident, stoppedPostTimes } from '#test/support/clusters/notifications.ts';
import { untilAliveInGossip } from '#test/support/consul/api.ts';
import { startCloud } from '#test/support/consul/cloud.ts';
import { eventually } from '#test/support/eventually.ts';
import { startBmc, writeFencingFile } from '#test/support/fence/bmc.ts';
import { findingLinePattern, healthyPipelinePattern } from '#test/support/findings.ts';
import { monitorUser, startStandIn } from '#test/support/stand-in/openstack.ts';
import { slow } from '#test/support/suites/slow.ts';
import { makeNets } from '../partition/nets.ts';

const computes = ['compute-1', 'compute-2', 'compute-3'] as const;
const [silentHost, survivor, hostBehindNat] = computes;
const hosts = ['controller-1', 'controller-2', 'controller-3', ...computes];
/** ESHUTDOWN, Ceph's answer to a client that it blocks. */
const refused = 108;
const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-ceph-'));
const closers: (() => unknown)[] = [() => rmSync(dir, { recursive: true, force: true })];

async function startTestbed() {
	const nets = await makeNets(['management', 'tenant', 'storage'], hosts);
	const numberOf = (host: string) => hosts.indexOf(host) + 1;
	const ceph = await startCeph(dir, nets.address(2, 254));
	const bmc = await startBmc(nets.bridgeAddress);
	const isolated = new Set<string>();
	const openstack = await startStandIn({
		hosts: computes,
		sendsHeartbeats: (host) => !isolated.has(host),
		address: nets.bridgeAddress,
	});
	closers.push(ceph.close, bmc.close, openstack.close);

	const [file, cloudsFile] = [join(dir, 'fencing.yaml'), join(dir, 'clouds.yaml')];
	writeFencingFile(file, { [silentHost]: bmc.options });
	const content = { ...JSON.parse(readFileSync(file, 'utf8')), block: ceph.access };
	writeFileSync(file, JSON.stringify(content));
	const user = {
		username: monitorUser.name,
		password: monitorUser.password,
		project_name: 'service',
	};
	const domains = { user_domain_name: 'Default', project_domain_name: 'Default' };
	const auth = { auth_url: openstack.keystoneUrl, ...user, ...domains };
	writeFileSync(cloudsFile, JSON.stringify({ clouds: { monitor: { auth } } }), { mode: 0o600 });

	const env = { OS_CLIENT_CONFIG_FILE: cloudsFile };
	const cloud = await startCloud({ computes, gossip: 'default', place: nets, env });
	closers.push(cloud.close);
	const observer = observeCloud(cloud);
	const settings = {
		agent_probe: true,
		cache_dir: '.',
		masakari: { cloud: 'monitor' },
		// The tests fail one host after the other, which must not close the storm gate.
		storm: { at_once: 100, per_hour: 100 },
		fencing: { mode: 'power-off', file, block: 'storage' },
	};
	await Promise.all(cloud.controllers.map((each) => cloud.install(each, { settings })));
	for (const controller of cloud.controllers)
		await observer.untilCheckMatches(controller, healthyPipelinePattern(computes.length));
	const controller = cloud.host('controller-1');
	const config = ['--config', join(controller.dir, 'hostmonitor.yaml')];
	return {
		...observer,
		...{ nets, ceph, bmc, openstack, controller, numberOf },
		run: (bundle: string, ...args: string[]) => runBundle(bundle, [...args, ...config], '', env),
		startVm: (host: string, disk: string) => ceph.startVm(nets.enter(numberOf(host)), disk),
		/** Cuts all links of a host. Its processes keep running. */
		isolate: (host: string) => isolated.add(host) && nets.cut(host),
		reconnect: (host: string) => isolated.delete(host) && nets.reconnect(host),
	};
}

let testbed: Awaited<ReturnType<typeof startTestbed>>;
before(async () => {
	testbed = await startTestbed();
});
after(async () => {
	for (const close of closers.toReversed()) await close();
});

/**
 * Runs the fencing check until its output matches. While Ceph's monitors hold an election, the check
 * gets no answer, or misses a VM that is looking for another monitor.
 */
const untilFencingCheckMatches = (pattern: RegExp) =>
	eventually(
		async () => {
			assert.match((await testbed.run('checks/fencing')).stdout, pattern);
			return true;
		},
		{ timeoutMs: waitTimeoutMs, what: `${pattern} in the fencing check` },
	);

test('the check needs the capability to block, and changes no OSD map', async () => {
	const { access, readOnlyAccess, readEpoch } = testbed.ceph;
	const testRights = (user: typeof access) =>
		answerCephRequest(
			{ action: 'test-rights', address: testbed.nets.address(2, 1), access: user },
			openCephCommand(user, AbortSignal.timeout(240_000)),
			Date.now(),
		);
	const epoch = await readEpoch();
	assert.deepEqual(await testRights(access), { addresses: [] });
	assert.equal(await readEpoch(), epoch);
	await assert.rejects(testRights(readOnlyAccess), /osd blocklist rm: .*EACCES/);
});

test('the documented key may ask whether Ceph can write, which is unknown without a manager', async () => {
	const { access } = testbed.ceph;
	const ceph = openCephCommand(access, AbortSignal.timeout(240_000));
	await assert.rejects(
		answerCephRequest({ action: 'test-health', access }, ceph, Date.now()),
		/it has no manager/,
	);
});

test("the documented key may list Ceph's daemons, by their addresses and their machines", async () => {
	const { access } = testbed.ceph;
	const ceph = openCephCommand(access, AbortSignal.timeout(240_000));
	const { addresses, hostnames } = await answerCephRequest(
		{ action: 'daemons', access },
		ceph,
		Date.now(),
	);
	assert.ok(
		addresses.length > 0 && addresses.every((one) => access.mon_host.includes(one)),
		`${addresses}`,
	);
	assert.deepEqual(hostnames, [hostname().split('.')[0]]);
});

test('a host that is cut off with its BMC is blocked, reported, and unblocked once its old VMs are gone', async (t) => {
	const { ceph, nets, openstack, run, startVm } = testbed;
	await ceph.createDisk('first');
	const oldCopy = startVm(silentHost, 'first');
	assert.equal((await oldCopy.writeAfter()).errno, 0);
	await untilFencingCheckMatches(/Ceph has clients on 1 of 3 hosts/);

	await testbed.bmc.close();
	const failedAt = Date.now();
	await testbed.isolate(silentHost);
	const { notified_at = 0 } = await testbed.until('reported', notifiedIncident(silentHost));
	t.diagnostic(`Masakari was notified after ${Math.round((notified_at - failedAt) / 1000)} s`);
	assert.deepEqual(await ceph.blocked(), [nets.address(2, testbed.numberOf(silentHost))]);
	const lastOldWrite = await oldCopy.readSlot();
	assert.equal((await startVm(survivor, 'first').writeAfter()).errno, 0);

	const backAt = Date.now();
	await testbed.reconnect(silentHost);
	assert.equal((await oldCopy.writeAfter(backAt)).errno, refused);
	const pattern = findingLinePattern('host-blocked', 2, silentHost);
	await testbed.untilCheckMatches(testbed.controller, pattern);
	assert.equal(await oldCopy.readSlot(), lastOldWrite, 'the old copy has written since');

	oldCopy.stop();
	await eventually(() => openstack.nova.servers[0]?.hostsWithCopy.length === 2, {
		timeoutMs: 240_000,
	});
	openstack.nova.removeEvacuatedVms(silentHost);
	// The finding needs only a heartbeat. Gossip can take half a minute longer to find the host.
	await testbed.until('the host is back', ({ incidents }) => !incidents[silentHost]);
	// Other controllers can close the incident, on probes alone. The command reads its own agent, and
	// refuses a host that is passing in the catalog but still failed in that agent's gossip. It also
	// waits for the other networks, which could take longer than `runBundle` allows.
	for (const { http } of testbed.controller.agents) await untilAliveInGossip(http, silentHost);
	const returned = await run('scripts/hostmonitor', 'return', silentHost);
	assert.equal(returned.exitCode, 0, returned.all);
	assert.deepEqual(await ceph.blocked(), []);
	assert.equal((await startVm(silentHost, 'first').writeAfter()).errno, 0);
	assert.equal(stoppedPostTimes(openstack.masakari, silentHost).length, 1);
});

test(
	'behind NAT nothing is blocked or reported, and the check says so beforehand',
	slow,
	async () => {
		const { ceph, nets, openstack, startVm } = testbed;
		const [enter, natAddress] = [nets.enter(testbed.numberOf(hostBehindNat)), nets.address(2, 200)];
		const onHost = (...argv: string[]) => execa(enter[0] ?? '', [...enter.slice(1), ...argv]);
		await onHost('ip', 'address', 'add', `${natAddress}/24`, 'dev', 'net2');
		await onHost(
			'nft',
			`add table ip nat; add chain ip nat out { type nat hook postrouting priority 100; };
		add rule ip nat out ip daddr ${nets.address(2, 254)} snat to ${natAddress}`,
		);
		await ceph.createDisk('second');
		assert.equal((await startVm(hostBehindNat, 'second').writeAfter()).errno, 0);
		await untilFencingCheckMatches(findingLinePattern('block-unsafe', 2));

		await testbed.isolate(hostBehindNat);
		await testbed.until(
			'the block is refused',
			({ incidents }) =>
				incidents[hostBehindNat]?.value.fencing?.error === reasons.unknownCephClient(natAddress),
		);
		assert.deepEqual(await ceph.blocked(), []);
		assert.deepEqual(stoppedPostTimes(openstack.masakari, hostBehindNat), []);
	},
);
