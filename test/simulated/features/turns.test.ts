/** Unless only one of Masakari's engines retries, no host is reported while another notification is unfinished (I2). */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { recover } from '#cli/operate/recover.ts';
import { status } from '#cli/operate/status/command.ts';
import { isUnfinished } from '#cli/simulator/virtual-masakari.ts';
import { startCloud } from './operated-cloud.ts';

async function startWith(otherSettings = {}, hostCount = 6) {
	const story = await startCloud({
		hostCount,
		otherSettings: { fencing: undefined, masakari: { cloud: 'monitor' }, ...otherSettings },
	});
	const { cloud } = story;
	const { masakari } = cloud;
	/** The hosts that were reported while another notification was unfinished. */
	const overlaps: string[] = [];
	const { onAccepted } = masakari;
	masakari.onAccepted = (row) => {
		const others = masakari.stoppedNotifications.filter((other) => other !== row);
		if (row.event === 'STOPPED' && others.some(isUnfinished)) overlaps.push(row.host);
		onAccepted(row);
	};
	await story.wait(100);
	const losePower = (...hosts: string[]) => {
		for (const host of hosts) cloud.machine(host).enter('off');
	};
	const untilEvacuated = (count: number) =>
		story.until(
			() => masakari.stoppedNotifications.filter((row) => !isUnfinished(row)).length === count,
		);
	return { ...story, masakari, overlaps, losePower, untilEvacuated };
}

test('hosts that lose their power together are reported in turn', async () => {
	const { cloud, masakari, overlaps, losePower, until, wait, untilEvacuated } = await startWith();
	losePower('n01', 'n02');
	await until(() => masakari.rows.length > 0);
	await wait(30);
	assert.ok(['n01', 'n02'].every((host) => cloud.nova.serviceOf(host).flags.isForcedDown));
	await untilEvacuated(2);
	assert.deepEqual(overlaps, []);
});

test('a host that boots while it waits for its turn is in service again', async () => {
	const { cloud, masakari, losePower, until, wait } = await startWith();
	cloud.engine.waitSeconds = 600;
	losePower('n01', 'n02');
	await until(() => masakari.rows.length > 0);
	await wait(30);
	const waiting = masakari.rows[0]?.host === 'n01' ? 'n02' : 'n01';
	assert.ok(cloud.nova.serviceOf(waiting).flags.isForcedDown);
	cloud.machine(waiting).enter('booting');
	await until(() => cloud.nova.isSchedulable(waiting));
	assert.equal(masakari.stoppedNotifications.length, 1);
});

for (const [what, settings] of [
	['one engine that retries', { masakari: { cloud: 'monitor', retrying_engines: 1 } }],
	['no engine that retries', { masakari: { cloud: 'monitor', retrying_engines: 0 } }],
	['fencing.mode: none', { fencing: { mode: 'none' }, storm: { at_once: 2 } }],
] as const) {
	test(`with ${what}, no notification waits for another`, async () => {
		const { overlaps, losePower, untilEvacuated } = await startWith(settings);
		losePower('n01', 'n02');
		await untilEvacuated(2);
		assert.equal(overlaps.length, 1);
	});
}

test('a rack is fenced at once, and reported in turn', async () => {
	const settings = { fencing: { mode: 'power-off' }, storm: { recover_after: '5m' } };
	const { cloud, masakari, overlaps, until, untilEvacuated } = await startWith(settings, 12);
	const rack = ['n01', 'n02', 'n03', 'n04'];
	for (const host of rack) cloud.networks.cut(host, cloud.time.seconds, Infinity);
	await until(() => masakari.rows.length > 0);
	assert.deepEqual([...cloud.power.poweredOff].sort(), rack);
	await untilEvacuated(4);
	assert.deepEqual(overlaps, []);
});

test('recover does not let hosts overtake each other', async () => {
	const { cloud, overlaps, losePower, run, wait, untilEvacuated } = await startWith();
	cloud.power.hasEntry = () => false;
	losePower('n01', 'n02');
	await wait(120);
	const { text } = await run(recover, 'n01 n02 --is-off --reason dead');
	assert.match(text, /one host at a time/);
	await untilEvacuated(2);
	assert.deepEqual(overlaps, []);
});

test('a notification that a restart of the engine has left running holds no host for a day', async () => {
	const { cloud, masakari, losePower, until, wait } = await startWith();
	losePower('n01');
	await until(() => masakari.rows[0]?.status === 'running');
	cloud.engine.restart();
	losePower('n02');
	await wait(300);
	assert.equal(masakari.rows.length, 1, 'so far, the engine may only be slow');
	await until(() => cloud.nova.vmsOn('n02').length === 0);
	assert.equal(masakari.rows[0]?.status, 'running');
});

/** No engine takes up the notification of n01. Then n02 fails. */
async function afterUntouchedNotification() {
	const story = await startWith();
	story.cloud.engine.isAway = true;
	story.losePower('n01');
	await story.until(() => story.masakari.rows.length > 0);
	await story.wait(400);
	story.losePower('n02');
	return story;
}

test('a notification that never ends causes a page for the waiting host, whose step ends the hold', async () => {
	const { cloud, masakari, wait, until, pages } = await afterUntouchedNotification();
	await wait(900);
	const [page, ...further] = pages().filter(({ host }) => host === 'n02');
	assert.deepEqual([masakari.rows.length, further], [1, []]);
	assert.match(page?.text ?? '', /has finished with n01.*set masakari\.retrying_engines to 1/);
	for (const one of cloud.controllers) one.settings = { ...one.settings, retryingEngines: 1 };
	await until(() => masakari.rows.length === 2);
});

test('an empty list of notifications ends no wait', async () => {
	const { masakari, wait } = await afterUntouchedNotification();
	const facts = masakari.facts.bind(masakari);
	masakari.facts = (now) => ({ ...facts(now), rows: [] });
	masakari.status = () => null;
	await wait(400);
	assert.equal(masakari.rows.length, 1);
});

test('status calls no host protected while a stalled notification would hold it, and only n01 has events', async () => {
	const { cloud, masakari, losePower, until, wait, run, events } = await startWith();
	cloud.engine.isAway = true;
	losePower('n01');
	await until(() => masakari.rows.length > 0);
	await wait(900);
	const { text } = await run(status);
	assert.match(text, /0 of 6 hosts are protected.*held-by-masakari.*finished\s+with\s+n01/s);
	assert.deepEqual([...new Set(events.map(({ host }) => host))], ['n01']);
	for (const one of cloud.controllers) one.settings = { ...one.settings, retryingEngines: 1 };
	await wait(60);
	assert.match((await run(status)).text, /5 of 6 hosts are protected/);
});

test('the other hosts stay protected during an ordinary evacuation', async () => {
	const { masakari, losePower, until, wait, run } = await startWith();
	losePower('n01');
	await until(() => masakari.rows.length > 0);
	while (masakari.rows.some(isUnfinished)) {
		assert.match((await run(status)).text, /5 of 6 hosts are protected/);
		await wait(20);
	}
});
