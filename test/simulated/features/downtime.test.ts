/** `history` and `history --vms` agree with what has really happened to the VMs of a simulated cloud. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Outage } from '#checks/report/history/outages.ts';
import { acknowledge } from '#cli/operate/acknowledge.ts';
import type { vmHistoryOf } from '#cli/operate/history/vms.ts';
import { history } from '#cli/operate/history.ts';
import { maintenance } from '#cli/operate/overrides/maintenance.ts';
import { restartVms } from '#cli/operate/restart-vms/command.ts';
import { requestOnVm } from '#cli/simulator/vm-requests.ts';
import { startCloud } from './operated-cloud.ts';

/** Consul needs this long to notice a failure. */
const maxDetectionSeconds = 30;
const quickReboot = { features: ['long-grace'], fencing: 'none' } as const;

/** Starts a cloud, and notes for each VM when it really had no guest. */
async function startWatchedCloud(variant: Parameters<typeof startCloud>[0]) {
	const story = await startCloud(variant);
	const { cloud, run } = story;
	const { time, nova } = cloud;
	cloud.scheduler.publishesReports = true;
	const vms = cloud.presentHosts.flatMap((host) => nova.vmsOn(host));
	for (const [i, vm] of vms.entries()) vm.project = i === 0 ? 'alpha' : 'beta';
	const truth: { id: string; from: number; until: number | null; on: string | null }[] = [];
	const sample = () => {
		for (const { id, copies } of vms) {
			const [on] = copies.keys();
			const open = truth.find((one) => one.id === id && one.until === null);
			if (!on && !open) truth.push({ id, from: time.wallTimeMs, until: null, on: null });
			if (on && open) Object.assign(open, { until: time.wallTimeMs, on });
		}
		time.after(1, sample);
	};
	sample();
	const readVms = async (args = ''): Promise<ReturnType<typeof vmHistoryOf>> =>
		JSON.parse((await run(history, `--vms --json ${args}`)).text);
	const readOutages = async (args = ''): Promise<Outage[]> =>
		JSON.parse((await run(history, `--json ${args}`)).text).outages;
	/** Returns who has brought each VM back. */
	const assertTruth = async () => {
		const { vms: rows } = await readVms();
		assert.deepEqual(rows.map(({ id }) => id).sort(), truth.map(({ id }) => id).sort());
		for (const row of rows) {
			const real = truth.findLast(
				({ id, from }) => id === row.id && from <= Date.parse(row.down_at),
			);
			assert.ok(real && row.is_certain, JSON.stringify(row));
			assert.ok(Date.parse(row.down_at) - real.from <= maxDetectionSeconds * 1000, row.down_at);
			assert.equal(row.ran_on, real.on);
			const errorMs = real.until === null ? 0 : Date.parse(row.ended_at ?? '') - real.until;
			assert.ok(Math.abs(errorMs) <= 2000, `${row.id} is off by ${errorMs} ms`);
		}
		return rows.map(({ by }) => by);
	};
	const hasList = (host: string) => cloud.kv.read(`must-run/${host}/`) !== null;
	return { ...story, truth, readVms, readOutages, assertTruth, hasList };
}

test('a crash with a quick reboot is in the history with its VMs, also after their list is deleted', async () => {
	const story = await startWatchedCloud({ ...quickReboot, otherSettings: { start_vms: 'auto' } });
	story.cloud.machine('n01').fail('hung', 20, 60);
	await story.wait(4500);
	assert.equal(story.hasList('n01'), false);
	assert.deepEqual(await story.assertTruth(), ['start_vms', 'start_vms']);
	const outages = await story.readOutages('n01');
	assert.deepEqual(
		outages.map(({ outcome, end, stopped_vms }) => [outcome, end, stopped_vms?.running]),
		[['unreported', 'returned', 2]],
	);
	assert.match(
		story.events.at(-1)?.text ?? '',
		/Consul lost it at \S+Z, and it was back \d+ s later/,
	);
	const { text } = await story.run(history, '--vms --project alpha');
	assert.match(text, /\n1 VM was down for \d\.\d min in all\.$/);
	assert.match(
		(await story.run(history, '--vms --since 1m')).text,
		/\nNo VM is known to have been down\.$/,
	);
	assert.equal((await story.run(history, '--vms --project gamma')).ok, false);
});

test('an evacuation is recorded with the host on which each VM ran again', async () => {
	const story = await startWatchedCloud({});
	story.cloud.machine('n01').fail('hung', 20);
	await story.wait(900);
	assert.deepEqual(await story.assertTruth(), ['masakari', 'masakari']);
	assert.equal((await story.readOutages()).length, 1);
});

test('Masakari is credited with a VM that its owner has locked, once another VM has shown its user', async () => {
	const story = await startWatchedCloud({ hostCount: 6 });
	const { nova } = story.cloud;
	for (const vm of story.own) requestOnVm(nova, vm, 'lock', 'owner');
	story.cloud.machine('n01').fail('hung', 20);
	await story.wait(600);
	assert.match((await story.run(history, '--vms')).text, /user masakari, which may be Masakari/);
	story.cloud.machine('n06').stopFor('hung', Infinity);
	await story.wait(600);
	assert.deepEqual(
		(await story.readVms('n01')).vms.map(({ by }) => by),
		['masakari', 'masakari'],
	);
});

test("an evacuation that meets owners' requests blames no owner for what Masakari has done", async () => {
	const story = await startWatchedCloud({ vmCount: 3 });
	const { nova } = story.cloud;
	const [started = assert.fail(), stopped = assert.fail(), deleted = assert.fail()] = story.own;
	requestOnVm(nova, started, 'stop', 'owner');
	story.cloud.machine('n01').fail('hung', 120);
	await story.wait(125);
	requestOnVm(nova, started, 'start', 'owner');
	requestOnVm(nova, stopped, 'stop', 'owner');
	requestOnVm(nova, deleted, 'delete', 'owner');
	await story.wait(900);
	const { vms: rows } = await story.readVms();
	const endOf = ({ id }: { id: string }) => {
		const { state, ran_on, by } = rows.find((row) => row.id === id) ?? {};
		return [state, ran_on, by];
	};
	assert.deepEqual(story.own.map(endOf), [
		['stopped-by-owner', null, 'masakari'],
		['running', stopped.host, 'masakari'],
		['running', deleted.host, 'masakari'],
	]);
});

test('each VM of a rack that has lost its power is recorded once', async () => {
	const story = await startWatchedCloud({ hostCount: 12 });
	for (const host of ['n01', 'n02', 'n03']) story.cloud.machine(host).fail('off', 20);
	await story.wait(1800);
	assert.deepEqual(await story.assertTruth(), Array(4).fill('masakari'));
});

test('a VM that never came back counts until now, and until its list is given up', async () => {
	const story = await startWatchedCloud(quickReboot);
	const [started = assert.fail(), left = assert.fail()] = story.own;
	story.cloud.machine('n01').fail('hung', 20, 60);
	await story.wait(400);
	requestOnVm(story.cloud.nova, started, 'start', 'owner');
	await story.wait(1400);
	assert.deepEqual(await story.assertTruth(), ['owner', null]);
	const rowOfLeft = async (args = '') =>
		(await story.readVms(args)).vms.find(({ id }) => id === left.id);
	const row = await rowOfLeft('--since 10m');
	assert.deepEqual([row?.state, row?.ended_at, row?.selected_seconds], ['down', null, 600]);

	await story.run(acknowledge, 'n01 --yes');
	const { kv } = story.cloud;
	kv.deleteCas('must-run/n01/', kv.read('must-run/n01/')?.ModifyIndex ?? 0);
	await story.wait(300);
	assert.equal((await rowOfLeft())?.state, 'unknown');
});

test('a VM that is still down when its host fails again has one period, which an operator ends', async () => {
	const story = await startWatchedCloud(quickReboot);
	story.cloud.machine('n01').fail('hung', 20, 60);
	await story.wait(900);
	const { seconds } = story.cloud.time;
	story.cloud.machine('n01').fail('hung', seconds + 1, seconds + 41);
	await story.wait(400);
	await story.run(restartVms, 'n01 --yes');
	await story.wait(120);
	assert.deepEqual(await story.assertTruth(), ['user', 'user']);
	assert.equal((await story.readOutages()).length, 2);
});

test('the VMs of a host that was only cut off do not count as down', async () => {
	const story = await startWatchedCloud(quickReboot);
	story.cloud.networks.cut('n01', 20, 70);
	await story.wait(1200);
	assert.deepEqual([story.truth, (await story.readVms()).total], [[], { vms: 0, seconds: 0 }]);
});

test('the VMs of a host that is held without its storage count as cut off', async () => {
	const story = await startWatchedCloud({ fencing: 'verify' });
	story.cloud.networks.cut('n01', 20, 420, ['storage']);
	await story.wait(700);
	const { total, doubtful, cut_off: cutOff } = await story.readVms();
	assert.deepEqual([total.vms, doubtful.vms, cutOff.vms], [0, 0, 2]);
	assert.ok(Math.abs(cutOff.seconds / 2 - 400) <= maxDetectionSeconds, `${cutOff.seconds} s`);
});

test('the VMs of hosts that are held behind a failed switch only may be down', async () => {
	const story = await startWatchedCloud({ hostCount: 12 });
	for (const host of ['n01', 'n02', 'n03']) story.cloud.networks.cut(host, 20, 900);
	await story.wait(120);
	const { total, doubtful } = await story.readVms();
	assert.deepEqual([story.truth, total.vms, doubtful.vms], [[], 0, 4]);
	assert.match((await story.run(history, 'n01')).text, /none of 2 confirmed/);
});

test('planned work is listed only on request, unless it has stopped a VM', async () => {
	const story = await startWatchedCloud(quickReboot);
	const { cloud, run, wait } = story;
	for (const vm of cloud.nova.vmsOn('n02')) cloud.nova.deleteVm(vm);
	await wait(30);
	await run(maintenance, 'n01 n02 --for 1h --reason kernel');
	const { seconds } = cloud.time;
	for (const host of ['n01', 'n02']) cloud.machine(host).fail('off', seconds + 1, seconds + 120);
	await wait(600);
	const hostsOf = async (args = '') =>
		(await story.readOutages(args)).map(({ host }) => host).sort();
	assert.deepEqual([await hostsOf(), await hostsOf('--planned')], [['n01'], ['n01', 'n02']]);
});

test('an outage from before the records says that it lacks its VMs', async () => {
	const story = await startWatchedCloud({});
	story.cloud.scheduler.publishesReports = false;
	story.cloud.machine('n01').fail('hung', 20);
	await story.wait(600);
	const { kv } = story.cloud;
	kv.deleteCas('must-run/n01/', kv.read('must-run/n01/')?.ModifyIndex ?? 0);
	const { text } = await story.run(history, '--vms');
	assert.match(text, /^The records of 1 outage lack the VMs.*: n01 at /);
	assert.match(text, /\nNo VM is known to have been down\.$/);
});
