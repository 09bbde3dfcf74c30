/**
 * Tests the `hostmonitor` command on a real controller. The output of each subcommand is tested in
 * `test/unit/`.
 */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { after, before, describe, test } from 'node:test';
import { execa } from 'execa';
import { fromRoot } from '#cli/repository.ts';
import { reasons } from '#core/messages/reasons.ts';
import { startBarrierProxy } from '#test/support/clusters/barrier-proxy.ts';
import { manyHostsRewriter } from '#test/support/clusters/many-hosts.ts';
import { literalPattern } from '#test/support/findings.ts';
import { hostNames } from '#test/support/memory/world.ts';
import { serveJson } from '#test/support/servers/json-server.ts';
import { type MasakariApi, startMasakariApi } from '#test/support/stand-in/masakari/api.ts';
import { startRabbitmq } from '#test/support/stand-in/rabbitmq.ts';
import { openSharedCloud, type SharedCloud } from './shared-cloud.ts';

describe('hostmonitor', () => {
	let shared: SharedCloud;
	let masakari: MasakariApi;
	let config: string;
	before(async () => {
		shared = await openSharedCloud();
		masakari = await startMasakariApi({ hosts: ['compute-1', 'compute-2'] });
		const address = { endpoint: masakari.url, auth: 'none' };
		config = shared.writeConfig({ masakari: address, confirm: '30s' });
	});
	after(() => masakari?.close());

	/** Runs the command and asserts its exit code. Returns stdout on success, otherwise stderr. */
	const runCli = async (exitCode: number, argv: string, file = config) => {
		const result = await shared.run('scripts/hostmonitor', argv.split(' '), file);
		assert.equal(result.exitCode, exitCode, result.all);
		return exitCode === 0 ? result.stdout : result.stderr;
	};

	test('status shows how many hosts are protected, and that none is while recoveries are paused', async () => {
		assert.match(
			await runCli(0, 'status'),
			/^0 of 2 hosts are protected\.\nWARNING +.* \[no-controller-works\]/,
		);
		await shared.run('checks/pipeline', [], config);
		assert.match(await runCli(0, 'status'), /^2 of 2 hosts are protected\.\n/);
		await runCli(0, 'pause --name night --reason switch');
		assert.match(
			await runCli(0, 'status'),
			/^0 of 2 .*\n.* \[paused\]\n(?: .*\n)* +Next: .*hostmonitor resume night$/m,
		);
		assert.deepEqual(Object.keys(JSON.parse(await runCli(0, 'status --json')).paused), ['night']);
		assert.equal(await runCli(0, 'resume'), 'Ended the pause night.');
	});

	test('pause works despite a mistyped mode, but not in a KV that no controller uses', async () => {
		const mistyped = `${config}.mistyped`;
		const keys = { ...JSON.parse(readFileSync(config, 'utf8')), mode: 'observ' };
		writeFileSync(mistyped, JSON.stringify(keys));
		assert.match(await runCli(0, 'pause --name stop --reason x', mistyped), /^Paused: /);
		assert.equal(await runCli(0, 'resume'), 'Ended the pause stop.');
		writeFileSync(mistyped, JSON.stringify({ ...keys, kv_prefix: 'unused' }));
		assert.match(await runCli(78, 'pause --reason x', mistyped), /on another controller\.$/);
	});

	test('refuses to recover a running host, and explains what would happen if it died', async () => {
		const refusal = await runCli(65, 'recover compute-1 --reason x');
		assert.match(refusal, /^hostmonitor: compute-1 is running: .*\nNothing was changed\.$/);
		const explained = await runCli(0, 'explain compute-1');
		assert.match(explained, /^If it failed now: evacuated after a grace period of 30s\.$/m);
	});

	test('status --watch runs until it is interrupted', async () => {
		const script = fromRoot('dist/scripts/hostmonitor.js');
		const watching = execa(process.execPath, [script, 'status', '--watch', '--config', config]);
		const [first] = await once(watching.stdout, 'data');
		watching.kill('SIGINT');
		assert.equal((await watching).exitCode, 0);
		assert.match(String(first), /^\S+Z {2}2 of 2 hosts are protected\.\n/);
	});

	test('status --html --watch writes the page until it is interrupted', async () => {
		const [script, page] = [fromRoot('dist/scripts/hostmonitor.js'), `${config}.html`];
		const argv = ['status', '--html', page, '--watch', '--config', config];
		const watching = execa(process.execPath, [script, ...argv]);
		await once(watching.stderr, 'data');
		watching.kill('SIGINT');
		assert.equal((await watching).exitCode, 0);
		assert.match(readFileSync(page, 'utf8'), /"headline":"2 of 2 hosts are protected\."/);
	});

	test('validate --online reads every network, the KV and Masakari', async () => {
		const online = await runCli(0, 'validate --online');
		assert.match(
			online,
			/^ {2}storage: agent controller-1, hosts 2 up, 0 down, 0 left, 0 unknown$/m,
		);
		assert.match(online, /^ {2}KV: readable, active controllers: controller-1$/m);
		assert.match(online, /^ {2}Masakari: reachable, 2 hosts\b/m);
		// As after `import`, the configuration has no `agents`, and the hosts no reachability checks.
		assert.match(
			online,
			/warning: .*compute-1.*install-manual\.md#add-the-reachability-checks.* \[reaches-missing\]$/m,
		);
		assert.doesNotMatch(online, /warning(?!.*\[reaches-missing\])/);
	});

	test('validate --online reads a Masakari that fails each list with a notification of yesterday', async (t) => {
		const { endpoint } = await serveJson(t, ({ searchParams }) => {
			const since = Date.parse(searchParams.get('generated-since') ?? '');
			return since < Date.now() - 86_400_000
				? { status: 500, json: {} }
				: { json: { segments: [], notifications: [] } };
		});
		const config = shared.writeConfig({ masakari: { endpoint, auth: 'none' } });
		// The command fails all the same, because this server answers its trial notification with 200.
		const { all } = await shared.run('scripts/hostmonitor', ['validate', '--online'], config);
		assert.match(all, /^ {2}Masakari: reachable/m);
		assert.doesNotMatch(all, /masakari-unreadable/);
	});

	test('validate --online is ready to act in mode observe, once no point is open', async (t) => {
		const incomplete = await runCli(0, 'validate --online');
		assert.match(incomplete, /\nchecklist\n(.*\n){12}not ready to act.* alarms, retries$/);
		const rabbitmq = await startRabbitmq({ username: 'hostmonitor', password: 'secret' });
		t.after(() => rabbitmq.close());
		writeFileSync(`${config}.password`, 'secret', { mode: 0o600 });
		const complete = shared.writeConfig({
			masakari: { endpoint: masakari.url, auth: 'none', wait: '3m', retrying_engines: 1 },
			confirm: '30s',
			mode: 'observe',
			vm_disks: 'shared',
			metrics_dir: 'metrics',
			rabbitmq: { url: rabbitmq.origin, password_file: `${config}.password` },
		});
		await shared.run('checks/pipeline', [], complete);
		await runCli(0, 'pause --reason setup');
		const { online } = JSON.parse(await runCli(0, 'validate --online --json', complete));
		await runCli(0, 'resume');
		await shared.run('checks/pipeline', [], config);
		assert.match(online.checklist.verdict, /^ready to act.*mode: act.*hostmonitor resume$/);
		assert.match(online.checklist.points[0].text, /^2 of 2 hosts protected/);
	});

	const addressOf = ([host, network]: readonly [host: string, network: string]) => ({
		http_addr: shared.cloud.host(host).agent(network).http,
	});
	for (const [what, tenant, storage, expectedError] of [
		[
			'of two networks are swapped',
			['controller-1', 'storage'],
			['controller-1', 'tenant'],
			literalPattern(reasons.foreignAgent('tenant')),
		],
		[
			'belong to different hosts',
			['controller-1', 'tenant'],
			['compute-1', 'storage'],
			/compute-1.* \[agent-names-differ\]$/m,
		],
	] as const) {
		test(`validate --online fails if agents ${what}`, async () => {
			const networks = {
				management: addressOf(['controller-1', 'management']),
				tenant: addressOf(tenant),
				storage: addressOf(storage),
			};
			assert.match(
				await runCli(69, 'validate --online', shared.writeConfig({ networks })),
				expectedError,
			);
		});
	}

	test('status of a thousand hosts fits on a screen if one is down', async (t) => {
		const names = hostNames(1000);
		const { cloud, controller, kv } = await openSharedCloud();
		const largeMasakari = await startMasakariApi({ hosts: names });
		t.after(() => largeMasakari.close());
		const networks: Record<string, object> = {};
		for (const network of cloud.networks) {
			const proxy = await startBarrierProxy(
				controller.agent(network).http,
				manyHostsRewriter(names),
			);
			t.after(() => proxy.close());
			networks[network] = { http_addr: proxy.http };
		}
		t.after(() => kv.clear());
		const file = shared.writeConfig({
			networks,
			masakari: { endpoint: largeMasakari.url, auth: 'none' },
		});
		await shared.run('checks/pipeline', [], file);
		const text = await runCli(0, 'status', file);
		assert.match(text, /^999 of 1000 hosts are protected\.\n(WARNING|CRITICAL) +.*\bn001\b/);
		assert.match(text, /^storage +999 +1 /m);
		assert.ok(text.split('\n').length <= 24, text);
	});

	test('status fails, and says that protection is unknown, if no agent responds', async () => {
		const closedPort = (port: number) => ({ http_addr: `http://127.0.0.1:${port}` });
		const networks = { management: closedPort(1), tenant: closedPort(2), storage: closedPort(3) };
		const unreachableConfig = shared.writeConfig({ networks });
		const expectedMessage =
			/^hostmonitor: Cannot tell which hosts are protected, because Consul's KV cannot be read.*\n.*refused/;
		assert.match(await runCli(69, 'status', unreachableConfig), expectedMessage);
	});
});
