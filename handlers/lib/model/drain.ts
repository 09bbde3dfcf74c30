/** What the alerts and the commands share about `hostmonitor drain`. Nothing here migrates a VM. */

import { losesDisks, type StoragePaths, singleStoragePath } from './storage-paths.ts';

const reasonPrefix = 'hostmonitor drain: ';
/** Nova refuses a longer `disabled_reason`. */
const maxReasonLength = 255;

/** Returns the reason with which `drain` disables a compute service. */
export const drainReasonOf = (user: string, why: string): string =>
	[...`${reasonPrefix}${user}: ${why}`].slice(0, maxReasonLength).join('');

export const isDrainReason = (reason: string | null): boolean =>
	reason?.startsWith(reasonPrefix) === true;

/** `--move-back` can be added in a later run. After this time, a drain is taken to be earlier work. */
export const moveBackWindowMs = 7 * 86_400_000;

interface NetworkRoles {
	readonly heartbeatNetwork?: string | undefined;
	readonly storagePaths?: StoragePaths | undefined;
}

/**
 * Returns those of a host's lost networks without which a live migration from it could hang. Nova copies the
 * memory over the management network by default, and the guest must flush its disks before it switches.
 */
export const networksThatStopMigration = (
	lost: readonly string[],
	{ heartbeatNetwork, storagePaths: paths = singleStoragePath }: NetworkRoles,
): string[] =>
	lost.filter(
		(network) =>
			network === heartbeatNetwork || (paths.all.includes(network) && losesDisks(lost, paths)),
	);
