/** Reports hosts that fail again and again. `decide/host/flapping.ts` counts their failures. */

import { failuresInSeries } from '#core/decide/host/flapping.ts';
import { graceStartOf, isLastKnownFailed, lastOutageStart } from '#core/decide/host/state.ts';
import type { Plan } from '#core/decide/plan.ts';
import { isUpNowhere } from '#core/model/health.ts';
import { inDisplayOrder } from '#core/model/names.ts';
import { timers } from '#core/model/timers.ts';
import type { HostFacts } from '#core/model/world.ts';
import { isEmptyHost } from '#core/vms/decide/empty-hosts.ts';
import { type Finding, levels } from '../../../model/finding.ts';
import { arePagesMuted, finding } from '../findings.ts';

/** A host counts as flapping once it has this many failures in one series. */
const flappingFailures = 5;

/** Whether the host has failed again during its cooldown, and has not completed one since. */
export const hasFailedRepeatedly = (host: string, { view }: Plan): boolean =>
	failuresInSeries(host, view) > 0;

/**
 * An unreachable host still counts as flapping for at least this long. Otherwise a host that flaps
 * on all networks might never keep the finding `host-flapping` long enough for its event.
 */
const minUnreachableMs = 30_000;

/**
 * Whether the host was flapping, and now stays down: on all networks for twice `confirm` and for
 * `grace_period`, or on some for `timers.stormCooldown`.
 */
export function staysDownAfterFlapping(host: string, { hosts, view, world }: Plan): boolean {
	const { uptime, settings } = world;
	const [state, vector] = [view.hosts.get(host), hosts.get(host)?.vector];
	if (!state || !isLastKnownFailed(state) || failuresInSeries(host, view) < flappingFailures)
		return false;
	if (uptime - (lastOutageStart(state) ?? uptime) >= timers.stormCooldown) return true;
	// `graceStartOf` starts again when a host loses its last network.
	const failedForMs = (uptime - (graceStartOf(state) ?? uptime)) * 1000;
	const isUnreachable = vector !== undefined && isUpNowhere(vector);
	const { confirmMs, gracePeriodMs = 0 } = settings;
	return isUnreachable && failedForMs >= Math.max(2 * confirmMs, gracePeriodMs, minUnreachableMs);
}

/** Returns the finding of a flapping host. Its `other` one counts if it stays down, and is as severe. */
export function flappingFindingOr(other: Finding | null, facts: HostFacts, plan: Plan) {
	const { view, world } = plan;
	const { host, name, maintenance, incident } = facts;
	const { settings } = world;
	const [failures, state] = [failuresInSeries(host, view), view.hosts.get(host)];
	if (failures < flappingFailures || !state || maintenance || incident) return other;
	const networks = inDisplayOrder(settings.networks).filter((network) => network in state.outages);
	const isMuted = arePagesMuted(world) || isEmptyHost(facts, world);
	const level = isMuted ? levels.warning : levels.critical;
	if (other && other.level >= level && staysDownAfterFlapping(host, plan)) return other;
	return finding('host-flapping', level, { name, failures, networks });
}
