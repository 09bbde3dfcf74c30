/**
 * The contract tests of RabbitMQ's management API. They use hostmonitor's client, and run against both
 * the stand-in and the real broker. The tests share one broker, and each has hosts of its own.
 */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { openRabbitmq, testQueueDeletion } from '#core/io/rabbitmq/rabbitmq-client.ts';
import { type ProxyRule, startHttpProxy } from '../servers/http-proxy.ts';

/** A broker with the user `hostmonitor`, who has the manual's permissions in the virtual host `/`. */
export interface RabbitmqUnderTest {
	/** Without `/api`. */
	readonly url: string;
	readonly password: string;
	/** Adds a virtual host, in which the user has no permissions. */
	addVhost(vhost: string): Promise<void>;
	grant(vhost: string): Promise<void>;
	revoke(vhost: string): Promise<void>;
	/** Sets the user's tag, and its permission `configure` in the virtual host `/`. */
	setUser(tag: string, configure: string): Promise<void>;
	declareQueue(vhost: string, queue: string): Promise<void>;
	/** Returns the names of the queues, as the administrator sees them. */
	readQueues(vhost: string): Promise<readonly string[]>;
	whileApiIsDown(during: () => Promise<void>): Promise<void>;
	close(): Promise<void>;
}

const username = 'hostmonitor';
/** Those of kolla-ansible, and one of openstack-ansible. */
const cells = ['/', 'nova_cell1', '/nova'];
const manualsPermission = '^compute(-alt)?\\.';
const otherCloud = 'other-cloud';

export function describeRabbitmqContract(
	name: string,
	start: () => Promise<RabbitmqUnderTest>,
): void {
	describe(`the management API of ${name}`, () => {
		let broker: RabbitmqUnderTest;
		let dir: string;
		before(async () => {
			dir = mkdtempSync(join(tmpdir(), 'hostmonitor-rabbitmq-'));
			broker = await start();
			for (const vhost of [...cells.slice(1), otherCloud]) await broker.addVhost(vhost);
			for (const vhost of cells.slice(1)) await broker.grant(vhost);
		});
		after(async () => {
			rmSync(dir, { recursive: true });
			await broker.close();
		});

		const { signal } = new AbortController();
		function accessWith({ password = broker.password, url = broker.url } = {}) {
			const passwordFile = join(dir, 'password');
			writeFileSync(passwordFile, `${password}\n`, { mode: 0o600 });
			return { urls: [url], username, passwordFile, tls: {} };
		}
		const openClient = (changes = {}) => openRabbitmq(accessWith(changes), signal);
		const testDeletion = (changes = {}) => testQueueDeletion(accessWith(changes), signal);
		async function readHosts(): Promise<string[]> {
			const listed = await openClient().readQueueHosts();
			return listed.ok ? [...listed.names].sort() : assert.fail(listed.error);
		}
		const hasQueue = async (vhost: string, queue: string) =>
			(await broker.readQueues(vhost)).includes(queue);

		/** Asserts that the list and a deletion both fail with this error, and returns their errors. */
		async function assertBothFail(client: ReturnType<typeof openClient>, pattern: RegExp) {
			const listed = await client.readQueueHosts();
			const errors = [listed.ok ? '' : listed.error, (await client.deleteQueues(['x'])).get('x')];
			for (const error of errors) assert.match(error ?? '', pattern);
			return errors;
		}

		test('the list has the hosts of all cells, and no other queue', async () => {
			assert.deepEqual(await readHosts(), []);
			for (const queue of ['compute', 'compute_fanout_1f', 'conductor.c1', 'compute.a1'])
				await broker.declareQueue('/', queue);
			await broker.declareQueue('nova_cell1', 'compute.A2.example.org');
			await broker.declareQueue('/nova', 'compute-alt.a3');
			assert.deepEqual(await readHosts(), ['A2.example.org', 'a1', 'a3']);
		});

		test('both queues of each host are deleted in every cell, and those of similar names stay', async () => {
			const [dead, others] = [
				['compute.b1', 'compute-alt.b1', 'compute.B2.example.org'],
				['compute.b10', 'compute.b1.example.org', 'compute.b2.example.org'],
			];
			for (const vhost of cells)
				for (const queue of [...dead, ...others]) await broker.declareQueue(vhost, queue);
			assert.deepEqual(await openClient().deleteQueues(['b1', 'B2.example.org']), new Map());
			for (const vhost of cells) {
				const left = (await broker.readQueues(vhost)).filter((queue) => /\.b/i.test(queue));
				assert.deepEqual(left.toSorted(), others.toSorted(), vhost);
			}
			assert.ok(!(await readHosts()).includes('b1'));
		});

		test('a missing queue is no error', async () => {
			assert.deepEqual(await openClient().deleteQueues(['never-started']), new Map());
		});

		test('a queue in a virtual host without permissions stays without an error, and only the list shows that', async () => {
			await broker.declareQueue(otherCloud, 'compute.c1');
			assert.deepEqual(await openClient().deleteQueues(['c1']), new Map());
			assert.ok(await hasQueue(otherCloud, 'compute.c1'));
			assert.ok(!(await readHosts()).includes('c1'));
		});

		test('the test of a deletion passes, and leaves the queues as they were', async () => {
			const readAll = async () => (await Promise.all(cells.map(broker.readQueues))).flat().sort();
			const before = await readAll();
			assert.equal(await testDeletion(), null);
			assert.deepEqual(await readAll(), before);
		});

		test('a login that may list but not delete fails the test, and a deletion', async (t) => {
			t.after(() => broker.setUser('management', manualsPermission));
			await broker.setUser('management', '^nova');
			assert.match((await testDeletion()) ?? '', /HTTP 401/);
			assert.match((await openClient().deleteQueues(['a1'])).get('a1') ?? '', /HTTP 401/);
		});

		test('the tag monitoring shows foreign virtual hosts, whose refusals are no errors', async (t) => {
			t.after(() => broker.setUser('management', manualsPermission));
			await broker.setUser('monitoring', manualsPermission);
			await broker.declareQueue('/nova', 'compute.f1');
			assert.deepEqual(await openClient().deleteQueues(['f1']), new Map());
			assert.ok(!(await hasQueue('/nova', 'compute.f1')));
			assert.equal(await testDeletion(), null);
		});

		const page = (status: number) => ({ status, raw: '<html>Sign in</html>' });
		const forDeletion =
			(answer: ReturnType<ProxyRule>): ProxyRule =>
			(method, path) =>
				method === 'DELETE' ? answer : path;
		const forList =
			(list: string, answer: ReturnType<ProxyRule>): ProxyRule =>
			(method, path) =>
				path.startsWith(`/api/${list}?`) ? answer : method === 'DELETE' ? page(404) : path;
		const faultyProxies: readonly (readonly [string, ProxyRule, RegExp])[] = [
			// As nginx does if `proxy_pass` has a path.
			['decodes %2F', (_, path) => path.replaceAll('%2Fnova', 'nova'), /still listed/],
			['answers a deletion with 404', forDeletion(page(404)), /still listed/],
			['answers a deletion with 204', forDeletion({ status: 204 }), /still listed/],
			['answers a deletion with a page', forDeletion(page(200)), /HTTP 200/],
			['redirects a deletion', forDeletion(page(302)), /HTTP 302/],
			['shows no virtual host', forList('vhosts', { json: [] }), /no virtual host/],
			[
				'shows only another virtual host',
				forList('vhosts', { json: [{ name: '/' }] }),
				/still listed/,
			],
		];
		const faultyLists: typeof faultyProxies = [
			['shows no queue', forList('queues', { json: [] }), /sees no queue/],
			['answers the list with 404', forList('queues', page(404)), /HTTP 404/],
			['answers the list with a page', forList('queues', page(200)), /expected a JSON/],
		];
		for (const row of [...faultyProxies, ...faultyLists]) {
			const [what, rule, error] = row;
			test(`a queue does not count as deleted behind a proxy that ${what}`, async (t) => {
				const { url, close } = await startHttpProxy(broker.url, rule);
				t.after(close);
				await broker.declareQueue('/nova', 'compute.g1');
				assert.match((await openClient({ url }).deleteQueues(['g1'])).get('g1') ?? '', error);
				assert.ok(await hasQueue('/nova', 'compute.g1'));
				// Before a host fails, the list shows the faults of the lists, and the test all others.
				if (faultyProxies.includes(row)) assert.notEqual(await testDeletion({ url }), null);
			});
		}

		test('a login without any virtual host sees no host, and its deletion fails', async (t) => {
			t.after(async () => {
				for (const vhost of cells) await broker.grant(vhost);
			});
			for (const vhost of cells) await broker.revoke(vhost);
			assert.deepEqual(await readHosts(), []);
			const errors = await openClient().deleteQueues(['a1']);
			assert.match(errors.get('a1') ?? '', /hostmonitor has no virtual host/);
		});

		test('a wrong password is refused, and is not in the error (I7)', async () => {
			const password = 'not-the-password';
			const errors = await assertBothFail(openClient({ password }), /HTTP 401\. Check the user/);
			for (const secret of [password, btoa(`${username}:${password}`)])
				assert.ok(!errors.join().includes(secret));
		});

		test('a wrong path is an error, although its 404 is also that of a missing queue', async () => {
			await assertBothFail(openClient({ url: `${broker.url}/wrong` }), /HTTP 404\. Check that/);
		});

		test('the login can neither read nor publish a message, nor delete another queue', async () => {
			for (const queue of ['compute.d1', 'conductor']) await broker.declareQueue('/', queue);
			const message = { routing_key: 'compute.d1', payload: 'start', payload_encoding: 'string' };
			const calls = [
				[
					'POST',
					'queues/%2F/compute.d1/get',
					{ count: 1, ackmode: 'ack_requeue_true', encoding: 'auto' },
				],
				['POST', 'exchanges/%2F/amq.default/publish', { ...message, properties: {} }],
				['DELETE', 'queues/%2F/conductor', null],
			] as const;
			for (const [method, path, body] of calls) {
				const response = await fetch(`${broker.url}/api/${path}`, {
					method,
					headers: { authorization: `Basic ${btoa(`${username}:${broker.password}`)}` },
					body: body && JSON.stringify(body),
				});
				assert.match(`${response.status} ${await response.text()}`, /^40[01] .*refused/i, path);
			}
			assert.ok(await hasQueue('/', 'conductor'));
		});

		test('while the API is down both calls fail, and afterwards the deletion works', async () => {
			await broker.declareQueue('/', 'compute.e1');
			await broker.whileApiIsDown(async () => {
				await assertBothFail(openClient(), /./);
			});
			assert.deepEqual(await openClient().deleteQueues(['e1']), new Map());
			assert.ok(!(await hasQueue('/', 'compute.e1')));
		});
	});
}
