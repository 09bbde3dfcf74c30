/**
 * The client of RabbitMQ's management API: lists and deletes the queues of compute hosts. It sees the
 * virtual hosts in which its user has permissions, so Nova's cells need no setting.
 */

import { messageOf } from '../../base/errors.ts';
import { shorten } from '../../messages/text.ts';
import { mapWithLimit, maxParallelRequests } from '../../model/selection.ts';
import { parseNames, parseQueues } from '../../schema/answers/rabbitmq-answers.ts';
import type { RabbitmqAccess } from '../../schema/files/config.ts';
import { readOperatorText } from '../config/yaml.ts';
import { codeOf } from '../http/connection.ts';
import { request, responseTimeoutCode } from '../http/http.ts';

type Failure = { readonly ok: false; readonly error: string };

/** Hosts have their names in Nova, whose case counts. No call rejects, and no error has the password (I7). */
export interface Rabbitmq {
	/** Returns the hosts that have a queue which we can see. */
	readQueueHosts(): Promise<{ readonly ok: true; readonly names: ReadonlySet<string> } | Failure>;
	/**
	 * Returns the error of each host whose queues may still exist. A missing queue is no error, but only
	 * the list shows that: a proxy that changes the path also gets a 404, or gives one itself.
	 */
	deleteQueues(names: readonly string[]): Promise<ReadonlyMap<string, string>>;
}

/** Since Nova 33, resizes and migrations travel in the second queue. */
const queuePrefixes = ['compute.', 'compute-alt.'];

/** With one node of RabbitMQ dead, a deletion takes about 5 s. */
const [readTimeoutMs, deleteTimeoutMs] = [8000, 15_000];

const maxParallelVhosts = 16;

const hintsByStatus: Readonly<Record<number, string>> = {
	401: 'Check the user, its password, its tag management and its permissions',
	404: 'Check that rabbitmq.url is the address of the management API',
};

/** RabbitMQ itself deletes a test queue that we could not. */
const testQueue = { durable: true, arguments: { 'x-expires': 60_000 } };

const queuesOf = (name: string) => queuePrefixes.map((prefix) => prefix + name);

const errorText = (error: unknown) => shorten(messageOf(error), 200);

/** Returns the client of one broker. Its calls reject. */
function openBroker(url: string, access: RabbitmqAccess, signal: AbortSignal) {
	function statusError(status: number) {
		const hint = hintsByStatus[status];
		return new Error(`${url}: HTTP ${status}${hint ? `. ${hint}` : ''}`);
	}
	const stillListedError = (queue: string) =>
		new Error(
			`${url}: ${queue} is still listed after its deletion. Check that no proxy changes %2F in the path`,
		);

	async function call(method: string, path: string, accepted: readonly number[], body?: object) {
		const password = readOperatorText(access.passwordFile).trim();
		const login = Buffer.from(`${access.username}:${password}`).toString('base64');
		const response = await request({
			url: `${url}/api/${path}`,
			method,
			headers: {
				Authorization: `Basic ${login}`,
				...(body && { 'Content-Type': 'application/json' }),
			},
			body: body && JSON.stringify(body),
			tls: access.tls,
			timeoutMs: method === 'GET' ? readTimeoutMs : deleteTimeoutMs,
			signal,
		});
		if (accepted.includes(response.status)) return response;
		throw statusError(response.status);
	}
	const readList = async (path: string, columns: string) =>
		(await call('GET', `${path}?columns=${columns}&disable_stats=true`, [200])).json();
	const readNames = async (path: string) => parseNames(await readList(path, 'name'), url);
	const pathOf = (vhost: string, queue: string) =>
		`queues/${encodeURIComponent(vhost)}/${encodeURIComponent(queue)}`;

	/** Returns the queues after a deletion. Nova always has some, so an empty list confirms nothing. */
	async function readRemainingQueues(): Promise<ReadonlySet<string>> {
		const queues = await readNames('queues');
		if (queues.length === 0) throw new Error(`${url}: ${access.username} sees no queue at all`);
		return new Set(queues);
	}

	/**
	 * Calls `fail` for each host whose queue may be left. One failure stops no other deletion, because the
	 * queue may be in any virtual host. There is no `if-unused`, because the connection of a dead host
	 * counts as a consumer for minutes.
	 */
	async function deleteQueues(
		names: readonly string[],
		fail: (name: string, error: unknown) => void,
	) {
		const vhosts = await readNames('vhosts');
		if (vhosts.length === 0) throw new Error(`${url}: ${access.username} has no virtual host`);
		const targets = names.flatMap((name) => queuesOf(name).map((queue) => ({ name, queue })));
		// A user with the tag `monitoring` is also shown the virtual hosts in which it has no permissions,
		// and gets 401 there. So a refusal matters only if the queue is left.
		const refused = new Set<string>();
		const deleteIn = (vhost: string) => {
			// A virtual host that has not answered in time would take as long for each further queue.
			let timeout: unknown = null;
			return mapWithLimit(targets, maxParallelRequests, async ({ name, queue }) => {
				try {
					if (timeout) throw timeout;
					const { status } = await call('DELETE', pathOf(vhost, queue), [204, 401, 404]);
					if (status === 401) refused.add(queue);
				} catch (error) {
					if (codeOf(error) === responseTimeoutCode) timeout = error;
					fail(name, error);
				}
			});
		};
		// Each virtual host has its own workers, so that one which hangs keeps no other waiting.
		await mapWithLimit(vhosts, maxParallelVhosts, deleteIn);
		const remaining = await readRemainingQueues();
		for (const { name, queue } of targets.filter(({ queue }) => remaining.has(queue)))
			fail(name, refused.has(queue) ? statusError(401) : stillListedError(queue));
	}

	/** RabbitMQ answers 404 for a missing queue before it checks the permission, so the test needs a real one. */
	async function testDeletion(name: string): Promise<void> {
		const queues = parseQueues(await readList('queues', 'name,vhost'), url);
		const paths = queues.flatMap((queue) =>
			queuePrefixes.flatMap((prefix) =>
				queue.name.startsWith(prefix) ? pathOf(queue.vhost, prefix + name) : [],
			),
		);
		if (paths.length === 0) return;
		await mapWithLimit([...new Set(paths)], maxParallelRequests, async (path) => {
			const { status } = await call('PUT', path, [201, 204, 400, 404, 405], testQueue);
			if (status >= 400)
				throw new Error(
					`${url}: HTTP ${status} for a new queue. Check that no proxy changes %2F in the path`,
				);
			await call('DELETE', path, [204, 404]);
		});
		const remaining = await readRemainingQueues();
		const left = queuesOf(name).find((queue) => remaining.has(queue));
		if (left) throw stillListedError(left);
	}

	return { readQueues: () => readNames('queues'), deleteQueues, testDeletion };
}

export function openRabbitmq(access: RabbitmqAccess, signal: AbortSignal): Rabbitmq {
	const brokers = access.urls.map((url) => openBroker(url, access, signal));
	return {
		async readQueueHosts() {
			try {
				const queues = (await Promise.all(brokers.map(({ readQueues }) => readQueues()))).flat();
				const names = queues.flatMap((queue) =>
					queuePrefixes.flatMap((prefix) =>
						queue.startsWith(prefix) ? queue.slice(prefix.length) : [],
					),
				);
				return { ok: true, names: new Set(names) };
			} catch (error) {
				return { ok: false, error: errorText(error) };
			}
		},
		async deleteQueues(names) {
			const errors = new Map<string, string>();
			// A host's first error is the cause of its later ones.
			const fail = (name: string, error: unknown) => {
				if (!errors.has(name)) errors.set(name, errorText(error));
			};
			const failAll = (error: unknown) => {
				for (const name of names) fail(name, error);
			};
			await Promise.all(brokers.map((broker) => broker.deleteQueues(names, fail).catch(failAll)));
			return errors;
		},
	};
}

/**
 * Creates and deletes an empty queue in each virtual host that has compute hosts. Returns why that has
 * failed, or null. The queue's name is random, because several controllers may test at once.
 */
export function testQueueDeletion(
	access: RabbitmqAccess,
	signal: AbortSignal,
): Promise<string | null> {
	const name = `hostmonitor-test-${Math.random().toString(36).slice(2, 10)}`;
	const tests = access.urls.map((url) => openBroker(url, access, signal).testDeletion(name));
	return Promise.all(tests).then(() => null, errorText);
}
