/**
 * Compat 0.1.0: converts the KV values of that release to the current shapes when they are read.
 * They also have `version: 1`, so they are recognized by their fields.
 *
 * Nothing is written here: the next update of a value stores it in the current shape. A malformed
 * value stays malformed, and its schema rejects it.
 */

import { pauseNameOf } from '../../model/names.ts';
import { snapshotLists } from '../../model/snapshot.ts';
import { isObject, type Upgrade } from '../parse.ts';
import { valueAt } from '../validate.ts';

/** 0.1.0 had a single pause without a name. It is named after its user, like a current pause. */
export const upgradePauses: Upgrade = (value) => {
	const { version, ...pause } = value;
	const { who } = pause;
	if ('pauses' in value || typeof who !== 'string') return value;
	return { version, pauses: { [pauseNameOf(who.replace(/@[^@]*$/, ''))]: pause } };
};

/**
 * 0.1.0 listed hosts without their agent addresses, and no servers. The next read of the network
 * supplies both.
 */
export const upgradeSnapshot: Upgrade = (value) => {
	if ('servers' in value || !Array.isArray(value['up'])) return value;
	const addressesByState = snapshotLists.map((state) => {
		const hosts = value[state];
		const isList = Array.isArray(hosts) && hosts.every((host) => typeof host === 'string');
		return [state, isList ? Object.fromEntries(hosts.map((host) => [host, ''])) : hosts];
	});
	const { maintenance, ...rest } = value;
	return { ...rest, ...Object.fromEntries(addressesByState), moving: {}, maintenance, servers: [] };
};

/**
 * A controller of 0.1.0 evaluates hosts by other rules. So it counts as a controller with a
 * different configuration, which votes against every recovery. Once it is upgraded, it overwrites
 * this view.
 */
export const upgradeView: Upgrade = (value) => {
	if ('hosts' in value || !('due' in value)) return value;
	const { version, boot_id, mode, networks } = value;
	const emptyFields = { hosts: {}, stands_back: null, watches: {} };
	return { version, boot_id, configuration: '0.1.0', mode, networks, ...emptyFields };
};

/** In 0.1.0, the field `recover` was called `approval`. */
const renameApproval: Upgrade = (value) => {
	const { approval, ...rest } = value;
	return approval === undefined ? value : { recover: approval, ...rest };
};

/**
 * In 0.1.0, `forget --network` set the field `without`. It is converted to `forgotten`, which also
 * ends a notified incident once the host is no longer failed.
 */
export const upgradeIncident: Upgrade = (value) => {
	const { without, state } = value;
	const [forgotten] = state === 'notified' && isObject(without) ? Object.values(without) : [];
	return renameApproval(forgotten === undefined ? value : { forgotten, ...value });
};

/**
 * 0.1.0 also closed the incident of a host that left. That host is not back, so it must not return
 * to service automatically.
 */
export const upgradeClosedIncident: Upgrade = (value) =>
	renameApproval(value['reason'] === 'left' ? { ...value, reason: 'forgotten' } : value);

/**
 * 0.1.0 stored the gates in a list, and had a separate `reason` for a host that `mode: observe`
 * held.
 */
export const upgradeHeldOutage: Upgrade = (value) => {
	const { gates, first_seen, ...rest } = value;
	if ('held' in value || !Array.isArray(gates)) return value;
	const held = gates.map((gate) => [valueAt(gate, '/gate'), valueAt(gate, '/reason')]);
	if (value['reason'] === 'observed') held.push(['mode', 'only observing']);
	return { ...rest, reason: 'held', held: Object.fromEntries(held), fell_at: first_seen };
};

/**
 * Decodes a key segment as 0.1.0 encoded it: with `_` not doubled, and with `~hex~` instead of
 * `_hex_`. Returns null if 0.1.0 cannot have written it.
 */
export function legacyNameOfKey(segment: string): string | null {
	if (!/^([a-z0-9._-]|~[0-9a-f]{1,5}~)+$/.test(segment)) return null;
	return segment.replace(/~(\w+)~/g, (_, hex: string) =>
		String.fromCodePoint(Number.parseInt(hex, 16)),
	);
}
