/** Helpers with which tests and demos read Consul's HTTP API. */

import type { Stored } from '#core/model/world.ts';
import type { Member } from '#core/protocol/consul.ts';
import { alive } from '#core/protocol/consul.ts';
import { parseKv } from '#core/schema/answers/consul-answers.ts';
import { parseStored } from '#core/schema/kv/stored.ts';
import { defaultTimeoutMs, eventually, type WaitOptions } from '../eventually.ts';

/** One health check of a node, as Consul's API returns it. */
export interface NodeCheck {
	readonly Node: string;
	readonly CheckID: string;
	readonly Status: string;
	readonly Output: string;
}

/** Sends one GET to an agent, and returns the parsed JSON. Throws after `timeoutMs`. */
export async function consulGet(http: string, path: string, timeoutMs = 5_000): Promise<unknown> {
	const { body } = await get(http, path, timeoutMs);
	return body;
}

/**
 * Parses hostmonitor's keys from the response to `GET /v1/kv/hostmonitor/?recurse`. Pass null for a
 * 404.
 */
export function parseKvResponse(answer: unknown, index = 0): Stored {
	const entries = parseKv(answer, 'hostmonitor/');
	const relativeEntries = entries.map((entry) => ({
		...entry,
		Key: entry.Key.slice('hostmonitor/'.length),
	}));
	return parseStored(relativeEntries, index);
}

/** Repeats a blocking query until `isDone` accepts the response body, and returns that body. */
export async function untilConsulResponse(
	http: string,
	path: string,
	isDone: (body: unknown) => boolean,
	{ timeoutMs = defaultTimeoutMs, what = path }: WaitOptions = {},
): Promise<unknown> {
	const deadline = performance.now() + timeoutMs;
	let index = '0';
	const query = async () => {
		const remainingMs = Math.ceil(Math.max(1_000, deadline - performance.now()));
		const separator = path.includes('?') ? '&' : '?';
		const wait = `${separator}index=${index}&wait=${Math.ceil(remainingMs / 1_000)}s`;
		const answer = await get(http, path + wait, remainingMs + 1_000);
		// An index that goes backwards means that the cluster was reset, so the query starts over.
		index = Number(answer.index) < Number(index) ? '0' : answer.index;
		return isDone(answer.body) ? { body: answer.body } : undefined;
	};
	return (await eventually(query, { timeoutMs, everyMs: 20, what: `${what} at ${http}` })).body;
}

/** Waits until `isDone` accepts the serfHealth status of the nodes, and returns it by node name. */
export async function untilSerfHealth(
	http: string,
	isDone: (byNode: ReadonlyMap<string, string>) => boolean,
	waitOptions: WaitOptions = {},
): Promise<ReadonlyMap<string, string>> {
	const byNode = (body: unknown) =>
		new Map(
			(body as NodeCheck[])
				.filter(({ CheckID }) => CheckID === 'serfHealth')
				.map(({ Node, Status }) => [Node, Status]),
		);
	const path = '/v1/health/state/any?consistent';
	return byNode(await untilConsulResponse(http, path, (body) => isDone(byNode(body)), waitOptions));
}

/** Whether the gossip of the agent at `http` has this node alive. */
export async function isAliveInGossip(http: string, node: string): Promise<boolean> {
	const members = (await consulGet(http, '/v1/agent/members')) as Member[];
	return members.some(({ Name, Status }) => Name === node && Status === alive);
}

/** Waits until the gossip of the agent at `http` has this node alive. */
export async function untilAliveInGossip(http: string, node: string): Promise<void> {
	await eventually(() => isAliveInGossip(http, node), {
		what: `${node} alive in the gossip of ${http}`,
	});
}

async function get(http: string, path: string, timeoutMs: number) {
	const response = await fetch(http + path, { signal: AbortSignal.timeout(timeoutMs) });
	const text = await response.text();
	if (!response.ok) throw new Error(`${path}: ${response.status} ${text.trim()}`);
	const body: unknown = JSON.parse(text);
	return { body, index: response.headers.get('x-consul-index') ?? '0' };
}
