/**
 * Five lines of the card, each also done to the real Consul clusters whose KV the card was made from: the same hosts are
 * reported, within 5 s.
 *
 * Two things are luck, and are printed but not compared: when gossip notices a death, and how long this machine's processes
 * wait for a processor.
 */

import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { after, before, type TestContext, test } from 'node:test';
import type { Story } from '../../scripts/lib/rehearse/failure-report.ts';
import type { Row } from '../../scripts/lib/rehearse/report.ts';
import { heldFor, operate } from '../fixtures/clusters/held.ts';
import { posted } from '../fixtures/clusters/notified.ts';
import { inTurn, type PartitionCloud, startPartition } from '../partition/partition.ts';

const withinSeconds = 5;
let cloud: PartitionCloud;
const card: Row[] = [];

before(async () => {
	cloud = await startPartition({ computes: 4, gossip: 'default' }, { confirm: '15s' });
	for (const { name } of cloud.computes) await cloud.listed(name, 'up');
	for (const id of ['crash', 'link', 'shutdown', 'rack-power', 'switch']) {
		const json = await operate(cloud, 'rehearse', '--failure', id, '--rack', '2', '--json');
		card.push(...JSON.parse(json).failures);
	}
});
after(() => cloud?.close());

const lineOf = (id: string): Story => card.find((row) => row.id === id)?.now ?? assert.fail(id);
const hostsOf = ({ fates }: Story) => fates.map(({ host }) => host);
const toAll = (line: Story, act: (host: string) => Promise<unknown>) =>
	Promise.all(hostsOf(line).map((host) => act(host)));

/** Seconds in which a process waited for a processor. A kernel that does not count them may have been busy all the time. */
async function readStalled(): Promise<number> {
	const text = await readFile('/proc/pressure/cpu', 'utf8').catch(() => '');
	return Number(/total=(\d+)/.exec(text)?.[1] ?? Date.now() * 1000) / 1e6;
}

/** Harms the hosts of a line that has them reported, and compares. */
async function assertReported(t: TestContext, line: Story, harm: (host: string) => Promise<void>) {
	await cloud.forgetThePast();
	const [begun, stalled] = [Date.now(), await readStalled()];
	await toAll(line, harm);
	for (const { host, after: told } of line.fates) {
		const noticed = line.states.find(({ hosts }) => hosts.includes(host))?.at;
		const { fell_at, notified_at } = await cloud.assertRecovered(host);
		assert.ok(told && noticed && fell_at && notified_at);
		const busy = (await readStalled()) - stalled;
		const real = (at: number) => ((at - begun) / 1000).toFixed(1);
		const text = `noticed after ${real(fell_at)} s (card: ${noticed}), reported after ${real(notified_at)} s (card: ${told}), busy for ${busy.toFixed(1)} s`;
		const late = (notified_at - fell_at) / 1000 - (told - noticed);
		t.diagnostic(text);
		assert.ok(late >= -withinSeconds && late <= withinSeconds + busy, text);
	}
	cloud.assertTold(...hostsOf(line));
}

/** Harms the hosts of a line that has nobody reported, and watches for longer than the report in the line `than` takes. */
async function assertHeld(
	line: Story,
	gate: string,
	than: string,
	harm: (host: string) => Promise<void>,
) {
	assert.ok(line.fates.every((fate) => fate.after === null));
	await cloud.forgetThePast();
	await toAll(line, harm);
	const seconds = lineOf(than).fates[0]?.after ?? assert.fail(than);
	await toAll(line, (host) => cloud.until(`${host} held`, heldFor(seconds, host, gate)));
	cloud.assertTold();
}

const loseStorage = (host: string) => cloud.nets.cut(host, 'storage');

test('a host crashes', inTurn(0, 5), async (t) => {
	await assertReported(t, lineOf('crash'), cloud.powerOff);
	await toAll(lineOf('crash'), cloud.powerOn);
});

test('a host loses only its storage network', inTurn(1, 5), async (t) => {
	await assertReported(t, lineOf('link'), loseStorage);
	await toAll(lineOf('link'), cloud.nets.mend);
});

test('a host is shut down by hand', inTurn(2, 5), async () => {
	await assertHeld(lineOf('shutdown'), 'leaving', 'crash', async (host) => {
		await cloud.host(host).leave();
		await cloud.nets.cut(host);
	});
	await toAll(lineOf('shutdown'), cloud.powerOn);
});

test(
	"a rack loses its power, and the card's command has its hosts reported",
	inTurn(3, 5),
	async (t) => {
		const line = lineOf('rack-power');
		await assertHeld(line, 'together', 'crash', cloud.powerOff);
		const [{ command, reported } = assert.fail('nothing to type')] = line.attempts;
		const { views } = await cloud.until('the views', (stored) => stored);
		await operate(cloud, ...(command?.split(' ').slice(1) ?? []));
		const typed = Date.now();
		for (const { host, after: told } of reported) {
			const { notified_at = 0 } = await cloud.assertRecovered(host);
			// This depends on when each check looks next.
			t.diagnostic(
				`${host} reported ${((notified_at - typed) / 1000).toFixed(1)} s after the command (card: ${told})`,
			);
		}
		cloud.assertTold(...reported.map(({ host }) => host));
		// Both die at once, and gossip chooses whom a controller misses first. That host is reported first.
		const order = posted(cloud.masakari)
			.slice(-2)
			.map(({ notification }) => notification.hostname);
		const falls = Object.values(views).map(({ value }) =>
			order.map((host) => value.hosts[host]?.began),
		);
		assert.ok(
			falls.some(([first, second]) => first && second && first <= second),
			`reported ${order}, which fell at ${falls.join(' or ')}`,
		);
		await toAll(line, cloud.powerOn);
	},
);

test("a rack's storage switch dies", inTurn(4, 5), async () => {
	await assertHeld(lineOf('switch'), 'together', 'link', loseStorage);
});
