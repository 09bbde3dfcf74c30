/**
 * The built executables on real Consul servers, while more hosts are dead than a cycle can probe.
 */

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { maxProbes } from '#core/base/limits.ts';
import {
	type LargeInstallation,
	type MeasuredRun,
	startLargeInstallation,
} from '#test/support/clusters/large-installation.ts';
import { eventually } from '#test/support/eventually.ts';
import { codesIn } from '#test/support/findings.ts';

const [hostCount, deadCount] = [1000, 333];
let cloud: LargeInstallation;

/** Runs an executable once, and asserts that its output matches. */
async function expectRun(run: () => Promise<MeasuredRun>, expected: RegExp): Promise<MeasuredRun> {
	const result = await run();
	assert.match(result.text, expected);
	return result;
}

const reported = () => cloud.openStack.masakari.notifications.map(({ host }) => host.name);

/** Crashes a host, and returns the seconds until Masakari has its notification. */
async function timeRecovery(host: string): Promise<number> {
	const startedAt = performance.now();
	await cloud.crash([host]);
	const isReported = () => cloud.runCycle().then(() => reported().includes(host));
	await eventually(isReported, { everyMs: 1000, what: `the notification of ${host}` });
	return (performance.now() - startedAt) / 1000;
}

before(async () => {
	cloud = await startLargeInstallation(hostCount);
	cloud.configure({ confirm: '2s' });
	await expectRun(cloud.runCycle, new RegExp(`^${hostCount} hosts on 3 networks`));
});
after(() => cloud?.close());

test('a cycle in a healthy cloud asks OpenStack nothing, and writes nothing', async () => {
	// A cycle writes status keys for only a second. The lock gets their digest once all are written.
	const hasAllStatusKeys = async () => {
		await cloud.runCycle();
		return (await cloud.kv.get('status-writer/'))?.text.includes('"status"');
	};
	await eventually(hasAllStatusKeys, { timeoutMs: 120_000, what: 'the status keys of all hosts' });
	const kvBefore = await cloud.kv.all();
	const raftEntries: number[] = [];
	for (let i = 0; i < 4; i++) {
		const { requests, kvWrites } = await expectRun(cloud.runCycle, /^\d+ hosts/);
		assert.equal(requests, 0);
		raftEntries.push(kvWrites);
	}
	assert.deepEqual(await cloud.kv.all(), kvBefore);
	// A lock or a session leaves no trace in KV, but does in Raft. Consul's own entries may fall into
	// any one of the cycles.
	assert.equal(Math.min(...raftEntries), 0);
});

let secondsInHealthyCloud = 0;

test('a crash in that cloud is reported, and Masakari is asked only about that host', async () => {
	await expectRun(() => cloud.run('checks/masakari'), new RegExp(`^${hostCount} hosts`));
	const { calls } = cloud.openStack.masakari;
	const callsBefore = calls.length;
	secondsInHealthyCloud = await timeRecovery(cloud.names.at(-1) ?? '');
	const limits = calls
		.slice(callsBefore)
		.flatMap(({ target }) => /hosts\?limit=(\d+)/.exec(target)?.[1] ?? []);
	assert.deepEqual(new Set(limits), new Set(['1']));
	await cloud.backdateFailures();
});

test('hosts that die together are one finding, another names the limit, and status counts all', async () => {
	await cloud.crash(cloud.names.slice(0, deadCount));
	const held = new RegExp(`^critical: ${deadCount} hosts .*held-by-together`, 'm');
	const { text } = await eventually(() => expectRun(cloud.runCycle, held), {
		everyMs: 1000,
		what: 'the end of the grace period',
	});
	assert.deepEqual(codesIn(text).toSorted(), [
		'held-by-together',
		'host-reported',
		'limit-reached',
	]);
	await expectRun(
		cloud.runStatus,
		new RegExp(`^(.* down\\. )?${hostCount - deadCount - 1} of ${hostCount} hosts are protected`),
	);
});

test('a cycle in that storm sends a bounded number of probes and requests', async () => {
	const { probes, requests, serviceLists } = await expectRun(cloud.runCycle, /held-by-together/);
	// The servers try to reconnect to a few failed members.
	assert.ok(probes <= maxProbes + 20, `${probes} probes`);
	// One list of services, which a busy machine may repeat twice, and the VMs of eight hosts.
	assert.ok(serviceLists <= 3 && requests <= 40, `${serviceLists} lists, ${requests} requests`);
});

test('a later crash is reported once and about as fast, and no other host is', async (t) => {
	await cloud.backdateFailures();
	const seconds = await timeRecovery(cloud.names.at(-2) ?? '');
	await cloud.runCycle();
	assert.deepEqual(reported().toSorted(), cloud.names.slice(-2));
	const times = `${seconds.toFixed(1)} s, and ${secondsInHealthyCloud.toFixed(1)} s in the healthy cloud`;
	t.diagnostic(times);
	assert.ok(seconds <= secondsInHealthyCloud + 15, times);
});
