/** Finds the hosts that have failed at about one time, so that they can share an event. */

import { hostOfRecord } from '#core/model/history.ts';
import { failureTimeMs } from '#core/model/incident.ts';
import { vmLists } from '#core/model/stored-vm-lists.ts';
import { timersMs } from '#core/model/timers.ts';
import type { Stored } from '#core/model/world.ts';

interface Outage {
	readonly host: string;
	readonly at: number;
	/** It has had a recovery, or may still get one. */
	readonly isRecovered: boolean;
}

/** Each host of a large outage asks for these, so they are collected once for each reading of KV. */
const knownOutages = new WeakMap<Stored, readonly Outage[]>();

function outagesAt(atMs: number, stored: Stored): Outage[] {
	const outages = knownOutages.get(stored) ?? [
		...Object.entries(stored.history).map(([key, { value }]) => ({
			host: hostOfRecord(key, value),
			at: failureTimeMs(value),
			isRecovered: true,
		})),
		...Object.entries(stored.incidents).map(([host, { value }]) => ({
			host,
			at: failureTimeMs(value),
			isRecovered: true,
		})),
		...vmLists(stored).map(([host, { at, back_at, is_planned }]) => ({
			host,
			at,
			isRecovered: back_at === undefined && !is_planned,
		})),
	];
	knownOutages.set(stored, outages);
	return outages.filter(({ at }) => Math.abs(at - atMs) <= timersMs.stormWindow);
}

const hostsOf = (outages: readonly Outage[]): string[] =>
	[...new Set(outages.map(({ host }) => host))].sort();

export const hostsFailedAt = (atMs: number, stored: Stored): string[] =>
	hostsOf(outagesAt(atMs, stored));

/** Leaves out the hosts that have only rebooted, for whose evacuation no event must wait. */
export const hostsRecoveredAt = (atMs: number, stored: Stored): string[] =>
	hostsOf(outagesAt(atMs, stored).filter(({ isRecovered }) => isRecovered));
