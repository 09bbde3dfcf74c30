/** Reads every outlet of many hosts, for the fencing check and for `validate --online`. */

import type { Context } from '../context.ts';
import { rekeyByHost } from '../decide/network/host-match.ts';
import type { EnabledFencing } from '../decide/recovery/fencing.ts';
import { openDeviceLocks } from '../device-lock.ts';
import { openBmcOwners } from '../io/fence/bmc-owner.ts';
import { openFence } from '../io/fence/fence-agents.ts';
import type { Fence } from '../io/fence/power-control.ts';
import { loadFencing } from '../io/load-config.ts';
import { powerOffMode } from '../model/settings.ts';
import { checkTimeoutMs, judgeReadingTimes } from '../report/checks/fencing-check.ts';
import { allAgentsOf, fencingObstacles } from '../schema/files/fencing-file.ts';
import { readBmcs } from './read-power.ts';

/**
 * Returns each host's reading, what would keep it from being fenced although it can be read, whose
 * BMC it has, and the warnings about slow devices. `known` are all hosts in Consul.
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
	const agents = rekeyByHost(loadFencing(file), known);
	const { owners, read: readOwner } = openBmcOwners(agents);
	const readPower: Fence['readPower'] = async (host, ...rest) => {
		const reading = await fence.readPower(host, ...rest);
		const remainingMs = Math.floor((context.fenceEndDeadline - context.clock.uptime()) * 1000);
		const timeoutMs = Math.min(limits.timeoutMs, remainingMs);
		// A second failed login to the only device could lock its user out.
		const entry = agents.get(host);
		const hasFailed = reading.kind === 'error' && entry && allAgentsOf(entry).length === 1;
		if (timeoutMs > 0 && !hasFailed) await readOwner(host, { timeoutMs, signal });
		return reading;
	};
	const { readings, runs } = await readBmcs({ ...context, fence: { ...fence, readPower } }, hosts);
	const countOutlets = (host: string) => agents.get(host)?.primary.length ?? 1;
	const { tooSlow, warnings } = judgeReadingTimes(runs, settings, countOutlets);
	const inFile = fencingObstacles(agents, settings.mode === powerOffMode);
	const obstacles = new Map([...tooSlow, ...inFile].filter(([host]) => readings.has(host)));
	return { readings, obstacles, warnings, owners };
}
