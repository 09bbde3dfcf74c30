/** Watches the hub's KV and records every value that it reads. */

import { parseKv } from '#core/schema/answers/consul-answers.ts';
import type { KvEntry } from '#core/schema/kv/entry.ts';
import { untilConsulResponse } from '../consul/api.ts';
import { openHubKv } from './hub-kv.ts';

/**
 * Starts recording. The returned function stops it and returns all values, oldest first, with keys
 * relative to the prefix.
 */
export function recordKv(http: string): () => Promise<KvEntry[]> {
	const [prefix, endMarker] = ['hostmonitor/', 'recorded/'];
	const recorded = new Map<string, KvEntry>();
	const recordAndCheckEnd = (answer: unknown) => {
		const entries = parseKv(answer, prefix).map((entry) => ({
			...entry,
			Key: entry.Key.slice(prefix.length),
		}));
		const values = entries.filter(({ Key }) => Key !== endMarker);
		for (const entry of values) recorded.set(`${entry.Key} ${entry.ModifyIndex}`, entry);
		return values.length < entries.length;
	};
	const recording = untilConsulResponse(http, `/v1/kv/${prefix}?recurse`, recordAndCheckEnd, {
		timeoutMs: 1_200_000,
	});
	return async () => {
		// The marker key ends with `/`, so every release ignores it.
		await openHubKv(http).put(endMarker, '');
		await recording;
		return [...recorded.values()];
	};
}
