/**
 * Judges whether a Ceph client may add to the blocklist. An evacuated VM has to, in order to break
 * the failed host's lock on its disk. Otherwise it boots, is ACTIVE in Nova, and every write fails.
 * The rules are those of Ceph's `src/mon/MonCap.cc`. No recovery depends on them.
 */

/** A VM's connection to Ceph. `caps` are the `mon` capabilities with which it connected. */
export interface CephSession {
	readonly address: string;
	readonly user: string;
	/** Empty if Ceph does not show them. */
	readonly caps: string;
}

/** `unknown`: it depends on Ceph's release, on arguments or on an address, or is not understood. */
export type BlocklistRight = 'yes' | 'no' | 'unknown';

/**
 * What one grant allows, without its quotes. The first match counts. `osd blocklist` needs `rw` on
 * the service `osd`, which several grants can add up to, so a `w` alone is unknown. So is the old
 * name `osd blacklist`, which serves only clients that use that name.
 */
const grantRules: readonly (readonly [RegExp, BlocklistRight])[] = [
	[/^allow (service[ =]osd )?(\*|all|rwx?)$/, 'yes'],
	[/^(allow )?profile[ =](rbd|rbd-mirror|read-write)$/, 'yes'],
	[/^allow command[ =]osd blocklist$/, 'yes'],
	[/^allow command[ =]osd bl[ao]cklist( with | network |$)/, 'unknown'],
	[/^allow command[ =]/, 'no'],
	[/^allow service[ =](?!osd )/, 'no'],
	[/^allow (service[ =]osd )?(r|x|rx)( network \S+)?$/, 'no'],
	[/^(allow )?profile[ =](read-only|simple-rados-client|fs-client)( network \S+)?$/, 'no'],
];

/** Judges the text of a client's `mon` capabilities, such as `allow r, profile rbd`. */
export function blocklistRightOf(caps: string): BlocklistRight {
	const grants = caps.match(/(?:"[^"]*"|'[^']*'|[^,;])+/g) ?? [];
	const rights = grants.map((grant) => {
		const words = grant.replace(/["']/g, '').trim().replace(/\s+/g, ' ');
		return grantRules.find(([pattern]) => pattern.test(words))?.[1] ?? 'unknown';
	});
	if (rights.includes('yes')) return 'yes';
	return rights.length === 0 || rights.includes('unknown') ? 'unknown' : 'no';
}

export const sessionsWithRight = (
	sessions: readonly CephSession[],
	right: BlocklistRight,
): CephSession[] => sessions.filter(({ caps }) => blocklistRightOf(caps) === right);
