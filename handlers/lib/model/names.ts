/** How a host is called in Consul, in KV and in Masakari. */

/**
 * The host that a node is: where its network's rule fits (`*-stor`, in any case), what stands for the
 * `*`; otherwise the node's own name.
 */
export function hostNameOf(node: string, rule?: string): string {
	if (rule === undefined) return node;
	const [before = '', after = ''] = rule.toLowerCase().split('*');
	const name = node.toLowerCase();
	const fits = name.startsWith(before) && name.endsWith(after);
	const end = node.length - after.length;
	return fits && end > before.length ? node.slice(before.length, end) : node;
}

/** Whether Masakari takes a notification of this host. In a segment it takes any printable name. */
export function isNotifiable(name: string): boolean {
	return /^[A-Za-z0-9._-]{1,255}$/.test(name);
}

/**
 * A KV key segment for any name. Consul 1.21.5 takes only `A-Z a-z 0-9 - _ . /` in keys, and 1.22 refuses what looks
 * like a path. So names are lower-cased, `_` is written twice, and anything else as `_hex_`.
 */
export function keyOf(name: string): string {
	return name
		.toLowerCase()
		.replace(/^\.|[^a-z0-9.-]/gu, (c) =>
			c === '_' ? '__' : `_${c.codePointAt(0)?.toString(16)}_`,
		);
}

/** The lower-cased name that `keyOf` wrote. */
export function nameOfKey(key: string): string {
	return key.replace(/_([0-9a-f]{0,6})_/g, (whole, hex: string) => {
		const code = Number.parseInt(hex || '5f', 16);
		return code <= 0x10ffff ? String.fromCodePoint(code) : whole;
	});
}

/** A host is known by its lower-cased name: Consul's catalog takes `N1` and `n1` for one node. */
export const hostOf = (nodeName: string): string => nodeName.toLowerCase();

/** What a user's pause is called by default: the user's name, as far as a pause's name can hold it. */
export const pauseNameOf = (user: string): string =>
	user.replace(/^\W|[^\w.-]/g, '_').slice(0, 64) || '_';

/** Whether one of two lower-cased names is the other, with more of its domain or not. */
export const mayBeOneHost = (a: string, b: string): boolean =>
	a === b || (a[b.length] === '.' && a.startsWith(b)) || (b[a.length] === '.' && b.startsWith(a));
