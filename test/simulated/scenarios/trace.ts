/**
 * Prints the trace of the scenarios: every KV write, probe, POST, power-off and log line, with its
 * virtual time. `golden-trace.ts` bundles and runs this file.
 *
 * Without an argument it prints the actions of each scenario, which are the content of the golden
 * file. `record-trace.ts` describes the arguments. It exits with 1 if a run is not as its scenario expects.
 */

import { createHash } from 'node:crypto';
import { parseArgs } from 'node:util';
import type { Cloud } from '#cli/simulator/cloud.ts';
import type { Action } from '#cli/simulator/journal.ts';
import { judge } from './judge.ts';
import { runScenario, scenarios } from './scenarios.ts';

interface TraceEvent {
	/** Virtual seconds. */
	readonly time: number;
	readonly kind: 'kv' | 'probe' | 'log' | 'post' | Action;
	/** The host that was acted on, or else the controller or the KV operation. */
	readonly subject: string;
	/** JSON, taken at once because the simulator may change the objects later. */
	readonly details: string;
}

/** Calls `listener` with the arguments and the result of each call of a method. */
function spyOn<T extends object>(
	target: T,
	method: keyof T,
	listener: (args: unknown[], result: unknown) => void,
): void {
	const original = target[method] as (...args: unknown[]) => unknown;
	const spy = (...args: unknown[]) => {
		const result = original.apply(target, args);
		listener(args, result);
		return result;
	};
	Object.assign(target, { [method]: spy });
}

/** Appends the effects of the cloud's controllers to `events` as they happen. */
function record(cloud: Cloud, events: TraceEvent[]): void {
	const add = (kind: TraceEvent['kind'], subject: string, ...details: unknown[]) => {
		events.push({ time: cloud.time.seconds, kind, subject, details: JSON.stringify(details) });
	};
	for (const verb of ['putCas', 'deleteCas', 'acquire', 'release', 'transact'] as const) {
		spyOn(cloud.kv, verb, (args, result) => add('kv', verb, args, result));
	}
	cloud.journal.on('action', (action, host) => action === 'report' || add(action, host));
	cloud.observerOf = ({ name }) => ({
		log: (...line) => add('log', name, line),
		probed: (address, result) => add('probe', name, address, result),
		posted: (body) => {
			add('post', body.notification.hostname, name, body);
			return () => {};
		},
	});
}

const lineOf = ({ time, kind, subject, details }: TraceEvent): string =>
	`${time} ${kind} ${subject} ${details}`;

function hashOf(events: readonly TraceEvent[]): string {
	const hash = createHash('sha256');
	for (const event of events) hash.update(`${lineOf(event)}\n`);
	return hash.digest('hex').slice(0, 16);
}

const actionsOf = (events: readonly TraceEvent[]): string =>
	events
		.filter(({ kind }) => !['kv', 'probe', 'log'].includes(kind))
		.map(({ time, kind, subject }) => `${kind} ${subject} at ${time.toFixed(1)}`)
		.join(', ') || 'no action';

const { values, positionals } = parseArgs({
	options: {
		hashes: { type: 'boolean' },
		// Run 20 skips no cycle.
		runs: { type: 'string', default: '1,2,3,20' },
	},
	allowPositionals: true,
});
const [filter] = positionals;
for (const scenario of scenarios.filter(({ name }) => name.includes(filter ?? ''))) {
	console.log(scenario.name);
	for (const run of values.runs.split(',').map(Number)) {
		const events: TraceEvent[] = [];
		const played = await runScenario(scenario, run, (cloud) => record(cloud, events));
		console.log(`\trun ${run}: ${values.hashes ? hashOf(events) : actionsOf(events)}`);
		for (const deviation of judge(scenario, played).deviations) {
			console.error(`WRONG in run ${run} of "${scenario.name}": ${deviation}`);
			process.exitCode = 1;
		}
		if (filter === undefined || values.hashes) continue;
		for (const event of events) console.log(`\t\t${lineOf(event)}`);
	}
}
