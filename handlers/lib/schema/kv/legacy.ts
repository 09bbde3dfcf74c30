/**
 * What 0.1.0 stored, in today's shape. Its values say `version: 1`, too, so their keys have to tell. Nothing is written
 * here: whoever changes a value writes today's shape. What is malformed stays so, and the schema refuses it.
 */

import { states } from '../../decide/network/snapshot.ts';
import { pauseNameOf } from '../../model/names.ts';
import { isObject, type Upgrade } from '../parse.ts';
import { valueAt } from '../validate.ts';

/** 0.1.0 had one pause without a name. It gets its user's name, like a pause of today. */
export const legacyPauses: Upgrade = (value) => {
	const { version, ...pause } = value;
	const { who } = pause;
	if ('pauses' in value || typeof who !== 'string') return value;
	return { version, pauses: { [pauseNameOf(who.replace(/@[^@]*$/, ''))]: pause } };
};

/** 0.1.0 listed hosts without their doors, and no servers. The next read of the network tells both. */
export const legacySnapshot: Upgrade = (value) => {
	if ('servers' in value || !Array.isArray(value['up'])) return value;
	const doors = states.map((state) => {
		const hosts = value[state];
		const isList = Array.isArray(hosts) && hosts.every((host) => typeof host === 'string');
		return [state, isList ? Object.fromEntries(hosts.map((host) => [host, ''])) : hosts];
	});
	const { maintenance, ...rest } = value;
	return { ...rest, ...Object.fromEntries(doors), moving: {}, maintenance, servers: [] };
};

/**
 * A controller of 0.1.0 judges by other rules. So it counts as a controller with another configuration, and votes against
 * every recovery. Once it is upgraded, it writes over this view.
 */
export const legacyView: Upgrade = (value) => {
	if ('hosts' in value || !('due' in value)) return value;
	const { version, boot_id, mode, networks } = value;
	const blank = { hosts: {}, stands_back: null, watches: {} };
	return { version, boot_id, configuration: '0.1.0', mode, networks, ...blank };
};

/** `recover` was called `approval`. */
const withRecover: Upgrade = (value) => {
	const { approval, ...rest } = value;
	return approval === undefined ? value : { recover: approval, ...rest };
};

/** `without` is what `forget --network` said. It ends a reported outage as `forgotten` does: once the host is not due. */
export const legacyIncident: Upgrade = (value) => {
	const { without, state } = value;
	const [forgotten] = state === 'notified' && isObject(without) ? Object.values(without) : [];
	return withRecover(forgotten === undefined ? value : { forgotten, ...value });
};

/** 0.1.0 also closed the incident of a host that left. That host is not back, and must not return to service by itself. */
export const legacyClosedIncident: Upgrade = (value) =>
	withRecover(value['reason'] === 'left' ? { ...value, reason: 'forgotten' } : value);

/** 0.1.0 kept gates in a list, and had a `reason` of its own for a host that `mode: observe` held. */
export const legacyHeldOutage: Upgrade = (value) => {
	const { gates, first_seen, ...rest } = value;
	if ('held' in value || !Array.isArray(gates)) return value;
	const held = gates.map((one) => [valueAt(one, '/gate'), valueAt(one, '/reason')]);
	if (value['reason'] === 'observed') held.push(['mode', 'only observing']);
	return { ...rest, reason: 'held', held: Object.fromEntries(held), fell_at: first_seen };
};

/** The name that 0.1.0 meant by a key's segment: it wrote `_` once, and `~hex~` for `_hex_`. Null if it wrote no such key. */
export function legacyNameOfKey(segment: string): string | null {
	if (!/^([a-z0-9._-]|~[0-9a-f]{1,5}~)+$/.test(segment)) return null;
	return segment.replace(/~(\w+)~/g, (_, hex: string) =>
		String.fromCodePoint(Number.parseInt(hex, 16)),
	);
}
