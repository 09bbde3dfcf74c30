/**
 * The loop of the watch handler `snapshot-network`. It stores the health of all hosts on one
 * network in KV. That value is the network's snapshot, and a change of it starts the handler
 * `aggregate-hosts`.
 */

import { ConsulError } from '../base/errors.ts';
import type { Seconds } from '../base/time.ts';
import type { Context } from '../context.ts';
import { currentSnapshots } from '../decide/network/snapshot.ts';
import { networkFingerprint, snapshotWatch } from '../decide/watches.ts';
import { putSnapshot, readStored, recordHandlerRun } from '../kv/store.ts';
import { emptySnapshot } from '../model/snapshot.ts';
import { timers, timersMs } from '../model/timers.ts';

/**
 * Reads one network and updates its snapshot. It repeats that in three cases, because no further
 * watch may fire for them:
 *
 * - The network is unreadable, as during a leader election. After `timers.leaderElection` this
 *   throws.
 * - A node's health is unknown, because gossip does not agree with the catalog yet. After
 *   `timers.gossipLag` that is accepted.
 * - Another controller has written the snapshot meanwhile.
 */
export async function refreshSnapshot(context: Context, network: string): Promise<void> {
	const { settings, clock } = context;
	const startedAt = clock.uptime();
	const hasElapsed = (seconds: Seconds) => clock.uptime() - startedAt > seconds;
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
				// Without this record, `checks/pipeline` would warn that the handler does not run.
				await recordHandlerRun(context, snapshotWatch(network), networkFingerprint(snapshot));
				return;
			}
		} else if (hasElapsed(timers.leaderElection)) {
			throw new ConsulError(`${network} cannot be read: ${reading?.error ?? 'it was not queried'}`);
		}
		await clock.sleep(timersMs.snapshotRetry);
	}
}
