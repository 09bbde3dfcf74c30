/** The API of the stand-in's Nova. `contract/nova.ts` compares it with the real one. */

import { valueAt } from '../../servers/raw-request.ts';
import { type ApiRequest, type ApiResponse, findRoute } from '../http.ts';
import type { User } from '../keystone.ts';
import { errorNames } from '../masakari/answers.ts';
import {
	actionFields,
	eventsOf,
	hypervisorFields,
	migrationFields,
	serverFields,
	serviceFields,
	vmStates,
} from './fields.ts';
import {
	type Action,
	hostOf,
	type Nova,
	type PowerAction,
	type Server,
	type Service,
} from './state.ts';

interface NovaRequest extends ApiRequest {
	readonly nova: Nova;
	readonly user: User;
	/** 53 for microversion 2.53. */
	readonly minorVersion: number;
	readonly ids: readonly string[];
}

type Handler = (request: NovaRequest) => ApiResponse;

const maxMinorVersion = 96;

const routes: Readonly<Record<string, Handler>> = {
	'GET /v2.1/os-services': withPolicy('os-services:list', listServices),
	'PUT /v2.1/os-services/*': withPolicy('os-services:update', (request) =>
		request.minorVersion >= 53 ? updateServiceById(request) : updateServiceByHost(request),
	),
	'GET /v2.1/os-migrations': withPolicy('os-migrations:index', listMigrations),
	'GET /v2.1/os-hypervisors/detail': withPolicy('os-hypervisors:list-detail', listHypervisors),
	'GET /v2.1/os-aggregates': withPolicy('os-aggregates:index', listAggregates),
	'GET /v2.1/os-server-groups': listGroups,
	'GET /v2.1/servers/detail': withPolicy('servers:detail:get_all_tenants', listServers),
	'GET /v2.1/servers/*': withServer((server) => ({ json: { server: serverFields(server) } })),
	'POST /v2.1/servers/*/action': withServer(actOnServer),
	'GET /v2.1/servers/*/os-instance-actions': withServer(listActions),
	'GET /v2.1/servers/*/os-instance-actions/*': withServer(showAction),
};

export function handleNova(nova: Nova, user: User, request: ApiRequest): ApiResponse {
	const header = String(request.headers['openstack-api-version']);
	const minorVersion = Number(/compute 2\.(\d+)/.exec(header)?.[1] ?? 1);
	if (minorVersion > maxMinorVersion)
		return refusal(406, `Version 2.${minorVersion} is not supported by the API.`);
	const found = findRoute(routes, request);
	if (!found) return refusal(404, 'The resource could not be found.');
	return found.route({ ...request, nova, user, minorVersion, ids: found.ids });
}

function refusal(code: number, message: string): ApiResponse {
	return { status: code, json: { [errorNames[code] ?? 'computeFault']: { code, message } } };
}

function policyRefusal(rule: string, { user: { role }, method }: NovaRequest): ApiResponse | null {
	if (role === 'admin' || (role === 'reader' && method === 'GET')) return null;
	return refusal(403, `Policy doesn't allow os_compute_api:${rule} to be performed.`);
}

function withPolicy(rule: string, handle: Handler): Handler {
	return (request) => policyRefusal(rule, request) ?? handle(request);
}

/** Nova hides the VM of another project before it asks any policy rule. */
function withServer(handle: (server: Server, request: NovaRequest) => ApiResponse): Handler {
	return (request) => {
		const { nova, user, ids } = request;
		const server = nova.servers.find(({ id, status }) => id === ids[0] && status !== 'DELETED');
		if (server && user.role !== 'member') return handle(server, request);
		return refusal(404, `Instance ${ids[0]} could not be found.`);
	};
}

// Lists

const matchesFilter = (filter: string | null, value: string) => filter === null || filter === value;

/** A full page links to a next one, even if that is empty. The marker need not match the filters. */
function page<Row extends { readonly id: string }>(
	{ nova, query }: NovaRequest,
	key: string,
	all: readonly Row[],
	fieldsOf: (row: Row) => object = (row) => row,
	matches: (row: Row) => boolean = () => true,
): ApiResponse {
	const marker = query.get('marker');
	const size = Math.min(Number(query.get('limit') ?? Infinity), nova.pageSize);
	const from = all.findIndex(({ id }) => id === marker) + 1;
	if (marker !== null && from === 0) return refusal(400, `marker [${marker}] not found`);
	const rows = all.slice(from).filter(matches).slice(0, size).map(fieldsOf);
	nova.rowsSent += rows.length;
	const links = rows.length === size && { [`${key}_links`]: [{ rel: 'next' }] };
	return { json: { [key]: rows, ...links } };
}

function listServices({ nova, query }: NovaRequest): ApiResponse {
	const services = nova.services.filter(({ host }) => matchesFilter(query.get('host'), host));
	return { json: { services: services.map((service) => serviceFields(nova, service)) } };
}

function listMigrations({ nova, query }: NovaRequest): ApiResponse {
	const all = [...nova.evacuations, ...nova.liveMigrations].sort((a, b) => a.id - b.id);
	const found = all.filter(
		({ from, to, server, status, type = 'evacuation' }) =>
			matchesFilter(query.get('migration_type'), type) &&
			[from, to].some((host) => matchesFilter(query.get('host'), host ?? '')) &&
			matchesFilter(query.get('instance_uuid'), server.id) &&
			matchesFilter(query.get('source_compute'), from) &&
			matchesFilter(query.get('status'), status),
	);
	return { json: { migrations: found.reverse().map(migrationFields) } };
}

function listHypervisors(request: NovaRequest): ApiResponse {
	const { nova, query } = request;
	const pattern = query.get('hypervisor_hostname_pattern');
	const found = nova.services.filter(({ host }) => host.includes(pattern ?? ''));
	if (pattern !== null && found.length === 0)
		return refusal(404, `No hypervisor matching '${pattern}' could be found.`);
	const existing =
		query.get('with_servers') === 'true'
			? nova.servers.filter(({ status }) => status !== 'DELETED')
			: [];
	const serversByHost = Map.groupBy(existing, hostOf);
	const hypervisors = found.map((service) => {
		const servers = serversByHost.get(service.host)?.map(({ id, name }) => ({ uuid: id, name }));
		return { ...hypervisorFields(service), ...(servers && { servers }) };
	});
	return pattern === null ? page(request, 'hypervisors', hypervisors) : { json: { hypervisors } };
}

function listAggregates({ nova: { aggregates } }: NovaRequest): ApiResponse {
	return { json: { aggregates } };
}

/** Nova refuses this list to nobody. Only an administrator gets the groups of other projects. */
function listGroups({ nova, query, user }: NovaRequest): ApiResponse {
	const groups = user.role === 'admin' ? nova.groups : [];
	const offset = Number(query.get('offset'));
	return { json: { server_groups: groups.slice(offset, offset + nova.pageSize) } };
}

/** Lists the newest first. Deleted VMs are listed only as changes. */
function listServers(request: NovaRequest): ApiResponse {
	const { nova, query } = request;
	const since = query.get('changes-since');
	const matches = (server: Server) =>
		matchesFilter(query.get('host'), hostOf(server)) &&
		matchesFilter(query.get('uuid'), server.id) &&
		(!query.has('status') || query.getAll('status').includes(server.status)) &&
		(since ? server.updatedAt >= Date.parse(since) : server.status !== 'DELETED');
	return page(request, 'servers', [...nova.servers].reverse(), serverFields, matches);
}

// Updates of a service

function updateServiceById({ nova, ids, body }: NovaRequest): ApiResponse {
	const [id = ''] = ids;
	if (!/^[\da-f-]{36}$/.test(id)) return refusal(400, `Invalid uuid ${id}`);
	const service = nova.services.find((candidate) => candidate.id === id);
	if (!service) return refusal(404, `Service ${id} could not be found.`);
	return updateService(nova, service, body);
}

/** Before 2.53 the path names the action, and the body names the host. */
function updateServiceByHost({ nova, ids, body }: NovaRequest): ApiResponse {
	const host = valueAt(body, 'host');
	if (host === undefined) return refusal(400, "'host' is a required property");
	const service = nova.services.find((candidate) => candidate.host === host);
	if (!service) return refusal(404, `Host '${host}' is not mapped to any cell`);
	if (ids[0] === 'force-down') return updateService(nova, service, body);
	if (ids[0] === 'enable') return updateService(nova, service, { status: 'enabled' });
	if (ids[0] === 'disable-log-reason')
		return updateService(nova, service, { ...Object(body), status: 'disabled' });
	return refusal(404, 'Unknown action');
}

function updateService(nova: Nova, service: Service, update: unknown): ApiResponse {
	const [status, forcedDown] = [valueAt(update, 'status'), valueAt(update, 'forced_down')];
	if (forcedDown === false && nova.uncompletedEvacuations(service.host).length > 0) {
		const reason = '`done` evacuation migration records remain associated with the host';
		return refusal(400, `Unable to force up host ${service.host} as ${reason}.`);
	}
	if (typeof forcedDown === 'boolean') service.forcedDown = forcedDown;
	if (status === 'enabled') service.disabledReason = null;
	if (status === 'disabled')
		service.disabledReason = String(valueAt(update, 'disabled_reason') ?? '');
	return { json: { service: serviceFields(nova, service) } };
}

// Actions on a VM

function actOnServer(server: Server, request: NovaRequest): ApiResponse {
	const { nova, user, body } = request;
	const [name] = Object.keys(Object(body));
	switch (name) {
		case 'os-start':
			return policyRefusal('servers:start', request) ?? setPower(server, 'start', request);
		case 'os-stop':
			return policyRefusal('servers:stop', request) ?? setPower(server, 'stop', request);
		case 'reboot':
			if (valueAt(request.body, 'reboot', 'type') !== 'HARD')
				return refusal(400, 'The stand-in has only the hard reboot.');
			return policyRefusal('servers:reboot', request) ?? setPower(server, 'reboot', request);
		case 'evacuate':
			return policyRefusal('os-evacuate', request) ?? evacuate(server, request);
		case 'os-migrateLive':
			return (
				policyRefusal('os-migrate-server:migrate_live', request) ?? migrateLive(server, request)
			);
		case 'lock':
		case 'unlock':
			return (
				policyRefusal(`os-lock-server:${name}`, request) ??
				accepted(202, nova.setLock(server, name, user.name))
			);
		case 'os-resetState': {
			const status = valueAt(body, name, 'state') === 'active' ? 'ACTIVE' : 'ERROR';
			return (
				policyRefusal('os-admin-actions:reset_state', request) ??
				accepted(202, nova.resetState(server, status, user.name))
			);
		}
		default:
			return refusal(400, `There is no such action: ${name}`);
	}
}

function accepted(status: number, { requestId }: Action): ApiResponse {
	return { status, headers: { 'X-OpenStack-Request-Id': requestId } };
}

const statusesThatAllow = {
	start: ['SHUTOFF'],
	stop: ['ACTIVE', 'ERROR'],
	reboot: ['ACTIVE', 'SHUTOFF', 'ERROR'],
};

function setPower(server: Server, name: PowerAction, { nova, user }: NovaRequest): ApiResponse {
	const conflict = (state: string) =>
		refusal(409, `Cannot '${name}' instance ${server.id} while it is in ${state}`);
	if (!statusesThatAllow[name].includes(server.status))
		return conflict(`vm_state ${vmStates[server.status]}`);
	const isRepeatedReboot = name === 'reboot' && server.task === 'rebooting_hard';
	if (server.task !== null && !isRepeatedReboot) return conflict(`task_state ${server.task}`);
	return accepted(202, nova.setPower(server, name, user.name));
}

/** Nova responds before it looks for a host, so an evacuation that fails is a 200 too. */
function evacuate(server: Server, { nova, user, body, minorVersion }: NovaRequest): ApiResponse {
	if (minorVersion < 14 && valueAt(body, 'evacuate', 'onSharedStorage') === undefined)
		return refusal(400, "'onSharedStorage' is a required property");
	const host = hostOf(server);
	if (nova.isUp(nova.service(host)))
		return refusal(400, `Compute service of ${host} is still in use.`);
	const action = nova.evacuate(server, user.name);
	// This follows Nova's source. The release that the contract runs on ends at 2.93.
	if (minorVersion >= 95 && server.status === 'ACTIVE') server.status = 'SHUTOFF';
	return accepted(200, action);
}

/** From 2.34 on, Nova responds before it looks for a host. The stand-in has no earlier form. */
function migrateLive(server: Server, { nova, user, body, minorVersion }: NovaRequest): ApiResponse {
	const host = valueAt(body, 'os-migrateLive', 'host');
	if (
		minorVersion < 34 ||
		host === undefined ||
		!valueAt(body, 'os-migrateLive', 'block_migration')
	)
		return refusal(400, 'Invalid input for field/attribute os-migrateLive.');
	if (server.status !== 'ACTIVE' || server.task !== null)
		return refusal(409, `Cannot 'os-migrateLive' instance ${server.id}`);
	return accepted(202, nova.migrateLive(server, host === null ? null : String(host), user.name));
}

function listActions(server: Server, { minorVersion }: NovaRequest): ApiResponse {
	const actions = server.actions.map((action) => actionFields(server, action, minorVersion));
	return { json: { instanceActions: actions.reverse() } };
}

function showAction(server: Server, { ids, minorVersion }: NovaRequest): ApiResponse {
	const action = server.actions.find(({ requestId }) => requestId === ids[1]);
	if (!action) return refusal(404, `Action ${ids[1]} not found`);
	const fields = actionFields(server, action, minorVersion);
	return { json: { instanceAction: { ...fields, events: eventsOf(action) } } };
}
