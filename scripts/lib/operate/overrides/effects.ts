/**
 * Says what a pause or a maintenance, or its end, means for the hosts that have already failed. It uses only KV,
 * because `pause` must work while nothing else does.
 */

import { groupNamesText } from '#checks/messages/parts.ts';
import { mayBeBlocked } from '#core/decide/fencing/block.ts';
import { isHeldBy, isLastKnownFailed } from '#core/decide/host/state.ts';
import { isEvacuationOver, wasPowerOffSent } from '#core/model/incident.ts';
import { downVmsOn, vmListOf, vmLists } from '#core/model/stored-vm-lists.ts';
import { awaitsListing, downVmsOf } from '#core/model/vm-list.ts';
import { hostsInKv, type Stored } from '#core/model/world.ts';

function outageOf(host: string, stored: Stored) {
	const incident = stored.incidents[host]?.value;
	const states = Object.values(stored.views).flatMap(({ value }) => value.hosts.get(host) ?? []);
	const list = vmListOf(host, stored);
	const isListed = !!list && list.back_at === undefined && !awaitsListing(list);
	const isEmpty = isListed && downVmsOf(list).length === 0;
	const isNotified = incident?.state === 'notified';
	const isWaiting = !isNotified && (!!incident || states.some(isLastKnownFailed));
	const seemsToRun = !incident && states.some((state) => isHeldBy(state, 'heartbeat', 'alive'));
	const isBlocked = !!incident && mayBeBlocked({ host, incident }, stored);
	const isEvacuating = isNotified && !isEvacuationOver(incident) && !isEmpty;
	return {
		name: incident?.name ?? host,
		isBlocked,
		isPoweredOff: wasPowerOffSent(incident) && !isBlocked,
		isWaitingWithVms: isWaiting && !seemsToRun && !isEmpty,
		isWaitingEmpty: isWaiting && !seemsToRun && isEmpty,
		seemsToRun: isWaiting && seemsToRun,
		isEvacuating,
		hasLeftVms:
			!isWaiting &&
			downVmsOn(host, stored).some(
				({ state }) => state === 'stopped' || (state === 'left' && isNotified && !isEvacuating),
			),
	};
}

/** A host that is back may have nothing in KV but the list of its VMs. */
const allHostsIn = (stored: Stored): string[] =>
	[...new Set([...hostsInKv(stored), ...vmLists(stored).map(([host]) => host)])].sort();

type Row = readonly [kind: Exclude<keyof ReturnType<typeof outageOf>, 'name'>, label: string];

function linesOf(
	rows: readonly Row[],
	stored: Stored,
	hosts: readonly string[] = allHostsIn(stored),
) {
	const outages = hosts.map((host) => outageOf(host, stored));
	return rows.flatMap(([kind, label]) => {
		const names = outages.filter((outage) => outage[kind]).map(({ name }) => name);
		return names.length > 0 ? `${label}: ${groupNamesText(names)}.` : [];
	});
}

/** Returns a line for each kind of outage among these hosts, by default among all. */
export function outageLines(
	override: 'pause' | 'maintenance',
	stored: Stored,
	hosts?: readonly string[],
) {
	const rows = [
		['isPoweredOff', 'Already powered off'],
		['isBlocked', "Already on Ceph's blocklist"],
		[
			'isWaitingWithVms',
			`These hosts are down, and are not evacuated during the ${override}, because Masakari has not been notified yet`,
		],
		['isWaitingEmpty', 'Down, with no VM left to recover'],
		['seemsToRun', 'Down in Consul, but probably still running'],
		[
			'isEvacuating',
			`A ${override} does not stop the evacuations of which Masakari was already notified`,
		],
		[
			'hasLeftVms',
			`VMs of these hosts are down, and stay down during the ${override} unless you bring them back`,
		],
	] as const;
	return linesOf(rows, stored, hosts);
}

/** Names the hosts and VMs that are still down when a pause or a maintenance ends. `back` have come up since KV was read. */
export function remainingOutageLines(
	stored: Stored,
	hosts: readonly string[] = allHostsIn(stored),
	back: readonly string[] = [],
): string[] {
	const ofHosts = [
		['isWaitingWithVms', 'Still down, and not evacuated'],
		['isWaitingEmpty', 'Still down, with no VM to recover'],
	] as const;
	const ofVms = [
		['hasLeftVms', 'VMs of these hosts are down, and `hostmonitor vms` says what brings them back'],
	] as const;
	const down = hosts.filter((host) => !back.includes(host));
	return [...linesOf(ofHosts, stored, down), ...linesOf(ofVms, stored, hosts)];
}
