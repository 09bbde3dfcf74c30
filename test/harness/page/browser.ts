/** The machine's own Chromium, without a window: for the page's test, and for its picture. */

import { execa } from 'execa';
import { type Browser, chromium } from 'playwright-core';

export async function openBrowser(): Promise<Browser> {
	const { stdout } = await execa('which', [process.env['CHROMIUM_BIN'] ?? 'chromium']);
	return chromium.launch({ executablePath: stdout, args: ['--disable-gpu', '--disable-quic'] });
}
