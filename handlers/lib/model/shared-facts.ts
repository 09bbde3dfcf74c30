/**
 * The facts about the whole cloud that the decisions about single hosts have in common. Each takes a
 * pass over all hosts or records. If each host computed them, a cycle would cost hosts times failures.
 *
 * `decide/shared-facts.ts` derives them from one world. Each is computed when it is first needed, so
 * that a healthy cloud pays for none.
 */

import type { NotificationRow } from './openstack.ts';

/** What Nova's list of services says about the cloud as a whole. */
export interface NovaSummary {
	readonly upHosts: ReadonlySet<string>;
	/** Nova has every host down that Consul has up, as it does without its message bus. */
	readonly receivesNoHeartbeats: boolean;
}

export interface SharedFacts {
	readonly nova: () => NovaSummary;
	/** The controllers that last found Nova unable to move any VM. */
	readonly controllersWithoutNova: () => readonly string[];
	/** The hosts that have just become unreachable, and to which Nova would still send VMs. */
	readonly deadDestinations: () => readonly string[];
	/** The hashes of the hosts that Nova has ever listed. */
	readonly listedHashes: () => ReadonlySet<string>;
	/** The hosts whose recoveries count towards `storm.per_hour`. */
	readonly rateLimitedHosts: () => readonly string[];
	/** By the uuid of a host in Masakari, its STOPPED notifications, newest first. */
	readonly stoppedNotifications: () => ReadonlyMap<string, readonly NotificationRow[]>;
	/** Masakari's names of the hosts whose STOPPED notifications may be unfinished. */
	readonly hostsWithUnfinishedNotification: () => readonly string[];
	/** By short name, the hosts in Masakari that are paired with no host in Consul. */
	readonly unpairedNames: () => ReadonlyMap<string, readonly string[]>;
	/** The names of the hosts whose return from a held outage has just been recorded. */
	readonly recordedReturns: () => ReadonlySet<string>;
	/** The IP addresses that the snapshots list for several hosts. */
	readonly sharedAddresses: () => ReadonlySet<string>;
	/** Whether the names of the monitored hosts show racks. It is only displayed. */
	readonly namesShowRacks: () => boolean;
}
