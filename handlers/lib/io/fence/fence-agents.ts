/**
 * Gives each host of the fencing file its outlets, with the agent that switches each of them and
 * the device on which it is. `power-control.ts` decides in which order they are used.
 */

import { basename, join } from 'node:path';
import { messageOf } from '../../base/errors.ts';
import { reasons } from '../../messages/reasons.ts';
import { rekeyByHost } from '../../model/host-match.ts';
import { digest } from '../../schema/files/config.ts';
import {
	addresslessDeviceIdOf,
	addressOf,
	type FenceAgent,
	optionOf,
	powerOffObstacleOf,
} from '../../schema/files/fence-options.ts';
import {
	allAgentsOf,
	type FenceAgents,
	type HostFencing,
	otherHostFinder,
	refusalOfAgent,
} from '../../schema/files/fencing-file.ts';
import { systemClock } from '../clock.ts';
import { loadFencing } from '../config/load-config.ts';
import { openBmcOwners, saysOnByIpmi } from './bmc-owner.ts';
import type { DeviceLocks } from './device-queue.ts';
import type { BmcTrust, Outlet } from './guarded-outlets.ts';
import { prepareIpmitoolHome } from './ipmi.ts';
import { type Fence, powerControl } from './power-control.ts';
import { withSystemOfHost } from './redfish.ts';
import { readStatus, switchPower } from './run-fence-agent.ts';
import type { FenceLimits } from './run-in-group.ts';

/** The parsed fencing file, in `cache_dir`. */
export const fenceAgentsCacheFile = 'fence-agents';

const lookupTimeoutMs = 1000;

/** Returns the IP address of a name, preferably IPv4. Returns the name if it has none in time. */
async function resolveName(name: string): Promise<string> {
	const { lookup } = await import('node:dns/promises');
	const found = await new Promise<readonly { address: string; family: number }[]>((resolve) => {
		setTimeout(resolve, lookupTimeoutMs, []).unref();
		lookup(name, { all: true }).then(resolve, () => resolve([]));
	});
	const sorted = found.toSorted((a, b) => a.family - b.family || (a.address < b.address ? -1 : 1));
	return sorted[0]?.address ?? name;
}

/**
 * Returns the id of an agent's device, which is the same on all controllers. It is a hash, because
 * it is stored in KV, and options may contain secrets (I7).
 */
async function deviceIdOf(agent: FenceAgent, resolved: Map<string, Promise<string>>) {
	const { createHash } = await import('node:crypto');
	const address = addressOf(agent);
	const isName = address !== null && /^[\w.-]*[a-z][\w.-]*$/.test(address.host);
	if (isName && !resolved.has(address.host)) resolved.set(address.host, resolveName(address.host));
	const id = address
		? `${(await resolved.get(address.host)) ?? address.host} ${address.port}`
		: addresslessDeviceIdOf(agent);
	return createHash('sha256').update(id).digest('hex').slice(0, 16);
}

/** A new password or timeout reaches the same device, so only what selects an outlet is hashed. */
function idOfEntry(entry: HostFencing): string {
	const outlets = allAgentsOf(entry).map((agent) => [
		basename(agent.agent),
		addressOf(agent),
		...['plug', 'systems_uri', 'target'].map((name) => optionOf(agent, name)),
	]);
	return digest(outlets);
}

/**
 * Returns a `Fence` that uses the agents in `file`. The file is read on first use.
 *
 * `currentHosts` returns the host names in Consul, to match them with short or fully qualified
 * names in the file. `readsAllOutlets` is for the fencing check: `readPower` then reads every outlet, also
 * those of the fallback. Without `locks`, only the calls of this process take turns at a device.
 */
export function openFence(
	file: string | undefined,
	{ timeoutMs, signal }: FenceLimits,
	currentHosts = (): ReadonlySet<string> => new Set(),
	options: {
		readonly readsAllOutlets?: boolean;
		readonly cacheDir?: string;
		readonly locks?: DeviceLocks;
		readonly trust?: BmcTrust;
	} = {},
): Fence {
	let agents: FenceAgents | undefined;
	let cachedMatch: { readonly hosts: unknown; readonly agents: FenceAgents } | undefined;
	const byConsulName = (configured: FenceAgents) => {
		const hosts = currentHosts();
		if (cachedMatch?.hosts !== hosts)
			cachedMatch = { hosts, agents: rekeyByHost(configured, hosts) };
		return cachedMatch.agents;
	};
	const resolvedNames = new Map<string, Promise<string>>();
	let otherHostOf: ReturnType<typeof otherHostFinder> | undefined;
	const ownersOf = new WeakMap<FenceAgents, ReturnType<typeof openBmcOwners>>();
	let ipmitoolHome: string | undefined;
	const saysOn = (entry: FenceAgent, limitMs: number) => {
		ipmitoolHome ??= options.cacheDir && prepareIpmitoolHome(options.cacheDir);
		return saysOnByIpmi(entry, { timeoutMs: limitMs, signal, ipmitoolHome });
	};
	const outletOf = (
		entry: FenceAgent,
		{ host, entryOfHost, all }: Exclude<ReturnType<typeof findEntry>, string>,
	): Outlet => {
		const prepare = (limitMs: number) =>
			withSystemOfHost(entry, { timeoutMs: limitMs, signal }, (agent) => {
				otherHostOf ??= otherHostFinder(agents ?? new Map());
				return otherHostOf(agent, entryOfHost);
			});
		return {
			refusal: refusalOfAgent(entry),
			device: () => deviceIdOf(entry, resolvedNames),
			read: async (limitMs, expectsOn) => {
				// ipmitool takes a tenth of an agent's CPU time, but only an agent's "off" is a proof. Both share
				// the limit, so a slow BMC may miss one reading. A fallback's "on" would then hide its "off" for good.
				const asksFirst = expectsOn && entryOfHost.fallback.length === 0;
				const startedAt = performance.now();
				if (asksFirst && (await saysOn(entry, limitMs))) return { kind: 'on' };
				const run = await prepare(asksFirst ? limitMs - (performance.now() - startedAt) : limitMs);
				return run.ok ? readStatus(run.agent, run.limits) : { kind: 'error', ...run.why };
			},
			readOwner: (limitMs) => {
				const owners = ownersOf.get(all) ?? openBmcOwners(all);
				ownersOf.set(all, owners);
				return owners.readOwnerOfDevice(host, entry, { timeoutMs: limitMs, signal });
			},
			switch: async (action, limitMs) => {
				const run = await prepare(limitMs);
				return run.ok ? switchPower(run.agent, action, run.limits) : { ok: false, ...run.why };
			},
		};
	};
	/** `all` has the entries of all hosts, under names that are spelled like this host's. */
	const findEntry = (host: string) => {
		if (file === undefined) return 'fencing is not configured';
		try {
			agents ??= loadFencing(
				file,
				options.cacheDir && join(options.cacheDir, fenceAgentsCacheFile),
			);
		} catch (error) {
			return messageOf(error);
		}
		const all = agents.has(host) ? agents : byConsulName(agents);
		const entryOfHost = all.get(host);
		return entryOfHost ? { host, entryOfHost, all } : reasons.noBmcEntry;
	};
	const outletsOf = (host: string) => {
		const found = findEntry(host);
		if (typeof found === 'string') return found;
		const { primary, fallback } = found.entryOfHost;
		const toOutlet = (entry: FenceAgent) => outletOf(entry, found);
		return { primary: primary.map(toOutlet), fallback: fallback.map(toOutlet) };
	};
	const entryIdOf = (host: string) => {
		const found = findEntry(host);
		return typeof found === 'string' ? undefined : idOfEntry(found.entryOfHost);
	};
	const powerOffObstacles = (hosts: readonly string[]) => {
		const obstacles = new Map<string, string>();
		for (const host of hosts) {
			const found = findEntry(host);
			if (found === reasons.noBmcEntry) continue;
			if (typeof found === 'string') break;
			const { primary, fallback } = found.entryOfHost;
			const obstacleOf = (list: readonly FenceAgent[]) =>
				list.map(powerOffObstacleOf).find(Boolean);
			// A PDU can cut the power of a host whose BMC may only be read.
			const obstacle = (fallback.length === 0 || obstacleOf(fallback)) && obstacleOf(primary);
			if (obstacle) obstacles.set(host, obstacle);
		}
		return obstacles;
	};
	return powerControl(outletsOf, {
		clock: systemClock,
		timeoutMs,
		entryIdOf,
		powerOffObstacles,
		...options,
	});
}
