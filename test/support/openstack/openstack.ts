/**
 * Starts the real OpenStack services of one release (`release.ts`) on one loopback address, without
 * changing anything below /etc.
 */

import { atExit, killMarked } from '../processes.ts';
import type { SegmentSpec } from '../stand-in/masakari/state.ts';
import {
	authOptions,
	createDatabases,
	createEpmd,
	createPostgres,
	createRabbit,
	type Ini,
	runSql,
} from './backends.ts';
import {
	cinderCatalogEntry,
	cinderUrlOf,
	createCinderServices,
	prepareCinder,
	untilCinderHasPool,
} from './real-cinder.ts';
import {
	type AdminRequest,
	bootstrapKeystone,
	createKeystone,
	createUsersAndCatalog,
	issueToken,
	openAdminClient,
	prepareKeystone,
	writeCloudsYaml,
} from './real-keystone.ts';
import {
	addSegment,
	clearMaintenance,
	createMasakariApi,
	createMasakariEngine,
	createMasakariTables,
	hostNamesOf,
	prepareMasakari,
} from './real-masakari.ts';
import {
	addDeadComputes,
	createComputeService,
	createNovaServices,
	NOVA_DATABASES,
	prepareNova,
	shortNovaTimeouts,
	untilComputesUp,
} from './real-nova.ts';
import { type Installation, openSite, type Service, type Site } from './service.ts';

/** The hosts and segments of an OpenStack, and some of its timeouts. */
interface OpenStackOptions {
	/** Each has a nova-compute with the fake driver. They are in the segment `compute`, unless `segments` has them. */
	readonly computes: readonly string[];
	/** Further segments of Masakari. Those of their hosts that are not `computes` never had a VM, and are down in Nova. */
	readonly segments?: readonly SegmentSpec[];
	/** Masakari's `wait_period_after_service_update`. Default: 10. */
	readonly masakariWaitSeconds?: number;
	/** Keeps Nova's default timeouts instead of the shortened ones. */
	readonly hasDefaultNovaTimeouts?: boolean;
	/** Further options for the sections `DEFAULT`. */
	readonly novaOptions?: Ini[string];
	readonly masakariOptions?: Ini[string];
	/** Options for Masakari's section `host_failure`. */
	readonly hostFailureOptions?: Ini[string];
	/** For each engine beside the first, the options in which it differs. */
	readonly furtherEngines?: readonly Ini[string][];
	/** Default: this machine's own packages, on a loopback address. Another installation gets no Cinder. */
	readonly installation?: Installation;
}

/** The names that `OpenStack.service` accepts. */
type ServiceName =
	| 'keystone'
	| 'masakari-api'
	| 'masakari-engine'
	| 'rabbitmq'
	| 'postgres'
	| 'placement'
	| 'glance-api'
	| 'neutron-server'
	| `cinder-${'api' | 'scheduler' | 'volume'}`
	| 'nova-api'
	| 'nova-conductor'
	| 'nova-scheduler'
	| `nova-compute-${string}`;

/** A running OpenStack. */
export interface OpenStack {
	readonly site: Site;
	/** Its temporary directory, with the logs in `log/`. It is removed on close. */
	readonly dir: string;
	readonly address: string;
	/** Keystone's URL. Ends in `/v3`. */
	readonly authUrl: string;
	/** Ends in `/v1`. */
	readonly masakariUrl: string;
	/** Ends in `/v2.1`. */
	readonly novaUrl: string;
	/** Ends in `/v3`. */
	readonly cinderUrl: string;
	readonly glanceUrl: string;
	readonly placementUrl: string;
	/**
	 * The path of a clouds.yaml with the clouds `admin` and `monitor`. hostmonitor uses `monitor`.
	 */
	readonly cloudsFile: string;
	/** Sends a request as the administrator. Throws if it fails. */
	readonly rest: AdminRequest;
	/** Issues a new token for a user and a project. */
	issueToken(user: string, project: string): Promise<string>;
	service(name: ServiceName): Service;
	/** Starts a nova-compute for one more host, and resolves when that can get VMs. */
	addCompute(host: string): Promise<void>;
	/** Runs one SQL statement, and returns its rows. */
	sql(database: string, text: string): Promise<readonly (readonly string[])[]>;
	/**
	 * Takes a host off maintenance as soon as Masakari allows it, as an operator does after a
	 * recovery.
	 */
	clearMaintenance(host: string): Promise<void>;
	/** Kills all of its processes. */
	close(): Promise<void>;
}

/** Resolves when all services answer. They end with this process at the latest. */
export async function startOpenStack(options: OpenStackOptions): Promise<OpenStack> {
	if (process.getuid?.() !== 0) throw new Error('OpenStack needs root here: services have users');
	const site = await openSite(options.installation);
	const services = new Map<string, Service>();
	const cancelCleanup = atExit(() => {
		quitPostgres(services.get('postgres'));
		killMarked(site.mark);
		site.release();
	});
	const close = async () => {
		const postgres = services.get('postgres');
		await Promise.all(
			[...services.values()].map((service) => (service === postgres ? null : service.kill())),
		);
		await postgres?.stop();
		killMarked(site.mark);
		site.release();
		cancelCleanup();
	};
	const rest = openAdminClient(site);
	const started = startServices(site, rest, services, options);
	const cloudsFile = await started.catch(async (error: unknown) => {
		await close();
		throw error;
	});
	return {
		site,
		dir: site.dir,
		address: site.address,
		authUrl: authOptions(site, 'admin').auth_url,
		masakariUrl: `${site.url('masakari')}/v1`,
		novaUrl: `${site.url('nova')}/v2.1`,
		cinderUrl: cinderUrlOf(site),
		glanceUrl: site.url('glance'),
		placementUrl: site.url('placement'),
		cloudsFile,
		rest,
		issueToken: (user, project) => issueToken(site, user, project),
		service: (name) => {
			const found = services.get(name);
			if (found === undefined) throw new Error(`no service ${name} in this OpenStack`);
			return found;
		},
		addCompute: async (host) => {
			const compute = createComputeService(site, host);
			services.set(`nova-compute-${host}`, compute);
			await compute.start();
			await untilComputesUp(site, rest, [host]);
		},
		sql: (database, text) => runSql(site, database, text),
		clearMaintenance: (host) => clearMaintenance(site, rest, host),
		close,
	};
}

// SIGKILL would leave PostgreSQL's shared memory behind.
function quitPostgres(postgres: Service | undefined): void {
	if (postgres?.pid !== undefined) process.kill(postgres.pid, 'SIGQUIT');
}

// The start-up order: as parallel as the dependencies and a few cores allow

/**
 * Starts all services. Each is added to `services` before it starts, so that it can be cleaned up.
 * Returns the path of clouds.yaml.
 */
async function startServices(
	site: Site,
	rest: AdminRequest,
	services: Map<string, Service>,
	options: OpenStackOptions,
): Promise<string> {
	const { computes, segments = [], masakariWaitSeconds = 10 } = options;
	const hasCinder = options.installation === undefined;
	const novaOptions = {
		...(!options.hasDefaultNovaTimeouts && shortNovaTimeouts),
		...options.novaOptions,
	};
	const start = (name: string, service: Service) => {
		services.set(name, service);
		return service.start();
	};

	const startBroker = async () => {
		await start('epmd', createEpmd(site));
		await start('rabbitmq', await createRabbit(site));
	};
	const startDatabase = async () => {
		await start('postgres', await createPostgres(site));
		await createDatabases(site, ['keystone', 'masakari', ...NOVA_DATABASES]);
	};
	const startKeystone = async () => {
		await bootstrapKeystone(site);
		await start('keystone', createKeystone(site));
		await createUsersAndCatalog(site, rest, hasCinder ? [cinderCatalogEntry(site)] : []);
	};
	const startMasakari = async (brokerUp: Promise<void>) => {
		await createMasakariTables(site);
		await brokerUp;
		const [api, engine] = [createMasakariApi(site), createMasakariEngine(site)];
		await settleAll([start('masakari-api', api), start('masakari-engine', engine)]);
		for (const [i, engineOptions] of (options.furtherEngines ?? []).entries()) {
			const name = `masakari-engine-${i + 2}`;
			await start(name, createMasakariEngine(site, name, engineOptions));
		}
	};
	const setUpDatabaseAndServices = async (brokerUp: Promise<void>) => {
		await settleAll([startDatabase(), prepareKeystone(site)]);
		await settleAll([
			startKeystone(),
			startMasakari(brokerUp),
			prepareNova(site, novaOptions),
			...(hasCinder ? [prepareCinder(site)] : []),
		]);
	};
	prepareMasakari(site, masakariWaitSeconds, options.masakariOptions, options.hostFailureOptions);
	const brokerUp = startBroker();
	await settleAll([brokerUp, setUpDatabaseAndServices(brokerUp)]);

	const remaining = { ...createNovaServices(site), ...(hasCinder && createCinderServices(site)) };
	await settleAll(Object.entries(remaining).map(([name, service]) => start(name, service)));
	await settleAll(
		computes.map((host) => start(`nova-compute-${host}`, createComputeService(site, host))),
	);
	await untilComputesUp(site, rest, computes);
	if (hasCinder) await untilCinderHasPool(site, rest);
	const named = segments.flatMap(hostNamesOf);
	await addDeadComputes(
		site,
		named.filter((host) => !computes.includes(host)),
	);
	const others = computes.filter((host) => !named.includes(host));
	for (const segment of [{ name: 'compute', hosts: others }, ...segments]) {
		if (segment.hosts.length > 0) await addSegment(site, rest, segment);
	}
	return writeCloudsYaml(site);
}

/**
 * Like `Promise.all`, but waits for all even if one fails. A service that is still starting would
 * escape the cleanup.
 */
async function settleAll(promises: readonly Promise<unknown>[]): Promise<void> {
	const results = await Promise.allSettled(promises);
	for (const result of results) if (result.status === 'rejected') throw result.reason;
}
