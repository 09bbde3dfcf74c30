/**
 * The fake OpenStack of the on-call exercises: a Keystone with one user, the embedded Masakari, a
 * fake Nova, and the `openstack` command.
 */

import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { tableText } from '#cli/cli/tables.ts';
import { createNova, type Nova, type Server } from './fake-nova.ts';
import { apiErrorAnswer } from './masakari/answers.ts';
import { type MasakariApi, startMasakariApi } from './masakari/api.ts';
import type { NotificationRow } from './masakari/state.ts';

/** The running services, and what an administrator can do with them. */
export interface FakeOpenStack {
	readonly masakari: MasakariApi;
	/** Keystone's URL. Ends in `/v3`. */
	readonly keystoneUrl: string;
	readonly nova: Nova;
	/** Changes the password of hostmonitor's user, and revokes its tokens. */
	setPassword(password: string): void;
	/**
	 * Runs the `openstack` command and returns its output. `password` is that of hostmonitor's user,
	 * or null for an administrator.
	 */
	runCommand(argv: readonly string[], password: string | null): string;
	close(): Promise<void>;
}

const segmentName = 'rack-1';

/** Keystone's message for a wrong or outdated password. */
const passwordExpiredMessage =
	'The password is expired and needs to be changed for user: hostmonitor.';

/** The reason that Masakari records when it disables a host's nova-compute. */
export const masakariDisabledReason = 'Masakari detected host failed.';

async function readJson(request: IncomingMessage): Promise<unknown> {
	const chunks: Buffer[] = [];
	for await (const chunk of request) chunks.push(chunk);
	return JSON.parse(Buffer.concat(chunks).toString('utf8') || 'null');
}

/** Starts the services with one VM on each host. Port 0 is any free port. */
export async function startFakeOpenStack(
	hosts: readonly string[],
	initialPassword: string,
	hasPower: (host: string) => boolean,
	listenAddress = '127.0.0.1',
	ports = { keystone: 0, masakari: 0 },
): Promise<FakeOpenStack> {
	let password = initialPassword;
	const tokens = new Set<string>();
	const hasToken = ({ headers }: IncomingMessage) => tokens.has(String(headers['x-auth-token']));
	const nova = createNova(hosts, hasPower);
	const masakari = await startMasakariApi({
		address: listenAddress,
		port: ports.masakari,
		hosts: [{ name: segmentName, hosts }],
		authenticate: (request) =>
			hasToken(request)
				? { project: '' }
				: apiErrorAnswer(401, 'The request you have made requires authentication.'),
	});
	masakari.on('notification', ({ host, payload, status }) => {
		if (payload['event'] !== 'STOPPED' || status === 'new') return;
		nova.service(host.name).disabledReason ??= masakariDisabledReason;
		if (status !== 'finished' && status !== 'error') return;
		for (const server of nova.servers)
			if (server.hostsWithCopy.at(-1) === host.name) nova.evacuate(server);
	});

	function issueToken(origin: string, body: unknown, response: ServerResponse): object {
		if (!JSON.stringify(body).includes(JSON.stringify(password))) {
			response.statusCode = 401;
			return { error: { code: 401, message: passwordExpiredMessage, title: 'Unauthorized' } };
		}
		const token = randomUUID();
		tokens.add(token);
		const time = (ms: number) => new Date(ms).toISOString().replace('Z', '000Z');
		const service = (type: string, name: string, url: string) => {
			return { type, name, endpoints: [{ interface: 'public', region: 'RegionOne', url }] };
		};
		const catalog = [
			service('instance-ha', 'masakari', masakari.url),
			service('compute', 'nova', `${origin}/v2.1`),
		];
		response.statusCode = 201;
		response.setHeader('X-Subject-Token', token);
		const times = { issued_at: time(Date.now()), expires_at: time(Date.now() + 3_600_000) };
		return { token: { ...times, catalog } };
	}
	async function handleRequest(request: IncomingMessage, response: ServerResponse): Promise<void> {
		const { method = '', headers } = request;
		const origin = `http://${headers.host}`;
		const url = new URL(request.url ?? '', origin);
		const body = await readJson(request);
		const refuse = (code: number, message: string) => {
			response.statusCode = code;
			return { error: { code, message } };
		};
		const answer =
			url.pathname === '/v3/auth/tokens'
				? issueToken(origin, body, response)
				: !hasToken(request)
					? refuse(401, 'Unauthorized')
					: (nova.handleRequest(method, url, body) ?? refuse(404, 'Not Found'));
		response.setHeader('Content-Type', 'application/json');
		response.end(JSON.stringify(answer));
	}
	const server = createServer((request, response) => {
		handleRequest(request, response).catch((error: unknown) => response.destroy(error as Error));
	});
	server.listen(ports.keystone, listenAddress);
	await once(server, 'listening');
	const address = server.address();
	const port = typeof address === 'object' ? address?.port : undefined;

	const setPassword = (next: string) => {
		password = next;
		tokens.clear();
	};
	return {
		masakari,
		nova,
		setPassword,
		keystoneUrl: `http://${listenAddress}:${port}/v3`,
		runCommand: (argv, callerPassword) => {
			if (callerPassword !== null && callerPassword !== password)
				throw new Error(`${passwordExpiredMessage} (HTTP 401)`);
			return runCommand({ masakari, nova, hasPower, setPassword }, argv);
		},
		close: async () => {
			server.close();
			server.closeAllConnections();
			await masakari.close();
		},
	};
}

interface Services extends Pick<FakeOpenStack, 'masakari' | 'nova' | 'setPassword'> {
	readonly hasPower: (host: string) => boolean;
}

/**
 * Returns the output of an `openstack` command. As with the real one, options may be anywhere in
 * the line.
 */
function runCommand(services: Services, argv: readonly string[]): string {
	const line = argv
		.join(' ')
		.replace(/--os-compute-api-version \S+ ?/, '')
		.trimEnd();
	for (const [, pattern, handler] of commands) {
		const match = pattern.exec(line);
		if (match && !argv.includes('--help')) return handler(services, match.groups ?? {});
	}
	const usages = commands.map(([usage]) => `  openstack ${usage}`).join('\n');
	throw new Error(`In this exercise, openstack supports only these commands:\n${usages}`);
}

type CommandHandler = (services: Services, args: Readonly<Record<string, string>>) => string;

function findServer({ nova }: Services, name: string | undefined): Server {
	const server = nova.servers.find((candidate) => candidate.name === name || candidate.id === name);
	if (!server) throw new Error(`No server with a name or ID of '${name}' exists.`);
	return server;
}

const serverRow = ({ id, name, status, hostsWithCopy }: Server) => [
	id,
	name,
	status,
	hostsWithCopy.at(-1) ?? '',
];
const serverColumns = ['ID', 'Name', 'Status', 'Host'];

/** Formats one VM as the real command does. All VMs in these exercises boot from volumes. */
const serverText = ({ id, name, status, hostsWithCopy }: Server) =>
	tableText([
		['OS-EXT-SRV-ATTR:host', hostsWithCopy.at(-1) ?? ''],
		['id', id],
		['image', 'N/A (booted from volume)'],
		['name', name],
		['status', status],
	]);

const notificationColumns = ['UUID', 'Host', 'Event', 'Status'];
const notificationRow = ({ uuid, host, status, payload }: NotificationRow): string[] => [
	uuid,
	host.name,
	String(payload['event']),
	status,
];

/** The supported commands: the usage text, the pattern that recognises it, and its handler. */
const commands: readonly (readonly [usage: string, pattern: RegExp, handler: CommandHandler])[] = [
	[
		'segment list',
		/^segment list/,
		() =>
			tableText([
				['Name', 'Recovery Method'],
				[segmentName, 'auto'],
			]),
	],
	[
		'segment host update --on_maintenance False SEGMENT HOST',
		/^segment host update (?=.*--on_maintenance (?<on>true|false)).*?(?<host>compute-\d+)/i,
		({ masakari }, { host = '', on = '' }) => {
			if (/true/i.test(on)) masakari.setMaintenance(host);
			else masakari.clearMaintenance(host);
			return `${host}: on_maintenance ${on}`;
		},
	],
	[
		'notification list',
		/^notification list/,
		({ masakari }) =>
			tableText([notificationColumns, ...masakari.notifications.map(notificationRow)]),
	],
	[
		'notification show UUID',
		/^notification show (?<uuid>\S+)/,
		({ masakari }, { uuid }) => {
			const row = masakari.notifications.find((candidate) => candidate.uuid === uuid);
			if (!row) throw new Error(`No notification with id ${uuid}. (HTTP 404)`);
			const details = row.status === 'failed' ? 'No valid host was found.' : '';
			const fields = notificationRow(row).map((text, i) => [notificationColumns[i] ?? '', text]);
			return tableText([...fields, ['Details', details]]);
		},
	],
	[
		'compute service list [--long]',
		/^compute service list(?<long> --long)?/,
		({ nova, hasPower }, { long }) => {
			const columns = ['Binary', 'Host', 'Status', 'State', ...(long ? ['Disabled Reason'] : [])];
			const rows = nova.services.map(({ host, disabledReason }) => [
				...['nova-compute', host, disabledReason === null ? 'enabled' : 'disabled'],
				hasPower(host) ? 'up' : 'down',
				...(long ? [disabledReason ?? ''] : []),
			]);
			return tableText([columns, ...rows]);
		},
	],
	[
		'compute service set --enable|--disable HOST nova-compute',
		/^compute service set (?=.*--(?<how>enable|disable)).*?(?<host>compute-\d+) nova-compute/,
		({ nova }, { how, host = '' }) => {
			nova.service(host).disabledReason = how === 'enable' ? null : 'by hand';
			return '';
		},
	],
	[
		'server list --all-projects [--host HOST]',
		/^server list(.*--host (?<host>\S+))?/,
		({ nova }, { host }) => {
			const matching = nova.servers.filter(
				({ hostsWithCopy }) => host === undefined || hostsWithCopy.at(-1) === host,
			);
			return tableText([serverColumns, ...matching.map(serverRow)]);
		},
	],
	[
		'server show SERVER',
		/^server show (?<name>[\w-]+)/,
		(services, { name }) => serverText(findServer(services, name)),
	],
	[
		'--os-compute-api-version 2.14 server evacuate SERVER',
		/^server evacuate (?<name>[\w-]+)$/,
		(services, { name }) => {
			const server = findServer(services, name);
			const currentHost = server.hostsWithCopy.at(-1) ?? '';
			if (services.hasPower(currentHost)) {
				throw new Error(`Compute service of ${currentHost} is still in use. (HTTP 400)`);
			}
			const refusal = services.nova.evacuate(server);
			if (refusal) throw new Error(refusal);
			return serverText(server);
		},
	],
	[
		'user set --password-prompt USER',
		/^user set (?=.*--password (?<password>\S+)).*hostmonitor/,
		({ setPassword }, { password = '' }) => {
			setPassword(password);
			return '';
		},
	],
];
