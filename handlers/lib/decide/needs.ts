/** The decisions that come before the plan, from KV alone: whether to run a cycle, read Masakari, or log in again. */

import { isUpNowhere } from '../model/health.ts';
import { isEvacuationOver } from '../model/incident.ts';
import { decideVerdict } from '../model/matrix.ts';
import type { LoginNeed } from '../model/openstack.ts';
import type { Settings } from '../model/settings.ts';
import type { Stored, World } from '../model/world.ts';
import { gates } from './gates/gates.ts';
import { isEvacuated } from './host/out-of-service.ts';
import { isRecoverActive } from './host/recover-override.ts';
import { isLastKnownFailed, liveViews } from './host/state.ts';
import { currentSnapshots, vectorsOf } from './network/snapshot.ts';
import { pendingStartedNotifications } from './recovery/closing.ts';
import { mustStayOff } from './recovery/early-return.ts';
import { isFencingInProgress } from './recovery/fencing.ts';
import { recentRecoveries } from './recovery/follow-up.ts';

/** Returns the failed hosts that are not reported, unless they are held whatever Masakari answers. */
const hostsWaitingForMasakari = (stored: Stored, self: string): string[] =>
	[...(stored.views[self]?.value.hosts ?? [])].flatMap(([host, state]) => {
		const isHeldAnyway = state.holds.some(({ gate }) => !gates[gate].keepsReadingMasakari);
		const isReported = stored.incidents[host]?.value.state === 'notified';
		return isLastKnownFailed(state) && !isHeldAnyway && !isReported ? host : [];
	});

export function decideLoginNeed(stored: Stored, self: string): LoginNeed {
	const peers = liveViews({ stored }).flatMap(([name]) => (name === self ? [] : name));
	return {
		waitingHosts: hostsWaitingForMasakari(stored, self),
		retriesEarly:
			peers.every((peer) => self < peer) || peers.some((peer) => !stored.notifyFaults[peer]),
	};
}

/**
 * Whether this cycle needs Masakari's lists or its clock. Only KV can decide that, because the
 * lists are slow and are read in parallel with the networks. A host that fails in this cycle does
 * not need them yet: its grace period comes first.
 */
export function needsMasakari({
	stored,
	self,
	settings,
	now,
}: Pick<World, 'stored' | 'self' | 'settings' | 'now'>): boolean {
	const states = [...(stored.views[self]?.value.hosts ?? [])];
	const hasWaitingHost = hostsWaitingForMasakari(stored, self).some(
		(host) => !stored.incidents[host],
	);
	const incidents = [
		...Object.values(stored.incidents).map(({ value }) => value),
		...recentRecoveries({ stored, now }).map(({ record }) => record),
	];
	// Until its evacuation is over, an incident's times are written and compared (I18).
	const hasUnfinishedIncident = !incidents.every(isEvacuationOver);
	// The clock is one reason why a controller cannot notify.
	const mayHaveWrongClock = stored.notifyFaults[self] !== undefined;
	const hasPendingStarted = pendingStartedNotifications({ stored, settings, now }).length > 0;
	const hasEvacuatedHost = states.some(
		([host]) => isEvacuated(host, stored) && !stored.incidents[host],
	);
	return (
		hasWaitingHost ||
		hasEvacuatedHost ||
		hasUnfinishedIncident ||
		mayHaveWrongClock ||
		hasPendingStarted ||
		hasAnyActiveRecover(stored, now)
	);
}

/**
 * Whether KV shows any host that might be recovered, or powered off again. If not, a watch handler
 * skips the cycle.
 */
export function mayNeedRecovery(settings: Settings, stored: Stored, now: number): boolean {
	const isNotified = (host: string) => stored.incidents[host]?.value.state === 'notified';
	const vectors = vectorsOf(settings, currentSnapshots(settings, {}, stored));
	const hasFailedHost = [...vectors].some(
		([host, vector]) => !isNotified(host) && decideVerdict(settings.matrix, vector) === 'recovery',
	);
	const hasEarlyReturn = Object.entries(stored.incidents).some(
		([host, { value }]) => mustStayOff(value) && !isUpNowhere(vectors.get(host) ?? {}),
	);
	return (
		hasFailedHost ||
		hasEarlyReturn ||
		isFencingInProgress(stored) ||
		hasAnyActiveRecover(stored, now)
	);
}

const hasAnyActiveRecover = ({ recover }: Stored, now: number): boolean =>
	Object.values(recover).some(({ value }) => isRecoverActive(value, now));
