/**
 * Tests the path from `npm install` to a delivered event, on three controllers whose Consul has a
 * raised `session_ttl_min`.
 */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { after, before, describe, test } from 'node:test';
import { execa } from 'execa';
import { root } from '#cli/repository.ts';
import { observeCloud } from '#test/support/clusters/installed-cloud.ts';
import { type Cloud, startCloud } from '#test/support/consul/cloud.ts';
import { eventually } from '#test/support/eventually.ts';
import { healthyPipelinePattern } from '#test/support/findings.ts';
import { type MasakariApi, startMasakariApi } from '#test/support/stand-in/masakari/api.ts';

const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-npm-'));
after(() => rmSync(dir, { recursive: true, force: true }));

const npm = (...args: readonly string[]) =>
	execa('npm', [...args, '--prefer-offline', '--no-audit'], { cwd: dir });
const url = `git+file://${dir}/repository`;
const packTarball = async () =>
	join(dir, (await npm('pack', root)).stdout.split('\n').at(-1) ?? '');

// Creates a git repository of the working tree, including uncommitted changes.
before(async () => {
	await execa('git', ['init', '--bare', `${dir}/repository`]);
	const git = (...args: readonly string[]) =>
		execa('git', [`--git-dir=${dir}/repository`, `--work-tree=${root}`, ...args], { cwd: root });
	writeFileSync(`${dir}/repository/info/exclude`, '.cache\nnode_modules\n');
	await git('add', '--all');
	await git(
		'-c',
		'user.name=test',
		'-c',
		'user.email=test@example.org',
		'commit',
		'--no-verify',
		'-m',
		'now',
	);
});

for (const [place, source, flags, bin] of [
	['git', async () => url, [], 'node_modules/.bin'],
	['tarball', packTarball, [], 'node_modules/.bin'],
	['git-global', async () => url, ['-g'], 'bin'],
] as const) {
	test(`npm install (${place}) provides a command that renders paths inside its own installation`, async () => {
		const prefix = join(dir, place);
		await npm('install', ...flags, '--prefix', prefix, await source());
		const config = join(root, 'consul.d/hostmonitor.yaml');
		await execa(join(prefix, bin, 'hostmonitor'), [
			'render',
			'--config',
			config,
			'--role',
			'controller',
			'--out',
			prefix,
		]);
		const [node, handler] = JSON.parse(
			readFileSync(join(prefix, 'storage/hostmonitor.json'), 'utf8'),
		).watches[0].args;
		assert.ok(handler.startsWith(prefix), handler);
		assert.equal(
			(await execa(node, [handler, '--what'], { reject: false, input: '' })).exitCode,
			64,
		);
	});
}

describe('on agents that run the copy installed by npm', () => {
	type Event = Readonly<Record<'id' | 'kind' | 'host' | 'fix' | 'controller', string>>;
	const arrived: Event[] = [];
	/** The first `host-recovered` event. It gets no response, so the webhook program hangs. */
	let unansweredEvent: Event | undefined;
	const receiver = createServer(async (request, response) => {
		const event = (await json(request)) as Event;
		if (event.kind === 'host-recovered' && !unansweredEvent) unansweredEvent = event;
		else response.end(String(arrived.push(event)));
	});
	const waitFor = <T>(what: string, find: () => T) =>
		eventually(find, { what, timeoutMs: 180_000 });
	const untilEvent = (kind: string, host: string) =>
		waitFor(`${kind} of ${host}`, () =>
			arrived.find((event) => event.kind === kind && event.host === host),
		);
	let cloud: Cloud;
	let masakari: MasakariApi;
	const runCliOn = async (controller: string, ...args: readonly string[]) => {
		const env = { HOSTMONITOR_CONFIG: join(cloud.host(controller).dir, 'hostmonitor.yaml') };
		return (await execa(join(dir, 'git-global/bin/hostmonitor'), args, { env })).stdout;
	};
	const hostmonitor = (...args: readonly string[]) => runCliOn('controller-1', ...args);

	before(async () => {
		await once(receiver.listen(0, '127.0.0.1'), 'listening');
		const curlOptionsFile = join(dir, 'events.curl');
		writeFileSync(
			curlOptionsFile,
			`url = "http://127.0.0.1:${(receiver.address() as AddressInfo).port}"\n`,
		);
		masakari = await startMasakariApi({ hosts: ['compute-1', 'compute-2'] });
		cloud = await startCloud({ computes: 2, args: ['-hcl', 'session_ttl_min = "30s"'] });
		for (const controller of cloud.controllers) {
			controller.writeConfig({
				masakari: { endpoint: masakari.url, auth: 'none' },
				confirm: '3s',
				storm: { per_hour: 1 },
				cache_dir: join(controller.dir, 'cache'),
				events: {
					run: [
						join(dir, 'git-global/lib/node_modules/hostmonitor/consul.d/events/webhook'),
						curlOptionsFile,
					],
				},
			});
			for (const agent of controller.agents) {
				await runCliOn(
					controller.name,
					'render',
					'--network',
					agent.network,
					'--out',
					agent.configDir,
				);
				await agent.reload();
			}
		}
		for (const controller of cloud.controllers)
			await observeCloud(cloud).untilCheckMatches(controller, healthyPipelinePattern(2));
	});
	after(async () => {
		receiver.close().closeAllConnections();
		await cloud?.close();
		await masakari?.close();
	});

	test("validate passes, and a test event arrives from this controller's agent", async () => {
		assert.match(await hostmonitor('validate', '--online'), /can create sessions/);
		await hostmonitor('events', '--test');
		assert.deepEqual(
			arrived.map(({ kind, controller }) => [kind, controller]),
			[['test', 'controller-1']],
		);
	});

	test('a host dies, and Masakari is notified', async () => {
		await cloud.host('compute-1').kill();
		await waitFor('a notification', () => masakari.notifications.length > 0);
	});

	test('a second dead host is held for an operator, and its event includes the command to run', async () => {
		await cloud.host('compute-2').kill();
		assert.match((await untilEvent('host-waits', 'compute-2')).fix, /^hostmonitor recover /);
	});

	test('the return of that host sends an event, too', async () => {
		await cloud.host('compute-2').start();
		await untilEvent('host-back', 'compute-2');
	});

	test('the event whose program hung is sent again, with the same id', async () => {
		assert.equal((await untilEvent('host-recovered', 'compute-1')).id, unansweredEvent?.id);
	});

	test('after removal from all controllers, status reports that none works, before Consul deletes their views', async () => {
		for (const agent of cloud.controllers.flatMap(({ agents }) => agents)) {
			rmSync(join(agent.configDir, 'hostmonitor.json'));
			await agent.reload();
		}
		const isShownByStatus = async () =>
			(await hostmonitor('status')).includes('[no-controller-works]');
		await eventually(isShownByStatus, { everyMs: 2000, timeoutMs: 180_000 });
		const hub = cloud.host('controller-1').agent(cloud.hub);
		assert.match(
			await hub.runConsul('kv', 'get', '-keys', 'hostmonitor/controllers/'),
			/controller-1/,
		);
	});
});
