/** The manual's web site is complete in itself, and has the anchors that alerts name. */

import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { execa } from 'execa';
import { findingCodes } from '#checks/messages/findings.ts';
import { readRepositoryFile } from '#cli/repository.ts';
import { unpackSite } from './site.ts';

const { siteDir, pages } = await unpackSite();
const htmlByPage = new Map(pages.map((page) => [page, readFileSync(join(siteDir, page), 'utf8')]));

function resolves(link: string): boolean {
	const [path = '', anchor] = link.replace(/\?[^#]*/, '').split('#');
	if (!anchor) return existsSync(join(siteDir, path));
	return htmlByPage.get(path)?.includes(` id="${anchor}"`) ?? false;
}

test('each link, picture and script of a page is in the site, except links that a reader follows', () => {
	const dead = [...htmlByPage].flatMap(([page, html]) =>
		[...html.matchAll(/<(\w+)\s[^>]*?\b(?:href|src)="([^"]*)"/g)]
			.filter(([, tag, link = '']) => !(tag === 'a' && /^https?:/.test(link)))
			.map(([, , link = '']) => (link.startsWith('#') ? page + link : join(dirname(page), link)))
			.filter((link) => !resolves(link))
			.map((link) => `${page} -> ${link}`),
	);
	assert.ok(pages.length > 30);
	assert.deepEqual(dead, []);
});

test("the runbook has an anchor for each finding's code", () => {
	assert.deepEqual(
		findingCodes.filter((code) => !resolves(`runbook.html#${code}`)),
		[],
	);
});

test("the manual's command points the runbook_url of each alert rule at its entry", async () => {
	const [, script = ''] = /^sed -i '(.*)' /m.exec(readRepositoryFile('docs/events.md')) ?? [];
	const input = readRepositoryFile('consul.d/monitoring/alerts.yaml');
	const { stdout } = await execa({ input })`sed ${script}`;
	const urls = stdout.match(/(?<=runbook_url: ).*/g) ?? assert.fail('no rule has a runbook_url');
	assert.deepEqual(
		urls.filter((url) => !resolves(url.replace('https://ops.example.org/manual/', ''))),
		[],
	);
});
