/**
 * The one patience of `drain` and `--move-back`. They run for hours, in which nova-api or a Consul agent may
 * be restarted. So each request that can safely be repeated is tried for some minutes before it ends the run.
 */

import { ConsulError, CredentialsError, MasakariError, WriteError } from '#core/base/errors.ts';
import type { Nova } from '#core/io/openstack/nova-client.ts';
import type { NovaResult } from '#core/io/openstack/nova-result.ts';
import type { Call } from '../../cli/command.ts';
import type { OperatorContext } from '../../cli/operator.ts';
import type { ComputeHosts } from './decide/obstacles.ts';
import { answerOf, NovaRefusal, readComputeHosts } from './read-hosts.ts';

export const patienceSeconds = 300;
const retryMs = 5000;

export interface Waiter {
	readonly operator: OperatorContext;
	readonly nova: Nova;
	readonly call: Call;
}

const mayPass = (error: unknown): error is Error =>
	[ConsulError, MasakariError, WriteError].some((kind) => error instanceof kind) &&
	![CredentialsError, NovaRefusal].some((kind) => error instanceof kind);

/**
 * Repeats `attempt` while a service fails, or while `whyAgain` objects to its result. In the end it throws the
 * last error, or returns the last result.
 */
export async function patiently<T>(
	{ operator: { clock }, call }: Waiter,
	attempt: () => Promise<T>,
	whyAgain: (result: T) => string | null = () => null,
	seconds = patienceSeconds,
): Promise<T> {
	const end = clock.uptime() + seconds;
	for (let told: string | undefined; ;) {
		let why: string | null;
		try {
			const result = await attempt();
			why = whyAgain(result);
			if (why === null || clock.uptime() >= end) return result;
		} catch (error) {
			if (!mayPass(error) || call.signal.aborted || clock.uptime() >= end) throw error;
			why = error.message;
		}
		if (why !== told) call.printToStderr(`Waiting for up to ${seconds / 60} min: ${why}`);
		told = why;
		await clock.sleep(retryMs, call.signal);
		call.signal.throwIfAborted();
	}
}

export const askNova = <T>(
	waiter: Waiter,
	request: (nova: Nova) => Promise<NovaResult<T>>,
): Promise<T> => patiently(waiter, async () => answerOf(await request(waiter.nova)));

/** Once a Consul server is back, it shows healthy hosts as down until their agents have joined it again. */
const rejoinSeconds = 120;

/**
 * Reads the hosts. A network that cannot be read would make every host look unfit, and so may the moments after
 * that. So `obstacleIn` has to last before it counts.
 */
export async function readHostsPatiently(
	waiter: Waiter,
	obstacleIn?: (hosts: ComputeHosts) => string | null,
) {
	let attempts = 0;
	const read = () => {
		attempts++;
		return readComputeHosts(waiter.operator, waiter.nova);
	};
	const readAll = () =>
		patiently(
			waiter,
			read,
			({ world }) =>
				Object.values(world.reads).flatMap((one) => (one.ok ? [] : one.error))[0] ?? null,
		);
	const isRejoining = ({ byHost }: ComputeHosts) =>
		attempts > 1 && byHost.values().some(({ missing }) => missing.length > 0);
	const whyAgain = (all: ComputeHosts) =>
		obstacleIn ? obstacleIn(all) : isRejoining(all) ? 'hosts may be joining Consul again' : null;
	return await patiently(waiter, readAll, whyAgain, obstacleIn ? patienceSeconds : rejoinSeconds);
}
