/** On the simulator: the step of an alert goes all the way, and each alert gets its end (I19). */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { maintenance } from '#cli/operate/overrides/maintenance.ts';
import { pause } from '#cli/operate/overrides/pause.ts';
import { recover } from '#cli/operate/recover.ts';
import { returnHost } from '#cli/operate/return/command.ts';
import { play } from '#test/simulated/search/play.ts';
import type { Setup, Step } from '#test/simulated/search/story.ts';
import { startCloud } from './operated-cloud.ts';

/** Plays a story in which nobody obeys the alerts, and returns the lines of its events. */
async function eventsOf(setup: Partial<Setup>, steps: readonly Step[]): Promise<string> {
	const { log, violations } = await play({
		seed: 1,
		setup: { hosts: 6, controllers: 3, fencing: 'none', features: [], ...setup },
		steps,
	});
	assert.deepEqual(violations, []);
	return log
		.flatMap((line) => /^[ \d.]+((?:critical|warning|info) .*)/.exec(line)?.[1] ?? [])
		.join('\n');
}

test('the alert about a hung host without its BMC goes on to recover --is-off', async () => {
	const events = await eventsOf({ fencing: 'power-off' }, [
		{ id: 'a', do: 'bmc-silent', on: ['n01'], at: ['start', 60] },
		{ id: 'b', do: 'crash', on: ['n01'], at: ['start', 120] },
	]);
	assert.match(events, /unplug n01\. Only once .* run: hostmonitor recover n01 --is-off/);
});

test('the alert about the second of two dead hosts names the first, and leads to its own recovery', async () => {
	const { cloud, run, until, pages, copies } = await startCloud({ fencing: 'none', hostCount: 9 });
	cloud.nova.fullHosts = new Set(['n01']);
	cloud.machine('n02').fail('off', 20);
	cloud.machine('n01').fail('off', 110);
	await until(() => pages().length > 0);
	const text = pages()[0]?.text ?? '';
	assert.match(text, /Consul also lost n02 at \S+\. This hold ends 5 min after they are back\./);
	assert.match(text, /Only once it is off.* run: hostmonitor recover n01 --reason/);
	assert.ok((await run(recover, 'n01 --reason seen --yes')).ok);
	await until(() => copies().every((count) => count === 1));
});

test('return says to keep a host off while its VMs are being moved', async () => {
	const { cloud, run, until } = await startCloud();
	cloud.machine('n01').fail('hung', 20);
	await until(() => cloud.masakari.rows[0]?.status === 'running');
	const { ok, text } = await run(returnHost, 'n01');
	assert.equal(ok, false);
	assert.match(text, /Its evacuation has not ended\. Keep n01 off/);
});

test('a hold that needs only patience is not critical', async () => {
	const events = await eventsOf({}, [
		{
			id: 'a',
			do: 'core-switch-down',
			on: ['n06'],
			at: ['start', 120],
			until: ['a', 240],
			seconds: 50,
		},
	]);
	assert.doesNotMatch(events, /^critical host-waits/m);
});

test('the slow evacuation of hosts that have alerted together causes no second alert', async () => {
	const features = ['slow-evacuations', 'several-vms'] as const;
	const events = await eventsOf({ hosts: 8, fencing: 'power-off', features }, [
		{ id: 'a', do: 'power-loss', on: ['n02', 'n08'], at: ['start', 240], until: ['a', 900] },
	]);
	assert.deepEqual(events.match(/^critical \S+/gm), ['critical host-waits']);
});

test('an evacuated host that is only enabled in Nova causes a warning', async () => {
	const events = await eventsOf({}, [
		{ id: 'a', do: 'power-loss', on: ['n01'], at: ['start', 120], until: ['a', 400] },
		{ id: 'b', do: 'enable-in-nova', on: ['n01'], at: ['start', 900] },
		// This only keeps the story going.
		{ id: 'c', do: 'power-on', on: ['n03'], at: ['b', 500] },
	]);
	assert.match(events, /^warning controller-fails .out-of-service.* run: hostmonitor return n01$/m);
});

for (const [what, hosts, command, args] of [
	['a host', ['n02'], maintenance, 'n02 --reason repair'],
	['a host', ['n02'], pause, '--reason repair'],
	['a group', ['n02', 'n03'], maintenance, 'n02 n03 --reason repair'],
] as const) {
	const order = command === pause ? 'pause' : 'maintenance';
	test(`the warning about ${what} that is repaired in a ${order} gets one all-clear`, async () => {
		const { cloud, run, until, wait, events } = await startCloud({ hostCount: 9 });
		for (const host of hosts) cloud.networks.cut(host, 20, 1800, ['tenant']);
		await until(() => events.length > 0);
		assert.ok((await run(command, args)).ok);
		await wait(2700 - cloud.time.seconds);
		assert.deepEqual(
			events.map(({ kind }) => kind),
			['host-waits', 'host-back'],
		);
	});
}
