/** Tests which BMCs the runs of the fencing check read in a large cloud. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkFencing } from '#checks/fencing/check.ts';
import { finding } from '#checks/report/findings/findings.ts';
import type { PowerReading } from '#core/model/power.ts';
import { createSandbox, putInKv, storedIn } from '#test/support/memory/sandbox.ts';
import { powerOffFencing, withSameHealth } from '#test/support/memory/world.ts';

const nameOf = (i: number) => `n${String(i).padStart(3, '0')}`;
/** The first turn does not have this host. */
const other = nameOf(499);

/** Returns a cloud whose BMCs have all been read once. `run` returns the hosts whose BMCs it has read. */
async function openCloud({ count = 500, hasIdentities = true } = {}) {
	const hosts = Array.from({ length: count }, (_, i) => nameOf(i));
	const sandbox = createSandbox(withSameHealth(hosts, 'up/up/up'), { fencing: powerOffFencing });
	const bmcs = {
		refusing: new Set<string>(),
		silent: new Set<string>(),
		slow: new Set<string>(),
		stuck: new Set<string>(),
		withPdu: new Set<string>(),
		ownerOf: new Map<string, string>(),
	};
	const readingOf = (host: string): PowerReading =>
		bmcs.refusing.has(host) || bmcs.silent.has(host)
			? { kind: 'error', error: 'failed' }
			: { kind: bmcs.stuck.has(host) ? 'off' : 'on' };
	const ownersOf = (asked: readonly string[]) =>
		new Map(
			asked
				.filter((host) => !bmcs.silent.has(host))
				.map((host) => [host, hasIdentities ? (bmcs.ownerOf.get(host) ?? host) : null]),
		);
	const last = { text: '' };
	async function run(): Promise<string[]> {
		sandbox.advanceSeconds(375);
		const read: string[] = [];
		const { text } = await checkFencing(sandbox.open(), {
			loadAgents: () => new Map(hosts.map((host) => [host, {}])),
			checkBmcs: async (asked) => {
				read.push(...asked);
				return {
					readings: new Map(asked.map((host) => [host, readingOf(host)])),
					obstacles: new Map(),
					warnings: asked
						.filter((name) => bmcs.slow.has(name))
						.map((name) => finding('bmc-slow', 1, { name, seconds: 9, timeout: 10 })),
					owners: ownersOf(asked),
				};
			},
			turns: {
				identifyBmcs: async (asked, _known, onPowerOn) => {
					for (const host of asked)
						if (readingOf(host).kind === 'on' && !bmcs.withPdu.has(host)) onPowerOn(host);
					return ownersOf(asked);
				},
			},
		});
		last.text = text;
		return read;
	}
	assert.equal((await run()).length, count);
	function setDown(host: string) {
		const { up: { [host]: address, ...up } = {}, ...snapshot } =
			storedIn(sandbox).snapshots['storage']?.value ?? {};
		putInKv(sandbox, 'networks/storage', { ...snapshot, up, down: { [host]: address } });
	}
	const faults = () => storedIn(sandbox).bmcs['c1']?.value.faults ?? {};
	return { hosts, sandbox, bmcs, run, last, setDown, faults };
}

test('each run reads a twentieth of the healthy BMCs, twenty runs read all, and none of them writes to KV', async () => {
	const { run, sandbox, last } = await openCloud();
	const { index } = storedIn(sandbox);
	const read: string[] = [];
	for (let i = 0; i < 20; i++) read.push(...(await run()));
	assert.deepEqual([read.length, new Set(read).size], [500, 500]);
	assert.equal(storedIn(sandbox).index, index);
	assert.match(last.text, /500 BMCs answer/);
});

test('a cloud of 50 hosts has all its BMCs read in each run', async () => {
	const { run } = await openCloud({ count: 50 });
	assert.equal((await run()).length, 50);
});

type Cloud = Awaited<ReturnType<typeof openCloud>>;

const causes: readonly (readonly [string, (cloud: Cloud) => unknown, readings: number])[] = [
	['it no longer answers the question for its identity', ({ bmcs }) => bmcs.silent.add(other), 26],
	["it reports another host's identity", ({ bmcs }) => bmcs.ownerOf.set(other, 'n001'), 26],
	['it says "off"', ({ bmcs }) => bmcs.stuck.add(other), 26],
	['it refuses the login', ({ bmcs }) => bmcs.refusing.add(other), 26],
	['only a fence agent can read its power', ({ bmcs }) => bmcs.withPdu.add(other), 26],
	[
		'another controller has found a fault',
		({ sandbox }) => putInKv(sandbox, 'bmcs/c2', { version: 1, faults: { [other]: 'failed' } }),
		26,
	],
	[
		'the BMCs of its rack refuse the login',
		({ bmcs, hosts }) => hosts.slice(-40).map((host) => bmcs.refusing.add(host)),
		63,
	],
];

for (const [cause, happen, readings] of causes) {
	test(`a BMC is read out of turn if ${cause}`, async () => {
		const cloud = await openCloud();
		await happen(cloud);
		const read = await cloud.run();
		assert.deepEqual([read.includes(other), read.length], [true, readings]);
	});
}

test('a BMC that has failed, or is slow, is read in each run until it is mended', async () => {
	const { run, bmcs, faults, last } = await openCloud();
	bmcs.refusing.add('n000');
	bmcs.slow.add('n020');
	while (!(await run()).includes('n020'));
	for (let i = 0; i < 3; i++) {
		await run();
		assert.deepEqual(Object.keys(faults()), ['n000']);
		assert.match(last.text, /bmc-slow/);
	}
	bmcs.refusing.clear();
	await run();
	assert.deepEqual(faults(), {});
});

test('BMCs without a verified identity take turns, too', async () => {
	const { run } = await openCloud({ hasIdentities: false });
	assert.equal((await run()).length, 25);
});
