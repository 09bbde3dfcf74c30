/** Tests the page of `hostmonitor status --html` in Chromium, on simulated clouds. */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, type TestContext, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import type { Browser, BrowserContextOptions, Page } from 'playwright-core';
import { status as statusCommand } from '#cli/operate/status/command.ts';
import { pageCloudOf } from '#cli/operate/status/page/cloud.ts';
import type { StatusPage } from '#cli/operate/status/page/content.ts';
import { statusPageOf } from '#cli/operate/status/page/html.ts';
import { vms as vmsCommand } from '#cli/operate/vms/list-command.ts';
import { startCloud } from '#test/simulated/features/operated-cloud.ts';
import { planAfter, withSameHealth } from '#test/support/memory/world.ts';
import {
	openBrowser,
	openCheckedPage,
	stopClock,
	visibleText,
} from '#test/support/page/browser.ts';
import { hostsInRacks } from '#test/support/page/invented-cloud.ts';
import {
	dataOf,
	failSwitch,
	healthyCloud,
	placeVms,
	statusAt,
} from '#test/support/page/simulated-status.ts';

const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-page-'));
const file = join(dir, 'status.html');
const markup = '</script></noscript><img src=x>$&<!--';
const hourMs = 3_600_000;
/** Serves the file, or a proxy's own page. It outlasts each page, whose requests must not fail. */
const server = createServer((_, response) => {
	response.setHeader('content-type', 'text/html');
	response.end(isServerBehindLogin ? 'Sign in' : readFileSync(file));
});
const serverUrl = () => `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
let isServerBehindLogin = false;
let browser: Browser;
let healthy: StatusPage;
let failedSwitch: StatusPage;
let failedEvacuation: StatusPage;
let large: StatusPage;

/** Returns 1,000 hosts, of which the rack r3 has lost its storage network. */
function largeStatus(): StatusPage {
	const all = hostsInRacks(25, 40);
	const hosts = {
		...withSameHealth(all, 'up/up/up'),
		...withSameHealth(all.slice(80, 120), 'up/up/down'),
	};
	const plan = planAfter(60, { hosts });
	const cloud = pageCloudOf({ plan, extraFindings: [], kvPrefix: 'hostmonitor', capacity: [] });
	return { release: '', writtenAt: plan.world.now, refreshSeconds: null, error: null, cloud };
}

before(async () => {
	const cloud = healthyCloud();
	placeVms(cloud, 'r2-n7', ['db', markup]);
	healthy = await statusAt(cloud, 30);
	failSwitch(cloud, 60);
	failedSwitch = await statusAt(cloud, 240);
	// No host takes a VM.
	cloud.nova.isSchedulable = () => false;
	cloud.machine('r2-n7').fail('hung', 400);
	failedEvacuation = await statusAt(cloud, 800);
	large = largeStatus();
	await once(server.listen(0, '127.0.0.1'), 'listening');
	browser = await openBrowser();
});
after(async () => {
	await browser?.close();
	server.close();
	rmSync(dir, { recursive: true });
});

/** Writes the file as `--watch` does, and returns its time. */
function write(status: StatusPage, changes: Partial<StatusPage> = {}): number {
	const { release: _, ...content } = { ...status, refreshSeconds: 10, ...changes };
	writeFileSync(file, statusPageOf(content));
	return content.writtenAt;
}

type OpenOptions = BrowserContextOptions & { readonly hash?: string };

/** Opens the file of a status, at the moment when it was written. */
const open = (t: TestContext, status: StatusPage, { hash = '', ...options }: OpenOptions = {}) =>
	openCheckedPage(t, browser, pathToFileURL(file).href + hash, { now: write(status), ...options });

const tiles = (page: Page, name: string) => page.locator('#racks').getByRole('link', { name });
const untilShown = (page: Page, selector: string, hasText: string | RegExp) =>
	page.locator(selector, { hasText }).waitFor();
const alarmOf = (page: Page) => visibleText(page, '#alarm');
const focusedId = (page: Page) => page.evaluate('document.activeElement.id');

test('a healthy cloud shows every host as protected, and no finding', async (t) => {
	const page = await open(t, healthy);
	assert.equal(await page.title(), 'OK: 40 of 40 hosts are protected. · hostmonitor');
	const state = ': protected; management up, tenant up, storage up; power on';
	assert.equal(await tiles(page, state).count(), 40);
	assert.match(await visibleText(page, 'header'), /0\s+VMs down/);
	assert.equal(await page.getByRole('article').count(), 0);
	assert.equal(await alarmOf(page), '');
});

test('a failed switch is one finding, and a click on a host shows what holds it', async (t) => {
	const page = await open(t, failedSwitch);
	assert.equal(
		await tiles(page, ': held, not evacuated; management up, tenant up, storage down').count(),
		10,
	);
	assert.match(await visibleText(page, '#problems'), /CRITICAL\s+held-by-together.*Next: \w/s);
	assert.equal(await page.getByRole('article').count(), 1);
	assert.match(await visibleText(page, '#problems .next code'), /^hostmonitor recover .*"TEXT"$/);
	await tiles(page, 'r1-n3').click();
	await untilShown(page, '.timeline', /failed, and not reported/);
	await untilShown(page, '#host', /^r1-n3.*together: Consul lost it at about the same time/);
});

test('a failed evacuation has a card, its VMs and its timeline', async (t) => {
	const page = await open(t, failedEvacuation);
	await untilShown(page, '#problems article', /CRITICAL\s*recovery-failed/);
	await page.click('#all-vms');
	await untilShown(page, '#vms tbody tr', /^db\s*r2-n7.*ERROR/s);
	await tiles(
		page,
		'r2-n7: needs an operator; management down, tenant down, storage down; power off',
	).click();
	await untilShown(page, '.timeline', /power-off requested.*notification accepted.*status: failed/);
});

test("during a rack's failed evacuation, the page's figures equal those of status and vms", async (t) => {
	const otherSettings = { storm: { at_once: 4, per_hour: 10 } };
	const { cloud, run, wait } = await startCloud({ hostCount: 12, otherSettings });
	const rack = ['n01', 'n02', 'n03', 'n04'];
	for (const host of rack) {
		while (cloud.nova.vmsOn(host).length < 3) cloud.nova.addVm(host);
		cloud.machine(host).fail('off', 20);
	}
	for (const [i, vm] of cloud.nova.vmsOn('n01').slice(0, 2).entries())
		Object.assign(vm, { name: 'db', project: `project-${i}` });
	cloud.nova.isSchedulable = () => false;
	await wait(1400);
	const [headline = ''] = (await run(statusCommand)).text.split('\n');
	const listed = (await run(vmsCommand)).text;
	const page = await open(t, dataOf((await run(statusCommand, '--html -')).text));
	assert.equal(headline, '12 VMs are down. 8 of 12 hosts are protected.');
	assert.match(listed, /^12 VMs are down\./);
	assert.equal(await visibleText(page, '#headline'), headline);
	assert.match(await visibleText(page, '#tally'), /^12\s+VMs down/);
	assert.match(await visibleText(page, '#problems article'), /12 VMs are down.*No valid host/s);
	await page.click('#all-vms');
	const names = await page.locator('#vms tbody b').allInnerTexts();
	assert.deepEqual(names.toSorted(), listed.match(/^(db \(\S+\)|vm\d+)/gm)?.toSorted());
	assert.match(await visibleText(page, '#vms'), /db \(\S+\)\s+project project-0/);
});

test('VMs that Nova has yet to confirm are neither "OK" nor "down"', async (t) => {
	const { cloud, run, wait } = await startCloud({ features: ['long-grace'], fencing: 'none' });
	cloud.machine('n01').fail('off', 20, 70);
	await wait(105);
	const page = await open(t, dataOf((await run(statusCommand, '--html -')).text));
	assert.match((await run(vmsCommand)).text, /^2 VMs may be down\./);
	assert.match(await page.title(), /^UNCONFIRMED: 2 VMs may be down\./);
	assert.match(await visibleText(page, '#tally'), /^2\s+VMs may be down/);
});

test('a short name opens its host, and the search finds a controller', async (t) => {
	const cloud = healthy.cloud ?? assert.fail();
	const racks = cloud.racks.map(({ name, hosts }) => ({
		name,
		hosts: hosts.map((host) => ({ ...host, id: `${host.id}.example.org` })),
	}));
	const page = await open(t, { ...healthy, cloud: { ...cloud, racks } }, { hash: '#host=R2-n3' });
	await untilShown(page, '#host', /^r2-n3\W.*Protected/);
	await page.fill('#search', 'ctl2');
	assert.doesNotMatch(await visibleText(page, '#racks'), /Nothing matches|ctl1/);
	await page.keyboard.press('Enter');
	await untilShown(page, '#host', /^ctl2.*This is a controller/);
});

test('a full name finds a host that has a short one, and the next search replaces it', async (t) => {
	const page = await open(t, healthy);
	for (const host of ['r2-n3', 'r4-n1']) {
		await page.keyboard.type(`/${host}.example.org\n`);
		await untilShown(page, '#host-name:focus', host);
	}
});

test("a host's panel says so if the page lacks older records, and names the command that has them", async (t) => {
	const cloud = healthyCloud();
	cloud.scheduler.publishesReports = true;
	// Each of these 42 outages has a record, and the page reads only 40.
	for (const host of cloud.hosts.slice(0, 14))
		for (const at of [60, 400, 740]) cloud.networks.cut(host, at, at + 100, ['storage']);
	const status = await statusAt(cloud, 1000);
	assert.deepEqual(
		[status.cloud?.lacksOutages, failedEvacuation.cloud?.lacksOutages],
		[true, false],
	);
	const page = await open(t, status, { hash: '#host=r1-n1' });
	await untilShown(page, '#host', /an outage may be missing.*run: hostmonitor history r1-n1/);
	await untilShown(page, '#outages', /an outage may be missing/);
});

test('a page that is opened as a file outlasts the absence of that file', async (t) => {
	const writtenAt = write(healthy);
	const page = await browser.newPage();
	t.after(() => page.close());
	await stopClock(page, writtenAt);
	await page.goto(pathToFileURL(file).href);
	renameSync(file, `${file}.away`);
	await Promise.all([page.waitForEvent('requestfailed'), page.clock.fastForward(60_000)]);
	assert.match(await alarmOf(page), /^STALE/);
	write(failedSwitch, { writtenAt: writtenAt + 70_000 });
	await page.clock.fastForward(10_000);
	await untilShown(page, '#problems', 'held-by-together');
});

test('the search finds a VM by its whole name, and filters the table of VMs', async (t) => {
	const cloud = failedEvacuation.cloud ?? assert.fail();
	const fullName = 'customer-billing-postgres-replica-eu-west-2';
	const downVms = cloud.downVms.map((vm) => (vm.name === 'db' ? { ...vm, fullName } : vm));
	const page = await open(t, { ...failedEvacuation, cloud: { ...cloud, downVms } });
	await page.fill('#search', fullName);
	assert.match(await visibleText(page, '#racks'), /r2-n7/);
	assert.equal(await page.locator('#vms b').count(), 1);
});

test('a selected command outlasts the reload of a page that is opened as a file', async (t) => {
	const page = await open(t, failedSwitch);
	await page.locator('#problems code').first().selectText();
	const selected = await page.evaluate('String(getSelection())');
	await Promise.all([page.waitForEvent('load'), page.clock.fastForward(10_000)]);
	assert.match(`${selected}`, /^hostmonitor /);
	assert.equal(await page.evaluate('String(getSelection())'), selected);
});

test("a command that is selected in a host's panel outlasts a refresh from a web server", async (t) => {
	const now = write(failedSwitch);
	const page = await openCheckedPage(t, browser, `${serverUrl()}#host=r1-n3`, { now });
	await page.locator('#host code').last().selectText();
	const selected = await page.evaluate('String(getSelection())');
	write(failedEvacuation, { writtenAt: now + 10_000 });
	await page.clock.fastForward(10_000);
	await untilShown(page, '#problems', 'recovery-failed');
	assert.match(`${selected}`, /^hostmonitor /);
	assert.equal(await page.evaluate('String(getSelection())'), selected);
});

test('without colour, a host in trouble still has a symbol and a word', async (t) => {
	const page = await open(t, failedEvacuation, { forcedColors: 'active' });
	assert.match(await visibleText(page, '#tile-r1-n1'), /^r1-n1\s+‖ held\s+●\s+●\s+×\s+on$/);
	assert.match(await visibleText(page, '#tile-r2-n7'), /^r2-n7\s+! needs you\s+×\s+×\s+×\s+off$/);
});

for (const javaScriptEnabled of [true, false]) {
	test(`a VM whose name is HTML is shown as text, ${javaScriptEnabled ? 'with' : 'without'} scripts`, async (t) => {
		write(failedEvacuation, { refreshSeconds: null });
		const page = await openCheckedPage(t, browser, `${pathToFileURL(file)}#host=r2-n7`, {
			javaScriptEnabled,
		});
		assert.ok(
			(await visibleText(page, javaScriptEnabled ? '#host table' : 'body')).includes(markup),
		);
		assert.equal(await page.locator('img').count(), 0);
	});
}

test('the keyboard alone reaches a host, opens it, and returns to it', async (t) => {
	const page = await open(t, healthy);
	for (const key of ['Tab', 'Tab', 'ArrowDown', 'ArrowRight', 'Enter'])
		await page.keyboard.press(key);
	await untilShown(page, '#host-name:focus', 'r2-n2');
	await page.keyboard.press('Escape');
	await page.locator('#host').waitFor({ state: 'hidden' });
	assert.equal(await focusedId(page), 'tile-r2-n2');
});

test('each of 1,000 hosts has a tile, and the search finds one', async (t) => {
	const page = await open(t, large);
	assert.equal(await page.locator('.dense a').count(), 1000);
	assert.equal(await page.locator('.dense a', { hasText: '‖' }).count(), 40);
	await page.keyboard.type('/r17-n3');
	assert.equal(await page.locator('#racks a').count(), 11);
	await page.keyboard.press('Enter');
	await untilShown(page, '#host', /^r17-n3\W.*Protected/);
});

test('on a phone nothing overflows, and a tap scrolls to the host', async (t) => {
	const viewport = { width: 360, height: 700 };
	const page = await open(t, failedEvacuation, { viewport, hasTouch: true });
	await page.locator('#tile-r2-n7').tap();
	const { y } = (await page.locator('#host-name:focus').boundingBox()) ?? assert.fail();
	assert.ok(y > 0 && y < viewport.height / 2, `${y}`);
	assert.equal(await page.evaluate('document.documentElement.scrollWidth'), viewport.width);
});

test('a link to a host opens the page at that host', async (t) => {
	const viewport = { width: 1400, height: 400 };
	const page = await open(t, healthy, { hash: '#host=r4-n1', viewport });
	const { y } =
		(await page.locator('#host-name', { hasText: 'r4-n1' }).boundingBox()) ?? assert.fail();
	assert.ok(y > 0 && y < viewport.height, `${y}`);
});

for (const source of ['a file', 'a web server']) {
	test(`from ${source}, the page follows its file, and keeps the selection, the scroll position and the focus`, async (t) => {
		const url = source === 'a file' ? pathToFileURL(file).href : serverUrl();
		const options = { now: write(failedSwitch), viewport: { width: 1400, height: 500 } };
		const page = await openCheckedPage(t, browser, `${url}#host=r1-n3`, options);
		await page.click('#all-vms');
		// The second headline has one line more, for which the browser would otherwise scroll on.
		await page.evaluate('document.body.style.overflowAnchor = "none"; scrollTo(0, 123)');
		write(failedEvacuation, { writtenAt: options.now + 10_000 });
		await page.clock.fastForward(10_000);
		await untilShown(page, '#problems', 'recovery-failed');
		assert.equal(await visibleText(page, '#host-name'), 'r1-n3');
		assert.equal(await page.locator('#vms tbody tr').count(), 12);
		assert.deepEqual([await page.evaluate('scrollY'), await focusedId(page)], [123, 'all-vms']);
	});
}

for (const [what, refreshSeconds] of [
	['live page', 10],
	['snapshot', null],
] as const) {
	test(`an old ${what} says its age at the top of the screen, and in its title`, async (t) => {
		const now = write(failedEvacuation, { refreshSeconds }) + 3 * hourMs;
		const page = await openCheckedPage(t, browser, pathToFileURL(file).href, {
			now,
			viewport: { width: 1400, height: 500 },
		});
		await page.evaluate('scrollTo(0, 300)');
		const title = refreshSeconds === null ? 'Snapshot' : 'STALE';
		assert.match(await alarmOf(page), new RegExp(`^${title}\\s.* 3 h\\b`, 's'));
		assert.equal((await page.getByRole('alert').boundingBox())?.y, 0);
		assert.ok((await page.title()).startsWith(title));
	});
}

for (const [clock, offsetMs, firstAlarm] of [
	['is right', 0, /^$/],
	['is an hour ahead', hourMs, /^STALE/],
	['is an hour behind', -hourMs, /^AGE UNKNOWN/],
] as const) {
	test(`if the browser's clock ${clock}, the page is fresh once its file changes, and stale a minute after its last change`, async (t) => {
		const writtenAt = write(healthy);
		isServerBehindLogin = false;
		const page = await openCheckedPage(t, browser, serverUrl(), { now: writtenAt + offsetMs });
		assert.match(await alarmOf(page), firstAlarm);
		write(failedSwitch, { writtenAt: writtenAt + 10_000 });
		await page.clock.fastForward(10_000);
		await untilShown(page, '#problems', 'held-by-together');
		isServerBehindLogin = true;
		await page.clock.fastForward(40_000);
		assert.equal(await alarmOf(page), '');
		await page.clock.fastForward(20_000);
		assert.match(await alarmOf(page), /^STALE/);
	});
}

test('if Consul cannot be read, the error stands above the last known state, or alone', async (t) => {
	const page = await open(t, { ...failedSwitch, error: 'no leader' });
	assert.match(await alarmOf(page), /^NO DATA\s+no leader\s+Below is the cloud as it was at/);
	assert.equal(await tiles(page, ': held').count(), 10);
	write(failedSwitch, { error: 'no leader', cloud: null });
	await page.reload();
	assert.match(await visibleText(page, 'body'), /^NO DATA\s+no leader\s*$/);
});
