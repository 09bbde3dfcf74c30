/**
 * Tests the HTML page of the built `hostmonitor rehearse` in Chromium, by mouse, touch and keys.
 */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, type TestContext, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { execa } from 'execa';
import type { Browser, BrowserContextOptions, Page } from 'playwright-core';
import { fromRoot } from '#cli/repository.ts';
import { openBrowser, openCheckedPage, visibleText } from '#test/support/page/browser.ts';
import { hostsInRacks, writeInventedCloud } from '#test/support/page/invented-cloud.ts';

const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-page-'));
const markup = '</script></noscript><h1>$&<!--';
let browser: Browser;

async function writePage(name: string, ...argv: string[]): Promise<void> {
	const command = fromRoot('dist/scripts/hostmonitor.js');
	await execa(command, ['rehearse', ...argv, '--html', join(dir, `${name}.html`)]);
}

before(async () => {
	await writePage('whole', ...writeInventedCloud(dir));
	const small = writeInventedCloud(dir, {
		hosts: hostsInRacks(3, 3),
		snapshot: { left: { [markup]: '' } },
	});
	await writePage('changed', ...small, '--failure', 'switch-restart', '--set', 'storm.at_once=5');
	const large = writeInventedCloud(dir, { hosts: hostsInRacks(5, 10) });
	await writePage('sample', ...large, '--failure', 'network');
	browser = await openBrowser();
});
after(async () => {
	await browser?.close();
	rmSync(dir, { recursive: true });
});

const openPage = (t: TestContext, name: string, hash = '', options: BrowserContextOptions = {}) =>
	openCheckedPage(t, browser, pathToFileURL(join(dir, `${name}.html`)).href + hash, options);

const countHosts = (page: Page, state: string) =>
	page.getByRole('img', { name: `: ${state}` }).count();
const failureButton = (page: Page, name: string) =>
	page.getByRole('navigation').getByRole('button', { name });

test('the page for 40 hosts is smaller than 1 MB', () => {
	assert.ok(statSync(join(dir, 'whole.html')).size < 1e6);
});

test('only its owner can read the page', () => {
	assert.equal(statSync(join(dir, 'whole.html')).mode & 0o777, 0o600);
});

test('the map of a sample has only the hosts that were simulated', async (t) => {
	const page = await openPage(t, 'sample');
	assert.equal(await page.getByRole('img', { name: /^r\d-n/ }).count(), 40);
});

test('clicking a failure shows its outcome, and the slider shows its start and its repair', async (t) => {
	const page = await openPage(t, 'whole');
	await failureButton(page, 'switch is down').click();
	assert.deepEqual([await countHosts(page, 'held'), await countHosts(page, 'reported')], [10, 1]);
	assert.match(await visibleText(page, '#check'), /\[held-by-together\]/);
	await page.getByRole('slider').hover();
	await page.mouse.down();
	await page.mouse.move(0, 500);
	assert.deepEqual(
		[await countHosts(page, 'network down'), await countHosts(page, 'reported')],
		[10, 0],
	);
	await page.mouse.move(1399, 500);
	await page.mouse.up();
	assert.deepEqual([await countHosts(page, 'held'), await countHosts(page, 'reported')], [0, 1]);
});

test('no result in which VMs stay down has a tick, even if a host was reported', async (t) => {
	const page = await openPage(t, 'whole');
	const results = await failureButton(page, 'stay down').allInnerTexts();
	assert.match(results.join(), /reported/);
	assert.doesNotMatch(results.join(), /✓/);
});

test('the keyboard alone can select a failure and step through its events', async (t) => {
	const page = await openPage(t, 'whole');
	const press = async (...keys: string[]) => {
		for (const key of keys) await page.keyboard.press(key);
	};
	await press('Tab', 'Tab', 'ArrowDown', 'ArrowDown');
	assert.match(await visibleText(page, '#help'), /recover r1-n1 --is-off/);
	await press('Tab', 'Tab', 'Tab', 'Tab', 'Home', 'ArrowRight');
	assert.equal(await countHosts(page, 'failure detected'), 1);
	await press('End');
	assert.equal(await countHosts(page, 'reported'), 1);
});

test('on a fresh page, the arrow keys select a failure', async (t) => {
	const page = await openPage(t, 'whole');
	const first = await visibleText(page, '#name');
	await page.keyboard.press('ArrowDown');
	assert.notEqual(await visibleText(page, '#name'), first);
});

test('the page has the notes of the text', async (t) => {
	const cloud = writeInventedCloud(dir, {
		hosts: hostsInRacks(3, 3),
		settings: { fencing: { mode: 'verify' } },
	});
	await writePage('verify', ...cloud, '--failure', 'crash');
	const page = await openPage(t, 'verify');
	const { notes } = JSON.parse((await page.textContent('#report')) ?? '');
	assert.notDeepEqual(notes, []);
	assert.deepEqual(
		await page.locator('#notes li').allInnerTexts(),
		notes.map(({ text }: { text: string }) => text),
	);
});

test('the URL fragment selects the moment, and Play continues from there to the end', async (t) => {
	const page = await openPage(t, 'whole', '#link@3');
	assert.equal(await visibleText(page, '#clock'), '3 s');
	await page.clock.install();
	await page.click('#play');
	await page.clock.runFor(30_000);
	await page.reload();
	assert.equal(await countHosts(page, 'reported'), 1);
});

for (const [width, colorScheme] of [
	[360, 'dark'],
	[800, 'light'],
	[1400, 'dark'],
] as const) {
	test(`${width} pixels, ${colorScheme}: a tap scrolls the failure into view, and nothing overflows`, async (t) => {
		const page = await openPage(t, 'whole', '', {
			viewport: { width, height: 700 },
			colorScheme,
			hasTouch: true,
		});
		const name = 'a rack loses power';
		await failureButton(page, name).tap();
		// `tap` returns after the touch. The click that follows sets the heading, and scrolls to it.
		const { y } = (await page.locator('#name', { hasText: name }).boundingBox()) ?? assert.fail();
		assert.ok(y > -1 && y < 350, `${y}`);
		assert.equal(await page.evaluate('document.documentElement.scrollWidth'), width);
	});
}

test('with --set, the page can show the results of both settings', async (t) => {
	const page = await openPage(t, 'changed');
	assert.equal(await countHosts(page, 'reported'), 0);
	await page.getByRole('button', { name: 'storm.at_once=5' }).click();
	assert.equal(await countHosts(page, 'reported'), 2);
});

for (const javaScriptEnabled of [true, false]) {
	test(`a name with markup is shown as text, ${javaScriptEnabled ? 'on the page' : 'in the text report that replaces the page without scripts'}`, async (t) => {
		const page = await openPage(t, 'changed', '', { javaScriptEnabled });
		assert.ok((await visibleText(page, 'body')).includes(markup));
	});
}
