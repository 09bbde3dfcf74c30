/** A host that is evacuated behind Ceph's blocklist gets its power-off once it is up on any network (I13). */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { maintenance } from '#cli/operate/overrides/maintenance.ts';
import { returnHost } from '#cli/operate/return/command.ts';
import { status } from '#cli/operate/status/command.ts';
import { startCloud } from './operated-cloud.ts';

type Story = Awaited<ReturnType<typeof startCloud>>;

/** The first run of the fencing check has shown Ceph's clients by then. */
const [failsAt, backAt] = [320, 920];

/** n01 fails together with its BMC, which answers again at `bmcBackAt`. Returns once its VMs have moved. */
async function afterBlock(fail: (story: Story) => unknown, bmcBackAt = backAt) {
	const story = await startCloud({ features: ['block'] });
	const { cloud, own, until } = story;
	const isSilent = () => cloud.time.seconds >= failsAt && cloud.time.seconds < bmcBackAt;
	cloud.power.bmcReading = (host) => (host === 'n01' && isSilent() ? 'nothing' : 'on');
	fail(story);
	await until(() => own.every(({ host }) => host !== 'n01'));
	assert.ok(cloud.ceph.isBlocked('n01'));
	return story;
}

const cutOff =
	(until: number) =>
	({ cloud }: Story) =>
		cloud.networks.cut('n01', failsAt, until);

test('a blocked host that comes back with its duplicate VMs is powered off, once, and can be returned', async () => {
	const { cloud, run, until, wait, copies, events, pages } = await afterBlock(cutOff(backAt));
	assert.deepEqual(copies(), [2, 2]);
	await until(() => copies().join() === '1,1');
	assert.ok(cloud.time.seconds < backAt + 180, `${cloud.time.seconds} s`);
	await wait(300);
	const { text } = await run(status);
	assert.doesNotMatch(text, /CRITICAL/);
	assert.ok(cloud.kv.read('hosts/n01'), 'the power-off belongs to the same outage');
	assert.deepEqual([pages(), events.at(-1)?.level], [[], 'warning']);
	assert.match(events.at(-1)?.text ?? '', /has powered it off.*hostmonitor return n01 --power-on/);
	assert.ok((await run(returnHost, 'n01 --power-on')).ok);
	await wait(1200);
	assert.deepEqual(
		[
			cloud.nova.isSchedulable('n01'),
			cloud.masakari.rows.filter(({ event }) => event === 'STOPPED').length,
		],
		[true, 1],
	);
});

for (const [when, at] of [
	['ten minutes', backAt + 600],
	['three hours', 3 * 3600],
] as const)
	test(`a blocked host keeps its power while it is cut off, and loses it once it is on one network ${when} later`, async () => {
		const { cloud, wait, copies } = await afterBlock(({ cloud }) => {
			cloud.networks.cut('n01', failsAt, Infinity, ['management', 'storage']);
			cloud.networks.cut('n01', failsAt, at, ['tenant']);
		});
		await wait(at - cloud.time.seconds);
		assert.deepEqual(copies(), [2, 2]);
		await wait(80);
		assert.deepEqual(copies(), [1, 1]);
	});

test('a blocked host that is back on all networks is powered off although its nova-compute stays silent', async () => {
	const { cloud, wait, copies } = await afterBlock(cutOff(backAt));
	cloud.nova.isBrokerAway = true;
	await wait(backAt + 100 - cloud.time.seconds);
	assert.deepEqual(copies(), [1, 1]);
});

const reasonsToKeepPower: Readonly<Record<string, (story: Story) => unknown>> = {
	'runs an OSD': ({ cloud }) => cloud.ceph.hostsWithDaemons.add('n01'),
	'is in maintenance': ({ run }) => run(maintenance, 'n01 --reason switch'),
	'may run an OSD, because Ceph does not answer': ({ cloud }) =>
		Object.assign(cloud.ceph, { isAway: true }),
};

for (const [what, prepare] of Object.entries(reasonsToKeepPower))
	test(`a blocked host that ${what} keeps its power, and pages`, async () => {
		const story = await afterBlock(cutOff(backAt));
		await prepare(story);
		await story.wait(2400);
		assert.deepEqual([story.copies(), [...story.cloud.power.poweredOff]], [[2, 2], []]);
		assert.ok(story.pages().some(({ code }) => code === 'host-blocked'));
	});

for (const [what, bootSeconds] of [
	['boots after a power cut', 480],
	['updates its firmware for 40 minutes', 2400],
] as const)
	test(`a blocked host that ${what} keeps its power`, async () => {
		const { cloud, wait } = await afterBlock(({ cloud }) => {
			cloud.machine('n01').bootSeconds = bootSeconds;
			cloud.machine('n01').fail('off', failsAt, backAt);
		});
		await wait(3600);
		assert.deepEqual([cloud.machine('n01').state, [...cloud.power.poweredOff]], ['running', []]);
	});

test('a blocked host that somebody starts for its repair hours later keeps its power', async () => {
	const repairAt = 3 * 3600;
	const { cloud, wait } = await afterBlock(
		({ cloud }) => cloud.machine('n01').fail('hung', failsAt),
		repairAt,
	);
	await wait(repairAt + 1800);
	assert.deepEqual([...cloud.power.poweredOff], []);
});

test('a blocked host that return has power-cycled keeps its power, however late its nova-compute starts', async () => {
	const { cloud, wait, run } = await afterBlock(({ cloud }) =>
		cloud.machine('n01').fail('hung', failsAt),
	);
	await wait(backAt + 120 - cloud.time.seconds);
	const onBoot = cloud.nova.onBoot.bind(cloud.nova);
	cloud.nova.onBoot = (host) => void cloud.time.after(200, () => onBoot(host));
	const { ok, text } = await run(returnHost, 'n01 --power-on --yes');
	assert.ok(ok, text);
});
