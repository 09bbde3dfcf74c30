/**
 * What the controllers measure of links that are up, but lose packets. It only causes findings: no
 * recovery depends on it.
 */

import * as shape from '../base/shape.ts';

/** What is wrong with a link, as one controller has measured it. */
export type LinkFault = shape.TypeOf<typeof linkFaultShape>;

const linkFaultShape = shape.object({
	/**
	 * - `loss`: it loses TCP handshakes, and unless `of_handshakes` is set, pings of all sizes alike.
	 * - `mtu`: it loses all full-size pings, and TCP stalls.
	 * - `full-size-loss`: it loses full-size pings. TCP cannot confirm that, so it may be a filter.
	 */
	kind: shape.oneOf('loss', 'mtu', 'full-size-loss'),
	/**
	 * The share of round trips that were lost. Unless `kind` is `loss`, only full-size pings count.
	 */
	loss_percent: { ...shape.count, maximum: 100 },
	/** The figures are those of TCP handshakes, because pings take another path or are filtered. */
	of_handshakes: shape.optional(shape.boolean),
	/** The size of a full-size ping, as an IP packet. */
	mtu: shape.count,
	/** The median of the pings that were answered. */
	round_trip_ms: shape.durationMs,
	/** The stored and public name of `stallsTcp`. */
	is_useless: shape.boolean,
});

/** Whether TCP is at a standstill on the link, or nearly. */
export const stallsTcp = (fault: LinkFault): boolean => fault.is_useless;

/** The result of measuring one link once. `silent`: it is down, or ICMP is filtered. */
export type Measurement =
	{ readonly kind: 'bad'; readonly fault: LinkFault } | { readonly kind: 'good' | 'silent' };

/** One controller's record of a link that it or another controller suspects. */
export type LinkState = shape.TypeOf<typeof linkStateShape>;

const linkStateShape = shape.object({
	/** The result of the last measurement, and how often and since when it has been the same. */
	last: shape.oneOf('bad', 'good', 'silent'),
	repeats: shape.count,
	since: shape.epochMs,
	/** The last result that was repeated for long enough (`linkLimits`). Absent until one was. */
	verdict: shape.optional(shape.oneOf('bad', 'good', 'silent')),
	/**
	 * The link's verdict has been `bad`. The record then stays until the all-clear for its repair has
	 * been given.
	 */
	was_bad: shape.optional(shape.boolean),
	/** The last three faults that were measured, while `last` or `verdict` is `bad`. */
	faults: shape.optional(shape.listOf(linkFaultShape)),
	/** How many VMs ran on the host, if Nova has said, and when it was asked. */
	vms: shape.optional(shape.object({ count: shape.orNull(shape.count), at: shape.epochMs })),
});

/** What a controller reports about one network. */
export type NetworkLinks = shape.TypeOf<typeof networkLinksShape>;

const networkLinksShape = shape.object({
	/** How many hosts answer its pings there. */
	hosts: shape.count,
	/** By host. */
	links: shape.recordOf(linkStateShape),
});

/** KV `links/<controller>/`. It exists only while a link is suspected, or was repaired recently. */
export type LinkReport = shape.TypeOf<typeof linkReportShape>;

export const linkReportShape = shape.kvValue({
	at: shape.epochMs,
	networks: shape.recordOf(networkLinksShape),
});

/** Why pings to a link get lost although it has no fault. */
export type LinkQuirk = shape.TypeOf<typeof linkQuirkShape>;

const linkQuirkShape = shape.object({
	at: shape.epochMs,
	/** No ping was answered. */
	is_silent: shape.optional(shape.boolean),
	/** Pings get lost and TCP handshakes do not, as behind a rate limit for ICMP. */
	is_limited: shape.optional(shape.boolean),
	/** Larger pings cannot pass, and TCP does not need them to. */
	mtu: shape.optional(shape.count),
});

/**
 * The file `links.json` in `cache_dir`. It keeps links with a quirk from being measured again in
 * every round. If the file is lost, they are measured again, which delays the other links.
 */
export type LinkCache = shape.TypeOf<typeof linkCacheShape>;

export const linkCacheShape = shape.object({
	/** Counts the rounds. In a large cloud it selects the links to sweep. */
	round: shape.count,
	/** By `NETWORK/HOST`. */
	quirks: { ...shape.recordOf(linkQuirkShape), propertyNames: { minLength: 1 } },
	/** Why the last round could not send its pings. */
	error: shape.optional(shape.string),
});

export const linkLimits = {
	/** A round begins this often. */
	roundMs: 20_000,
	/** The pings of one sweep, over all networks, and the most that one link gets. */
	sweepPings: 400,
	sweepPingsPerLink: 10,
	/** The same for its TCP handshakes. */
	sweepHandshakes: 100,
	sweepHandshakesPerLink: 5,
	/** On each network, a round measures so many links of the reports, and so many new suspects. */
	reportedLinks: 20,
	newSuspects: 10,
	/** A result has lasted once it has this many repeats over this time. No brief outage spans that. */
	lastingRepeats: 3,
	lastingMs: 30_000,
	/** The all-clear follows once a link has been good for this long. */
	repairedMs: 120_000,
	/** A link that was bad stays in the report until it has been good or silent for this long. */
	keepGoodMs: 300_000,
	keepSilentMs: 86_400_000,
	/** An unchanged report is written again after `renewalMs`, and is ignored after `lifetimeMs`. */
	renewalMs: 60_000,
	lifetimeMs: 240_000,
};

/** Round trips lost, in percent. A fault must fall below `until` to end, so that it does not flap. */
export const lossThresholds = {
	bad: { from: 10, until: 5 },
	useless: { from: 25, until: 15 },
};
