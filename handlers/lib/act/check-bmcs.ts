/** Reads every outlet of many hosts, for the fencing check and for `validate --online`. */

import type { Context } from '../context.ts';
import { rekeyByHost } from '../decide/network/host-match.ts';
import type { EnabledFencing } from '../decide/recovery/fencing.ts';
import { openDeviceLocks } from '../device-lock.ts';
import { openFence } from '../io/fence/fence-agents.ts';
import { loadFencing } from '../io/load-config.ts';
import { powerOffMode } from '../model/settings.ts';
import { checkTimeoutMs, judgeReadingTimes } from '../report/fencing-check.ts';
import { fencingObstacles } from '../schema/files/fencing-file.ts';
import { readBmcs } from './read-power.ts';

/**
 * Returns each host's reading, what would keep it from being fenced although it can be read, and
 * the warnings about slow devices. `known` are all hosts in Consul.
 */
export async function checkBmcsOf(
	hosts: Iterable<string>,
	fencing: {
		readonly file: string;
		readonly settings: EnabledFencing;
		readonly known: ReadonlySet<string>;
	},
	context: Pick<Context, 'kv' | 'uninterruptibleKv' | 'clock' | 'self' | 'fenceEndDeadline'>,
	signal: AbortSignal,
) {
	const { file, settings, known } = fencing;
	const limits = { timeoutMs: checkTimeoutMs(settings), signal };
	const options = { readsAllOutlets: true, locks: openDeviceLocks(context) };
	const fence = openFence(file, limits, () => known, options);
	const { readings, runs } = await readBmcs({ ...context, fence }, hosts);
	const agents = rekeyByHost(loadFencing(file), known);
	const countOutlets = (host: string) => agents.get(host)?.primary.length ?? 1;
	const { tooSlow, warnings } = judgeReadingTimes(runs, settings, countOutlets);
	const inFile = fencingObstacles(agents, settings.mode === powerOffMode);
	const obstacles = new Map([...tooSlow, ...inFile].filter(([host]) => readings.has(host)));
	return { readings, obstacles, warnings };
}
