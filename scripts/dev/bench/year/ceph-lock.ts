/** Whether Ceph's exclusive lock stops the old copy of a VM, as docs/storage.md has measured it. */

/** The new copy breaks the lock once the old copy has been silent for this long. */
const silentSeconds = 30;
/** The entry that the new copy then adds to Ceph's blocklist lasts this long. */
const blocklistSeconds = 3600;

/**
 * `from` and `to` are the times between which the old copy cannot reach Ceph. If it is back before
 * its lock is broken, or after its entry in the blocklist has expired, both copies write.
 */
export function isLockedOut(
	{ from, to }: { readonly from: number; readonly to: number },
	newCopyAt: number,
): boolean {
	const lockBrokenAt = Math.max(newCopyAt, from + silentSeconds);
	return to > lockBrokenAt && to < lockBrokenAt + blocklistSeconds;
}
