/** A clean shutdown is planned work (I4), unless the host had failed before. This file decides that. */

import { verdictIfUp } from '../../model/matrix.ts';
import type { HostFacts, World } from '../../model/world.ts';
import { gracePeriodMs } from './outage.ts';
import { failedAtMs, graceStartOf, isHeldBy, liveViews } from './state.ts';

/**
 * Whether the host had failed before its agents left, as when an operator shuts down a host that has lost its
 * storage. The networks that it has not left must make it fail by themselves. An ordinary shutdown can also
 * lose an agent before the others leave, so the failure must have lasted for its grace period by then.
 */
export function hadFailedBeforeShutdown(
	{ vector, left, incident, last }: HostFacts,
	{ settings, uptime }: World,
): boolean {
	if (verdictIfUp(settings.matrix, vector, left) !== 'recovery') return false;
	if (incident && left.every((network) => incident.vector[network] === 'up')) return true;
	// Once the gate has held the host, it goes on doing so, however old the failure becomes. A `recover` opens
	// the gate for a while, but the outage stays a planned one.
	if (isHeldBy(last, 'leaving') || last?.isPlanned) return false;
	const failedMs = (uptime - (graceStartOf(last) ?? uptime)) * 1000;
	const before = { ...vector, ...Object.fromEntries(left.map((n) => [n, 'up' as const])) };
	return failedMs >= gracePeriodMs(before, settings);
}

/**
 * The same for a controller that is about to shut down, which has only KV to go by. Its shutdown would
 * otherwise set a maintenance, which no `recover` ends. Each live controller that can tell must agree.
 */
export function hasFailedInAllViews(
	host: string,
	{ stored, settings, now }: Pick<World, 'stored' | 'settings' | 'now'>,
): boolean {
	const runningGraceMs = gracePeriodMs({ [settings.hub]: 'up' }, settings);
	const states = liveViews({ stored }).map(([, { hosts }]) => hosts.get(host));
	const decided = states.filter((state) => !state || state.undecidedSince === null);
	return (
		decided.length > 0 &&
		decided.every(
			(state) => !state?.isPlanned && now - (failedAtMs(state) ?? now) >= runningGraceMs,
		)
	);
}
