/**
 * The trace of the alerts: a line for each event that the kept stories send. It leaves out the wording,
 * so its diff shows only who is told what, and when.
 */

import { readFileSync, writeFileSync } from 'node:fs';
import { basename } from 'node:path';
import { print } from './output.ts';
import type { Played } from './play.ts';

/** Relative to the repository's root, where the search runs. */
const traceFile = 'test/simulated/search/alert-trace.txt';

type Events = Played['events'];
/** By the name of each story, the lines of its events. */
export type AlertTrace = ReadonlyMap<string, readonly string[]>;

const lineOf = ({ at, level, kind, code, hosts }: Events[number]): string =>
	[`${Math.round(at)} s`.padStart(8), level.padEnd(8), kind, code && `[${code}]`, hosts.toSorted()]
		.filter(Boolean)
		.join(' ')
		.trimEnd();

export const traceOf = (plays: readonly { file: string; events: Events }[]): AlertTrace =>
	new Map(plays.map(({ file, events }) => [basename(file, '.json'), events.map(lineOf)]));

/** Sorted by name, so that a story keeps its place when its fault is mended. */
export function storeTrace(trace: AlertTrace): void {
	const lines = [...trace.keys()].sort().flatMap((name) => [name, ...(trace.get(name) ?? [])]);
	writeFileSync(traceFile, `${lines.join('\n')}\n`);
}

function readTrace(): AlertTrace {
	const entries = readFileSync(traceFile, 'utf8').split(/^(?=\S)/m);
	return new Map(
		entries.map((entry) => {
			const [name = '', ...lines] = entry.trimEnd().split('\n');
			return [name, lines];
		}),
	);
}

/** Each of `others` takes away one equal line. */
const without = (lines: readonly string[], others: readonly string[]) =>
	others.reduce(
		(left, line) => (left.includes(line) ? left.toSpliced(left.indexOf(line), 1) : left),
		lines,
	);

/** Returns each story whose events differ, followed by its lost lines (`-`) and its new ones (`+`). */
export function traceDiff(recorded: AlertTrace, current: AlertTrace): string[] {
	return [...new Set([...recorded.keys(), ...current.keys()])].flatMap((name) => {
		const [before, after] = [recorded.get(name), current.get(name)];
		if (!before || !after) return `${name} is ${before ? 'no longer kept' : 'not recorded'}`;
		if (before.join('\n') === after.join('\n')) return [];
		const [lost, added] = [without(before, after), without(after, before)];
		if (lost.length + added.length === 0) return `${name} has its events in another order`;
		return [name, ...lost.map((line) => `-${line}`), ...added.map((line) => `+${line}`)];
	});
}

/** Prints what differs from the recorded trace. Returns whether nothing does. `isPart`: only some stories were played. */
export function checkTrace(current: AlertTrace, { isPart = false } = {}): boolean {
	const recorded = [...readTrace()].filter(([name]) => !isPart || current.has(name));
	const diff = traceDiff(new Map(recorded), current);
	console.log(`${diff.length === 0 ? '✔' : '✖'} ${traceFile}`);
	if (diff.length > 0)
		print([...diff, 'If these changes are intended, run: npm run search -- --kept --record-trace']);
	return diff.length === 0;
}
