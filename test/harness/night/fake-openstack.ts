/** A small OpenStack for staged nights: a Keystone with one user, Masakari, and a Nova. */

import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { tableText } from '../../../scripts/lib/cli/tables.ts';
import { faultAnswer } from '../masakari/answers.ts';
import { type MasakariApi, startMasakariApi } from '../masakari/api.ts';
import type { NotificationRow } from '../masakari/state.ts';
import { createNova, type Nova, type Server } from './fake-nova.ts';

/** The cloud's services, as an administrator sees them. */
export interface OpenStack {
	readonly masakari: MasakariApi;
	/** Ends in `/v3`. */
	readonly keystone: string;
	readonly nova: Nova;
	/** Gives hostmonitor's user another password, and ends its tokens. */
	setPassword(password: string): void;
	/** The `openstack` command: what it prints. `password` is that of hostmonitor's user, null an administrator's. */
	command(argv: readonly string[], password: string | null): string;
	close(): Promise<void>;
}

const segment = 'rack-1';

/** What Keystone says of a password that is not, or no longer, right. */
const expired = 'The password is expired and needs to be changed for user: hostmonitor.';

/** Why Masakari takes a host out of service. */
export const masakarisReason = 'Masakari detected host failed.';

async function readJson(request: IncomingMessage): Promise<unknown> {
	const chunks: Buffer[] = [];
	for await (const chunk of request) chunks.push(chunk);
	return JSON.parse(Buffer.concat(chunks).toString('utf8') || 'null');
}

/** Starts it with one VM on each host. `isAlive` says whether a host has power. */
export async function startOpenStack(
	hosts: readonly string[],
	firstPassword: string,
	isAlive: (host: string) => boolean,
): Promise<OpenStack> {
	let password = firstPassword;
	const tokens = new Set<string>();
	const hasToken = ({ headers }: IncomingMessage) => tokens.has(String(headers['x-auth-token']));
	const nova = createNova(hosts, isAlive);
	const masakari = await startMasakariApi({
		hosts: [{ name: segment, hosts }],
		authenticate: (request) =>
			hasToken(request)
				? { project: '' }
				: faultAnswer(401, 'The request you have made requires authentication.'),
	});
	masakari.on('notification', ({ host, payload, status }) => {
		if (payload['event'] !== 'STOPPED' || status === 'new') return;
		nova.service(host.name).disabled ??= masakarisReason;
		if (status !== 'finished' && status !== 'error') return;
		for (const server of nova.servers) if (server.hosts.at(-1) === host.name) nova.evacuate(server);
	});

	function issueToken(origin: string, body: unknown, response: ServerResponse): object {
		if (!JSON.stringify(body).includes(JSON.stringify(password))) {
			response.statusCode = 401;
			return { error: { code: 401, message: expired, title: 'Unauthorized' } };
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
	async function answerCall(request: IncomingMessage, response: ServerResponse): Promise<void> {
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
					: (nova.answer(method, url, body) ?? refuse(404, 'Not Found'));
		response.setHeader('Content-Type', 'application/json');
		response.end(JSON.stringify(answer));
	}
	const server = createServer((request, response) => {
		answerCall(request, response).catch((error: unknown) => response.destroy(error as Error));
	});
	server.listen(0, '127.0.0.1');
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
		keystone: `http://127.0.0.1:${port}/v3`,
		command: (argv, own) => {
			if (own !== null && own !== password) throw new Error(`${expired} (HTTP 401)`);
			return answer({ masakari, nova, isAlive, setPassword }, argv);
		},
		close: async () => {
			server.close();
			server.closeAllConnections();
			await masakari.close();
		},
	};
}

interface Services extends Pick<OpenStack, 'masakari' | 'nova' | 'setPassword'> {
	readonly isAlive: (host: string) => boolean;
}

/** What `openstack` prints; options may stand anywhere, as there. */
function answer(services: Services, argv: readonly string[]): string {
	const line = argv
		.join(' ')
		.replace(/--os-compute-api-version \S+ ?/, '')
		.trimEnd();
	for (const [, pattern, act] of commands) {
		const match = pattern.exec(line);
		if (match && !argv.includes('--help')) return act(services, match.groups ?? {});
	}
	const known = commands.map(([usage]) => `  openstack ${usage}`).join('\n');
	throw new Error(`This night's openstack knows only:\n${known}`);
}

type Act = (services: Services, words: Readonly<Record<string, string>>) => string;

function findServer({ nova }: Services, name: string | undefined): Server {
	const server = nova.servers.find((one) => one.name === name || one.id === name);
	if (!server) throw new Error(`No server with a name or ID of '${name}' exists.`);
	return server;
}

const serverRow = ({ id, name, status, hosts }: Server) => [id, name, status, hosts.at(-1) ?? ''];
const serverHead = ['ID', 'Name', 'Status', 'Host'];

/** One VM as the real command shows it. All VMs of these nights have their disks on volumes. */
const serverText = ({ id, name, status, hosts }: Server) =>
	tableText([
		['OS-EXT-SRV-ATTR:host', hosts.at(-1) ?? ''],
		['id', id],
		['image', 'N/A (booted from volume)'],
		['name', name],
		['status', status],
	]);

const notificationHead = ['UUID', 'Host', 'Event', 'Status'];
const notificationRow = ({ uuid, host, status, payload }: NotificationRow): string[] => [
	uuid,
	host.name,
	String(payload['event']),
	status,
];

/** How each is used, by what it is known, and what it does. */
const commands: readonly (readonly [usage: string, pattern: RegExp, act: Act])[] = [
	[
		'segment list',
		/^segment list/,
		() =>
			tableText([
				['Name', 'Recovery Method'],
				[segment, 'auto'],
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
		({ masakari }) => tableText([notificationHead, ...masakari.notifications.map(notificationRow)]),
	],
	[
		'notification show UUID',
		/^notification show (?<uuid>\S+)/,
		({ masakari }, { uuid }) => {
			const row = masakari.notifications.find((one) => one.uuid === uuid);
			if (!row) throw new Error(`No notification with id ${uuid}. (HTTP 404)`);
			const why = row.status === 'failed' ? 'No valid host was found.' : '';
			const fields = notificationRow(row).map((text, i) => [notificationHead[i] ?? '', text]);
			return tableText([...fields, ['Details', why]]);
		},
	],
	[
		'compute service list [--long]',
		/^compute service list(?<long> --long)?/,
		({ nova, isAlive }, { long }) => {
			const head = ['Binary', 'Host', 'Status', 'State', ...(long ? ['Disabled Reason'] : [])];
			const rows = nova.services.map(({ host, disabled }) => [
				...['nova-compute', host, disabled === null ? 'enabled' : 'disabled'],
				isAlive(host) ? 'up' : 'down',
				...(long ? [disabled ?? ''] : []),
			]);
			return tableText([head, ...rows]);
		},
	],
	[
		'compute service set --enable|--disable HOST nova-compute',
		/^compute service set (?=.*--(?<how>enable|disable)).*?(?<host>compute-\d+) nova-compute/,
		({ nova }, { how, host = '' }) => {
			nova.service(host).disabled = how === 'enable' ? null : 'by hand';
			return '';
		},
	],
	[
		'server list --all-projects [--host HOST]',
		/^server list(.*--host (?<host>\S+))?/,
		({ nova }, { host }) => {
			const own = nova.servers.filter(({ hosts }) => host === undefined || hosts.at(-1) === host);
			return tableText([serverHead, ...own.map(serverRow)]);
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
			const home = server.hosts.at(-1) ?? '';
			if (services.isAlive(home)) {
				throw new Error(`Compute service of ${home} is still in use. (HTTP 400)`);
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
