/**
 * `npm run picture`: rehearses an invented cloud, and updates the README's screenshot of the HTML
 * page and its excerpt of the text report.
 */

import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { execa } from 'execa';
import { plainText } from '#cli/cli/output.ts';
import type { Report } from '#cli/rehearse/report.ts';
import { resultTable } from '#cli/rehearse/text-report.ts';
import { root } from '#cli/repository.ts';
import { openBrowser } from '#test/support/page/browser.ts';
import { writeInventedCloud } from '#test/support/page/invented-cloud.ts';

const failuresInReadme = ['crash', 'power', 'switch-restart', 'switch', 'three-crashes'];
const width = 1320;
const browser = await openBrowser();
const dir = await mkdtemp(join(tmpdir(), 'hostmonitor-picture-'));
try {
	const [html, readme] = [join(dir, 'page.html'), join(root, 'README.md')];
	const argv = ['rehearse', ...writeInventedCloud(dir), '--html', html, '--json'];
	const report: Report = JSON.parse(
		(await execa(join(root, 'dist/scripts/hostmonitor.js'), argv)).stdout,
	);
	const page = await browser.newPage({ viewport: { width, height: 1110 } });
	await page.goto(`${pathToFileURL(html)}#switch-and-crash`);
	// The picture ends below the list of failures, whose height depends on its texts.
	const list = await page.getByRole('navigation').boundingBox();
	if (list === null) throw new Error('the page shows no list of failures');
	await page.screenshot({
		path: join(root, 'docs/rehearse.png'),
		fullPage: true,
		clip: { x: 0, y: 0, width, height: Math.ceil(list.y + list.height) + 8 },
	});
	const lines = plainText(
		resultTable({
			set: [],
			failures: report.failures.filter(({ id }) => failuresInReadme.includes(id)),
		}),
	);
	await writeFile(
		readme,
		(await readFile(readme, 'utf8')).replace(/^a host crashes {2}[^`]*/m, `${lines}\n`),
	);
} finally {
	await browser.close();
	await rm(dir, { recursive: true });
}
