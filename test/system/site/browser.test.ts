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
const firstResult = '#results a >> nth=0';

test('a reader who types a code into the search box reaches its entry in the runbook', async (t) => {
	const page = await openCheckedPage(t, browser, siteUrl);
	await page.getByRole('search').getByLabel('Search').fill('storm-limit');
	await page.keyboard.press('Enter');
	await page.click(firstResult);
	await page.waitForURL(/runbook\.html/);
	assert.match((await page.textContent('section:target > h3')) ?? '', /storm-limit/);
});

/** Returns a function that types a query, and gives its first three results, such as `runbook#paused`. */
async function openSearch(t: TestContext): Promise<(query: string) => Promise<string[]>> {
	const page = await openCheckedPage(t, browser, siteUrl);
	await page.goto(`${siteUrl}search.html`);
	return async (query) => {
		await page.fill('#query', query);
		return await page.evaluate<string[]>(`[...document.querySelectorAll('#results a')]
			.slice(0, 3).map((link) => link.getAttribute('href').replace('.html', ''))`);
	};
}

test("the first result for each finding's code, also in a mail's whole subject, is its entry in the runbook", async (t) => {
	const search = await openSearch(t);
	for (const code of findingCodes) {
		const subject = `Re: [EXTERNAL] CRITICAL: vm_disks holds compute-1: 3 VMs may be down [${code}]`;
		for (const query of [code, `[${code}]`, subject])
			assert.equal((await search(query))[0], `runbook#${runbookAnchorOf(code)}`, query);
	}
});

test('the first result for a name is its definition', async (t) => {
	const search = await openSearch(t);
	for (const [query, definition] of Object.entries({
		vm_disks: 'reference/settings#row-vm-disks',
		mode: 'reference/settings#row-mode',
		per_hour: 'reference/settings#row-storm-per-hour',
		'fencing.mode: power-off': 'reference/settings#row-fencing-mode',
		'status/HOST': 'reference/kv#statushost',
		'hostmonitor/status/HOST': 'reference/kv#statushost',
		'maintenance/HOST': 'reference/kv#row-maintenance-host',
		'--is-off': 'reference/commands#recover',
		'hostmonitor return': 'reference/commands#return',
		'[FIRING:1] HostmonitorNobodyWorks prod': 'reference/metrics#row-hostmonitornobodyworks',
		'n1 is back [host-back]': 'events#row-host-back',
	}))
		assert.equal((await search(query))[0], definition, query);
	for (const page of ['settings', 'ansible', 'metrics']) {
		const names = readRepositoryFile(`docs/reference/${page}.md`).match(/(?<=^\| `)\S+(?=` \|)/gm);
		for (const name of names?.filter((text) => /[_.]/.test(text)) ?? assert.fail(page))
			assert.match((await search(name))[0] ?? '', new RegExp(`^reference/${page}#row-`), name);
	}
});

test("the first three results for an operator's own words have the section that answers them", async (t) => {
	const search = await openSearch(t);
	const missed: string[] = [];
	for (const [query, answer] of Object.entries({
		'host held for local disks': /^runbook#held-by-disks$/,
		'recover held host': /^operations#recover-a-held-host$/,
		'return host to service': /^operations#return-a-host-to-service$/,
		'host dead nothing moved': /^troubleshooting#a-host-is-dead/,
		'stop hostmonitor emergency': /^operations#stop-hostmonitor-in-an-emergency$/,
		'add a new compute host': /^hosts#add-a-host$/,
		'rotate gossip key': /^key-rotation#/,
		'send alerts to slack': /^events#set-up-apprise-for-slack-and-others$/,
		'patch kernel reboot compute node': /^maintenance#(patch|reboot-or-shut-down)-a-host$/,
		'firewall ports': /^requirements#ports-and-firewalls$/,
		'BMC does not answer': /^(fencing#when-the-bmc-fails|runbook#bmc-unreadable)/,
		'VMs stopped after host rebooted': /^(runbook#vms-stopped|troubleshooting#a-host-has-rebooted)/,
		'monthly availability per project': /^operations#report-a-months-availability$/,
		'roll back upgrade': /^upgrade#roll-back/,
	})) {
		const results = await search(query);
		if (!results.some((result) => answer.test(result))) missed.push(`${query}: ${results}`);
	}
	assert.deepEqual(missed, []);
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

test('on a phone, a tap copies a command within a sentence, also one that is a link, and no fragment has a button', async (t) => {
	const page = await openCheckedPage(t, browser, siteUrl, phone);
	await page.context().grantPermissions(['clipboard-read']);
	await page.goto(`${siteUrl}runbook.html`);
	for (const [button, command] of Object.entries({
		'#held-by-maintenance .copybtn': 'hostmonitor maintenance --clear HOST',
		'#vms-stopped a + .copybtn': 'hostmonitor restart-vms HOST',
	})) {
		await page.locator(button).first().tap();
		assert.equal(await page.evaluate('navigator.clipboard.readText()'), command);
	}
	const offered = await page.locator('code:has(+ .copybtn)').allTextContents();
	assert.deepEqual(
		offered.filter((text) => /^(recover|booted|profile) /.test(text)),
		[],
	);
});

test('on a phone, each block of commands is on the screen, with whole options, and is copied as it was written', async (t) => {
	const page = await openCheckedPage(t, browser, siteUrl, phone);
	await page.context().grantPermissions(['clipboard-read']);
	await page.goto(`${siteUrl}tutorial.html`);
	const cutOff = await page.evaluate(`[...document.querySelectorAll('article pre')]
		.filter((block) => block.scrollWidth > block.clientWidth)
		.map((block) => block.textContent)`);
	assert.deepEqual(cutOff, []);
	const blocks = readRepositoryFile('docs/tutorial.md').match(/(?<=```sh\n).*?(?=\n```)/gs) ?? [];
	for (const [index, block] of blocks.entries()) {
		await page.locator('.highlight-sh .copybtn').nth(index).tap();
		const copied = await page.evaluate<string>('navigator.clipboard.readText()');
		assert.equal(copied, block);
	}
});

test("on a phone, the runbook's drawer has the codes in order, and a tap on one shows its entry", async (t) => {
	const page = await openCheckedPage(t, browser, siteUrl, phone);
	await page.goto(`${siteUrl}runbook.html`);
	await page.locator('.mobile-header label[for="__toc"]').tap();
	const codes = await page.locator('#codes > li > a').allTextContents();
	assert.deepEqual(codes, findingCodes.toSorted(new Intl.Collator('en').compare));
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

test('each diagram is drawn', async (t) => {
	const page = await openCheckedPage(t, browser, siteUrl);
	const diagrams = pages.flatMap((path) => {
		const found = readFileSync(join(siteDir, path), 'utf8').match(/<pre class="mermaid/g) ?? [];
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
