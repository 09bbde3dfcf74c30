/** The manual's web site in Chromium, served from a folder below a web server's root. */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { extname, join } from 'node:path';
import { after, test } from 'node:test';
import { findingCodes } from '#checks/messages/findings.ts';
import { runbookAnchorOf } from '#dev/docs/runbook.ts';
import { openBrowser, openCheckedPage } from '#test/support/page/browser.ts';
import { unpackSite } from './site.ts';

const { siteDir, pages } = await unpackSite();

const folder = '/manual/';
const types: Readonly<Record<string, string>> = {
	'.html': 'text/html',
	'.css': 'text/css',
	'.js': 'text/javascript',
	'.svg': 'image/svg+xml',
};
const server = createServer(({ url = '' }, response) => {
	const { pathname } = new URL(url, 'http://localhost');
	const file = join(siteDir, pathname.slice(folder.length) || 'index.html');
	response.setHeader('Content-Type', types[extname(file)] ?? 'application/octet-stream');
	readFile(file).then(
		(content) => response.end(content),
		() => response.writeHead(pathname === '/favicon.ico' ? 204 : 404).end(),
	);
});
await once(server.listen(0, '127.0.0.1'), 'listening');
/** A test fails if its page requests anything that is not below this address. */
const siteUrl = `http://127.0.0.1:${(server.address() as AddressInfo).port}${folder}`;

const browser = await openBrowser();
after(async () => {
	await browser.close();
	server.close();
});

const firstResult = 'ul.search li a >> nth=0';

test('a reader who types a code into the search box reaches its entry in the runbook', async (t) => {
	const page = await openCheckedPage(t, browser, siteUrl);
	await page.getByRole('search').getByLabel('Search').fill('storm-limit');
	await page.keyboard.press('Enter');
	await page.click(firstResult);
	await page.waitForURL(/runbook\.html/);
	assert.match((await page.textContent('section:target > h3')) ?? '', /storm-limit/);
});

test("the first result for each finding's code, also in brackets, is its entry in the runbook", async (t) => {
	const page = await openCheckedPage(t, browser, siteUrl);
	await page.goto(`${siteUrl}search.html`);
	await page.waitForFunction('Search.hasIndex()');
	// Sphinx's own ranking, without the seconds in which the page draws each list. The best result is last.
	const bestResult = (code: string) =>
		page.evaluate<string[]>(`Search._performSearch(...Search._parseQuery('${code}')).at(-1)`);
	for (const code of findingCodes) {
		for (const query of [code, `[${code}]`]) {
			const [name, , anchor] = await bestResult(query);
			assert.equal(`${name}${anchor}`, `runbook#${runbookAnchorOf(code)}`, query);
		}
	}
});

test("the button beside an example copies its command, without the prompt and the command's output", async (t) => {
	const page = await openCheckedPage(t, browser, siteUrl);
	await page.context().grantPermissions(['clipboard-read']);
	await page.goto(`${siteUrl}operations.html`);
	const example = page.locator('.highlight', { hasText: /^\$ hostmonitor status\n/ }).first();
	await example.locator('.copybtn').click();
	assert.equal(await page.evaluate('navigator.clipboard.readText()'), 'hostmonitor status');
});

test("each table fits a laptop's screen", async (t) => {
	const page = await openCheckedPage(t, browser, siteUrl);
	await page.setViewportSize({ width: 1280, height: 720 });
	const tooWide: string[] = [];
	for (const path of pages) {
		await page.goto(siteUrl + path);
		const headers = await page.evaluate<string[]>(`[...document.querySelectorAll('.table-wrapper')]
			.filter((box) => box.scrollWidth > box.clientWidth + 1)
			.map((box) => box.querySelector('th').textContent)`);
		tooWide.push(...headers.map((header) => `${path}: ${header}`));
	}
	assert.deepEqual(tooWide, []);
});

test('the navigation leads from any page to another', async (t) => {
	const page = await openCheckedPage(t, browser, siteUrl);
	for (const name of ['Settings', 'Runbook']) {
		await page.locator('.sidebar-tree').getByRole('link', { name, exact: true }).click();
		await page.getByRole('heading', { level: 1, name }).waitFor();
	}
});

test('each diagram is drawn', async (t) => {
	const page = await openCheckedPage(t, browser, siteUrl);
	const diagrams = pages.flatMap((path) => {
		const found = readFileSync(join(siteDir, path), 'utf8').match(/<pre class="mermaid">/g) ?? [];
		return found.map((_, index) => ({ path, index }));
	});
	assert.ok(diagrams.length > 0);
	for (const { path, index } of diagrams) {
		await page.goto(siteUrl + path);
		// Mermaid also draws a picture for a syntax error, which has the description `error`.
		const drawn = page.locator('.mermaid').nth(index).locator('> svg[aria-roledescription]');
		assert.match((await drawn.getAttribute('aria-roledescription')) ?? '', /flowchart|sequence/);
	}
});
