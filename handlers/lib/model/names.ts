/** Converts between a host's names in Consul, in KV and in Masakari. */

/**
 * Returns the host name of a Consul node. If the node matches its network's rule, such as `*-stor`,
 * ignoring case, that is the part matched by `*`. Otherwise it is the node's name.
 */
export function hostNameOfNode(node: string, rule?: string): string {
	if (rule === undefined) return node;
	const [prefix = '', suffix = ''] = rule.toLowerCase().split('*');
	const name = node.toLowerCase();
	const matchesRule = name.startsWith(prefix) && name.endsWith(suffix);
	const end = node.length - suffix.length;
	return matchesRule && end > prefix.length ? node.slice(prefix.length, end) : node;
}

/** Whether Masakari accepts this name in a notification. Segments accept any printable name. */
export function isValidNotificationName(name: string): boolean {
	return /^[A-Za-z0-9._-]{1,255}$/.test(name);
}

/**
 * Escapes a name for use in a KV key. Consul 1.21.5 accepts only `A-Z a-z 0-9 - _ . /` in keys, and
 * 1.22 refuses what looks like a path. So the name is lower-cased, `_` is doubled, and a leading
 * dot or any other character becomes `_hex_`.
 */
export function escapeForKey(name: string): string {
	return name
		.toLowerCase()
		.replace(/^\.|[^a-z0-9.-]/gu, (char) =>
			char === '_' ? '__' : `_${char.codePointAt(0)?.toString(16)}_`,
		);
}

/** The inverse of `escapeForKey`. Returns the lower-cased name. */
export function nameOfKey(key: string): string {
	return key.replace(/_([0-9a-f]{0,6})_/g, (whole, hex: string) => {
		const code = Number.parseInt(hex || '5f', 16);
		return code <= 0x10ffff ? String.fromCodePoint(code) : whole;
	});
}

/** Returns a host's id: its lower-cased name. Consul's catalog treats `N1` and `n1` as one node. */
export const hostIdOf = (nodeName: string): string => nodeName.toLowerCase();

/** Returns the default name of a user's pause: the user name, reduced to a valid pause name. */
export const pauseNameOf = (user: string): string =>
	user.replace(/^\W|[^\w.-]/g, '_').slice(0, 64) || '_';

/** Whether two lower-cased names are equal, or one only adds domain labels to the other. */
export const mayBeOneHost = (a: string, b: string): boolean =>
	a === b || (a[b.length] === '.' && a.startsWith(b)) || (b[a.length] === '.' && b.startsWith(a));

/** Whether this is one of the usual names of the management network. */
export const isManagementName = (network: string): boolean =>
	/^(manage|management|mgmt|api)$/i.test(network);

const displayRankOf = (network: string): number =>
	isManagementName(network) ? 0 : /^storage$/i.test(network) ? 2 : 1;

/**
 * Sorts networks for people: management first, and storage last. The order of the configuration decides
 * the default ports and the digest, so it cannot be changed for that.
 */
export const inDisplayOrder = (networks: readonly string[]): string[] =>
	networks.toSorted((a, b) => displayRankOf(a) - displayRankOf(b));
