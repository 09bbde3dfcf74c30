/**
 * Computes the facts that need a pass over all hosts or records. Each is computed on first use and
 * at most once, so that the decision about each host need not repeat it. `model/shared-facts.ts`
 * says what each fact means.
 */

import { racksByName } from '../model/racks.ts';
import { hostsIn } from '../model/snapshot.ts';
import type { SharedWorld, World } from '../model/world.ts';
import { recordedReturns } from './closing.ts';
import { recentRecoveries } from './follow-up.ts';
import { deadDestinations } from './gates/destinations.ts';
import { stoppedNotificationsByHost } from './gates/masakari.ts';
import { hostsCountedInRateLimit } from './gates/storm.ts';
import { hostsWithUnfinishedNotification } from './gates/turns.ts';
import { sharedAddresses } from './host/crash-kernel.ts';
import { controllersWithoutNova, summarizeNova } from './host/heartbeats.ts';
import { listedHashes } from './host/listed-by-nova.ts';
import { unpairedNames } from './network/masakari-names.ts';

function once<T>(compute: () => T): () => T {
	let result: { readonly value: T } | undefined;
	return () => {
		result ??= { value: compute() };
		return result.value;
	};
}

/**
 * Returns the world with its shared facts. They are computed from exactly this argument, so call
 * this function again for a copy of the world that has other readings or records.
 */
export function withSharedFacts(world: World): SharedWorld {
	const { settings, stored, snapshots, services, masakari } = world;
	const nova = once(() => summarizeNova(services, world));
	const shared = {
		nova,
		controllersWithoutNova: once(() => controllersWithoutNova(world, nova())),
		deadDestinations: once(() => deadDestinations(world)),
		listedHashes: once(() => listedHashes(stored)),
		rateLimitedHosts: once(() => hostsCountedInRateLimit(world)),
		stoppedNotifications: once(() => stoppedNotificationsByHost(world)),
		hostsWithUnfinishedNotification: once(() =>
			hostsWithUnfinishedNotification(
				world,
				recentRecoveries(world).map(({ record }) => record),
			),
		),
		unpairedNames: once(() => unpairedNames(masakari?.ok ? masakari.hosts : new Map(), snapshots)),
		// These are returns from a held outage, and not the early returns of fenced hosts.
		recordedReturns: once(() => recordedReturns(world)),
		sharedAddresses: once(() => sharedAddresses(world)),
		namesShowRacks: once(() => racksByName(hostsIn(snapshots[settings.hub])) !== null),
	};
	return { ...world, shared };
}
