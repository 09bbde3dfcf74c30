/** The manual's web site in Chromium, served from a folder below a web server's root. */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { extname, join } from 'node:path';
import { after, type TestContext, test } from 'node:test';
import { findingCodes } from '#checks/messages/findings.ts';
import { readRepositoryFile } from '#cli/repository.ts';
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

const phone = { viewport: { width: 390, height: 844 }, hasTouch: true, isMobile: true };
const firstResult = 'ul.search li a >> nth=0';

test('a reader who types a code into the search box reaches its entry in the runbook', async (t) => {
	const page = await openCheckedPage(t, browser, siteUrl);
	await page.getByRole('search').getByLabel('Search').fill('storm-limit');
	await page.keyboard.press('Enter');
	await page.click(firstResult);
	await page.waitForURL(/runbook\.html/);
	assert.match((await page.textContent('section:target > h3')) ?? '', /storm-limit/);
});

/** Returns a function that gives the address of a query's first result, such as `runbook#paused`. */
async function openSearch(t: TestContext): Promise<(query: string) => Promise<string>> {
	const page = await openCheckedPage(t, browser, siteUrl);
	await page.goto(`${siteUrl}search.html`);
	await page.waitForFunction('Search.hasIndex()');
	// The ranking, without the seconds in which the page draws each list. The best result is last.
	return async (query) => {
		const results = `Search._performSearch(...Search._parseQuery(${JSON.stringify(query)}))`;
		const [name, , anchor] = await page.evaluate<string[]>(`${results}.at(-1) ?? []`);
		return `${name}${anchor}`;
	};
}

test("the first result for each finding's code, also in a mail's whole subject, is its entry in the runbook", async (t) => {
	const bestResult = await openSearch(t);
	for (const code of findingCodes) {
		const subject = `Re: [EXTERNAL] CRITICAL: vm_disks holds compute-1: 3 VMs may be down [${code}]`;
		for (const query of [code, `[${code}]`, subject])
			assert.equal(await bestResult(query), `runbook#${runbookAnchorOf(code)}`, query);
	}
});

test('the first result for a name is its definition', async (t) => {
	const bestResult = await openSearch(t);
	for (const [query, definition] of Object.entries({
		vm_disks: 'reference/settings#row-vm-disks',
		mode: 'reference/settings#row-mode',
		per_hour: 'reference/settings#row-storm-per-hour',
		'fencing.mode: power-off': 'reference/settings#row-fencing-mode',
		'status/HOST': 'reference/kv#statushost',
		'maintenance/HOST': 'reference/kv#row-maintenance-host',
		'--is-off': 'reference/commands#recover',
		'hostmonitor return': 'reference/commands#return',
		'[FIRING:1] HostmonitorNobodyWorks prod': 'reference/metrics#row-hostmonitornobodyworks',
		'n1 is back [host-back]': 'events#row-host-back',
	}))
		assert.equal(await bestResult(query), definition, query);
	for (const page of ['settings', 'ansible', 'metrics']) {
		const names = readRepositoryFile(`docs/reference/${page}.md`).match(/(?<=^\| `)\S+(?=` \|)/gm);
		for (const name of names?.filter((text) => /[_.]/.test(text)) ?? assert.fail(page))
			assert.match(await bestResult(name), new RegExp(`^reference/${page}#row-`), name);
	}
});

test("on a phone, a tap copies an example's command, without the prompt and the command's output", async (t) => {
	const page = await openCheckedPage(t, browser, siteUrl, phone);
	await page.context().grantPermissions(['clipboard-read']);
	await page.goto(`${siteUrl}vms.html`);
	const button = page
		.locator('.highlight', { hasText: /^\$ hostmonitor vms\n/ })
		.locator('.copybtn');
	// Playwright calls a transparent button visible.
	const opacity = "getComputedStyle(document.querySelector('.highlight .copybtn')).opacity";
	assert.equal(await page.evaluate(opacity), '1');
	await button.tap();
	assert.equal(await page.evaluate('navigator.clipboard.readText()'), 'hostmonitor vms');
});

test('on a phone, a tap copies a command within a sentence, also one that is a link', async (t) => {
	const page = await openCheckedPage(t, browser, siteUrl, phone);
	await page.context().grantPermissions(['clipboard-read']);
	await page.goto(`${siteUrl}runbook.html`);
	for (const [button, command] of Object.entries({
		'#vms-down blockquote .copybtn': 'hostmonitor restart-vms n1',
		'#held-by-overdue .copybtn': 'hostmonitor recover n1 --reason "TEXT"',
		'#vms-stopped a + .copybtn': 'hostmonitor restart-vms HOST',
	})) {
		await page.locator(button).first().tap();
		assert.equal(await page.evaluate('navigator.clipboard.readText()'), command);
	}
	const withoutButton = await page.evaluate(`[...document.querySelectorAll('blockquote code')]
		.filter((code) => /(run|configure): $/.test(code.previousSibling?.textContent))
		.filter((code) => !code.nextElementSibling?.matches('.copybtn'))
		.map((code) => code.textContent)`);
	assert.deepEqual(withoutButton, []);
});

test("on a phone, a tap on a code in the runbook's drawer shows its entry", async (t) => {
	const page = await openCheckedPage(t, browser, siteUrl, phone);
	await page.goto(`${siteUrl}runbook.html`);
	await page.locator('.mobile-header label[for="__toc"]').tap();
	await page.locator('.toc-drawer a[href="#vms-down"]').tap();
	assert.equal(await page.isChecked('#__toc'), false);
	await page.waitForFunction(`(() => {
		const { left, top } = document.querySelector('#vms-down > h3 code').getBoundingClientRect();
		return document.elementFromPoint(left + 5, top + 5)?.closest('section')?.id === 'vms-down';
	})()`);
});

test('on a phone, no page and no table scrolls sideways', async (t) => {
	const page = await openCheckedPage(t, browser, siteUrl, phone);
	const tooWide: string[] = [];
	for (const path of pages) {
		await page.goto(siteUrl + path);
		const isTooWide = await page.evaluate(`[...document.querySelectorAll('html, .table-wrapper')]
			.some((box) => box.scrollWidth > ${phone.viewport.width})`);
		if (isTooWide) tooWide.push(path);
	}
	assert.deepEqual(tooWide, []);
});

test("each table fits a laptop's screen, and splits no name", async (t) => {
	const page = await openCheckedPage(t, browser, siteUrl);
	await page.setViewportSize({ width: 1280, height: 720 });
	const tooWide: string[] = [];
	for (const path of pages) {
		await page.goto(siteUrl + path);
		const headers = await page.evaluate<string[]>(`[...document.querySelectorAll('.table-wrapper')]
			.filter((box) => box.scrollWidth > box.clientWidth + 1)
			.map((box) => box.querySelector('th').textContent)`);
		const split = await page.evaluate<string[]>(`[...document.querySelectorAll('td code .pre')]
			.filter((word) => word.getClientRects().length > 1)
			.map((word) => word.textContent)`);
		tooWide.push(...[...headers, ...split].map((text) => `${path}: ${text}`));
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

test('each diagram is drawn, without the marks of a search that has led to its page', async (t) => {
	const page = await openCheckedPage(t, browser, siteUrl, { colorScheme: 'dark' });
	const diagrams = pages.flatMap((path) => {
		const found = readFileSync(join(siteDir, path), 'utf8').match(/<pre class="mermaid/g) ?? [];
		return found.map((_, index) => ({ path, index }));
	});
	assert.ok(diagrams.length > 0);
	for (const { path, index } of diagrams) {
		await page.goto(`${siteUrl}${path}?highlight=held+host`);
		await page.locator('p .highlighted').first().waitFor({ state: 'attached' });
		// Mermaid also draws a picture for a syntax error, which has the description `error`.
		const drawn = page.locator('.mermaid').nth(index).locator('> svg[aria-roledescription]');
		assert.match((await drawn.getAttribute('aria-roledescription')) ?? '', /flowchart|sequence/);
		const marks = await page.evaluate(`[...document.querySelectorAll('.mermaid .highlighted')]
			.filter((mark) => getComputedStyle(mark).backgroundColor !== 'rgba(0, 0, 0, 0)').length`);
		assert.equal(marks, 0, path);
	}
});
