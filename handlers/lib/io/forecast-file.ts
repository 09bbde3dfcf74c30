/** The files in `cache_dir` by which a cycle asks the capacity check about a storm, and gets its answer. */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { EpochMs } from '../base/time.ts';
import { timersMs } from '../model/timers.ts';
import { parseDownHostsForecast, parseForecastRequest } from '../schema/answers/down-hosts.ts';
import { replaceFile } from './local-files.ts';

export const forecastFile = 'room.json';
const requestFile = 'room-request.json';

/** Returns the cached forecast, or null if there is none, or it is outdated. */
function readForecast(cacheDir: string, now: EpochMs) {
	try {
		const text = readFileSync(join(cacheDir, forecastFile), 'utf8');
		const { read_at, outlook } = parseDownHostsForecast(JSON.parse(text), forecastFile);
		return Math.abs(now - read_at) > timersMs.forecastLifetime ? null : outlook;
	} catch {
		return null;
	}
}

/** Returns by failed host whether its VMs fit elsewhere, or null without a forecast. */
export function readForecastOfDownHosts(cacheDir: string, now: EpochMs) {
	const forecast = readForecast(cacheDir, now);
	return forecast && (forecast.down_hosts_fit ?? {});
}

/** Returns by host how many of its VMs have a disk that is no volume, or null without a forecast. */
export const readForecastOfOwnDisks = (cacheDir: string, now: EpochMs) =>
	readForecast(cacheDir, now)?.own_disks_by_host ?? null;

/** Returns by host how many of its VMs are not `ACTIVE`, or null without a forecast. */
export const readForecastOfInactiveVms = (cacheDir: string, now: EpochMs) =>
	readForecast(cacheDir, now)?.inactive_vms_by_host ?? null;

/** Returns the hosts that the forecast takes for failed, although Nova may have them up. */
export function readForecastRequest(
	cacheDir: string,
	now: EpochMs,
	maxAgeMs = timersMs.forecastRequestLifetime,
): readonly string[] {
	try {
		const text = readFileSync(join(cacheDir, requestFile), 'utf8');
		const { at, hosts } = parseForecastRequest(JSON.parse(text), requestFile);
		return Math.abs(now - at) > maxAgeMs ? [] : hosts;
	} catch {
		return [];
	}
}

/**
 * Asks for a forecast that takes these hosts for failed. Each change of the request causes a new
 * forecast. So a recent request that has all these hosts is left as it is, even if it also has
 * hosts that have been recovered since.
 */
export function requestForecast(cacheDir: string, hosts: readonly string[], now: EpochMs): void {
	const known = new Set(readForecastRequest(cacheDir, now, timersMs.forecastRequestLifetime / 2));
	if (hosts.every((host) => known.has(host))) return;
	try {
		replaceFile(join(cacheDir, requestFile), JSON.stringify({ at: now, hosts: hosts.toSorted() }));
	} catch {
		// The capacity check cannot write there either, and reports that.
	}
}
