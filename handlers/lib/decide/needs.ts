/**
 * The decisions that come before the observation, and so depend on KV alone: whether to run a cycle
 * at all, whether to read Masakari, and how urgent it is to retry a password that Keystone has
 * refused.
 */

import type { EpochMs } from '../base/time.ts';
import { isUpNowhere } from '../model/health.ts';
import { isEvacuationOver } from '../model/incident.ts';
import { decideVerdict } from '../model/matrix.ts';
import type { LoginNeed } from '../model/openstack.ts';
import { longestStormHoldMs, type Settings } from '../model/settings.ts';
import type { Stored, World } from '../model/world.ts';
import { pendingStartedNotifications } from './closing.ts';
import { mustStayOff } from './fencing/early-return.ts';
import { isFencingInProgress } from './fencing/fencing.ts';
import { recentRecoveries } from './follow-up.ts';
import { gates } from './gates/gates.ts';
import { isEvacuated } from './host/out-of-service.ts';
import { isRecoverActive } from './host/recover-override.ts';
import { isLastKnownFailed, liveViews } from './host/state.ts';
import { currentSnapshots, vectorsOf } from './network/snapshot.ts';

/**
 * Returns the failed hosts that are not reported yet, except those that are held whatever Masakari
 * answers. With `withStormHosts`, hosts that failed together count too.
 */
const hostsWaitingForMasakari = (
	stored: Stored,
	self: string,
	{ withStormHosts = false } = {},
): string[] =>
	[...(stored.views[self]?.value.hosts ?? [])].flatMap(([host, state]) => {
		const isHeldAnyway = state.holds.some(
			({ gate }) =>
				!gates[gate].keepsReadingMasakari && !(withStormHosts && gates[gate].isOpenedByTime),
		);
		const isReported = stored.incidents[host]?.value.state === 'notified';
		return isLastKnownFailed(state) && !isHeldAnyway && !isReported ? host : [];
	});

/**
 * Returns how urgent it is to retry a password that Keystone has refused. The failed logins of all
 * controllers add up and could lock the account. So a controller retries early only if its name
 * sorts first, or if another controller is able to notify, which suggests that the password works.
 */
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
	// The alert about hosts that failed together says what would keep them from being fenced when their hold
	// ends, and which disks their `recover` would erase. Their VMs are listed by Masakari's names.
	const withStormHosts = longestStormHoldMs(settings) > 0 || settings.holdsForDisks === true;
	const hasWaitingHost = hostsWaitingForMasakari(stored, self, { withStormHosts }).some(
		(host) => !stored.incidents[host],
	);
	const incidents = [
		...Object.values(stored.incidents).map(({ value }) => value),
		...recentRecoveries({ stored, now }).map(({ record }) => record),
	];
	// Until an evacuation is over, times are written to its incident and compared. So our clock must
	// be checked against Masakari's (I18).
	const hasUnfinishedIncident = !incidents.every(isEvacuationOver);
	// This controller has recorded that it cannot notify. A wrong clock may be the reason, and only
	// Masakari's time can show whether it is still wrong.
	const mayHaveWrongClock = stored.notifyFaults[self] !== undefined;
	// A host is back, and Masakari has yet to be sent the notification STARTED for it.
	const hasPendingStarted = pendingStartedNotifications({ stored, settings, now }).length > 0;
	// This controller has a state of an evacuated host, as when that host is down. Masakari shows
	// whether the host is still out of service, and so whether its outage counts as planned.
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
export function mayNeedRecovery(settings: Settings, stored: Stored, now: EpochMs): boolean {
	const isNotified = (host: string) => stored.incidents[host]?.value.state === 'notified';
	const vectors = vectorsOf(settings, currentSnapshots(settings, {}, stored));
	const hasFailedHost = [...vectors].some(
		([host, vector]) => !isNotified(host) && decideVerdict(settings.matrix, vector) === 'recovery',
	);
	// A host that was proven off is up again, while Masakari may still be moving its VMs.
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

const hasAnyActiveRecover = ({ recover }: Stored, now: EpochMs): boolean =>
	Object.values(recover).some(({ value }) => isRecoverActive(value, now));
