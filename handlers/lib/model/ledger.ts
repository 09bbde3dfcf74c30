/**
 * A ledger is one controller's record of when hosts have failed: KV `outages/<controller>/`. The
 * storm gates compare its dates to find hosts that failed together, and `decide/host/ledger.ts` has
 * its rules. Its key is tied to no Consul session, so unlike the controller's view it outlasts a
 * reboot of the controller and a long outage of Consul.
 *
 * Controllers do not share a ledger. They could compare its dates only by their wall clocks, and a
 * wrong clock or failed probes of the controller that wrote a date would then mislead all of them.
 * With a ledger each, dates need no wall clock, and a controller that is wrong is outvoted.
 */

import * as shape from '../base/shape.ts';
import type { EpochMs, UptimeSeconds } from '../base/time.ts';
import type { NetworkOutage } from './view.ts';

/** Unlike `shape.uptimeSeconds`, it may be negative: a date can be from before this boot. */
const signedUptimeSeconds: shape.Shape<UptimeSeconds> = shape.number;
const signedEpochMs: shape.Shape<EpochMs> = shape.number;

/**
 * One date in a ledger. An outage has several if its evidence gives several, such as the loss of
 * the host's agents and the later end of its heartbeats. The first three kinds count as confirmed.
 *
 * - `failure`: the matrix calls for a recovery, and nobody has planned the outage.
 * - `planned`: the same for a host that is in maintenance, drained in Nova, or out of service after
 *   its evacuation.
 * - `shutdown`: the same for a host that was shut down cleanly.
 * - `suspected`: Consul has lost the host, but a reading that would confirm its failure is missing
 *   or may be stale.
 * - `masked`: Consul has lost an agent, but the host's reach checks have gone on passing.
 */
export type Outage = shape.TypeOf<typeof outageShape>;

const outageShape = shape.object({
	kind: shape.oneOf('failure', 'planned', 'shutdown', 'suspected', 'masked'),
	start: signedUptimeSeconds,
	/** When the host was seen alive again. */
	end: shape.optional(signedUptimeSeconds),
	/** Of a suspicion: the networks on which Consul had lost the host. */
	networks: shape.optional(shape.listOf(shape.name)),
	/** When all hosts were last observed before `start`. It is only displayed. */
	seen_at: shape.optional(shape.epochMs),
});

export type LedgerEntry = shape.TypeOf<typeof entryShape>;

const networkOutageShape: shape.Shape<NetworkOutage> = {
	anyOf: [shape.count, shape.oneOf('undated', 'regained')],
};

const entryShape = shape.object({
	/** Oldest first. */
	outages: shape.listOf(outageShape),
	/**
	 * The networks that the host has lost in these outages. Their catalog indexes identify the
	 * current outage.
	 */
	lost: shape.recordOf(networkOutageShape),
	/** Consul has the host up nowhere, and Nova still receives its heartbeats. */
	has_heartbeats: shape.optional(shape.boolean),
});

/**
 * The hosts that are down or suspected, or were within `timers.stormCooldown`. A host that an
 * operator has forgotten stays while it may hold another.
 */
export type Ledger = ReadonlyMap<string, LedgerEntry>;

/**
 * The ledger, split into periods of `timers.stormWindow`. Each period has the entries of the hosts
 * that may have failed together with a host that failed in that period.
 */
export type LedgerIndex = ReadonlyMap<number, Ledger>;

export type StoredLedger = shape.TypeOf<typeof ledgerShape>;

export const ledgerShape = shape.kvValue({
	boot_id: shape.name,
	/** When that boot began. After the next boot, the dates are converted by it. */
	booted_at: signedEpochMs,
	/** When this value was written. */
	uptime: shape.uptimeSeconds,
	hosts: shape.recordOf(entryShape),
});

export const emptyEntry: LedgerEntry = { outages: [], lost: {} };

export const isConfirmed = ({ kind }: Outage): boolean => kind !== 'suspected' && kind !== 'masked';

/** Returns the dates of the outage in which the host is now; none if it was last seen alive. */
export const currentOutagesOf = (entry: LedgerEntry | undefined): Outage[] =>
	(entry?.outages ?? []).filter((outage) => isConfirmed(outage) && outage.end === undefined);

/** Returns the dates of the current outage, and the unplanned failures shortly before it. */
export const recentOutagesOf = (entry: LedgerEntry | undefined): Outage[] =>
	(entry?.outages ?? []).filter(
		(outage) => outage.kind === 'failure' || (isConfirmed(outage) && outage.end === undefined),
	);
