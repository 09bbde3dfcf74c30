/** The lab's three controllers: Consul's servers, with hostmonitor installed from `dist/`. */

import assert from 'node:assert/strict';
import { createWriteStream, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { join } from 'node:path';
import { execa } from 'execa';
import type { Finding } from '#checks/model/finding.ts';
import type { Stored } from '#core/model/world.ts';
import { fetchNode } from '#dev/build/cached.ts';
import { waivers } from '#test/support/waivers.ts';
import type { Nets } from '#test/system/partition/nets.ts';
import { type NotFound, untilFound } from '../clusters/until-found.ts';
import { untilSerfHealth } from '../consul/api.ts';
import { defaultTimeoutMs } from '../eventually.ts';
import type { OpenStack } from '../openstack/openstack.ts';
import {
	agentsDirOf,
	consulPathOf,
	createAgents,
	httpPorts,
	type Network,
	networks,
} from './agents.ts';
import { checkout, type Machine, machineEnv } from './machine.ts';

/** What the controllers run. Without `settings` they are plain Consul servers. */
export interface Installation {
	/** Settings of hostmonitor.yaml, besides those that describe the lab. */
	readonly settings?: object;
	/** The content of fencing.yaml. */
	readonly fencingFile?: object;
	/** The path of a clouds.yaml. Default: the lab's, whose clouds log in by password. */
	readonly cloudsFile?: string;
}

/** An event that hostmonitor has sent. */
export interface SentEvent {
	readonly kind: string;
	readonly level: string;
	readonly at: string;
	readonly host: string | null;
	readonly code: string | null;
	readonly text: string;
}

/** The parts of `status --json` that the stories read. */
export interface Status {
	readonly findings: readonly Finding[];
	/** Null for a host that is protected. */
	readonly protection: Readonly<Record<string, Finding | null>>;
}

/** The controllers, as an operator reaches them. */
export interface Controllers {
	readonly machines: readonly Machine[];
	/** Returns the URL of the first controller's agent on a network. */
	urlOf(network: Network): string;
	/** Waits until Consul has no failed node on any network. */
	untilAllAlive(): Promise<void>;
	/** Writes all files, those of the compute hosts' agents too, and reboots the controllers. */
	install(installation: Installation): Promise<void>;
	/** Runs the command `hostmonitor` on the first controller. It is ended after `timeoutMs`. */
	hostmonitor(
		args: readonly string[],
		timeoutMs?: number,
		env?: Readonly<Record<string, string>>,
	): Promise<{
		readonly exitCode?: number;
		readonly stdout: string;
		readonly all: string;
	}>;
	readStatus(): Promise<Status>;
	/** Runs a check on every controller now, which Consul would only do in minutes. */
	runCheck(name: string): Promise<void>;
	/** Waits until `find` returns a truthy value for KV. */
	until<T>(what: string, find: (stored: Stored) => T | NotFound): Promise<T>;
	/** Returns all events so far, oldest first. */
	readEvents(): SentEvent[];
	close(): Promise<void>;
}

const dist = join(checkout, 'dist');

/** `machines` are the first hosts of `nets`. They stay off until `install`. */
export async function createControllers(
	machines: readonly Machine[],
	nets: Nets,
	openstack: OpenStack,
): Promise<Controllers> {
	const { site } = openstack;
	const first = machines[0] ?? assert.fail('there is no controller');
	const node = join(await fetchNode(), 'bin/node');
	const eventsFile = site.path('log', 'events.jsonl');
	const numbers = machines.map((_, index) => index + 1);
	const byNetwork = (entryOf: (network: string, index: number) => object) =>
		Object.fromEntries(networks.map((network, index) => [network, entryOf(network, index)]));
	const labSettings = {
		networks: byNetwork((network) => ({ http_addr: `unix:///run/consul/${network}.sock` })),
		masakari: { cloud: 'monitor', retrying_engines: 1 },
		...waivers,
		rabbitmq: 'none',
		events: { run: ['/bin/sh', '-c', 'printf "%s\\n" "$(cat)" >>"$0"', eventsFile] },
		agents: {
			networks: byNetwork((_, index) => ({
				interface: `net${index}`,
				join: numbers.map((number) => nets.address(index, number)),
			})),
		},
	};
	const agents = machines.flatMap((machine) => createAgents(site, machine, 'controller'));
	let journals: Server[] = [];

	const hostmonitor: Controllers['hostmonitor'] = (args, timeoutMs = 700_000, env = {}) => {
		const command = ['timeout', `${timeoutMs / 1000}`, node, join(dist, 'scripts/hostmonitor.js')];
		return execa('env', [...first.enter(), ...command, ...args], {
			env: { ...machineEnv, CONSUL_BIN: consulPathOf(site), ...env },
			...({ extendEnv: false, stdin: 'ignore', all: true, reject: false } as const),
		});
	};

	/** Stands in for journald, so that the handlers' log is kept with the others. */
	const listenAsJournal = ({ name, root }: Machine) =>
		createServer((socket) => {
			const log = createWriteStream(site.path('log', `hostmonitor-${name}.out`), { flags: 'a' });
			socket.on('data', (lines) => log.write(`${new Date().toISOString()} ${lines}`));
			socket.on('error', () => {}).on('close', () => log.end());
		}).listen(`${root()}/run/systemd/journal/stdout`);

	const renderAgents = async (hasHostmonitor: boolean) => {
		for (const role of ['controller', 'compute'] as const) {
			const { exitCode, all } = await hostmonitor([
				...['render', '--role', role, '--out', agentsDirOf(site, role)],
				...['--certificates', site.path('keys'), '--prefix', dist, '--node', node],
			]);
			assert.equal(exitCode, 0, all);
		}
		for (const network of networks) {
			const dir = join(agentsDirOf(site, 'controller'), network);
			// Tests read KV over the out-of-band link, and masakari-monitors cannot use a unix socket.
			const addresses = { http: `unix:///run/consul/${network}.sock 0.0.0.0` };
			writeFileSync(join(dir, 'zz-lab.json'), JSON.stringify({ addresses }));
			if (!hasHostmonitor) rmSync(join(dir, 'hostmonitor.json'));
		}
	};

	const close = async () => {
		for (const journal of journals) journal.close();
		await Promise.all(machines.map(({ kill }) => kill()));
		await Promise.all(agents.map(({ kill }) => kill()));
	};
	const urlOf = (network: Network, number = 1) =>
		`http://${nets.httpAddress(number)}:${httpPorts[network]}`;
	const hubs = numbers.map((number) => urlOf('management', number));
	return {
		machines,
		urlOf,
		untilAllAlive: async () => {
			const areAllPassing = (nodes: ReadonlyMap<string, string>) =>
				[...nodes.values()].every((status) => status === 'passing');
			for (const network of networks) await untilSerfHealth(urlOf(network), areAllPassing);
		},
		hostmonitor,
		close,
		install: async ({ settings, fencingFile = {}, cloudsFile = openstack.cloudsFile }) => {
			await close();
			const files = {
				'hostmonitor.yaml': JSON.stringify({ ...labSettings, ...settings }),
				'fencing.yaml': JSON.stringify(fencingFile),
				'clouds.yaml': readFileSync(cloudsFile, 'utf8'),
			};
			for (const machine of machines) {
				await machine.start();
				await machine.run('install', '-d', '-m', '700', '/var/cache/hostmonitor');
				for (const [name, text] of Object.entries(files))
					await machine.write(`/etc/hostmonitor/${name}`, text);
			}
			journals = machines.map(listenAsJournal);
			await renderAgents(settings !== undefined);
			await Promise.all(agents.map(({ start }) => start()));
		},
		readStatus: async () => JSON.parse((await hostmonitor(['status', '--json'])).stdout),
		runCheck: async (name) => {
			// Its exit code is the level of its findings.
			const command = [
				'sh',
				'-c',
				'"$@" || [ $? -le 2 ]',
				'sh',
				node,
				join(dist, `checks/${name}.js`),
			];
			for (const machine of machines) await machine.run(...command);
		},
		until: (what, find) => untilFound(() => hubs, what, find, 2 * defaultTimeoutMs),
		readEvents: () =>
			(existsSync(eventsFile) ? readFileSync(eventsFile, 'utf8') : '')
				.split('\n')
				.flatMap((line) => (line === '' ? [] : [JSON.parse(line) as SentEvent])),
	};
}
