/**
 * The client of RabbitMQ's management API: lists and deletes the queues of compute hosts. It sees the
 * virtual hosts in which its user has permissions, so Nova's cells need no setting.
 */

import { messageOf } from '../../base/errors.ts';
import { shorten } from '../../messages/text.ts';
import { mapWithLimit, maxParallelRequests } from '../../model/selection.ts';
import { parseNames } from '../../schema/answers/rabbitmq-answers.ts';
import type { RabbitmqAccess } from '../../schema/files/config.ts';
import { readOperatorText } from '../config/yaml.ts';
import { request } from '../http/http.ts';

type Failure = { readonly ok: false; readonly error: string };

/** Hosts have their names in Nova, whose case counts. No call rejects, and no error has the password (I7). */
export interface Rabbitmq {
	/** Returns the hosts that have a queue which we can see. */
	readQueueHosts(): Promise<{ readonly ok: true; readonly names: ReadonlySet<string> } | Failure>;
	/** Returns the error of each host whose queues may still exist. A missing queue is no error. */
	deleteQueues(names: readonly string[]): Promise<ReadonlyMap<string, string>>;
}

/** Since Nova 33, resizes and migrations travel in the second queue. */
const queuePrefixes = ['compute.', 'compute-alt.'];

/** With one node of RabbitMQ dead, a deletion takes about 5 s. */
const [readTimeoutMs, deleteTimeoutMs] = [8000, 15_000];

const hintsByStatus: Readonly<Record<number, string>> = {
	401: 'Check the user, its password, its tag management and its permissions',
	404: 'Check that rabbitmq.url is the address of the management API',
};

/** Returns the client of one broker. Its calls reject. */
function openBroker(url: string, access: RabbitmqAccess, signal: AbortSignal) {
	async function call(method: 'GET' | 'DELETE', path: string, accepted: readonly number[]) {
		const password = readOperatorText(access.passwordFile).trim();
		const login = Buffer.from(`${access.username}:${password}`).toString('base64');
		const response = await request({
			url: `${url}/api/${path}`,
			method,
			headers: { Authorization: `Basic ${login}` },
			tls: access.tls,
			timeoutMs: method === 'GET' ? readTimeoutMs : deleteTimeoutMs,
			signal,
		});
		if (accepted.includes(response.status)) return response;
		const hint = hintsByStatus[response.status];
		throw new Error(`${url}: HTTP ${response.status}${hint ? `. ${hint}` : ''}`);
	}
	const readNames = async (path: string) =>
		parseNames((await call('GET', `${path}?columns=name&disable_stats=true`, [200])).json(), url);

	async function readVhosts(): Promise<string[]> {
		const vhosts = await readNames('vhosts');
		if (vhosts.length === 0) throw new Error(`${url}: ${access.username} has no virtual host`);
		return vhosts;
	}

	/** There is no `if-unused`, because the connection of a dead host counts as a consumer for minutes. */
	const deleteQueue = (vhost: string, queue: string) =>
		call('DELETE', `queues/${encodeURIComponent(vhost)}/${encodeURIComponent(queue)}`, [204, 404]);

	return { readQueues: () => readNames('queues'), readVhosts, deleteQueue };
}

const errorText = (error: unknown) => shorten(messageOf(error), 200);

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
			const failFor = (failed: readonly string[]) => (error: unknown) => {
				for (const name of failed) errors.set(name, errorText(error));
			};
			// One failure stops no other deletion, because the queue may be in any of these places.
			const deleteOn = async ({ readVhosts, deleteQueue }: (typeof brokers)[number]) => {
				const targets = (await readVhosts()).flatMap((vhost) =>
					names.flatMap((name) => queuePrefixes.map((prefix) => ({ vhost, name, prefix }))),
				);
				await mapWithLimit(targets, maxParallelRequests, ({ vhost, name, prefix }) =>
					deleteQueue(vhost, prefix + name).catch(failFor([name])),
				);
			};
			await Promise.all(brokers.map((broker) => deleteOn(broker).catch(failFor(names))));
			return errors;
		},
	};
}
