/**
 * The stand-in for OpenStack: Keystone, Nova, Placement and Cinder on one port, and the embedded Masakari
 * on another. They run in this process, and have the calls that hostmonitor needs.
 */

import { type Cinder, cinderPath, handleCinder } from './cinder.ts';
import { type HttpServer, startHttpServer } from './http.ts';
import { catalogOf, Keystone, type User, unauthorized } from './keystone.ts';
import { apiErrorAnswer } from './masakari/answers.ts';
import { type MasakariApi, type MasakariOptions, startMasakariApi } from './masakari/api.ts';
import type { NotificationRow } from './masakari/state.ts';
import { handleNova } from './nova/api.ts';
import { hostOf, Nova, type NovaOptions, newServer, type Server } from './nova/state.ts';
import { handlePlacement } from './placement.ts';

export interface StandInOptions extends NovaOptions {
	/** The compute hosts. */
	readonly hosts?: readonly string[];
	/** Oldest first. Default: one VM on each host, which boots from a volume. */
	readonly servers?: readonly Server[];
	/** Without them, the catalog has no Cinder. */
	readonly pools?: Cinder['pools'];
	/** Default: `monitorUser`. */
	readonly users?: readonly [User, ...User[]];
	/** By default all hosts are in the segment `segmentName`. */
	readonly masakari?: Partial<Omit<MasakariOptions, 'address' | 'authenticate' | 'now'>>;
	/** Default: 127.0.0.1. */
	readonly address?: string;
	/** Default: any free port. */
	readonly port?: number;
	/** The wall clock of all services, in ms. */
	readonly now?: () => number;
}

/** `requests` and `forcedResponses` leave out Masakari, which has `calls` and `injectFault`. */
export interface StandIn extends Omit<HttpServer, 'origin'> {
	readonly keystone: Keystone;
	readonly nova: Nova;
	readonly cinder: Cinder;
	readonly masakari: MasakariApi;
	/** Ends in `/v3`. */
	readonly keystoneUrl: string;
	/** Ends in `/v2.1`. */
	readonly novaUrl: string;
	/** The OS_* variables that log in as the first user. */
	readonly env: Readonly<Record<string, string>>;
}

export const monitorUser: Readonly<User> = {
	name: 'hostmonitor',
	password: 'spring',
	role: 'admin',
};
export const segmentName = 'rack-1';
/** The reason that Masakari records when it disables a host's nova-compute. */
export const masakariDisabledReason = 'Masakari detected host failed.';

const forbiddenInMasakari = {
	admin: [],
	reader: ['notifications:create'],
	member: ['segments:index', 'notifications:index', 'notifications:create'],
};

/** Does in Nova what Masakari's engine has done by the time a notification has this status. */
function applyRecovery(nova: Nova, { host, payload, status }: NotificationRow): void {
	if (payload['event'] !== 'STOPPED' || status === 'new') return;
	nova.service(host.name).disabledReason ??= masakariDisabledReason;
	if (status !== 'finished' && status !== 'error') return;
	for (const server of nova.servers.filter((one) => hostOf(one) === host.name)) {
		const { isLocked, task } = server;
		if (!isLocked) nova.setLock(server, 'lock', 'masakari');
		if (task) nova.resetState(server, 'ERROR', 'masakari');
		nova.evacuate(server, 'masakari');
		if (!isLocked) nova.setLock(server, 'unlock', 'masakari');
	}
}

/** Resolves when all services listen. */
export async function startStandIn(options: StandInOptions = {}): Promise<StandIn> {
	const {
		hosts = [],
		servers = hosts.map((host, i) => newServer(i + 1, host, 1024, { imageId: null })),
		users = [monitorUser],
		address = '127.0.0.1',
		port = 0,
		now = Date.now,
	} = options;
	const keystone = new Keystone(users, now);
	const nova = new Nova(options, now);
	for (const host of hosts) nova.addHost(host);
	nova.servers = [...servers];
	const cinder = { pools: options.pools ?? [] };

	const masakari = await startMasakariApi({
		hosts: [{ name: segmentName, hosts }],
		...options.masakari,
		address,
		now,
		authenticate: (request) => {
			const user = keystone.authenticate(request);
			if (!user) return apiErrorAnswer(401, unauthorized.json.error.message);
			return { project: '', forbidden: forbiddenInMasakari[user.role] };
		},
	});
	masakari.on('notification', (row) => applyRecovery(nova, row));

	const { origin, ...server } = await startHttpServer(address, port, (request) => {
		if (request.path.startsWith('/v3/')) return keystone.handle(request);
		const user = keystone.authenticate(request);
		if (!user) return unauthorized;
		if (request.path.startsWith('/v2.1/'))
			return keystone.allows('compute', request) ? handleNova(nova, user, request) : unauthorized;
		if (request.path.startsWith(cinderPath))
			return keystone.allows('block-storage', request)
				? handleCinder(cinder, user, request)
				: unauthorized;
		return handlePlacement(nova, request);
	});
	const [keystoneUrl, novaUrl] = [`${origin}/v3`, `${origin}/v2.1`];
	keystone.catalog = catalogOf({
		identity: keystoneUrl,
		compute: novaUrl,
		placement: origin,
		'instance-ha': masakari.url,
		...(options.pools && { 'block-storage': `${origin}${cinderPath}` }),
	});

	return {
		...server,
		keystone,
		nova,
		cinder,
		masakari,
		keystoneUrl,
		novaUrl,
		env: {
			OS_AUTH_URL: keystoneUrl,
			OS_USER_ID: users[0].name,
			OS_PASSWORD: users[0].password,
			OS_PROJECT_ID: 'service',
		},
		close: async () => {
			await Promise.all([server.close(), masakari.close()]);
		},
	};
}
