/**
 * Lets a check's process make further runs, at the interval at which Consul would start it. Starting
 * Node costs several times as much as a run that has nothing to do.
 */

import { statSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { openConsul, readCheckOutput } from '#core/io/consul/consul-client.ts';
import { orNullOnError } from '#core/io/failures.ts';
import { checkLimits } from '#core/model/time-limits.ts';
import type { Config } from '#core/schema/files/config.ts';
import { parseDuration } from '#core/schema/primitives.ts';
import type { CheckResult, NextAction } from './run-check.ts';

export interface CheckProcess {
	readonly intervalMs: number;
	/** The time for which it may still begin runs. */
	readonly remainingMs: () => number;
	/** Whether its executable was replaced, as by an upgrade. */
	readonly isOutdated: () => boolean;
	/** Returns the output that Consul's agent has for this check. */
	readonly readAgentOutput: () => Promise<string | undefined>;
	readonly sleep: (ms: number) => Promise<unknown>;
}

/**
 * Waits as long as Consul would before the next run. The process ends only right after a run, because
 * Consul begins its own wait then. It ends as soon as the agent has another output than `text`, or none.
 */
export async function waitForNextRun(text: string, running: CheckProcess): Promise<NextAction> {
	if (running.remainingMs() < running.intervalMs || running.isOutdated()) return 'end';
	if ((await running.readAgentOutput().catch(() => null)) !== text) return 'end';
	await running.sleep(running.intervalMs);
	return 'rerun';
}

const readExecutableStamp = () => orNullOnError(() => statSync(process.argv[1] ?? '').ctimeMs);
const stampAtStart = readExecutableStamp();

/** Returns the result of a run after which this process may make another. */
export function withNextRun(
	result: CheckResult,
	name: 'events' | 'room',
	{ networks, settings }: Config,
	signal: AbortSignal,
): CheckResult {
	const hub = networks[settings.hub];
	if (!hub) return result;
	const { interval, lifetimeSeconds } = checkLimits[name];
	const running: CheckProcess = {
		intervalMs: parseDuration(interval) ?? Infinity,
		remainingMs: () => (lifetimeSeconds - process.uptime()) * 1000,
		isOutdated: () => readExecutableStamp() !== stampAtStart,
		readAgentOutput: () => readCheckOutput(openConsul(hub, signal), `hostmonitor-${name}`),
		sleep,
	};
	return { ...result, waitForNext: (text) => waitForNextRun(text, running) };
}
