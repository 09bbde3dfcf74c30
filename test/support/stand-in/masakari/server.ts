/**
 * The HTTP server of the embedded Masakari. It records each request, applies faults, authenticates
 * the caller, and routes the request to its handler.
 */

import { randomUUID } from 'node:crypto';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import {
	type Answer,
	apiErrorAnswer,
	jsonAnswer,
	middlewareErrorAnswer,
	unhandledExceptionAnswer,
} from './answers.ts';
import type { Engine } from './engine.ts';
import {
	type Call,
	type Faults,
	jsonOrText,
	newCallRecord,
	openFaults,
	readBody,
} from './faults.ts';
import { hostFields, notificationFields, segmentFields, vmoveFields } from './fields.ts';
import {
	addHost,
	addNotification,
	addSegment,
	conflictMessageOf,
	type Flavour,
	filterNotifications,
	isUnderRecovery,
	type MasakariState,
	type NotificationBody,
	parseTime,
	selectPage,
	setMaintenance,
} from './state.ts';

/** The authenticated sender of a request. */
export interface Caller {
	readonly project: string;
	/** The policy rules that deny this caller, such as `notifications:create`. Default: none. */
	readonly forbidden?: readonly string[];
}

/**
 * Stands in for Keystone's token check. Returns the caller, or the response that rejects the
 * request.
 */
export type Authenticate = (request: IncomingMessage) => Caller | Answer | Promise<Caller | Answer>;

/** What the route handlers work on. */
interface Backend {
	readonly state: MasakariState;
	readonly engine: Engine;
	readonly flavour: Flavour;
}

/** A server that does not listen yet. */
interface ApiServer {
	readonly server: Server;
	readonly faults: Faults;
	readonly calls: readonly Call[];
}

/** Creates the server of a backend. It does not listen yet. */
export function createApiServer(
	backend: Backend,
	dateHeaderTime: () => number,
	authenticate: Authenticate = () => ({ project: '' }),
): ApiServer {
	const { state, flavour } = backend;
	const calls: Call[] = [];
	const faults = openFaults(send, (call) => state.events.emit('fault', call));

	function send(call: Call, response: ServerResponse, answer: Answer, cut = false): void {
		if (response.destroyed || response.headersSent) return;
		const body = Buffer.from(answer.body);
		response.sendDate = false;
		response.writeHead(answer.status, {
			...(!flavour.withoutDate && { date: new Date(dateHeaderTime()).toUTCString() }),
			'x-openstack-request-id': `req-${randomUUID()}`,
			'content-length': body.length,
			...answer.headers,
		});
		call.status = answer.status;
		const half = body.subarray(0, Math.ceil(body.length / 2));
		if (cut) response.write(half, () => response.destroy());
		else response.end(body);
		state.events.emit('answer', call);
	}

	async function handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
		const call = newCallRecord(request, state.now());
		calls.push(call);
		response.once('close', () => {
			call.gone = !response.writableFinished;
			if (call.gone) state.events.emit('gone', call);
		});
		if (!(await faults.applyAndMayContinue('arrival', call, response))) return;
		const body = await readBody(request);
		if (body === null) return;
		call.body = jsonOrText(body);
		state.events.emit('call', call);
		if (!(await faults.applyAndMayContinue('before', call, response))) return;
		const caller = await authenticate(request);
		const answer = 'status' in caller ? caller : await route(backend, request, call.body, caller);
		if (await faults.applyAndMayContinue('after', call, response)) send(call, response, answer);
	}

	const server = createServer((request, response) => {
		handle(request, response).catch((error: unknown) => {
			response.destroy(error instanceof Error ? error : undefined);
		});
	});
	return { server, faults, calls };
}

/** A request for a known URL in a supported microversion. */
interface RoutedRequest extends Backend {
	readonly query: URLSearchParams;
	readonly version: string;
	readonly body: unknown;
	/** The ids in the path, or empty strings if it has none. */
	readonly id: string;
	readonly hostId: string;
	readonly policyRefusal: (rule: string) => Answer | null;
}

type Handler = (request: RoutedRequest) => Answer | Promise<Answer>;

/**
 * Method, path, required policy rule, and handler. The POST of a notification checks its rule
 * itself, after the schema.
 */
const routes: readonly (readonly [string, RegExp, string, Handler])[] = [
	['POST', /^notifications$/, '', createNotification],
	['GET', /^notifications$/, 'notifications:index', listNotifications],
	['GET', /^notifications\/([^/]+)$/, 'notifications:detail', showNotification],
	['GET', /^notifications\/([^/]+)\/vmoves$/, 'vmoves:index', listVmoves],
	['GET', /^segments$/, 'segments:index', listSegments],
	['POST', /^segments$/, 'segments:create', createSegment],
	['GET', /^segments\/([^/]+)\/hosts$/, 'os-hosts:index', listHosts],
	['POST', /^segments\/([^/]+)\/hosts$/, 'os-hosts:create', createHost],
	['PUT', /^segments\/([^/]+)\/hosts\/([^/]+)$/, 'os-hosts:update', putHost],
];

/** Handles one request. Rows are created and changed here, before any response is sent. */
async function route(
	backend: Backend,
	{ method, url = '', headers }: IncomingMessage,
	body: unknown,
	{ project, forbidden = [] }: Caller,
): Promise<Answer> {
	const { pathname, searchParams: query } = new URL(url, 'http://localhost');
	const path = pathname.replace(`/v1/${project}/`, '/v1/').replace(/^\/v1\//, '');
	const policyRefusal = (rule: string) =>
		forbidden.includes(rule)
			? apiErrorAnswer(403, `Policy doesn't allow os_masakari_api:${rule} to be performed.`)
			: null;
	const minorVersions = backend.flavour.release === 22 ? '0123' : '012';
	const [, version = '1.0'] =
		/instance-ha ([\d.]+)/.exec(`${headers['openstack-api-version']}`) ?? [];
	for (const [routeMethod, pattern, rule, handler] of routes) {
		const match = routeMethod === method ? pattern.exec(path) : null;
		if (match === null) continue;
		if (!new RegExp(`^1\\.[${minorVersions}]$`).test(version)) {
			return apiErrorAnswer(406, `Version ${version} is not supported by the API.`);
		}
		const [, id = '', hostId = ''] = match;
		return (
			policyRefusal(rule) ??
			handler({ ...backend, query, version, body, id, hostId, policyRefusal })
		);
	}
	return middlewareErrorAnswer(404, 'The resource could not be found.', headers.accept);
}

const isRecord = (value: unknown): value is Readonly<Record<string, unknown>> =>
	typeof value === 'object' && value !== null && !Array.isArray(value);

/**
 * Whether `value` is an object with no other keys than these, and whose values match their
 * patterns. A missing value counts as empty.
 */
function matchesSchema(value: unknown, keys: Readonly<Record<string, RegExp>>): boolean {
	if (!isRecord(value) || Object.keys(value).some((key) => !(key in keys))) return false;
	return Object.entries(keys).every(([key, pattern]) => pattern.test(String(value[key] ?? '')));
}

const notificationShape = {
	type: /^(COMPUTE_HOST|VM|PROCESS)$/,
	hostname: /^[\w.-]{1,255}$/,
	generated_time: /^\d{4}-/,
	payload: /./,
};
const payloadShape = {
	event: /^(STARTED|STOPPED)$/,
	cluster_status: /^(ONLINE|OFFLINE|)$/,
	host_status: /^(NORMAL|UNKNOWN|)$/,
};

const isNotification = (value: unknown): value is NotificationBody =>
	matchesSchema(value, notificationShape) &&
	isRecord(value) &&
	parseTime(String(value['generated_time'])) !== null;

/**
 * Accepts a notification if it passes these checks, in order: schema, policy, payload, host,
 * conflicts.
 */
async function createNotification({
	state,
	flavour,
	body,
	policyRefusal,
}: RoutedRequest): Promise<Answer> {
	const sent = isRecord(body) ? body['notification'] : null;
	if (!isNotification(sent)) return apiErrorAnswer(400, 'Not a notification.');
	const refusal = policyRefusal('notifications:create');
	if (refusal !== null) return refusal;
	if (!matchesSchema(sent.payload, payloadShape)) return apiErrorAnswer(400, 'Not a payload.');
	if (flavour.postDelayMs) await sleep(flavour.postDelayMs);
	const host = state.hosts.find(({ name }) => name === sent.hostname);
	if (!host) return apiErrorAnswer(400, `Host with name ${sent.hostname} could not be found.`);
	const conflict = conflictMessageOf(sent, host, state.notifications);
	if (conflict !== null) return apiErrorAnswer(409, conflict);
	const row = addNotification(state, sent, host);
	return jsonAnswer(202, { notification: notificationFields(row, flavour) });
}

/** Returns one page of rows under the key `name`, or a 400. */
function listAnswer<Row extends { readonly id: number }>(
	name: string,
	rows: readonly Row[] | string,
	query: URLSearchParams,
	fieldsOf: (row: Row) => object,
): Answer {
	const found = typeof rows === 'string' ? rows : selectPage(rows, query);
	if (typeof found === 'string') return apiErrorAnswer(400, found);
	return jsonAnswer(200, { [name]: found.map(fieldsOf) });
}

function listNotifications({ state, query, flavour }: RoutedRequest): Answer {
	const rows = filterNotifications(state.notifications, query);
	return listAnswer('notifications', rows, query, (row) => notificationFields(row, flavour));
}

/** How long the API waits for an engine that is down. */
const rpcTimeoutMs = 60_000;

/** From microversion 1.1 on, the API gets details from the engine, and fails if that is down. */
async function showNotification(request: RoutedRequest): Promise<Answer> {
	const { state, id, version, engine, flavour } = request;
	const row = state.notifications.find(({ uuid }) => uuid === id);
	if (row === undefined) return apiErrorAnswer(404, `No notification with id ${id}.`);
	const notification = notificationFields(row, flavour);
	if (version === '1.0') return jsonAnswer(200, { notification });
	if (!engine.isDown()) {
		return jsonAnswer(200, { notification: { ...notification, recovery_workflow_details: [] } });
	}
	await sleep(rpcTimeoutMs, undefined, { ref: false });
	return unhandledExceptionAnswer('oslo_messaging.exceptions.MessagingTimeout');
}

/** Lists the moves of a recovery's VMs. Needs microversion 1.3. */
function listVmoves({ state, id, version, flavour }: RoutedRequest): Answer {
	const row = state.notifications.find(({ uuid }) => uuid === id);
	if (version !== '1.3' || row === undefined) {
		return apiErrorAnswer(404, `No notification with id ${id}.`);
	}
	return jsonAnswer(200, { vmoves: vmoveFields(row, flavour.vms?.[row.host.name] ?? []) });
}

function listSegments({ state, query }: RoutedRequest): Answer {
	return listAnswer('segments', state.segments, query, segmentFields);
}

const segmentShape = { name: /./, recovery_method: /^auto$/, service_type: /./ };
const hostShape = { name: /^[\w.-]{1,255}$/, type: /./, control_attributes: /./ };

function createSegment({ state, body }: RoutedRequest): Answer {
	const sent = isRecord(body) ? body['segment'] : null;
	if (!matchesSchema(sent, segmentShape) || !isRecord(sent))
		return apiErrorAnswer(400, 'Not a segment.');
	return jsonAnswer(201, { segment: segmentFields(addSegment(state, String(sent['name']))) });
}

/** The real Masakari also checks that Nova has such a host. */
function createHost({ state, body, id }: RoutedRequest): Answer {
	const segment = state.segments.find(({ uuid }) => uuid === id);
	if (segment === undefined) return apiErrorAnswer(404, `No failover segment with id ${id}.`);
	const sent = isRecord(body) ? body['host'] : null;
	if (!matchesSchema(sent, hostShape) || !isRecord(sent)) return apiErrorAnswer(400, 'Not a host.');
	return jsonAnswer(201, { host: hostFields(addHost(state, segment, String(sent['name']))) });
}

/** Lists the hosts of a segment. As in Masakari, `name` is not a filter. */
function listHosts({ state, query, id }: RoutedRequest): Answer {
	if (!state.segments.some(({ uuid }) => uuid === id)) {
		return apiErrorAnswer(404, `No failover segment with id ${id}.`);
	}
	const hosts = state.hosts.filter(({ segment }) => segment.uuid === id);
	return listAnswer('hosts', hosts, query, hostFields);
}

/**
 * Sets or clears a host's maintenance. Refused while any host of its segment is being recovered.
 */
function putHost({ state, body, id, hostId }: RoutedRequest): Answer {
	const change = isRecord(body) ? body['host'] : null;
	if (!matchesSchema(change, { on_maintenance: /^(true|false)$/i }) || !isRecord(change)) {
		return apiErrorAnswer(400, 'Not a change of a host.');
	}
	const host = state.hosts.find(({ uuid, segment }) => uuid === hostId && segment.uuid === id);
	if (host === undefined) return apiErrorAnswer(404, `Host '${hostId}' could not be found.`);
	if (isUnderRecovery(host.segment, state.notifications)) {
		const reason = `can't be updated as it is in-use to process notifications.`;
		return apiErrorAnswer(409, `Host ${host.uuid} ${reason}`);
	}
	setMaintenance(state, host, /^true$/i.test(String(change['on_maintenance'])));
	return jsonAnswer(200, { host: hostFields(host) });
}
