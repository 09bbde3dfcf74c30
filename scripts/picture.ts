/**
 * `npm run picture`: rehearses an invented cloud, and updates the README's screenshot of the HTML
 * page and its excerpt of the text report.
 */

import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { execa } from 'execa';
import { openBrowser } from '../test/harness/page/browser.ts';
import { writeInventedCloud } from '../test/harness/page/invented-cloud.ts';
import type { Report } from './lib/rehearse/report.ts';
import { resultTableText } from './lib/rehearse/text-report.ts';

const failuresInReadme = ['crash', 'power', 'switch-restart', 'switch', 'three-crashes'];
const root = resolve(import.meta.dirname, '..');
const browser = await openBrowser();
const dir = await mkdtemp(join(tmpdir(), 'hostmonitor-picture-'));
try {
	const [html, readme] = [join(dir, 'page.html'), join(root, 'README.md')];
	const argv = ['rehearse', ...writeInventedCloud(dir), '--html', html, '--json'];
	const report: Report = JSON.parse(
		(await execa(join(root, 'dist/scripts/hostmonitor.js'), argv)).stdout,
	);
	const page = await browser.newPage({ viewport: { width: 1320, height: 1110 } });
	await page.goto(`${pathToFileURL(html)}#switch-and-crash`);
	await page.screenshot({ path: join(root, 'docs/rehearse.png') });
	const lines = resultTableText({
		set: [],
		failures: report.failures.filter(({ id }) => failuresInReadme.includes(id)),
	});
	await writeFile(
		readme,
		(await readFile(readme, 'utf8')).replace(/^a host crashes {2}[^`]*/m, `${lines}\n`),
	);
} finally {
	await browser.close();
	await rm(dir, { recursive: true });
}
