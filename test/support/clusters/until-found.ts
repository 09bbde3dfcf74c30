/** Waits for a condition on hostmonitor's KV, with blocking queries to any agent of the hub. */

import assert from 'node:assert/strict';
import type { Stored } from '#core/model/world.ts';
import { parseKvResponse } from '../consul/api.ts';
import { eventually } from '../eventually.ts';

/** What a `find` function returns while its condition does not hold yet. */
export type NotFound = false | null | undefined;

/** Waits until `find` returns a truthy value for KV, read through any of these agents. */
export async function untilFound<T>(
	currentHubs: () => readonly string[],
	what: string,
	find: (stored: Stored) => T | NotFound,
	timeoutMs: number,
): Promise<T> {
	let stored: Stored | undefined;
	let hubIndex = 0;
	try {
		return await eventually(
			async () => {
				// An agent that is cut off does not respond. The index advances only after a failed read,
				// so the next attempt uses another agent.
				const hubs = currentHubs();
				const hub = hubs[hubIndex++ % hubs.length] ?? assert.fail('no controller is running');
				stored = await readStored(hub, stored?.index ?? 0);
				hubIndex--;
				assert.deepEqual(stored.unreadable, []);
				return find(stored);
			},
			{ timeoutMs, everyMs: 20, what },
		);
	} catch (cause) {
		throw new Error(`timed out waiting for: ${what}; KV: ${summaryOf(stored)}`, { cause });
	}
}

/** Reads all keys below the prefix. Blocks until they have changed since `index`, or for 5 s. */
async function readStored(hub: string, index: number): Promise<Stored> {
	const query = `?recurse&consistent&index=${index}&wait=5s`;
	const url = `${hub}/v1/kv/hostmonitor/${query}`;
	const response = await fetch(url, { signal: AbortSignal.timeout(10_000) });
	if (response.status !== 200) throw new Error(`${url}: ${response.status}`);
	return parseKvResponse(await response.json(), Number(response.headers.get('x-consul-index')));
}

/** Returns the parts of KV that help to diagnose a timeout. */
function summaryOf(stored: Stored | undefined): string {
	const { incidents = {}, history = {}, views = {}, paused } = stored ?? {};
	return JSON.stringify({ incidents, history, views, paused }, (_key, value: unknown) =>
		value instanceof Map ? Object.fromEntries(value) : value,
	);
}
