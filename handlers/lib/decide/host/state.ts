import type { Power } from '../../model/kv.ts';
import { timers } from '../../model/timers.ts';
/** What controllers remember of hosts: their opinions at the last look. */

import type { Opinion, View } from '../../model/kv.ts';
import type { World } from '../../model/world.ts';

/** An opinion that says nothing. */
export const blank: Opinion = {
	fell: null,
	began: null,
	first: null,
	fell_at: null,
	seen_at: null,
	back: null,
	unsure: null,
	planned: false,
	answered: false,
	lives_on: {},
	power: null,
	outage: {},
	held: {},
};

/** Whether the matrix wants the host recovered, as far as this controller could last tell. */
export const isDue = ({ fell, back }: Opinion): boolean =>
	fell !== null && (back === null || back < fell);

/** Whether a controller has seen the host alive since it last fell. */
export const isBack = (opinion: Opinion): boolean => opinion.back !== null && !isDue(opinion);

/**
 * The views of all controllers that live, this one included. Only Raft's peers of the hub are controllers. Until the hub
 * has been read for the first time nobody knows them, and every live view counts.
 */
export function livingViews({ settings, stored, snapshots }: World): readonly [string, View][] {
	const peers = snapshots[settings.hub]?.servers ?? [];
	const living: [string, View][] = [];
	for (const name of Object.keys(stored.views)) {
		const view = stored.views[name];
		if (view?.session !== undefined && (peers.length === 0 || peers.includes(name))) {
			living.push([name, view.value]);
		}
	}
	return living;
}

/**
 * What this controller thought of a host when it last looked. After a reboot it still knows whether the host was dead,
 * and where, but not since when: the time is 0.
 */
export function lastOpinion(world: World, host: string): Opinion | undefined {
	const { self, bootId, uptime, stored } = world;
	const view = stored.views[self]?.value;
	const last = view?.hosts[host];
	if (last === undefined) return undefined;
	// A container that was restarted has its host's boot id, and an uptime that begins anew.
	const isSameBoot = view?.boot_id === bootId && Math.max(last.fell ?? 0, last.back ?? 0) <= uptime;
	if (isSameBoot) return last;
	const { outage, planned, fell_at, seen_at } = last;
	const [fell, back] = isDue(last) ? [0, null] : [null, isBack(last) ? 0 : null];
	return { ...blank, fell, fell_at, seen_at, back, outage, planned, unsure: 0 };
}

/** Whether the host left this network and lived on for five minutes: its agent there never came back. */
export function hasLivedOn(last: Opinion | undefined, network: string, uptime: number): boolean {
	return uptime - (last?.lives_on[network] ?? uptime) >= timers.longLost;
}

/** Whether Masakari still has to be told of a host: its incident says so, or without one any living controller. */
export function isUnreported(world: World, host: string): boolean {
	const incident = world.stored.incidents[host]?.value;
	if (incident) return incident.state !== 'notified' && !incident.forgotten;
	return livingViews(world).some(([, { hosts }]) => hosts[host] && isDue(hosts[host]));
}

/** What is still known of a host's power after this time (seconds since boot) without an answer. */
export function lastPower(last: Opinion | undefined, uptime: number): Power | null {
	const power = last?.power ?? null;
	return power && uptime - power.read <= timers.powerReadingLifetime ? power : null;
}

/** Whether a host is down, or has been back for less than five minutes. */
export function isFallen(opinion: Opinion, uptime: number): boolean {
	if (isDue(opinion)) return true;
	return opinion.fell !== null && uptime - (opinion.back ?? uptime) < timers.stormCooldown;
}
