/**
 * The built executables on a large cloud: one controller with its three real Consul servers, hosts that
 * exist only in gossip, and the stand-in for OpenStack. Consul runs no check, so each run can be measured.
 */

import { randomUUID } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { uptime } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { fromRoot } from '#cli/repository.ts';
import { closedIncidentCodec } from '#core/codecs/incident.ts';
import { viewText } from '#core/codecs/view.ts';
import type { StoredLedger } from '#core/model/ledger.ts';
import { parseView } from '#core/schema/kv/stored.ts';
import { consulGet } from '../consul/api.ts';
import { startCloud } from '../consul/cloud.ts';
import { startGossipHosts, withoutGossipProbes } from '../consul/gossip-hosts.ts';
import { notifiedIncidentOf } from '../memory/world.ts';
import { CLOUD_MARK_VARIABLE, killMarked } from '../processes.ts';
import { startDelayingProxy } from '../servers/delaying-proxy.ts';
import { catalogOf } from '../stand-in/keystone.ts';
import { startStandIn } from '../stand-in/openstack.ts';
import { openHubKv } from './hub-kv.ts';

/** What one run of an executable has printed and used. */
export interface MeasuredRun {
	readonly text: string;
	readonly exitCode: number | undefined;
	readonly wallSeconds: number;
	readonly cpuSeconds: number;
	/** That of the programs that it has started and waited for, such as fence agents. */
	readonly childCpuSeconds: number;
	readonly peakMb: number;
	readonly probes: number;
	readonly bmcLogins: number;
	/** Requests to Keystone, Nova and Masakari, and those of them that list all of Nova's services. */
	readonly requests: number;
	readonly serviceLists: number;
	/** Entries in the hub's Raft log: writes to KV, and sessions. */
	readonly kvWrites: number;
}

/** The fields 16 and 17 of `stat` are the children's CPU time, in hundredths of a second. */
const usageReporter = `process.on('exit', () => {
	const fs = require('node:fs');
	const [user, system] = fs.readFileSync('/proc/self/stat', 'utf8').split(') ')[1].split(' ').slice(13);
	const usage = { ...process.resourceUsage(), childSeconds: (Number(user) + Number(system)) / 100 };
	fs.writeFileSync(process.env.USAGE_FILE + process.pid, JSON.stringify(usage));
});`;

/** Stops a process after this time, even in a synchronous loop. Returns the CPU time that it had used. */
function stopAfter(
	seconds: number,
	{ pid, kill }: { pid?: number; kill: (signal: 'SIGKILL') => unknown },
) {
	const stopped = { cpuSeconds: 0, cancel: () => clearTimeout(timer) };
	const timer = setTimeout(() => {
		const [user, system] =
			readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]?.split(' ').slice(11) ?? [];
		stopped.cpuSeconds = (Number(user) + Number(system)) / 100;
		kill('SIGKILL');
	}, seconds * 1000);
	return stopped;
}

/** Logs each action beside itself, and reports a host as on until it has been switched off. */
const fenceAgent = `#!/bin/sh
while IFS== read -r key value; do case $key in ip) ip=$value ;; action) action=$value ;; esac; done
echo "$action $ip" >>"$0.log"
[ "$action" != off ] || { : >"$0.$ip"; exit 0; }
[ ! -e "$0.$ip" ] || { echo 'Status: OFF'; exit 2; }
`;

/** Returns a fencing file as large as the playbook's, because parsing it is a part of the cost. */
function fencingText(names: readonly string[], agent: string): string {
	const entries = names.map((name, i) => {
		const identity = { serial: `CZ${100_000 + i}`, uuid: randomUUID() };
		const entry = { agent, identity, options: { ip: `bmc-of-${name}`, lanplus: true } };
		return `  "${name}": ${JSON.stringify(entry)}\n`;
	});
	return `defaults: {"options": {"password": "secret", "username": "admin"}}\nhosts:\n${entries.join('')}`;
}

export const largeCloudNames = (hostCount: number): string[] =>
	Array.from({ length: hostCount }, (_, i) => {
		return `compute-${String(i + 1).padStart(4, '0')}.az1.cloud.example.org`;
	});

export type LargeInstallation = Awaited<ReturnType<typeof startLargeInstallation>>;

export async function startLargeInstallation(
	hostCount: number,
	{ dist = fromRoot('dist'), segmentCount = 1 } = {},
) {
	const names = largeCloudNames(hostCount);
	const cloud = await startCloud({ controllers: 1, computes: 0, args: withoutGossipProbes });
	const controller = cloud.host('controller-1');
	const hub = controller.agent(cloud.hub).http;
	const kv = openHubKv(hub);
	const hosts = await startGossipHosts(names, controller.agents);
	const crashed = new Set<string>();
	const openStack = await startStandIn({
		hosts: names,
		...(segmentCount > 1 && {
			masakari: {
				hosts: Array.from({ length: segmentCount }, (_, segment) => ({
					name: `segment-${segment}`,
					hosts: names.filter((_, i) => Math.floor((i * segmentCount) / hostCount) === segment),
				})),
			},
		}),
		sendsHeartbeats: (host) => !crashed.has(host),
	});

	const file = (name: string) => join(cloud.dir, name);
	mkdirSync(file('cache'), { mode: 0o700 });
	writeFileSync(file('usage.cjs'), usageReporter);
	writeFileSync(file('fence_test'), fenceAgent, { mode: 0o755 });
	writeFileSync(file('fence_test.log'), '');
	const bmcActions = () => readFileSync(file('fence_test.log'), 'utf8').split('\n').slice(0, -1);
	const env: Record<string, string> = { ...openStack.env, CACHE_DIRECTORY: file('cache') };
	writeFileSync(file('fencing.yaml'), fencingText(names, file('fence_test')), { mode: 0o600 });

	const configure = ({ hasFencing = false, ...settings }: Readonly<Record<string, unknown>> = {}) =>
		controller.writeConfig({
			agent_probe: true,
			masakari: {},
			vm_disks: 'shared',
			cache_dir: file('cache'),
			metrics_dir: file('cache'),
			...(hasFencing === true && { fencing: { mode: 'power-off', file: file('fencing.yaml') } }),
			...settings,
		});
	const configFile = configure();

	async function readCounters() {
		// A test may have stopped the hub.
		const self = (await consulGet(hub, '/v1/agent/self').catch(() => null)) as {
			Stats: { raft: { last_log_index: string } };
		} | null;
		const { requests, masakari } = openStack;
		return {
			probes: hosts.countProbes(),
			bmcLogins: bmcActions().length,
			requests: requests.length + masakari.calls.length,
			serviceLists: requests.filter(({ url }) => /os-services(?!.*host=)/.test(url)).length,
			kvWrites: Number(self?.Stats.raft.last_log_index),
		};
	}

	/** Runs a file of `dist/`, such as `checks/pipeline`, and stops it after this time. */
	async function runWithin(
		seconds: number,
		executable: string,
		...args: string[]
	): Promise<MeasuredRun> {
		const before = await readCounters();
		const script = ['-r', file('usage.cjs'), join(dist, `${executable}.js`)];
		const child = execa(process.execPath, [...script, ...args, '--config', configFile], {
			env: {
				...env,
				[CLOUD_MARK_VARIABLE]: cloud.dir,
				USAGE_FILE: file('usage-'),
			},
			extendEnv: false,
			stdin: 'ignore',
			all: true,
			reject: false,
		});
		const stopped = stopAfter(seconds, child);
		const { all, exitCode, durationMs } = await child.finally(stopped.cancel);
		const after = await readCounters();
		const usage =
			stopped.cpuSeconds > 0 ? null : JSON.parse(readFileSync(file(`usage-${child.pid}`), 'utf8'));
		return {
			text: all,
			exitCode,
			wallSeconds: durationMs / 1000,
			cpuSeconds: usage ? (usage.userCPUTime + usage.systemCPUTime) / 1e6 : stopped.cpuSeconds,
			childCpuSeconds: usage?.childSeconds ?? 0,
			peakMb: (usage?.maxRSS ?? 0) / 1024,
			probes: after.probes - before.probes,
			bmcLogins: after.bmcLogins - before.bmcLogins,
			requests: after.requests - before.requests,
			serviceLists: after.serviceLists - before.serviceLists,
			kvWrites: after.kvWrites - before.kvWrites,
		};
	}

	const run = (executable: string, ...args: string[]) => runWithin(3600, executable, ...args);

	/** Gives the agent a check of hostmonitor with this output, which Consul does not run. */
	async function setCheckOutput(name: string, text: string): Promise<void> {
		const put = (path: string, body: object) =>
			fetch(`${hub}/v1/agent/check/${path}`, { method: 'PUT', body: JSON.stringify(body) });
		const id = `hostmonitor-${name}`;
		const update = () => put(`update/${id}`, { Status: 'passing', Output: `${text}\n` });
		if ((await update()).ok) return;
		await put('register', { ID: id, Name: name, TTL: '24h', Status: 'passing' });
		await update();
	}

	return {
		names,
		runWithin,
		setCheckOutput,
		openStack,
		kv,
		configure,
		file,
		/** The environment of later runs, which a test may change. */
		env,
		run,
		readCounters,
		poweredOff: () => bmcActions().flatMap((line) => /^off bmc-of-(.*)/.exec(line)?.[1] ?? []),
		stopHub: () => controller.agent(cloud.hub).kill(),
		runCycle: () => run('checks/pipeline'),
		runStatus: (...args: string[]) => run('scripts/hostmonitor', 'status', ...args),
		crash(failing: readonly string[]): Promise<void> {
			for (const host of failing) crashed.add(host);
			return hosts.fail(failing);
		},
		/** The hosts run on and send heartbeats, as behind a firewall. */
		cutOffAgents: (failing: readonly string[]) => hosts.fail(failing),
		cutOffNetwork: (failing: readonly string[], network: string) =>
			hosts.fail(failing, [controller.agent(network)]),
		/** Delays every answer of Nova and Masakari. Call it before the first login. */
		async slowDownApis(delayMs: number): Promise<void> {
			openStack.keystone.catalog = catalogOf({
				identity: openStack.keystoneUrl,
				compute: await startDelayingProxy(openStack.novaUrl, delayMs),
				'instance-ha': await startDelayingProxy(openStack.masakari.url, delayMs),
			});
		},
		/** Dates all failures so far an hour back, which saves waiting for the end of a storm's window. */
		async backdateFailures(): Promise<void> {
			const key = `outages/${controller.name}/`;
			const ledger: StoredLedger = JSON.parse((await kv.get(key))?.text ?? '');
			for (const outage of Object.values(ledger.hosts).flatMap(({ outages }) => outages))
				Object.assign(outage, { start: outage.start - 3600 });
			await kv.put(key, JSON.stringify(ledger));
			// The view has copies of the dates.
			await kv.remove(`controllers/${controller.name}`);
		},
		/** Records that the BMCs of all failed hosts have been on for minutes, and have just been read. */
		async recordBmcsAsRead(): Promise<void> {
			const key = `controllers/${controller.name}`;
			const entry = await kv.get(key);
			if (!entry) return;
			const view = parseView(JSON.parse(entry.text), key);
			const lastAt = Math.floor(uptime());
			const power = { answer: 'on', firstAt: Math.max(0, lastAt - 300), lastAt } as const;
			const states = [...view.hosts].map(([host, state]) => [host, { ...state, power }] as const);
			await kv.put(key, viewText({ ...view, hosts: new Map(states) }));
		},
		/** Gives each of these hosts a recovery that ended two days ago. */
		async addHistory(recovered: readonly string[]): Promise<void> {
			const closed_at = Date.now() - 2 * 86_400_000;
			for (const host of recovered) {
				const times = { opened_at: closed_at, notified_at: closed_at };
				const incident = notifiedIncidentOf(host, 0, { ...times, masakari_status: 'finished' });
				const record = {
					...incident,
					reason: 'returned',
					closed_at,
					served_at: closed_at,
				} as const;
				const text = JSON.stringify(closedIncidentCodec.encode(record));
				await kv.put(`history/20200101T000000Z-${host}`, text);
			}
		},
		async close(): Promise<void> {
			killMarked(cloud.dir);
			hosts.close();
			await Promise.all([cloud.close(), openStack.close()]);
		},
	};
}
