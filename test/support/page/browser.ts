/**
 * Launches the installed Chromium headless, for the test of the HTML page and for its screenshot.
 */

import { execa } from 'execa';
import { type Browser, chromium } from 'playwright-core';

export async function openBrowser(): Promise<Browser> {
	const { stdout } = await execa('which', [process.env['CHROMIUM_BIN'] ?? 'chromium']);
	return chromium.launch({ executablePath: stdout, args: ['--disable-gpu', '--disable-quic'] });
}
