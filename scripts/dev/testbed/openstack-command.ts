/** The `openstack` command of the on-call exercises, which works on the stand-in. */

import { tableText } from '#cli/cli/tables.ts';
import { passwordExpiredMessage } from '#test/support/stand-in/keystone.ts';
import type { NotificationRow } from '#test/support/stand-in/masakari/state.ts';
import { hostOf, noValidHost, type Server } from '#test/support/stand-in/nova/state.ts';
import { monitorUser, type StandIn, segmentName } from '#test/support/stand-in/openstack.ts';
import { keystoneCommands, type OpenstackCommand } from './keystone-commands.ts';

/**
 * Returns the output of an `openstack` command. As with the real one, options may be anywhere in
 * the line. `password` is that of hostmonitor's user, or null for an administrator.
 */
export function runOpenstackCommand(
	openstack: StandIn,
	argv: readonly string[],
	password: string | null,
): string {
	if (password !== null && password !== openstack.keystone.user(monitorUser.name).password)
		throw new Error(`${passwordExpiredMessage(monitorUser.name)} (HTTP 401)`);
	const line = argv
		.join(' ')
		.replace(/--os-\w+-api-version \S+ ?/, '')
		.trimEnd();
	for (const [, pattern, handler] of commands) {
		const match = pattern.exec(line);
		if (match && !argv.includes('--help')) return handler(openstack, match.groups ?? {});
	}
	const usages = commands.map(([usage]) => `  openstack ${usage}`).join('\n');
	throw new Error(`In this exercise, openstack supports only these commands:\n${usages}`);
}

function findServer({ nova }: StandIn, name: string | undefined): Server {
	const server = nova.servers.find((candidate) => candidate.name === name || candidate.id === name);
	if (!server) throw new Error(`No server with a name or ID of '${name}' exists.`);
	return server;
}

const serverRow = (server: Server) => [server.id, server.name, server.status, hostOf(server)];
const serverColumns = ['ID', 'Name', 'Status', 'Host'];

/** Formats one VM as the real command does. All VMs in these exercises boot from volumes. */
const serverText = (server: Server) =>
	tableText([
		['OS-EXT-SRV-ATTR:host', hostOf(server)],
		['id', server.id],
		['image', 'N/A (booted from volume)'],
		['name', server.name],
		['status', server.status],
	]);

const notificationColumns = ['UUID', 'Host', 'Event', 'Status'];
const notificationRow = ({ uuid, host, status, payload }: NotificationRow): string[] => [
	uuid,
	host.name,
	String(payload['event']),
	status,
];

const commands: readonly OpenstackCommand[] = [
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
		/^segment host update (?=.*--on_maintenance (?<on>true|false))(?:\S+ )*?(?<host>\S+)(?: --on_maintenance \w+)?$/i,
		({ masakari }, { host = '', on = '' }) => {
			if (/true/i.test(on)) masakari.setMaintenance(host);
			else masakari.clearMaintenance(host);
			return `${host}: on_maintenance ${on}`;
		},
	],
	[
		'segment update --is_enabled True|False SEGMENT',
		/^segment update --is_enabled (?<on>true|false) (?<name>\S+)$/i,
		({ masakari }, { name = '', on = '' }) => {
			if (/true/i.test(on)) masakari.enableSegment(name);
			else masakari.disableSegment(name);
			return `${name}: is_enabled ${on}`;
		},
	],
	[
		'segment host list SEGMENT',
		/^segment host list/,
		({ masakari }) => {
			const rows = masakari.hosts.map(({ name, onMaintenance }) => [name, `${onMaintenance}`]);
			return tableText([['name', 'on_maintenance'], ...rows]);
		},
	],
	[
		'segment host delete SEGMENT HOST',
		/^segment host delete \S+ (?<host>\S+)$/,
		({ masakari }, { host = '' }) => {
			masakari.removeHost(host);
			return `Host deleted: ${host}`;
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
			const details = row.status === 'failed' ? noValidHost : '';
			const fields = notificationRow(row).map((text, i) => [notificationColumns[i] ?? '', text]);
			return tableText([...fields, ['Details', details]]);
		},
	],
	[
		'compute service list [--long]',
		/^compute service list(?<long> --long)?/,
		({ nova }, { long }) => {
			const columns = ['Binary', 'Host', 'Status', 'State', ...(long ? ['Disabled Reason'] : [])];
			const rows = nova.services.map((service) => [
				...['nova-compute', service.host, service.disabledReason === null ? 'enabled' : 'disabled'],
				nova.isUp(service) ? 'up' : 'down',
				...(long ? [service.disabledReason ?? ''] : []),
			]);
			return tableText([columns, ...rows]);
		},
	],
	[
		'compute service set --enable|--disable HOST nova-compute',
		/^compute service set (?=.*--(?<how>enable|disable))(?:\S+ )*?(?<host>\S+) nova-compute/,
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
				(server) => host === undefined || hostOf(server) === host,
			);
			return tableText([serverColumns, ...matching.map(serverRow)]);
		},
	],
	[
		'server show SERVER',
		/^server show (?<name>[\w-]+)/,
		(openstack, { name }) => serverText(findServer(openstack, name)),
	],
	[
		'server event list SERVER',
		/^server event list (?<name>[\w-]+)/,
		(openstack, { name }) => {
			const rows = findServer(openstack, name).actions.map((action) => [
				action.requestId,
				action.name,
				new Date(action.at).toISOString(),
			]);
			return tableText([['Request ID', 'Action', 'Start Time'], ...rows.toReversed()]);
		},
	],
	[
		'server migration list --server SERVER',
		/^server migration list --server (?<name>[\w-]+)/,
		(openstack, { name }) => {
			const server = findServer(openstack, name);
			const rows = openstack.nova.evacuations
				.filter((evacuation) => evacuation.server === server)
				.map(({ from, to, status }) => [from, to ?? '', status, 'evacuation']);
			return tableText([['Source Compute', 'Dest Compute', 'Status', 'Type'], ...rows]);
		},
	],
	[
		'server start|stop|reboot --hard SERVER',
		/^server (?<verb>start|stop|reboot --hard) (?<name>[\w-]+)$/,
		(openstack, { verb, name }) => {
			const action = verb === 'start' || verb === 'stop' ? verb : 'reboot';
			openstack.nova.setPower(findServer(openstack, name), action, 'admin');
			return '';
		},
	],
	[
		'server set --state error SERVER',
		/^server set --state error (?<name>[\w-]+)$/,
		(openstack, { name }) => {
			openstack.nova.resetState(findServer(openstack, name), 'ERROR', 'admin');
			return '';
		},
	],
	[
		'server unlock SERVER...',
		/^server unlock (?<names>.+)/,
		(openstack, { names = '' }) => {
			for (const name of names.split(' '))
				openstack.nova.setLock(findServer(openstack, name), 'unlock', 'admin');
			return '';
		},
	],
	// No VM of these clouds is migrating, is resized or has a port, so the real services would refuse these, too.
	[
		'volume attachment delete ATTACHMENT',
		/^volume attachment delete (?<id>\S+)$/,
		(_openstack, { id }) => {
			throw new Error(`No attachment found for ${id}`);
		},
	],
	[
		'server resize confirm SERVER',
		/^server resize confirm (?<name>\S+)$/,
		(openstack, { name }) => {
			const { id, status } = findServer(openstack, name);
			throw new Error(`Cannot confirm a resize of ${id}, whose status is ${status} (HTTP 409)`);
		},
	],
	[
		'port set --host HOST PORT',
		/^port set --host \S+ (?<port>\S+)$/,
		(_openstack, { port }) => {
			throw new Error(`No Port found for ${port}`);
		},
	],
	[
		'--os-compute-api-version 2.14 server evacuate SERVER',
		/^server evacuate (?<name>[\w-]+)$/,
		(openstack, { name }) => {
			const server = findServer(openstack, name);
			const [{ nova }, host] = [openstack, hostOf(server)];
			if (nova.isUp(nova.service(host)))
				throw new Error(`Compute service of ${host} is still in use. (HTTP 400)`);
			if (nova.evacuate(server, 'admin').result === 'Error')
				throw new Error(`${server.name}: ${noValidHost} (HTTP 400)`);
			return serverText(server);
		},
	],
	...keystoneCommands,
];
