/** Takes one HTTP request through record, misbehaviour, admission and resource to its answer. */

import { randomUUID } from 'node:crypto';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Answer, faultAnswer, jsonAnswer, pageAnswer, unexpectedAnswer } from './answers.ts';
import type { Engine } from './engine.ts';
import { type Call, type Faults, openFaults, readBody, recordCall, shownBody } from './faults.ts';
import { hostFields, notificationFields, segmentFields, vmoveFields } from './fields.ts';
import {
	addHost,
	addNotification,
	addSegment,
	conflictOf,
	type Flavour,
	filtered,
	isUnderRecovery,
	page,
	parseTime,
	type Sent,
	type State,
	setMaintenance,
} from './state.ts';

/** Who a request comes from. */
export interface Caller {
	readonly project: string;
	/** Rules of Masakari's policy that speak against it, e.g. `notifications:create`; default: none. */
	readonly forbidden?: readonly string[];
}

/** Who a request comes from, or the answer it gets instead; the place for Keystone's tokens. */
export type Authenticate = (request: IncomingMessage) => Caller | Answer | Promise<Caller | Answer>;

/** What the resources work on. */
interface Backend {
	readonly state: State;
	readonly engine: Engine;
	readonly flavour: Flavour;
}

/** A server that does not listen yet. */
interface ApiServer {
	readonly server: Server;
	readonly faults: Faults;
	readonly calls: readonly Call[];
}

/** Serves a backend; `dateOf` is what the `Date` header says. */
export function openServer(
	backend: Backend,
	dateOf: () => number,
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
			...(!flavour.withoutDate && { date: new Date(dateOf()).toUTCString() }),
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
		const call = recordCall(request, state.now());
		calls.push(call);
		response.once('close', () => {
			call.gone = !response.writableFinished;
			if (call.gone) state.events.emit('gone', call);
		});
		if (!(await faults.pass('arrival', call, response))) return;
		const body = await readBody(request);
		if (body === null) return;
		call.body = shownBody(body);
		state.events.emit('call', call);
		if (!(await faults.pass('before', call, response))) return;
		const caller = await authenticate(request);
		const answer = 'status' in caller ? caller : await route(backend, request, call.body, caller);
		if (await faults.pass('after', call, response)) send(call, response, answer);
	}

	const server = createServer((request, response) => {
		handle(request, response).catch((error: unknown) => {
			response.destroy(error instanceof Error ? error : undefined);
		});
	});
	return { server, faults, calls };
}

/** A request for a known URL in a supported microversion. */
interface Asked extends Backend {
	readonly query: URLSearchParams;
	readonly version: string;
	readonly body: unknown;
	/** The ids in the path, empty where it has none. */
	readonly id: string;
	readonly hostId: string;
	readonly forbids: (rule: string) => Answer | null;
}

type Handler = (asked: Asked) => Answer | Promise<Answer>;

/** By method and path: the rule that the caller needs, and the answer. A POST asks for its rule itself. */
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

/** Answers one request; rows are made and changed at once, before anything is sent. */
async function route(
	backend: Backend,
	{ method, url = '', headers }: IncomingMessage,
	body: unknown,
	{ project, forbidden = [] }: Caller,
): Promise<Answer> {
	const { pathname, searchParams: query } = new URL(url, 'http://localhost');
	const path = pathname.replace(`/v1/${project}/`, '/v1/').replace(/^\/v1\//, '');
	const forbids = (rule: string) =>
		forbidden.includes(rule)
			? faultAnswer(403, `Policy doesn't allow os_masakari_api:${rule} to be performed.`)
			: null;
	const versions = backend.flavour.release === 22 ? '0123' : '012';
	const [, version = '1.0'] =
		/instance-ha ([\d.]+)/.exec(`${headers['openstack-api-version']}`) ?? [];
	for (const [wanted, pattern, rule, handler] of routes) {
		const match = wanted === method ? pattern.exec(path) : null;
		if (match === null) continue;
		if (!new RegExp(`^1\\.[${versions}]$`).test(version)) {
			return faultAnswer(406, `Version ${version} is not supported by the API.`);
		}
		const [, id = '', hostId = ''] = match;
		return forbids(rule) ?? handler({ ...backend, query, version, body, id, hostId, forbids });
	}
	return pageAnswer(404, 'The resource could not be found.', headers.accept);
}

const isRecord = (value: unknown): value is Readonly<Record<string, unknown>> =>
	typeof value === 'object' && value !== null && !Array.isArray(value);

/** Whether an object has exactly these keys, and texts of these patterns under them. */
function fits(value: unknown, keys: Readonly<Record<string, RegExp>>): boolean {
	if (!isRecord(value) || Object.keys(value).some((key) => !(key in keys))) return false;
	return Object.entries(keys).every(([key, pattern]) => pattern.test(String(value[key] ?? '')));
}

const shape = {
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

const isSent = (value: unknown): value is Sent =>
	fits(value, shape) && isRecord(value) && parseTime(String(value['generated_time'])) !== null;

/** Accepts a notification, unless its shape, the policy, its payload, its host or an earlier one stands against it. */
async function createNotification({ state, flavour, body, forbids }: Asked): Promise<Answer> {
	const sent = isRecord(body) ? body['notification'] : null;
	if (!isSent(sent)) return faultAnswer(400, 'Not a notification.');
	const forbidden = forbids('notifications:create');
	if (forbidden !== null) return forbidden;
	if (!fits(sent.payload, payloadShape)) return faultAnswer(400, 'Not a payload.');
	if (flavour.postDelayMs) await sleep(flavour.postDelayMs);
	const host = state.hosts.find(({ name }) => name === sent.hostname);
	if (!host) return faultAnswer(400, `Host with name ${sent.hostname} could not be found.`);
	const conflict = conflictOf(sent, host, state.notifications);
	if (conflict !== null) return faultAnswer(409, conflict);
	const row = addNotification(state, sent, host);
	return jsonAnswer(202, { notification: notificationFields(row, flavour) });
}

/** One page of rows under their name, or a 400. */
function listAnswer<Row extends { readonly id: number }>(
	name: string,
	rows: readonly Row[] | string,
	query: URLSearchParams,
	fieldsOf: (row: Row) => object,
): Answer {
	const found = typeof rows === 'string' ? rows : page(rows, query);
	if (typeof found === 'string') return faultAnswer(400, found);
	return jsonAnswer(200, { [name]: found.map(fieldsOf) });
}

function listNotifications({ state, query, flavour }: Asked): Answer {
	const rows = filtered(state.notifications, query);
	return listAnswer('notifications', rows, query, (row) => notificationFields(row, flavour));
}

/** How long the API asks an engine that is away. */
const rpcTimeoutMs = 60_000;

/** From 1.1 on the engine is asked for details, and must be there. */
async function showNotification(asked: Asked): Promise<Answer> {
	const { state, id, version, engine, flavour } = asked;
	const row = state.notifications.find(({ uuid }) => uuid === id);
	if (row === undefined) return faultAnswer(404, `No notification with id ${id}.`);
	const notification = notificationFields(row, flavour);
	if (version === '1.0') return jsonAnswer(200, { notification });
	if (!engine.isAway()) {
		return jsonAnswer(200, { notification: { ...notification, recovery_workflow_details: [] } });
	}
	await sleep(rpcTimeoutMs, undefined, { ref: false });
	return unexpectedAnswer('oslo_messaging.exceptions.MessagingTimeout');
}

/** What became of each VM, from microversion 1.3 on. */
function listVmoves({ state, id, version, flavour }: Asked): Answer {
	const row = state.notifications.find(({ uuid }) => uuid === id);
	if (version !== '1.3' || row === undefined) {
		return faultAnswer(404, `No notification with id ${id}.`);
	}
	return jsonAnswer(200, { vmoves: vmoveFields(row, flavour.vms?.[row.host.name] ?? []) });
}

function listSegments({ state, query }: Asked): Answer {
	return listAnswer('segments', state.segments, query, segmentFields);
}

const segmentShape = { name: /./, recovery_method: /^auto$/, service_type: /./ };
const hostShape = { name: /^[\w.-]{1,255}$/, type: /./, control_attributes: /./ };

function createSegment({ state, body }: Asked): Answer {
	const sent = isRecord(body) ? body['segment'] : null;
	if (!fits(sent, segmentShape) || !isRecord(sent)) return faultAnswer(400, 'Not a segment.');
	return jsonAnswer(201, { segment: segmentFields(addSegment(state, String(sent['name']))) });
}

/** Masakari also asks Nova whether there is such a host. */
function createHost({ state, body, id }: Asked): Answer {
	const segment = state.segments.find(({ uuid }) => uuid === id);
	if (segment === undefined) return faultAnswer(404, `No failover segment with id ${id}.`);
	const sent = isRecord(body) ? body['host'] : null;
	if (!fits(sent, hostShape) || !isRecord(sent)) return faultAnswer(400, 'Not a host.');
	return jsonAnswer(201, { host: hostFields(addHost(state, segment, String(sent['name']))) });
}

/** The hosts of a segment; `name` is no filter. */
function listHosts({ state, query, id }: Asked): Answer {
	if (!state.segments.some(({ uuid }) => uuid === id)) {
		return faultAnswer(404, `No failover segment with id ${id}.`);
	}
	const hosts = state.hosts.filter(({ segment }) => segment.uuid === id);
	return listAnswer('hosts', hosts, query, hostFields);
}

/** Takes a host off maintenance, or puts it there; refused while any host of its segment is being recovered. */
function putHost({ state, body, id, hostId }: Asked): Answer {
	const change = isRecord(body) ? body['host'] : null;
	if (!fits(change, { on_maintenance: /^(true|false)$/i }) || !isRecord(change)) {
		return faultAnswer(400, 'Not a change of a host.');
	}
	const host = state.hosts.find(({ uuid, segment }) => uuid === hostId && segment.uuid === id);
	if (host === undefined) return faultAnswer(404, `Host '${hostId}' could not be found.`);
	if (isUnderRecovery(host.segment, state.notifications)) {
		const reason = `can't be updated as it is in-use to process notifications.`;
		return faultAnswer(409, `Host ${host.uuid} ${reason}`);
	}
	setMaintenance(state, host, /^true$/i.test(String(change['on_maintenance'])));
	return jsonAnswer(200, { host: hostFields(host) });
}
