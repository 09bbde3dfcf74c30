/** Reports hosts that fail again and again. `decide/host/flapping.ts` counts their failures. */

import { failuresInSeries } from '../decide/host/flapping.ts';
import { isLastKnownFailed, lastOutageStart } from '../decide/host/state.ts';
import type { Plan } from '../decide/plan.ts';
import type { Finding } from '../model/finding.ts';
import { timers } from '../model/timers.ts';
import { type HostFacts, isInForce } from '../model/world.ts';
import { finding } from './findings.ts';

/** A host is flapping from this failure of a series on. */
const flappingFailures = 5;

/** Whether the host has failed again during its cooldown, and has not completed one since. */
export const hasFailedRepeatedly = (host: string, { view }: Plan): boolean =>
	failuresInSeries(host, view) > 0;

/** Whether the host was flapping, and has now been down for as long as a cooldown lasts. */
export function hasStoppedFlapping(host: string, { view, world: { uptime } }: Plan): boolean {
	const state = view.hosts[host];
	if (!state || failuresInSeries(host, view) < flappingFailures) return false;
	const outageSeconds = uptime - (lastOutageStart(state) ?? uptime);
	return isLastKnownFailed(state) && outageSeconds >= timers.stormCooldown;
}

/** Returns the finding for a flapping host, or null. */
export function flappingFinding(facts: HostFacts, plan: Plan): Finding | null {
	const { view, world } = plan;
	const { host, name, maintenance, incident } = facts;
	const { settings, stored, now } = world;
	const [failures, state] = [failuresInSeries(host, view), view.hosts[host]];
	if (failures < flappingFailures || !state || maintenance || incident) return null;
	if (hasStoppedFlapping(host, plan)) return null;
	const isPaused = Object.values(stored.paused?.value.pauses ?? {}).some((pause) =>
		isInForce(pause, now),
	);
	const networks = settings.networks.filter((network) => network in state.outage);
	const level = isPaused || settings.mode === 'observe' ? 1 : 2;
	return finding('host-flapping', level, { name, failures, networks });
}
