/**
 * Compares five rehearsed failures with the same failures on the real Consul clusters whose KV the
 * rehearsal read. The same hosts must be reported, within 5 s of the predicted time.
 *
 * Two delays depend on chance, so they are printed but not compared: when gossip detects a failure,
 * and how long this machine's processes wait for a CPU.
 */

import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { after, before, type TestContext, test } from 'node:test';
import type { FailureReport } from '#cli/rehearse/failure-report.ts';
import type { FailureRow } from '#cli/rehearse/report.ts';
import { lastOutageStart } from '#core/decide/host/state.ts';
import type { GateCode } from '#core/model/hold.ts';
import { heldWithFailureOlderThan, runCli } from '#test/support/clusters/holds.ts';
import { stoppedPosts } from '#test/support/clusters/notifications.ts';
import { type PartitionCloud, startPartitionCloud } from '../partition/partition.ts';

const toleranceSeconds = 5;
let cloud: PartitionCloud;
const rehearsed: FailureRow[] = [];

before(async () => {
	cloud = await startPartitionCloud({ computes: 4, gossip: 'default' }, { confirm: '15s' });
	for (const { name } of cloud.computes) await cloud.untilListed(name, 'up');
	for (const id of ['crash', 'link', 'shutdown', 'rack-power', 'switch']) {
		const json = await runCli(cloud, 'rehearse', '--failure', id, '--rack', '2', '--json');
		rehearsed.push(...JSON.parse(json).failures);
	}
});
after(() => cloud?.close());

const predictionOf = (id: string): FailureReport =>
	rehearsed.find((row) => row.id === id)?.now ?? assert.fail(id);
const hostsOf = ({ fates: outcomes }: FailureReport) => outcomes.map(({ host }) => host);
const forAllHosts = (prediction: FailureReport, action: (host: string) => Promise<unknown>) =>
	Promise.all(hostsOf(prediction).map((host) => action(host)));

/**
 * Returns the total time that processes have waited for a CPU. If the kernel does not count it, the
 * machine is assumed to be busy all the time.
 */
async function readCpuStallSeconds(): Promise<number> {
	const text = await readFile('/proc/pressure/cpu', 'utf8').catch(() => '');
	return Number(/total=(\d+)/.exec(text)?.[1] ?? Date.now() * 1000) / 1e6;
}

/**
 * Fails the hosts that the rehearsal reports, and compares the real times with the predicted ones.
 */
async function failAndAssertReportedInTime(
	t: TestContext,
	prediction: FailureReport,
	failHost: (host: string) => Promise<void>,
) {
	await cloud.resetHistory();
	const [startedAt, stalledBefore] = [Date.now(), await readCpuStallSeconds()];
	await forAllHosts(prediction, failHost);
	for (const { host, after: predictedSeconds } of prediction.fates) {
		const predictedDetection = prediction.states.find(({ hosts }) => hosts.includes(host))?.at;
		const { failed_at, notified_at } = await cloud.untilReportedOnce(host);
		assert.ok(predictedSeconds && predictedDetection && failed_at && notified_at);
		const stalledSeconds = (await readCpuStallSeconds()) - stalledBefore;
		const secondsSinceStart = (at: number) => ((at - startedAt) / 1000).toFixed(1);
		const text = `noticed after ${secondsSinceStart(failed_at)} s (predicted: ${predictedDetection}), reported after ${secondsSinceStart(notified_at)} s (predicted: ${predictedSeconds}), busy for ${stalledSeconds.toFixed(1)} s`;
		const lateSeconds = (notified_at - failed_at) / 1000 - (predictedSeconds - predictedDetection);
		t.diagnostic(text);
		assert.ok(
			lateSeconds >= -toleranceSeconds && lateSeconds <= toleranceSeconds + stalledSeconds,
			text,
		);
	}
	cloud.assertReportedExactly(...hostsOf(prediction));
}

/**
 * Fails the hosts that the rehearsal holds. They must stay held for as long as it takes to report a
 * host in the failure `referenceId`.
 */
async function failAndAssertHeld(
	prediction: FailureReport,
	gate: GateCode,
	referenceId: string,
	failHost: (host: string) => Promise<void>,
) {
	assert.ok(prediction.fates.every((outcome) => outcome.after === null));
	await cloud.resetHistory();
	await forAllHosts(prediction, failHost);
	const seconds = predictionOf(referenceId).fates[0]?.after ?? assert.fail(referenceId);
	await forAllHosts(prediction, (host) =>
		cloud.until(`${host} held`, heldWithFailureOlderThan(seconds, host, gate)),
	);
	cloud.assertNoneReported();
}

const loseStorage = (host: string) => cloud.nets.cut(host, 'storage');

test('a crashed host is reported at the predicted time', async (t) => {
	await failAndAssertReportedInTime(t, predictionOf('crash'), cloud.powerOff);
	await forAllHosts(predictionOf('crash'), cloud.powerOn);
});

test('a host that loses only its storage network is reported at the predicted time', async (t) => {
	await failAndAssertReportedInTime(t, predictionOf('link'), loseStorage);
	await forAllHosts(predictionOf('link'), cloud.nets.reconnect);
});

test('a host that is shut down by hand is held, as predicted', async () => {
	await failAndAssertHeld(predictionOf('shutdown'), 'leaving', 'crash', async (host) => {
		await cloud.host(host).leave();
		await cloud.nets.cut(host);
	});
	await forAllHosts(predictionOf('shutdown'), cloud.powerOn);
});

test("a rack without power is held, and the rehearsal's command gets its hosts reported", async (t) => {
	const prediction = predictionOf('rack-power');
	await failAndAssertHeld(prediction, 'together', 'crash', cloud.powerOff);
	const [{ command, reported } = assert.fail('nothing to type')] = prediction.attempts;
	const { views } = await cloud.until('the views', (stored) => stored);
	await runCli(cloud, ...(command?.split(' ').slice(1) ?? []));
	const commandAt = Date.now();
	for (const { host, after: predictedSeconds } of reported) {
		const { notified_at = 0 } = await cloud.untilReportedOnce(host);
		// Not compared, because it depends on when each check runs next.
		t.diagnostic(
			`${host} reported ${((notified_at - commandAt) / 1000).toFixed(1)} s after the command (predicted: ${predictedSeconds})`,
		);
	}
	cloud.assertReportedExactly(...reported.map(({ host }) => host));
	// Both hosts fail at once. The one that a controller's gossip detects first is reported first.
	const order = stoppedPosts(cloud.masakari)
		.slice(-2)
		.map(({ notification }) => notification.hostname);
	const failureTimes = Object.values(views).map(({ value }) =>
		order.map((host) => lastOutageStart(value.hosts.get(host))),
	);
	assert.ok(
		failureTimes.some(([first, second]) => first && second && first <= second),
		`reported ${order}, which failed at ${failureTimes.join(' or ')}`,
	);
	await forAllHosts(prediction, cloud.powerOn);
});

test('the hosts behind a dead storage switch are held, as predicted', async () => {
	await failAndAssertHeld(predictionOf('switch'), 'together', 'link', loseStorage);
});
