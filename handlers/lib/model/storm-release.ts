/** The timed end of a storm's hold (I20). `decide/gates/storm-release.ts` has its rules. */

export interface StormRelease {
	/** The setting whose time ends first. */
	readonly setting: 'storm.recover_after' | 'fencing.block_after';
	/** In seconds since boot. */
	readonly at: number;
	readonly action: 'off' | 'block';
	/** Why the host stays held. Before `at`, it is one of those that can be known in advance. */
	readonly objection: string | null;
}

/** Failed hosts to which Nova would still send VMs, by their names in Nova. */
export interface FailedDestinations {
	/** Those that are about to be fenced, or to be forced down. */
	readonly leaving: readonly string[];
	/** Those that stay in Nova's choice for minutes or for good, unless an operator disables them. */
	readonly staying: readonly string[];
}

export interface StormReleases {
	readonly byHost: ReadonlyMap<string, StormRelease>;
	readonly failedDestinations: FailedDestinations;
}

export const noStormReleases: StormReleases = {
	byHost: new Map(),
	failedDestinations: { leaving: [], staying: [] },
};

/** Returns how the host may be fenced now although it has failed with others, or null if it may not. */
export function releasedFor(
	host: string,
	{ releases, uptime }: { readonly releases: StormReleases; readonly uptime: number },
): StormRelease['action'] | null {
	const release = releases.byHost.get(host);
	return release?.objection === null && release.at <= uptime ? release.action : null;
}
