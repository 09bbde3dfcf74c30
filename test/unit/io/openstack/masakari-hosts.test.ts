/** Tests when Masakari is asked about single hosts, and that their entries are then current. */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { openHostListFile } from '#core/io/openstack/host-list-file.ts';
import { openMasakari } from '#core/io/openstack/masakari-client.ts';
import { serveJson } from '#test/support/servers/json-server.ts';

const rowOf = (id: number, name = `N${id}.example.org`) => {
	return { id, uuid: `h-${id}`, name, on_maintenance: false };
};

/** Starts a Masakari with the hosts n300 to n1, and lists them once. A test may change `state`. */
async function startListedMasakari(t: TestContext) {
	const directory = mkdtempSync(join(tmpdir(), 'hostmonitor-hosts-'));
	t.after(() => rmSync(directory, { recursive: true }));
	const state = {
		segments: [{ id: 1, uuid: 's-1', name: 'az1', enabled: true }],
		hosts: Array.from({ length: 300 }, (_, i) => rowOf(300 - i)),
		file: join(directory, 'masakari-hosts.json'),
	};
	const { endpoint, requests } = await serveJson(t, ({ pathname, searchParams }) => {
		if (!pathname.endsWith('s-1/hosts'))
			return { json: { segments: state.segments, hosts: [], notifications: [] } };
		const marker = searchParams.get('marker');
		const first = state.hosts.findIndex(({ id }) => `${id}` === marker) + 1;
		if (marker !== null && first === 0) return { status: 400, json: { badRequest: {} } };
		return { json: { hosts: state.hosts.slice(first, first + Number(searchParams.get('limit'))) } };
	});
	const { signal } = new AbortController();
	const lastList = openHostListFile(directory);
	const masakari = openMasakari({ auth: 'none', endpoint, tls: {} }, { signal, lastList });
	async function read(only?: readonly string[]) {
		requests.length = 0;
		const facts = await masakari.readFacts(Date.now, only && new Set(only));
		assert.ok(facts.ok);
		const ofHosts = requests.filter(({ url }) => url.pathname.endsWith('/hosts'));
		return { facts, limits: ofHosts.map(({ url }) => url.searchParams.get('limit')) };
	}
	await read();
	return { state, read };
}

test('a few hosts are requested singly, by any form of their names, and are current', async (t) => {
	const { state, read } = await startListedMasakari(t);
	state.hosts = state.hosts.map((host) => ({ ...host, on_maintenance: true }));
	state.segments = state.segments.map((segment) => ({ ...segment, enabled: false }));
	const asked = ['n300.example.org', 'n7', 'n1.example.org', 'in-no-segment'];
	const { facts, limits } = await read(asked);
	assert.deepEqual(limits, ['1', '1', '1']);
	assert.deepEqual([facts.hosts.size, facts.currentOnlyFor], [300, new Set(asked)]);
	const current = [...facts.hosts.values()].filter((host) => host.on_maintenance);
	assert.deepEqual(
		current.map(({ uuid, segment_enabled }) => [uuid, segment_enabled]),
		['h-300', 'h-7', 'h-1'].map((uuid) => [uuid, false]),
	);
});

type State = Awaited<ReturnType<typeof startListedMasakari>>['state'];
const replaceHost =
	(id: number, ...rows: State['hosts']) =>
	(state: State) => {
		state.hosts = state.hosts.flatMap((host) => (host.id === id ? rows : host));
	};

const reasonsToListAll: readonly (readonly [
	string,
	readonly string[],
	(state: State) => unknown,
])[] = [
	['the host has left its segment', ['n7'], replaceHost(7)],
	['the last host has left its segment', ['n1'], replaceHost(1)],
	['the host before it has left', ['n7'], replaceHost(8)],
	['the host was renamed', ['n7'], replaceHost(7, rowOf(7, 'other'))],
	['the host was added anew', ['n7'], replaceHost(7, rowOf(301, 'N7.example.org'))],
	[
		'a segment was added',
		['n7'],
		({ segments }) => segments.push({ id: 2, uuid: 's-2', name: 'az2', enabled: true }),
	],
	['over one host in a hundred is needed', ['n1', 'n2', 'n3', 'n4'], () => {}],
	['the last list is old', ['n7'], ({ file }) => utimesSync(file, 0, Date.now() / 1000 - 200)],
	['the last list is damaged', ['n7'], ({ file }) => writeFileSync(file, '{"s-1":[{"id":1}]}')],
	['the last list is missing', ['n7'], ({ file }) => rmSync(file)],
];
for (const [reason, asked, change] of reasonsToListAll) {
	test(`all hosts are listed if ${reason}`, async (t) => {
		const { state, read } = await startListedMasakari(t);
		change(state);
		const { facts, limits } = await read(asked);
		assert.ok(limits.includes('1000'));
		assert.equal(facts.currentOnlyFor, undefined);
		assert.deepEqual(
			[...facts.hosts.values()].map(({ uuid, name }) => [uuid, name]),
			state.hosts.map(({ uuid, name }) => [uuid, name]),
		);
	});
}
