/** The keys `status/HOST`, and what `status` and `hosts` lead with, in whole simulated clouds. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { HostStatus } from '#checks/pipeline/host-status.ts';
import { forget } from '#cli/operate/forget.ts';
import { history } from '#cli/operate/history.ts';
import { hosts } from '#cli/operate/hosts.ts';
import { maintenance } from '#cli/operate/overrides/maintenance.ts';
import { returnHost } from '#cli/operate/return/command.ts';
import { status } from '#cli/operate/status/command.ts';
import { migrateLive } from '#cli/simulator/live-migration.ts';
import { decodeValue } from '#core/schema/kv/entry.ts';
import { statusFolder, writerKey } from '#core/schema/kv/report-keys.ts';
import { startCloud } from './operated-cloud.ts';

async function startPublishingCloud(variant?: Parameters<typeof startCloud>[0]) {
	const story = await startCloud(variant);
	const { cloud } = story;
	// Only a cycle renews the writer's session.
	[cloud.scheduler.publishesReports, cloud.skipsIdleCycles] = [true, false];
	const jsonAt = (key: string) => {
		const entry = cloud.kv.read(key);
		return entry && JSON.parse(decodeValue(entry));
	};
	const statusOf = (host: string): HostStatus | null => jsonAt(statusFolder + host);
	await story.until(() => statusOf('n01'));
	return { ...story, statusOf, writer: (): string | undefined => jsonAt(writerKey)?.controller };
}

test("a host's key follows its recovery, and those of the other hosts are not written", async () => {
	const { cloud, run, until, statusOf } = await startPublishingCloud();
	const ofOther = cloud.kv.read('status/n02');
	const stages: string[] = [];
	const untilStage = (wanted: string) =>
		until(() => {
			const { stage = '' } = statusOf('n01') ?? {};
			if (stage !== stages.at(-1)) stages.push(stage);
			return stage === wanted;
		});
	cloud.machine('n01').fail('hung', 30);
	await untilStage('reported');
	const { failed_at = '', reported_at = '', ...rest } = statusOf('n01') ?? assert.fail();
	assert.ok(Date.parse(failed_at) < Date.parse(reported_at));
	assert.deepEqual(rest, {
		version: 1,
		host: 'n01',
		networks: { management: 'down', tenant: 'down', storage: 'down' },
		verdict: 'recovery',
		stage: 'reported',
		held_by: {},
		finding: { level: 'warning', code: 'host-reported' },
		vms_down: 2,
	});
	await untilStage('evacuated');
	cloud.machine('n01').enter('running');
	await untilStage('back, but out of service');
	await run(returnHost, 'n01');
	await untilStage('healthy');
	// These are shorter than a cycle.
	const lasting = stages.filter((stage) => stage !== 'being fenced' && stage !== 'notifying');
	assert.equal(
		lasting.join(' > '),
		'healthy > failed > reported > evacuated > back, but out of service > healthy',
	);
	assert.equal(cloud.kv.read('status/n02'), ofOther);
});

test('a held host names its rule, and its key is not written again while the hold lasts', async () => {
	const { cloud, wait, statusOf } = await startPublishingCloud();
	for (const host of ['n01', 'n02']) cloud.networks.cut(host, 30, Infinity, ['storage']);
	await wait(300);
	const { stage, held_by = {} } = statusOf('n01') ?? {};
	assert.deepEqual([stage, Object.keys(held_by)], ['held', ['together']]);
	const index = cloud.kv.readIndexOf('status');
	await wait(600);
	assert.equal(cloud.kv.readIndexOf('status'), index);
});

test('a host that waits for its power-off is held, its VMs may be down, and its outage keeps one date', async () => {
	const { cloud, run, until, wait, statusOf } = await startPublishingCloud({ fencing: 'verify' });
	cloud.networks.cut('n01', 30, 500);
	await wait(300);
	const { failed_at, stage, held_by, needs_operator, vms_down, vms_unconfirmed } =
		statusOf('n01') ?? assert.fail();
	assert.deepEqual(
		[stage, held_by, needs_operator, vms_down, vms_unconfirmed],
		['held', { fencing: 'its BMC reports power on' }, true, undefined, 2],
	);
	assert.match((await run(status)).text, /^2 VMs may be down\..*\nn01 [^\n]* on +2 down\? /s);
	await until(() => statusOf('n01')?.stage === 'healthy');
	const [outage] = JSON.parse((await run(history, '--json')).text).outages;
	assert.deepEqual([outage.began_at, outage.stopped_vms.doubtful], [failed_at, 2]);
});

test('a host that runs without a network is degraded, and its finding follows what the operator does', async () => {
	const { cloud, run, wait, own, statusOf } = await startPublishingCloud();
	cloud.networks.cut('n01', 30, Infinity, ['tenant']);
	await wait(200);
	const { stage, finding } = statusOf('n01') ?? assert.fail();
	assert.deepEqual([stage, finding?.code], ['degraded', 'left-alone']);
	assert.match((await run(status)).text, /its VMs may be cut off.*hostmonitor drain n01/s);
	cloud.nova.editService('n01', { isEnabled: false });
	for (const vm of own) migrateLive(cloud.nova, vm, 'n02', 10);
	await wait(60);
	const { text } = await run(status);
	assert.match(text, /n01 lost the tenant network: no VM runs there/);
	assert.doesNotMatch(text, /Disable it|hostmonitor drain/);
});

test('a network that no controller can read is unknown in every key', async () => {
	const { cloud, wait, statusOf } = await startPublishingCloud();
	for (const { name } of cloud.controllers) cloud.networks.cut(name, 30, Infinity, ['tenant']);
	await wait(200);
	const { networks, stage } = statusOf('n01') ?? assert.fail();
	assert.deepEqual([networks['tenant'], stage], ['unknown', 'undecided']);
});

test('if the writer fails, another controller takes the keys over without a gap, and keeps them', async () => {
	const { cloud, until, wait, statusOf, writer } = await startPublishingCloud();
	const [first = '', { seconds }] = [writer(), cloud.time];
	cloud.machine(first).fail('off', seconds + 1, seconds + 200);
	await until(() => {
		assert.ok(statusOf('n01'));
		return writer() !== first;
	});
	await wait(30);
	const index = cloud.kv.readIndexOf('status');
	await wait(900);
	assert.deepEqual([statusOf('n01')?.stage, cloud.kv.readIndexOf('status')], ['healthy', index]);
});

test('a writer that loses a network hands over, so the keys show what the others see', async () => {
	const { cloud, wait, statusOf, writer } = await startPublishingCloud();
	const first = writer() ?? '';
	cloud.networks.cut(first, cloud.time.seconds + 1, Infinity, ['storage']);
	await wait(200);
	const index = cloud.kv.readIndexOf('status');
	await wait(900);
	assert.notEqual(writer(), first);
	assert.deepEqual(
		[statusOf('n01')?.networks['storage'], cloud.kv.readIndexOf('status')],
		['up', index],
	);
});

test('keys that nobody keeps up to date disappear, as after a rollback', async () => {
	const { cloud, wait } = await startPublishingCloud();
	cloud.scheduler.publishesReports = false;
	await wait(125);
	assert.deepEqual([cloud.kv.readFolder(statusFolder), cloud.kv.read(writerKey)], [[], null]);
});

test('a key that somebody has changed or deleted is restored, and that of a forgotten host goes', async () => {
	const { cloud, run, until, wait, statusOf } = await startPublishingCloud();
	const indexOf = (key: string) => cloud.kv.read(key)?.ModifyIndex ?? 0;
	cloud.kv.putCas('status/n02', '{}', indexOf('status/n02'));
	cloud.kv.deleteCas('status/n03', indexOf('status/n03'));
	await until(() => statusOf('n02')?.stage && statusOf('n03')?.stage);
	cloud.machine('n01').fail('off', cloud.time.seconds + 1);
	await wait(600);
	cloud.networks.removeHost('n01');
	await wait(60);
	const { ok, text } = await run(forget, 'n01');
	assert.ok(ok, text);
	await until(() => statusOf('n01') === null);
});

test('status leads with the VMs that are down, and hides no host that has some', async () => {
	const otherSettings = { storm: { at_once: 10, per_hour: 20 } };
	const { cloud, run, wait } = await startCloud({ hostCount: 24, otherSettings });
	const { nova } = cloud;
	// These three are evacuated. For the next five there is no room.
	for (const host of ['n01', 'n02', 'n03']) cloud.machine(host).fail('off', 20);
	await wait(900);
	const stuck = cloud.presentHosts.filter((host) => nova.vmsOn(host).length === 1).slice(-5);
	for (const [i, host] of stuck.entries()) while (nova.vmsOn(host).length <= i) nova.addVm(host);
	nova.isSchedulable = () => false;
	for (const host of stuck) cloud.machine(host).fail('off', cloud.time.seconds + 10);
	await wait(1400);
	const { text } = await run(status);
	assert.match(text, /^15 VMs are down\. 16 of 24 hosts are protected\.\n/);
	assert.match(text, new RegExp(`^[^\\n]*\\nCRITICAL .*${stuck.at(-1)}`));
	const rows = [...text.matchAll(/^(n\d\d) +down .* (\d) down /gm)].map(([, host, vms]) => [
		host,
		Number(vms),
	]);
	assert.deepEqual(rows, stuck.map((host, i) => [host, i + 1]).reverse());
});

test('hosts has a row for each host that a pattern selects, and agrees with status', async () => {
	const { cloud, run, wait } = await startCloud();
	cloud.machine('n01').fail('off', 20);
	await wait(600);
	await run(maintenance, 'n02 --for 1h --reason disks');
	const { text } = await run(hosts, 'n0[1:3]');
	assert.match(
		text,
		/^n01 +down +down +down +az1 +0 +disabled, down +off +- +no: .*\nn02 +up +up +up +az1 +\d +enabled +on +ann\S* until \S+ +no: .*\[held-by-maintenance\]\nn03 +up +up +up +az1 +\d +enabled +on +- +yes\n\n1 of 3 /m,
	);
	const rows: { host: string; reason: { code: string } | null }[] = JSON.parse(
		(await run(hosts, '--json')).text,
	).hosts;
	const { protection } = JSON.parse((await run(status, '--json')).text);
	assert.deepEqual(
		rows.map(({ host, reason }) => [host, reason?.code]),
		Object.keys(protection)
			.sort()
			.map((host) => [host, protection[host]?.code]),
	);
	assert.match((await run(hosts, 'elsewhere')).text, /To list the hosts, run: hostmonitor hosts$/);
});
