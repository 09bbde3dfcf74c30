/** How a host is called in Consul, in KV and in Masakari. */

import type { Settings } from './world.ts';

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

/** Each pattern is compiled once: in a large cloud it is tried on thousands of hosts. */
const compiled = new Map<string, RegExp>();

/** Whether a pattern with `*` and `?` matches the whole host name. */
function matches(pattern: string, host: string): boolean {
	let expression = compiled.get(pattern);
	if (!expression) {
		const source = pattern
			.toLowerCase()
			.replace(/[^*?]/gu, (c) => `\\u{${c.codePointAt(0)?.toString(16)}}`);
		expression = new RegExp(`^${source.replace(/\*/g, '.*').replace(/\?/g, '.')}$`, 'su');
		compiled.set(pattern, expression);
	}
	return expression.test(host);
}

/** Names that a JSON object in KV could not hold as keys of its own. */
const impossible = ['__proto__', 'constructor'];
/** Masakari's bound on a host name; a value in KV with a longer one would not parse. */
const longestName = 255;

/**
 * Whether the configuration's `hosts` names this host, and KV could hold anything of it. Servers are decided by Raft's
 * word.
 */
export function isIncluded(host: string, { include, exclude }: Settings['hosts']): boolean {
	const listed = (patterns: readonly string[]) => patterns.some((p) => matches(p, host));
	const isUsable = !impossible.includes(host) && host.length <= longestName;
	return isUsable && listed(include) && !listed(exclude);
}

/** A host is known by its lower-cased name: Consul's catalog takes `N1` and `n1` for one node. */
export const hostOf = (nodeName: string): string => nodeName.toLowerCase();

/** What a user's pause is called by default: the user's name, as far as a pause's name can hold it. */
export const pauseNameOf = (user: string): string =>
	user.replace(/^\W|[^\w.-]/g, '_').slice(0, 64) || '_';
