/**
 * On the simulator: a file that says nothing of fencing or disks. Masakari is notified only if the old
 * VMs cannot write and no disk is lost, and no other host is called protected.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { explain } from '#cli/operate/explain.ts';
import { metrics } from '#cli/operate/metrics-command.ts';
import { recover } from '#cli/operate/recover.ts';
import { status } from '#cli/operate/status/command.ts';
import type { Cloud } from '#cli/simulator/cloud.ts';
import { startCloud } from './operated-cloud.ts';

const unset = { fencing: undefined, vm_disks: undefined };

const withoutBmcs = ({ power }: Cloud) => Object.assign(power, { hasEntry: () => false });
const withSilentBmcs = ({ power }: Cloud) => Object.assign(power, { bmcReading: () => 'nothing' });
const withoutKeystone = ({ power }: Cloud) => Object.assign(power, { hasNova: false });
const withLocalDisk = ({ nova }: Cloud) =>
	Object.assign(nova.vmsOn('n01')[0] ?? assert.fail(), { hasLocalDisk: true });

async function startWith(changes: readonly ((cloud: Cloud) => unknown)[], otherSettings = {}) {
	const story = await startCloud({ otherSettings: { ...unset, ...otherSettings } });
	for (const change of changes) change(story.cloud);
	return story;
}

test('a host whose BMC reports off, and whose disks are volumes, is evacuated without an operator', async () => {
	const { cloud, own, until, pages } = await startWith([]);
	cloud.machine('n01').fail('off', 20);
	await until(() => own.every(({ host, status }) => host !== 'n01' && status === 'ACTIVE'));
	assert.deepEqual([pages(), [...cloud.power.poweredOff]], [[], []]);
});

const failures = {
	hangs: (cloud: Cloud) => cloud.machine('n01').fail('hung', 20),
	'loses its storage': (cloud: Cloud) => cloud.networks.cut('n01', 20, Infinity, ['storage']),
};

/** Runs the `recover` of an alert, and awaits Masakari. For `--is-off`, the hosts and their BMCs first lose their power. */
async function followAlert(
	{ cloud, run, until, wait }: Awaited<ReturnType<typeof startWith>>,
	next: string | undefined,
	hosts = ['n01'],
) {
	const [, args = ''] = /run: hostmonitor recover (.*)/.exec(next ?? '') ?? [];
	if (args.includes('--is-off')) {
		for (const host of hosts) cloud.machine(host).enter('off');
		withSilentBmcs(cloud);
	}
	await wait(30);
	assert.ok((await run(recover, args.replaceAll('"', ''))).ok, next);
	await until(() => cloud.masakari.rows.length === hosts.length);
}

for (const [lacks, changes] of [
	['a BMC that reports on', []],
	['no BMC', [withoutBmcs]],
	['a local disk', [withLocalDisk]],
	['a local disk and no BMC', [withLocalDisk, withoutBmcs]],
	['a local disk and a silent BMC', [withLocalDisk, withSilentBmcs]],
	['neither Keystone nor a BMC', [withoutKeystone, withoutBmcs]],
] as const) {
	for (const [how, fail] of Object.entries(failures)) {
		test(`a host with ${lacks} that ${how} is held, and its one alert has the command that goes on`, async () => {
			const story = await startWith(changes);
			const { cloud, wait, pages } = story;
			const pagesOfHost = () => pages().filter(({ host }) => host === 'n01');
			fail(cloud);
			await wait(280);
			assert.deepEqual([cloud.masakari.rows, [...cloud.power.poweredOff]], [[], []]);
			const [page, ...others] = pagesOfHost();
			await followAlert(story, page?.parts?.next);
			assert.deepEqual(others, []);
		});
	}
}

test('the command in the alert about a host that Consul has lost goes on', async () => {
	const story = await startWith([withoutBmcs]);
	const page = () => story.pages().find(({ code }) => code === 'host-lost');
	await story.wait(20);
	story.cloud.machine('n01').enter('off');
	story.cloud.networks.removeHost('n01');
	await story.until(() => page() !== undefined);
	await followAlert(story, page()?.parts?.next);
});

test('the command in the alert about hosts that hang together goes on', async () => {
	const [story, hosts] = [await startWith([]), ['n01', 'n02']];
	for (const host of hosts) story.cloud.machine(host).fail('hung', 20);
	await story.until(() => story.pages().length > 0);
	await followAlert(story, story.pages()[0]?.parts?.next, hosts);
});

test('recover without --is-off says that a host without a BMC still needs it', async () => {
	const { cloud, run, wait } = await startWith([withoutBmcs]);
	failures.hangs(cloud);
	await wait(120);
	assert.match((await run(recover, 'n01 --reason dead')).text, /lists no BMC.*with --is-off/);
});

test('the alert about a host without an entry does not ask for the repair of its BMC', async () => {
	const { cloud, until, pages } = await startWith([withoutBmcs]);
	failures.hangs(cloud);
	await until(() => pages().some(({ host }) => host === 'n01'));
	const { text = '' } = pages().find(({ host }) => host === 'n01') ?? {};
	assert.match(text, /lists no BMC/);
	assert.doesNotMatch(text, /its BMC/);
});

for (const [what, changes, count, code] of [
	['all disks are volumes, and all BMCs listed', [], 4, null],
	['a host has a local disk', [withLocalDisk], 3, 'held-by-disks'],
	['there is no Keystone', [withoutKeystone], 0, 'held-by-disks'],
	['no BMC is listed', [withoutBmcs], 0, 'bmc-unreadable'],
] as const) {
	test(`status, explain and the metrics count ${count} protected hosts if ${what}`, async () => {
		const { run, wait } = await startWith([]).then(async (story) => {
			// The fencing checks have passed before the change, and must not be waited for.
			await story.wait(310);
			for (const change of changes) change(story.cloud);
			return story;
		});
		await wait(1);
		const { protection } = JSON.parse((await run(status, '--json')).text);
		assert.equal(protection.n01?.code ?? null, code);
		assert.match((await run(status)).text, new RegExp(`^${count} of 4 hosts are protected`));
		assert.match(
			(await run(metrics)).text,
			new RegExp(`^hostmonitor_hosts_protected ${count}$`, 'm'),
		);
		for (const args of ['n01', 'n01 --if storage=down']) {
			const { decision } = JSON.parse((await run(explain, `${args} --json`)).text);
			assert.equal(decision.outcome === 'evacuation', code === null, args);
		}
	});
}

test('with both waivers, the matrix alone leads to the notification', async () => {
	const waivers = { fencing: { mode: 'none' }, vm_disks: 'local' };
	const { cloud, until } = await startWith([withLocalDisk, withoutKeystone, withoutBmcs], waivers);
	failures.hangs(cloud);
	await until(() => cloud.masakari.rows.length > 0);
	assert.ok(cloud.time.seconds < 100);
});

test('the fencing mode off powers no rack off, although the file has recover_after', async () => {
	const settings = { fencing: { mode: 'off', block: 'storage' }, storm: { recover_after: '5m' } };
	const { cloud, wait, pages } = await startCloud({ hostCount: 9, otherSettings: settings });
	for (const host of ['n01', 'n02']) cloud.machine(host).fail('hung', 20);
	await wait(1200);
	assert.deepEqual([cloud.masakari.rows, [...cloud.power.poweredOff]], [[], []]);
	assert.deepEqual(
		pages().map(({ code }) => code),
		['held-by-together'],
	);
});
