/**
 * Predicates on KV for hosts that a gate holds, and a way to run the operator's command on a real
 * cloud.
 */

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { graceStartOf } from '#core/decide/host/state.ts';
import { systemClock } from '#core/io/clock.ts';
import { causeText } from '#core/messages/hold-causes.ts';
import { type Cause, codeOfGate, type GateCode } from '#core/model/hold.ts';
import type { HostState } from '#core/model/view.ts';
import type { Stored } from '#core/model/world.ts';
import { runBundle } from '../bundle.ts';
import type { Cloud } from '../consul/cloud.ts';

/**
 * Returns each controller's state for the host, leaving out those in the phase `unknown`: a
 * restarted agent has never seen a host that was already dead.
 */
const knownStatesOf = (host: string, { views }: Stored) =>
	Object.values(views)
		.map(({ value }) => value.hosts.get(host))

		.filter((state) => state?.undecidedSince == null);

/**
 * Returns a predicate on KV: most of the controllers that have a verdict hold the host by this
 * gate, saw it fail more than `seconds` ago, and have a state that `matches`.
 */
export const heldWithFailureOlderThan =
	(seconds: number, host: string, gate: GateCode, matches = (_: HostState) => true) =>
	(stored: Stored): boolean => {
		const states = knownStatesOf(host, stored);
		const holding = states.filter((state) => {
			const failedAtUptime = graceStartOf(state) ?? Infinity;
			const ageSeconds = systemClock.uptime() - failedAtUptime;
			return (
				state?.holds.some((hold) => codeOfGate(hold.gate) === gate) &&
				matches(state) &&
				(seconds === 0 || ageSeconds > seconds)
			);
		});
		return holding.length * 2 > states.length;
	};

/** Like `heldWithFailureOlderThan`, regardless of when the host failed. */
export const heldBy = (host: string, gate: GateCode) => heldWithFailureOlderThan(0, host, gate);

/**
 * Returns a predicate on a host's state: a gate holds the host for this cause. KV stores only the
 * cause's message, so that is compared.
 */
export const hasCause =
	(cause: Cause) =>
	({ holds }: HostState): boolean =>
		holds.some((hold) => causeText(hold) === causeText(cause));

/**
 * Runs the `hostmonitor` command on the first controller, asserts success, and returns its stdout.
 */
export async function runCli({ controllers }: Cloud, ...argv: string[]): Promise<string> {
	const [{ dir } = assert.fail('no controller')] = controllers;
	const { OS_CLIENT_CONFIG_FILE: cloudsFile } = process.env;
	const env = {
		HOSTMONITOR_CONFIG: join(dir, 'hostmonitor.yaml'),
		SUDO_USER: 'ann',
		...(cloudsFile && { OS_CLIENT_CONFIG_FILE: cloudsFile }),
	};
	const { exitCode, all, stdout } = await runBundle('scripts/hostmonitor', argv, '', env);
	assert.equal(exitCode, 0, all);
	return stdout;
}
