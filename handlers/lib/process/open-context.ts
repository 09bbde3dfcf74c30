/** Builds the real `Context` of an executable, from its configuration. */

import { openBmcRecords } from '../act/fencing/record-bmc.ts';
import type { Context } from '../context.ts';
import { distrustedBmcs } from '../decide/host/bmc-trust.ts';
import { decideLoginNeed } from '../decide/needs.ts';
import { hostsOfConsul } from '../decide/network/masakari-names.ts';
import { openCeph } from '../io/ceph/ceph.ts';
import {
	allowManyListeners,
	readBootId,
	readObservationTime,
	steadyClock,
	systemClock,
} from '../io/clock.ts';
import { configPath, loadConfig, openModeReader } from '../io/config/load-config.ts';
import { type Consul, openConsul, readNodeName } from '../io/consul/consul-client.ts';
import { readNetworks, readReachChecks } from '../io/consul/consul-networks.ts';
import { openHubOutageRecord } from '../io/consul/hub-outage.ts';
import { openKv } from '../io/consul/kv.ts';
import { probe } from '../io/consul/probe.ts';
import { startDetached } from '../io/executable-path.ts';
import { openFence } from '../io/fence/fence-agents.ts';
import { startFencingProcess } from '../io/fence/fencing-process.ts';
import {
	readForecastOfDownHosts,
	readForecastOfInactiveVms,
	readForecastOfOwnDisks,
	requestForecast,
} from '../io/forecast-file.ts';
import { startKdumpListener } from '../io/kdump.ts';
import type { Authorize } from '../io/openstack/api-request.ts';
import { openConfiguredAuthorize } from '../io/openstack/authorize.ts';
import { readPools } from '../io/openstack/cinder-client.ts';
import { openHeldVmsFile } from '../io/openstack/held-vms-file.ts';
import { openHostListFile } from '../io/openstack/host-list-file.ts';
import { openMasakari } from '../io/openstack/masakari-client.ts';
import { openNova } from '../io/openstack/nova-client.ts';
import { openNovaRecord } from '../io/openstack/nova-record.ts';
import { readProjects } from '../io/openstack/project-list.ts';
import { openSlownessRecord } from '../io/openstack/slowness-record.ts';
import { openRabbitmq } from '../io/rabbitmq/rabbitmq-client.ts';
import { openDeviceLocks } from '../kv/device-lock.ts';
import { readStored } from '../kv/store.ts';
import { hostIdOf, hostNameOfNode } from '../model/names.ts';
import type { RequestLimits } from '../model/time-limits.ts';
import { timersMs } from '../model/timers.ts';
import type { FencingInput } from '../schema/fencing-job.ts';
import type { Config } from '../schema/files/config.ts';
import { parseOptions, type Run } from './run.ts';

/** What needs the answer of a busy Nova uses `patientNova`, outside the cycle. */
export const novaLimits = {
	timeoutMs: timersMs.novaResponse,
	connectTimeoutMs: 2000,
	now: Date.now,
};

/** `isCommand`: nothing is stored about BMCs, because a command may be a dry run, or run on no controller. */
type Known = Partial<Omit<FencingInput, 'job'>> & { readonly isCommand?: true };

/** The context of a real executable, with its configuration and Consul clients. */
export interface OpenedContext extends Context {
	readonly config: Config;
	readonly consulAgentOf: (network: string) => Consul;
	/** Undefined without Keystone. Further clients share it, so that a process logs in only once. */
	readonly authorize: Authorize | undefined;
}

/**
 * Loads the configuration and builds the real context. An executable with options of its own passes
 * the parsed options as the third argument. `known` is for one that uses a fence agent
 * without having read the networks.
 */
export async function openContext(
	run: Run,
	limits: RequestLimits,
	{ config: file }: { readonly config?: string | undefined } = parseOptions(run.argv, {}).values,
	known?: Known,
): Promise<OpenedContext> {
	return openContextWith(() => loadConfig(configPath(file, run.env)), run, limits, known);
}

/** The same for a configuration that `load` provides. */
export async function openContextWith(
	load: () => Config | Promise<Config>,
	{ env, signal, log }: Run,
	limits: RequestLimits,
	known: Known = {},
): Promise<OpenedContext> {
	const startedAt = systemClock.uptime();
	const config = await load();
	const { settings, digest, kvPrefix } = config;
	const agents = Object.fromEntries(
		Object.entries(config.networks).map(([name, address]) => [name, openConsul(address, signal)]),
	);
	const consulAgentOf = (network: string) => {
		const agent = agents[network];
		if (agent === undefined) throw new Error(`no agent of network ${network}`);
		return agent;
	};
	const hubAddress = config.networks[settings.hub];
	if (hubAddress === undefined) throw new Error(`no agent of the hub ${settings.hub}`);
	const hub = consulAgentOf(settings.hub);
	const fenceTimeoutMs = settings.fencing.mode === 'none' ? 0 : settings.fencing.timeoutMs;
	const node = await readNodeName(hub);
	const self = hostIdOf(hostNameOfNode(node, settings.nodeNames[settings.hub]));
	const bootId = readBootId();
	// This signal is never aborted, so the outcome of a POST is recorded even if the run is aborted.
	// Each call still has its timeout.
	const neverAborted = allowManyListeners(new AbortController().signal);
	// The hosts of the latest read of the networks, which are matched with those of the fencing file.
	let knownHosts: ReadonlySet<string> = new Set(known.knownHosts);
	let distrusted = new Map(Object.entries(known.distrustedBmcs ?? {}));
	const kv = openKv(hub, kvPrefix);
	const uninterruptibleKv = openKv(openConsul(hubAddress, neverAborted), kvPrefix);
	const locks = openDeviceLocks({ kv, uninterruptibleKv, clock: systemClock, self });
	const authorize = openConfiguredAuthorize(
		config,
		env,
		{ signal, timeoutMs: limits.masakariGetMs },
		{ readLoginNeed: async () => decideLoginNeed(await readStored({ kv }), self) },
	);
	const novaOptions = {
		signal,
		...novaLimits,
		slowness: openSlownessRecord(config.cacheDir, 'nova'),
	};
	const entryIdOf = (host: string): string | undefined => fence.entryIdOf(host);
	const records =
		!known.isCommand && openBmcRecords({ uninterruptibleKv, self, fence: { entryIdOf } });
	const fence = openFence(
		config.fencingFile,
		{ timeoutMs: fenceTimeoutMs, signal },
		() => knownHosts,
		{
			locks,
			cacheDir: config.cacheDir,
			trust: { distrustOf: (host) => distrusted.get(host), ...records },
		},
	);
	return {
		config,
		consulAgentOf,
		authorize,
		settings,
		digest,
		self,
		bootId,
		hubOutage: openHubOutageRecord(config.cacheDir, self, bootId, env),
		previousObservationAt: readObservationTime(config.cacheDir),
		novaRecord: openNovaRecord(config.cacheDir),
		...(!known.isCommand && { heldVms: openHeldVmsFile(config.cacheDir) }),
		readMode: openModeReader(config.file),
		clock: steadyClock(systemClock),
		kv,
		uninterruptibleKv,
		masakari: openMasakari(config.masakari, {
			signal,
			getTimeoutMs: limits.masakariGetMs,
			postTimeoutMs: limits.masakariPostMs,
			listsTimeoutMs: limits.masakariListsMs,
			slowness: openSlownessRecord(config.cacheDir, 'masakari'),
			lastList: openHostListFile(config.cacheDir),
			authorize,
		}),
		readNetworks: async (stored, { only = settings.networks, before = {} } = {}) => {
			const reads = await readNetworks(consulAgentOf, self, settings, { stored, only, before });
			if (config.fencingFile === undefined) return reads;
			knownHosts = hostsOfConsul({ reads, stored });
			distrusted = distrustedBmcs(stored, self);
			return reads;
		},
		readReachChecks: (network, hostNames) =>
			readReachChecks(consulAgentOf(network), hostNames, settings.nodeNames[network]),
		probe: (address) => probe(address, signal),
		nova: authorize ? openNova(authorize, novaOptions) : null,
		...(authorize && {
			readPools: () => readPools(authorize, signal),
			readProjects: () => readProjects(authorize, signal),
			patientNova: openNova(authorize, {
				...novaOptions,
				timeoutMs: timersMs.busyNovaResponse,
			}),
		}),
		requestStartDeadline: startedAt + limits.requestStartSeconds,
		fence,
		startFencingProcess: (job, waitMs) =>
			startFencingProcess(
				config.file,
				{ job, knownHosts: [...knownHosts], distrustedBmcs: Object.fromEntries(distrusted) },
				waitMs,
			),
		...(config.fencingFile && { ceph: openCeph(config.fencingFile, signal) }),
		...(config.rabbitmq && {
			rabbitmq: openRabbitmq(config.rabbitmq, signal),
			startQueueDeletion: (names) =>
				startDetached('handlers/delete-queues', ['--config', config.file, '--', ...names]),
		}),
		requestForecast: (names) => requestForecast(config.cacheDir, names, systemClock.now()),
		readForecast: () => readForecastOfDownHosts(config.cacheDir, systemClock.now()),
		readInactiveVms: () => readForecastOfInactiveVms(config.cacheDir, systemClock.now()),
		readOwnDisks: () => readForecastOfOwnDisks(config.cacheDir, systemClock.now()),
		startKdumpListener: () => startKdumpListener(config.file),
		startPatientCycles: () =>
			startDetached('handlers/aggregate-hosts', ['patient', '--config', config.file]),
		fenceEndDeadline: startedAt + limits.fenceEndSeconds,
		log,
	};
}
