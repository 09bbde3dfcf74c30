/**
 * Tests what hostmonitor assumes of a Consul cluster, with the files that `render` writes for its version.
 * `test/integration/` has what one server shows: transactions, sessions, snapshots, probes and ACL rules.
 * Each test continues from the previous one.
 */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { maxKvValueBytes } from '#core/base/limits.ts';
import { escapeForKey } from '#core/model/names.ts';
import type { Stored } from '#core/model/world.ts';
import { assertNotifiedOnce, notifiedIncident } from '#test/support/clusters/notifications.ts';
import type { NotFound } from '#test/support/clusters/until-found.ts';
import { consulVersion } from '#test/support/consul/agent.ts';
import { type NodeCheck, parseKvResponse } from '#test/support/consul/api.ts';
import { eventually } from '#test/support/eventually.ts';
import { type Cluster, computes, controllers, networks, startCluster } from './cluster.ts';

const [first, second, third] = controllers;
const [crashing, leaving] = computes;

describe(`Consul ${consulVersion().join('.')}`, () => {
	let cluster: Cluster;
	before(async () => {
		cluster = await startCluster();
	});
	after(() => cluster?.close());

	async function call<T>(request: string, body?: string, host: string = first): Promise<T> {
		const response = await cluster.send(host, request, body);
		const text = await response.text();
		assert.equal(response.status, 200, `${request}: ${text}`);
		return JSON.parse(text || 'null');
	}
	const until = <T>(what: string, attempt: () => Promise<T>) =>
		eventually(attempt, { what, timeoutMs: 180_000, everyMs: 500 });
	const untilStored = <T>(what: string, find: (stored: Stored) => T | NotFound) =>
		until(what, async () => find(parseKvResponse(await call('GET /v1/kv/hostmonitor/?recurse'))));
	const untilCheck = (id: string, matches: (check: NodeCheck) => boolean, host: string = first) =>
		until(`the check ${id} of ${host}`, async () => {
			const checks = await call<Record<string, NodeCheck>>('GET /v1/agent/checks', undefined, host);
			const check = checks[id] ?? assert.fail('it is not registered');
			return matches(check) ? check : assert.fail(`${check.Status}: ${check.Output}`);
		});

	test('the agents load the files, and the tokens let the watches and checks protect the hosts', async () => {
		// Their watches have backed off while the tokens were missing.
		for (const { http } of controllers.flatMap(cluster.agentsOf)) {
			const init = { method: 'PUT', headers: { 'x-consul-token': cluster.token } };
			await until('a reload', async () => (await fetch(`${http}/v1/agent/reload`, init)).ok);
		}
		for (const host of controllers) {
			await untilCheck(
				'hostmonitor-pipeline',
				({ Output }) => /^2 hosts on 2 networks|consul-vulnerable/.test(Output),
				host,
			);
			await until(`the watches of ${host}`, async () => {
				const { ran } = await call<{ ran: object }>(`GET /v1/kv/hostmonitor/handlers/${host}?raw`);
				return Object.keys(ran).length === networks.length + 1;
			});
		}
		await until('two protected hosts', async () =>
			(await cluster.hostmonitor(first, 'status')).startsWith('2 of 2 hosts are protected'),
		);
	});

	test('the agents answer all that validate --online asks, and show the reachability checks', () =>
		until('no finding about Consul', async () => {
			const printed = await cluster.hostmonitor(first, 'validate', '--online');
			const codes = [...printed.matchAll(/^(?:warning|critical): .*\[([\w-]+)\]$/gm)];
			const others = codes.filter(([, code]) => code !== 'consul-vulnerable');
			return others.length === 0 || assert.fail(printed);
		}).then(() => {}));

	test('a request without a token cannot write, and a server opens no port for DNS or gRPC', async () => {
		const { http, address } = cluster.agent(first);
		const anonymous = await fetch(`${http}/v1/kv/hostmonitor/paused`, {
			method: 'PUT',
			body: '{}',
		});
		assert.equal(anonymous.status, 403);
		for (const port of [8302, 8502, 8503, 8600]) {
			const socket = connect(port, address);
			const connected = once(socket, 'connect').finally(() => socket.destroy());
			await assert.rejects(connected, { code: 'ECONNREFUSED' }, `port ${port}`);
		}
	});

	test('KV takes our escaped keys, our largest value, and a transaction of 64 operations', async () => {
		const key = `test/${escapeForKey('.Büro_1 a/b%.example.org')}/`;
		assert.equal(await call(`PUT /v1/kv/${key}`, 'x'.repeat(maxKvValueBytes)), true);
		assert.deepEqual(await call('GET /v1/kv/test/?keys&consistent'), [key]);
		const operations = Array.from({ length: 64 }, (_, i) => ({
			KV: { Verb: 'set', Key: `test/${i}` },
		}));
		await call('PUT /v1/txn', JSON.stringify(operations));
	});

	test('a script check has the level of its exit code, keeps 4,000 bytes of output, and is killed in time', async () => {
		const scripts = {
			warning: 'exit 1',
			critical: 'echo failed; exit 2',
			long: 'yes | head -c 4000; echo end',
			late: 'exec sleep 600',
		};
		const checks = Object.entries(scripts).map(([id, script]) => {
			const timeout = id === 'late' ? '1s' : '60s';
			return { id, name: id, args: ['/bin/sh', '-c', script], interval: '5s', timeout };
		});
		// The default token may register no check, so this uses the management token.
		const file = join(cluster.agent(third).configDir, 'test.json');
		writeFileSync(
			file,
			JSON.stringify({ service: { name: 'test', token: cluster.token, checks } }),
		);
		await call('PUT /v1/agent/reload', undefined, third);
		await untilCheck('warning', ({ Status }) => Status === 'warning', third);
		await untilCheck(
			'critical',
			(one) => one.Status === 'critical' && one.Output === 'failed\n',
			third,
		);
		await untilCheck(
			'long',
			({ Status, Output }) => Status === 'passing' && Output.length === 4004,
			third,
		);
		await untilCheck('late', ({ Output }) => /timed out/i.test(Output), third);
		writeFileSync(file, '{}');
		await call('PUT /v1/agent/reload', undefined, third);
	});

	test('a blocking query outlasts 30 s, and an idle client can still write', async () => {
		const waitSeconds = 35;
		const index = (await cluster.send(first, 'GET /v1/kv/test/0')).headers.get('x-consul-index');
		const startedAt = performance.now();
		const writeAfterPauses = async () => {
			for (const seconds of [0, 8, waitSeconds - 8]) {
				await sleep(seconds * 1000);
				assert.equal(await call('PUT /v1/kv/idle', `${seconds}`, crashing), true);
			}
		};
		const query = async () => {
			await call(`GET /v1/kv/test/0?index=${index}&wait=${waitSeconds}s`);
			assert.ok(performance.now() - startedAt > waitSeconds * 1000, 'it returned early');
		};
		await Promise.all([query(), writeAfterPauses()]);
	});

	test('a host that shuts down has left, and one that crashes is reported once', async () => {
		for (const agent of cluster.agentsOf(leaving)) {
			process.kill(agent.pid ?? assert.fail(), 'SIGINT');
		}
		await untilStored('the shutdown', ({ snapshots }) =>
			networks.every((network) => snapshots[network]?.value.left[leaving]),
		);
		await Promise.all(cluster.agentsOf(crashing).map((agent) => agent.kill()));
		const incident = await untilStored('the notification', notifiedIncident(crashing));
		assertNotifiedOnce(cluster.masakari, crashing, incident);
		assert.equal(cluster.masakari.notifications.length, 1);
	});

	test('without a quorum a consistent read fails, a stale one works, and a lock outlasts the election', async () => {
		const session = { TTL: '600s', LockDelay: '0s', NodeChecks: [] };
		const { ID } = await call<{ ID: string }>('PUT /v1/session/create', JSON.stringify(session));
		assert.equal(await call(`PUT /v1/kv/test/lock?acquire=${ID}`), true);
		const hasOwnCopy = async () =>
			(await cluster.send(first, 'GET /v1/kv/test/lock?recurse&stale')).status === 200;
		await until("the lock in the first server's copy", hasOwnCopy);
		await Promise.all([second, third].map((host) => cluster.agent(host).kill()));
		assert.equal((await cluster.send(first, 'GET /v1/kv/test/lock?consistent')).status, 500);
		assert.ok(await hasOwnCopy());
		await cluster.agent(second).start();
		const [lock] = await until('a leader', () =>
			call<{ Session: string }[]>('GET /v1/kv/test/lock?consistent'),
		);
		assert.equal(lock?.Session, ID);
	});

	test('a server that was off for a month starts, and votes again', async () => {
		const server = cluster.agent(third);
		// Only releases that refuse an old server keep this file.
		const file = join(server.configDir, '../data/server_metadata.json');
		if (existsSync(file)) {
			const last_seen_unix = Math.floor(Date.now() / 1000) - 30 * 86_400;
			writeFileSync(
				file,
				JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), last_seen_unix }),
			);
		}
		await server.start();
		await until('three voters', async () => {
			const path = '/v1/operator/autopilot/health';
			return (await call<{ FailureTolerance: number }>(`GET ${path}`)).FailureTolerance === 1;
		});
	});

	test('the crashed host is seen when it is back, and its incident is closed', async () => {
		await Promise.all(cluster.agentsOf(crashing).map((agent) => agent.start()));
		await untilStored('its return', ({ incidents }) => incidents[crashing] === undefined);
	});
});
