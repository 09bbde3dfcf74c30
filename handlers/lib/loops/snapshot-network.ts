/** The loop of the watch handler `snapshot-network`, which stores the health of one network in KV. */

import { ConsulError } from '../base/errors.ts';
import type { Context } from '../context.ts';
import { currentSnapshots } from '../decide/network/snapshot.ts';
import { networkFingerprint, snapshotWatch } from '../decide/watches.ts';
import { putSnapshot, readStored, recordHandlerRun } from '../kv/store.ts';
import { emptySnapshot } from '../model/snapshot.ts';
import { timers, timersMs } from '../model/timers.ts';

/**
 * The main loop of `snapshot-network`. It reads one network and updates its snapshot, and repeats
 * that for a limited time while the network is unreadable or any node's health is unknown.
 */
export async function refreshSnapshot(context: Context, network: string): Promise<void> {
	const { settings, clock } = context;
	const startedAt = clock.uptime();
	const hasElapsed = (seconds: number) => clock.uptime() - startedAt > seconds;
	for (;;) {
		const stored = await readStored(context);
		const reads = await context.readNetworks(stored, { only: [network] });
		const reading = reads[network];
		if (reading?.ok) {
			const snapshot = currentSnapshots(settings, reads, stored)[network] ?? emptySnapshot;
			const isWritten = await putSnapshot(context, network, snapshot, stored);
			const hasUnknownHealth = [...reading.nodes.values()].some(
				({ health }) => health === 'unknown',
			);
			if (isWritten && (!hasUnknownHealth || hasElapsed(timers.gossipLag))) {
				await recordHandlerRun(context, snapshotWatch(network), networkFingerprint(snapshot));
				return;
			}
		} else if (hasElapsed(timers.leaderElection)) {
			throw new ConsulError(`${network} cannot be read: ${reading?.error ?? 'it was not queried'}`);
		}
		await clock.sleep(timersMs.snapshotRetry);
	}
}
