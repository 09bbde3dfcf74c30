/** Tests the list of projects against a server that pages as Keystone 30 does. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readProjects } from '#core/io/openstack/project-list.ts';
import { type Answer, serveJson } from '#test/support/servers/json-server.ts';
import { extendTimeouts } from '#test/support/timeouts.ts';

const all = Array.from({ length: 2200 }, (_, i) => ({ id: `${10_000 + i}`, name: `p${i}` }));

/** `maxLength` is its `list_limit`. Its links have an address that no client can reach. */
const keystone =
	(maxLength: number) =>
	({ searchParams }: URL): Answer => {
		const rest = all.filter(({ id }) => id > (searchParams.get('marker') ?? ''));
		const isCut = searchParams.has('limit') && rest.length > maxLength;
		const links = { next: isCut ? 'http://keystone.invalid/v3/projects' : null };
		return {
			json: { projects: rest.slice(0, maxLength), links, ...(isCut && { truncated: true }) },
		};
	};

const rows: readonly (readonly [string, (url: URL) => Answer, expected: unknown])[] = [
	['all pages are read', keystone(1000), [2200, true]],
	['pages that are shorter than asked for are followed too', keystone(300), [2200, true]],
	[
		'a list that is cut off without a link is incomplete',
		() => ({ json: { projects: all.slice(0, 5), truncated: true } }),
		[5, false],
	],
	[
		'a list that never ends is incomplete',
		() => ({ json: { projects: all.slice(0, 5), links: { next: 'more' } } }),
		[5, false],
	],
	[
		'a later page that fails fails the list',
		(url) => (url.searchParams.has('marker') ? { status: 500, json: {} } : keystone(1000)(url)),
		false,
	],
];

for (const [what, answer, expected] of rows)
	test(what, async (t) => {
		extendTimeouts(t);
		const { endpoint } = await serveJson(t, answer);
		const list = await readProjects(
			async () => ({ endpoint, identity: endpoint, headers: {}, tls: {} }),
			t.signal,
		);
		assert.deepEqual(list.ok && [list.names.size, list.isComplete], expected);
	});
