/** The page that the built command writes, in Chromium, by clicks and keys. */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, type TestContext, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { execa } from 'execa';
import type { Browser, BrowserContextOptions, Page } from 'playwright-core';
import { openBrowser } from '../harness/page/browser.ts';
import { inRacks, writeInvented } from '../harness/page/invented-cloud.ts';

const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-page-'));
const markup = '</script></noscript><h1>$&<!--';
let browser: Browser;

async function write(name: string, ...argv: string[]): Promise<void> {
	const command = join(import.meta.dirname, '../../dist/scripts/hostmonitor.js');
	await execa(command, ['rehearse', ...argv, '--html', join(dir, `${name}.html`)]);
}

before(async () => {
	await write('whole', ...writeInvented(dir));
	const small = writeInvented(dir, { hosts: inRacks(3, 3), snapshot: { left: { [markup]: '' } } });
	await write('changed', ...small, '--failure', 'switch-restart', '--set', 'storm.at_once=5');
	browser = await openBrowser();
});
after(async () => {
	await browser?.close();
	rmSync(dir, { recursive: true });
});

/** Opens a page. The test fails if the page throws, complains, or loads anything. */
async function open(
	t: TestContext,
	name: string,
	hash = '',
	options: BrowserContextOptions = {},
): Promise<Page> {
	const page = await browser.newPage({ viewport: { width: 1400, height: 1000 }, ...options });
	const url = pathToFileURL(join(dir, `${name}.html`)).href;
	const wrong: unknown[] = [];
	page.setDefaultTimeout(120_000);
	page.on('pageerror', (error) => wrong.push(error));
	page.on('console', (message) => message.type() === 'error' && wrong.push(message.text()));
	page.on('request', (request) => request.url().startsWith(url) || wrong.push(request.url()));
	t.after(async () => {
		await page.close();
		assert.deepEqual(wrong, []);
	});
	await page.goto(url + hash);
	return page;
}

// biome-ignore lint/performance/useDomNodeTextContent: only what is shown counts
const seen = (page: Page, selector: string) => page.innerText(selector);
const hosts = (page: Page, state: string) => page.getByRole('img', { name: `: ${state}` }).count();
const choice = (page: Page, name: string) =>
	page.getByRole('navigation').getByRole('button', { name });

test('the page of 40 hosts has less than 1 MB', () => {
	assert.ok(statSync(join(dir, 'whole.html')).size < 1e6);
});

test('a click shows how a failure ends, and dragging shows how it began and how it is repaired', async (t) => {
	const page = await open(t, 'whole');
	await choice(page, 'switch is dead').click();
	assert.deepEqual([await hosts(page, 'held'), await hosts(page, 'reported')], [10, 1]);
	assert.match(await seen(page, '#check'), /\[held-by-together\]/);
	await page.getByRole('slider').hover();
	await page.mouse.down();
	await page.mouse.move(0, 500);
	assert.deepEqual([await hosts(page, 'cut off'), await hosts(page, 'reported')], [10, 0]);
	await page.mouse.move(1399, 500);
	await page.mouse.up();
	assert.deepEqual([await hosts(page, 'held'), await hosts(page, 'reported')], [0, 1]);
});

test('keys alone choose a failure, and go through its events', async (t) => {
	const page = await open(t, 'whole');
	const press = async (...keys: string[]) => {
		for (const key of keys) await page.keyboard.press(key);
	};
	await press('Tab', 'Tab', 'ArrowDown');
	assert.match(await seen(page, '#help'), /recover r1-n1 --is-off/);
	await press('Tab', 'Tab', 'Tab', 'Tab', 'Home', 'ArrowRight');
	assert.equal(await hosts(page, 'taken for dead'), 1);
	await press('End');
	assert.equal(await hosts(page, 'reported'), 1);
});

test('the address names the moment, and Play goes on from there to the end', async (t) => {
	const page = await open(t, 'whole', '#link@3');
	assert.equal(await seen(page, '#clock'), '3 s');
	await page.clock.install();
	await page.click('#play');
	await page.clock.runFor(30_000);
	await page.reload();
	assert.equal(await hosts(page, 'reported'), 1);
});

for (const [width, colorScheme] of [
	[360, 'dark'],
	[800, 'light'],
	[1400, 'dark'],
] as const) {
	test(`${width} pixels, ${colorScheme}: a tap brings the failure into sight, and nothing is too wide`, async (t) => {
		const page = await open(t, 'whole', '', {
			viewport: { width, height: 700 },
			colorScheme,
			hasTouch: true,
		});
		await choice(page, 'a rack loses its power').tap();
		const { y } = (await page.locator('#name').boundingBox()) ?? assert.fail();
		assert.ok(y > -1 && y < 350, `${y}`);
		assert.equal(await page.evaluate('document.documentElement.scrollWidth'), width);
	});
}

test('both settings of --set can be looked at', async (t) => {
	const page = await open(t, 'changed');
	assert.equal(await hosts(page, 'reported'), 0);
	await page.getByRole('button', { name: 'storm.at_once=5' }).click();
	assert.equal(await hosts(page, 'reported'), 2);
});

for (const javaScriptEnabled of [true, false]) {
	test(`a name with markup stays text, ${javaScriptEnabled ? 'on the page' : 'and without scripts the card is shown'}`, async (t) => {
		const page = await open(t, 'changed', '', { javaScriptEnabled });
		assert.ok((await seen(page, 'body')).includes(markup));
	});
}
