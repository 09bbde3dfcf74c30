/** Reads from the capacity check's cached report the one part that a recovery depends on. */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { timersMs } from '../model/timers.ts';
import { parseDownHostsForecast } from '../schema/answers/down-hosts.ts';

export const forecastFile = 'room.json';

/** Returns by host that Nova has down whether its VMs fit elsewhere, or null without a forecast. */
export function readForecastOfDownHosts(cacheDir: string, now: number) {
	try {
		const text = readFileSync(join(cacheDir, forecastFile), 'utf8');
		const { read_at, outlook } = parseDownHostsForecast(JSON.parse(text), forecastFile);
		return Math.abs(now - read_at) > timersMs.forecastLifetime
			? null
			: (outlook.down_hosts_fit ?? {});
	} catch {
		return null;
	}
}
