/**
 * Launches the installed Chromium headless, for the tests of the HTML pages and for their screenshots.
 */

import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { execa } from 'execa';
import { type Browser, type BrowserContextOptions, chromium, type Page } from 'playwright-core';

export async function openBrowser(): Promise<Browser> {
	const { stdout } = await execa('which', [process.env['CHROMIUM_BIN'] ?? 'chromium']);
	return chromium.launch({ executablePath: stdout, args: ['--disable-gpu', '--disable-quic'] });
}

/**
 * Opens a page. The test fails if the page throws, logs an error, or requests any other URL. With
 * `now`, the browser's clock stands at that time until the test moves it.
 */
export async function openCheckedPage(
	t: TestContext,
	browser: Browser,
	url: string,
	{ now, ...options }: BrowserContextOptions & { readonly now?: number } = {},
): Promise<Page> {
	const page = await browser.newPage({ viewport: { width: 1400, height: 1000 }, ...options });
	const [ownUrl = ''] = url.split('#');
	const problems: unknown[] = [];
	page.setDefaultTimeout(120_000);
	page.on('pageerror', (error) => problems.push(error));
	page.on('console', (message) => message.type() === 'error' && problems.push(message.text()));
	page.on('request', (request) => request.url().startsWith(ownUrl) || problems.push(request.url()));
	t.after(async () => {
		await page.close();
		assert.deepEqual(problems, []);
	});
	if (now !== undefined) await stopClock(page, now);
	await page.goto(url);
	return page;
}

export async function stopClock({ clock }: Page, now: number): Promise<void> {
	// The clock runs between the two calls, and cannot be paused in its past.
	await clock.install({ time: now - 3_600_000 });
	await clock.pauseAt(now);
}

export const visibleText = (page: Page, selector: string) => page.innerText(selector);
