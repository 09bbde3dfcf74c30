/** Real OpenStack services from Debian's packages, on one loopback address, with nothing below /etc touched. */

import type { SegmentSpec } from '../masakari/state.ts';
import { atExit, killMarked } from '../processes.ts';
import {
	createDatabases,
	createEpmd,
	createPostgres,
	createRabbit,
	identity,
	query,
} from './backends.ts';
import {
	createKeystone,
	fillCatalog,
	fillKeystone,
	issueToken,
	openRest,
	prepareKeystone,
	type Rest,
	writeClouds,
} from './real-keystone.ts';
import {
	addSegment,
	clearMaintenance,
	createMasakariApi,
	createMasakariEngine,
	fillMasakari,
	hostsOf,
	prepareMasakari,
} from './real-masakari.ts';
import {
	addDeadComputes,
	computesMapped,
	createCompute,
	createNova,
	fastNova,
	fillNova,
	NOVA_DATABASES,
} from './real-nova.ts';
import { openSite, type Service, type Site } from './service.ts';

/** How large an OpenStack is, and how fast some of its clocks run. */
interface OpenStackOptions {
	/** Hosts of the segment `compute`, each with a nova-compute with the fake driver. */
	readonly computes: readonly string[];
	/** More of Masakari's segments. Their hosts never had a VM, and Nova has them down. */
	readonly segments?: readonly SegmentSpec[];
	/** Masakari's `wait_period_after_service_update`, s; default 10. */
	readonly waitSeconds?: number;
	/** Nova keeps its own times. */
	readonly novaDefaults?: boolean;
}

/** Names of services, as `service` takes them. */
type ServiceName =
	| 'keystone'
	| 'masakari-api'
	| 'masakari-engine'
	| 'rabbitmq'
	| 'postgres'
	| 'placement'
	| 'glance-api'
	| 'neutron-server'
	| 'nova-api'
	| 'nova-conductor'
	| 'nova-scheduler'
	| `nova-compute-${string}`;

/** A running OpenStack. */
export interface OpenStack {
	/** Logs in `log/`; goes with it. */
	readonly dir: string;
	readonly address: string;
	/** Keystone's, ends in `/v3`. */
	readonly authUrl: string;
	/** Ends in `/v1`. */
	readonly masakariUrl: string;
	/** Ends in `/v2.1`. */
	readonly novaUrl: string;
	readonly glanceUrl: string;
	readonly placementUrl: string;
	/** clouds.yaml: `admin`, and `monitor`, whom hostmonitor uses. */
	readonly cloudsFile: string;
	/** A request as the administrator; whatever fails throws. */
	readonly rest: Rest;
	/** A new token of a user for a project. */
	token(user: string, project: string): Promise<string>;
	service(name: ServiceName): Service;
	/** Starts a nova-compute for one more host, and resolves when it may get VMs. */
	addCompute(host: string): Promise<void>;
	/** Rows of one query. */
	sql(database: string, text: string): Promise<readonly (readonly string[])[]>;
	/** What an operator does after a recovery, as soon as Masakari lets him. */
	clearMaintenance(host: string): Promise<void>;
	/** Kills all that was started. */
	close(): Promise<void>;
}

/** Resolves when everything answers; what it has started also ends with this process. */
export async function startOpenStack(options: OpenStackOptions): Promise<OpenStack> {
	if (process.getuid?.() !== 0) throw new Error('OpenStack needs root here: services have users');
	const site = await openSite();
	const services = new Map<string, Service>();
	const forget = atExit(() => {
		endPostgres(services.get('postgres'));
		killMarked(site.mark);
		site.release();
	});
	const close = async () => {
		const last = services.get('postgres');
		await Promise.all([...services.values()].map((one) => (one === last ? null : one.kill())));
		await last?.stop();
		killMarked(site.mark);
		site.release();
		forget();
	};
	const rest = openRest(site);
	const started = startServices(site, rest, services, options);
	const cloudsFile = await started.catch(async (error: unknown) => {
		await close();
		throw error;
	});
	return {
		dir: site.dir,
		address: site.address,
		authUrl: identity(site, 'admin').auth_url,
		masakariUrl: `${site.url('masakari')}/v1`,
		novaUrl: `${site.url('nova')}/v2.1`,
		glanceUrl: site.url('glance'),
		placementUrl: site.url('placement'),
		cloudsFile,
		rest,
		token: (user, project) => issueToken(site, user, project),
		service: (name) => {
			const found = services.get(name);
			if (found === undefined) throw new Error(`no service ${name} in this OpenStack`);
			return found;
		},
		addCompute: async (host) => {
			const compute = createCompute(site, host);
			services.set(`nova-compute-${host}`, compute);
			await compute.start();
			await computesMapped(site, rest, [host]);
		},
		sql: (database, text) => query(site, database, text),
		clearMaintenance: (host) => clearMaintenance(site, rest, host),
		close,
	};
}

// Killed, it would leave shared memory behind.
function endPostgres(postgres: Service | undefined): void {
	if (postgres?.pid !== undefined) process.kill(postgres.pid, 'SIGQUIT');
}

// The order in which an OpenStack comes up: as much as possible side by side, on few cores.

/** Starts all there is, each into `services` before it runs; gives the path of clouds.yaml. */
async function startServices(
	site: Site,
	rest: Rest,
	services: Map<string, Service>,
	options: OpenStackOptions,
): Promise<string> {
	const { computes, segments = [], waitSeconds = 10 } = options;
	const novaTimes = options.novaDefaults ? {} : fastNova;
	const start = (name: string, service: Service) => {
		services.set(name, service);
		return service.start();
	};

	const broker = async () => {
		await start('epmd', createEpmd(site));
		await start('rabbitmq', await createRabbit(site));
	};
	const tables = async () => {
		await start('postgres', await createPostgres(site));
		await createDatabases(site, ['keystone', 'masakari', ...NOVA_DATABASES]);
	};
	const identity = async () => {
		await fillKeystone(site);
		await start('keystone', createKeystone(site));
		await fillCatalog(site, rest);
	};
	const masakari = async (brokerUp: Promise<void>) => {
		await fillMasakari(site);
		await brokerUp;
		const [api, engine] = [createMasakariApi(site), createMasakariEngine(site)];
		await allOf([start('masakari-api', api), start('masakari-engine', engine)]);
	};
	const everythingElse = async (brokerUp: Promise<void>) => {
		await allOf([tables(), prepareKeystone(site)]);
		await allOf([identity(), masakari(brokerUp), fillNova(site, novaTimes)]);
	};
	prepareMasakari(site, waitSeconds);
	const brokerUp = broker();
	await allOf([brokerUp, everythingElse(brokerUp)]);

	const others = Object.entries(createNova(site));
	await allOf(others.map(([name, service]) => start(name, service)));
	await allOf(computes.map((one) => start(`nova-compute-${one}`, createCompute(site, one))));
	await computesMapped(site, rest, computes);
	await addDeadComputes(site, segments.flatMap(hostsOf));
	for (const segment of [{ name: 'compute', hosts: computes }, ...segments]) {
		await addSegment(site, rest, segment);
	}
	return writeClouds(site);
}

/** Waits for all to end also when one fails: what is still starting would escape the end. */
async function allOf(promises: readonly Promise<unknown>[]): Promise<void> {
	const results = await Promise.allSettled(promises);
	for (const result of results) if (result.status === 'rejected') throw result.reason;
}
