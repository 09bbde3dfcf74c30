/**
 * Damages links on the switches of a cloud with real agents, three controllers and jumbo frames. The time
 * until a link is named is only printed: `simulated/features/links.test.ts` asserts it, in virtual time.
 */

import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { availableParallelism, tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { execa } from 'execa';
import type { Level } from '#checks/model/finding.ts';
import { consulGet, type NodeCheck } from '#test/support/consul/api.ts';
import { eventually } from '#test/support/eventually.ts';
import { findingLinePattern } from '#test/support/findings.ts';
import { withParentDeathSignal } from '#test/support/processes.ts';
import { slow } from '#test/support/suites/slow.ts';
import { type PartitionCloud, startPartitionCloud } from '../partition/partition.ts';

/** `small` has a smaller MTU, and `filtered` answers no ping. Neither may ever be named. */
const computes = ['bad', 'small', 'filtered'];
const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-links-'));
const eventsFile = join(dir, 'events');
let cloud: PartitionCloud;

/** A switch port loses these percentages of what its host sends and receives, and larger frames. */
interface Damage {
	readonly sent?: number;
	readonly received?: number;
	readonly mtu?: number;
}

/** Replaces all damage. The keys are `HOST/NETWORK`. */
async function damage(byLink: Readonly<Record<string, Damage>>): Promise<void> {
	const rules = Object.entries(byLink).flatMap(([link, { sent, received, mtu }]) => {
		const [host = '', network = ''] = link.split('/');
		const port = cloud.nets.portOf(host, network);
		const rulesOf = (side: string, percent?: number) => [
			...(percent ? [`${side} ${port} numgen random mod 100 < ${percent} drop`] : []),
			...(mtu ? [`${side} ${port} meta length > ${mtu} drop`] : []),
		];
		return [...rulesOf('in iifname', sent), ...rulesOf('out oifname', received)];
	});
	const commands = [
		'add table bridge damage',
		'flush table bridge damage',
		'add chain bridge damage in { type filter hook prerouting priority 0; }',
		'add chain bridge damage out { type filter hook postrouting priority 0; }',
		...rules.map((rule) => `add rule bridge damage ${rule}`),
	];
	await execa('nft', ['-f', '-'], { input: `${commands.join('\n')}\n` });
}

function runOn(name: string, ...command: readonly string[]) {
	const index = [...cloud.controllers, ...cloud.computes].findIndex((host) => host.name === name);
	return execa('env', [...cloud.nets.enter(index + 1), ...command]);
}

/** Runs the command on controller-1, from where its pings start. */
async function hostmonitor(...args: readonly string[]): Promise<string> {
	const config = join(cloud.host('controller-1').dir, 'hostmonitor.yaml');
	const command = [join(cloud.prefix, 'scripts/hostmonitor.js'), ...args, '--config', config];
	return (await runOn('controller-1', process.execPath, ...command)).stdout;
}

async function readCheck(id: string): Promise<NodeCheck | undefined> {
	const checks = await consulGet(
		cloud.host('controller-1').agent(cloud.hub).http,
		'/v1/agent/checks',
	);
	return (checks as Record<string, NodeCheck>)[`hostmonitor-${id}`];
}

const readLinkLines = async () =>
	(await readCheck('pipeline'))?.Output.match(/^.*\[link-degraded\]$/gm) ?? [];

/** Returns the events about links as `LEVEL KIND LINK`. A sender that times out may repeat one. */
function readEvents(): string[] {
	const events = readFileSync(eventsFile, 'utf8')
		.split('\n')
		.filter(Boolean)
		.map((line) => JSON.parse(line));
	const byId = new Map(events.flatMap((event) => (event.link ? [[event.id, event]] : [])));
	return [...byId.values()].map(({ level, kind, link }) => `${level} ${kind} ${link}`).sort();
}

/** Damages the links, and waits until the check has these findings and no other about links. */
async function untilNamed(
	t: TestContext,
	byLink: Parameters<typeof damage>[0],
	...expected: readonly (readonly [Level, string])[]
): Promise<void> {
	const startedAt = Date.now();
	await damage(byLink);
	const patterns = expected.map(([level, name]) =>
		findingLinePattern('link-degraded', level, name),
	);
	await cloud.untilCheckMatches(cloud.host('controller-1'), ...patterns);
	t.diagnostic(`named after ${Math.round((Date.now() - startedAt) / 1000)} s`);
	const lines = await readLinkLines();
	for (const line of lines) t.diagnostic(line);
	assert.equal(lines.length, expected.length, lines.join('\n'));
}

async function untilRepaired(t: TestContext): Promise<void> {
	const startedAt = Date.now();
	await damage({});
	await eventually(async () => (await readLinkLines()).length === 0, { everyMs: 1000 });
	t.diagnostic(`ended after ${Math.round((Date.now() - startedAt) / 1000)} s`);
	cloud.assertNoneReported();
}

before(async () => {
	writeFileSync(eventsFile, '');
	// With the default grace periods, because gossip fails now and then on such links.
	cloud = await startPartitionCloud({ computes, gossip: 'default' }, { confirm: undefined });
	for (const { name } of [...cloud.controllers, ...cloud.computes]) {
		for (const [n, network] of cloud.networks.entries()) {
			await execa('ip', ['link', 'set', cloud.nets.portOf(name, network), 'mtu', '9000']);
			if (name !== 'small') await runOn(name, 'ip', 'link', 'set', `net${n}`, 'mtu', '9000');
		}
	}
	await runOn('filtered', 'sh', '-c', 'echo 1 >/proc/sys/net/ipv4/icmp_echo_ignore_all');
	await cloud.configure({ measure_links: true, metrics_dir: '.' });
	// One controller sends all events, which saves CPU.
	const events = { run: ['/bin/sh', '-c', `cat >>${eventsFile}`] };
	await cloud.configure(
		{ measure_links: true, metrics_dir: '.', events },
		cloud.host('controller-1'),
	);
});
after(async () => {
	await cloud?.close();
	rmSync(dir, { recursive: true, force: true });
});

test('with a smaller MTU and with ICMP filtered, nothing is stored, and validate has only a note', async () => {
	// On a busy machine, a round may end before it has read Consul.
	const check = await eventually(
		async () => {
			const found = await readCheck('links');
			assert.match(found?.Output ?? '', /^6 links measured; 3 /);
			return found;
		},
		{ everyMs: 1000 },
	);
	assert.equal(check.Status, 'passing');
	assert.deepEqual(
		await cloud.until('KV', ({ annotations }) => Object.keys(annotations.links)),
		[],
	);
	const validate = () => hostmonitor('validate', '--online', '--json');
	const { notes } = JSON.parse(await eventually(validate, { everyMs: 1000 }));
	const texts = notes.flatMap(({ code, text }: Record<string, string>) =>
		code === 'links-unmeasured' ? text : [],
	);
	assert.deepEqual(texts.join().match(/\w+(?= network for filtered,)/g), cloud.networks);
});

test('loss and a port without jumbo frames are named, with one event each, until their repair', async (t) => {
	const byLink = { 'bad/storage': { sent: 20, received: 20 }, 'bad/tenant': { mtu: 1500 } };
	await untilNamed(t, byLink, [2, 'storage'], [1, 'tenant']);
	const status = await hostmonitor('status');
	assert.match(status, /^bad +up +degraded +degraded /m);
	assert.doesNotMatch(status, /agent-dead/);
	const metrics = join(cloud.host('controller-1').dir, 'hostmonitor-pipeline.prom');
	assert.match(
		readFileSync(metrics, 'utf8'),
		/^hostmonitor_links_degraded.*"bad".*"critical"\} 1$/m,
	);
	await eventually(() => readEvents().length >= 2, { everyMs: 1000, what: 'two events' });
	await untilRepaired(t);
	assert.deepEqual(readEvents(), [
		'critical link-degraded storage/bad',
		'warning link-degraded tenant/bad',
	]);
});

test('each has one all-clear', slow, async () => {
	await eventually(() => readEvents().length >= 4, { everyMs: 1000, what: 'two all-clears' });
	assert.deepEqual(
		readEvents().filter((event) => event.startsWith('info')),
		['info link-back storage/bad', 'info link-back tenant/bad'],
	);
});

test(
	'a loss of 1 %, an outage of 10 s, a reboot and saturated CPUs cause no finding',
	slow,
	async () => {
		// Each finding would have caused an event.
		const eventsBefore = readEvents();
		const links = [...cloud.controllers, ...cloud.computes].map(({ name }) => `${name}/storage`);
		await damage(Object.fromEntries(links.map((link) => [link, { sent: 1 }])));
		await cloud.nets.cut('bad');
		await sleep(10_000);
		await cloud.nets.reconnect('bad');
		await cloud.host('bad').leave();
		await cloud.nets.cut('bad');
		await sleep(40_000);
		await cloud.powerOn('bad');
		// All hosts share these CPUs. The loops end after more rounds than a finding needs.
		const loop = withParentDeathSignal(['timeout', '80', 'sh', '-c', 'while :; do :; done']);
		const count = 2 * availableParallelism();
		await Promise.all(Array.from({ length: count }, () => execa('env', loop, { reject: false })));
		await damage({});
		assert.deepEqual([await readLinkLines(), readEvents()], [[], eventsBefore]);
		cloud.assertNoneReported();
	},
);

for (const [what, fault] of [
	['drops frames over 1,500 bytes', { mtu: 1500 }],
	['loses 50 % of what the host receives', { received: 50 }],
	['loses 50 % each way', { sent: 50, received: 50 }],
] as const) {
	test(`a storage link that ${what} is critical until its repair`, slow, async (t) => {
		await untilNamed(t, { 'bad/storage': fault }, [2, 'bad']);
		assert.doesNotMatch(
			await hostmonitor('status', '--all'),
			findingLinePattern('agent-dead', undefined, 'bad'),
		);
		await untilRepaired(t);
	});
}

test('a controller that loses packets to all hosts is named, and no host is', slow, async (t) => {
	await untilNamed(t, { 'controller-2/tenant': { sent: 20, received: 20 } }, [1, 'controller-2']);
	await untilRepaired(t);
});

// This comes last, and in a pause: the link is so bad that the matrix may have the host evacuated.
test('a storage link that loses 80 % each way is named', slow, async (t) => {
	await hostmonitor('pause', '--reason', 'a test');
	await untilNamed(t, { 'bad/storage': { sent: 80, received: 80 } }, [1, 'bad']);
	await untilRepaired(t);
});
