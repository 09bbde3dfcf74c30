/** Masakari's API as a monitor uses it: POST, look-up, rights. */

import {
	decideAnswer,
	decidePermission,
	type Notification,
	type PermissionResult,
	type PostAnswer,
	type PostEnd,
	permissionProbe,
} from '../../decide/recovery/notification.ts';
import { ConfigError, messageOf } from '../../errors.ts';
import type { MasakariFacts, NotificationRow, SegmentHost } from '../../model/openstack.ts';
import {
	type NotificationState,
	parseNotification,
	parseNotifications,
	parseSegments,
} from '../../schema/answers/masakari-answers.ts';
import type { MasakariAddress } from '../../schema/files/config.ts';
import { valueAt } from '../../schema/validate.ts';
import { shareSignal } from '../clock.ts';
import { type Connection, HttpError, type HttpResponse, openConnection, request } from '../http.ts';
import {
	type Authorization,
	type Authorize,
	apiVersion,
	expectJson,
	jsonBody,
	openGet,
	readAll,
	readMasakariFacts,
	saidBy,
	withToken,
} from './masakari-lists.ts';

/** A connection to Masakari, ready for one POST, or why there is none. */
export type Connected =
	| {
			readonly ok: true;
			/** Writes the notification at once; to be called once. Never throws for what Masakari does. */
			post(notification: Notification): Promise<PostAnswer>;
			/** Resets the connection if nothing was posted. */
			close(): void;
	  }
	| { readonly ok: false; readonly error: string };

/** Masakari's API as far as it concerns hosts; no call throws. */
export interface Masakari {
	/** Segments, hosts, COMPUTE_HOST notifications of the last hour or still `new`, and Masakari's clock. */
	readFacts(now: () => number): Promise<MasakariFacts>;
	/** COMPUTE_HOST rows of one host, generated at `since` or later, newest first. */
	lookUp(hostUuid: string | undefined, since: string): Promise<LookedUp>;
	readStatus(uuid: string): Promise<StatusRead>;
	/** Whether a notification would be taken; none is made. It costs Masakari a POST. */
	mayNotify(now: () => number): Promise<PermissionResult>;
	/** Refused with 409 while any host of the segment is being recovered. */
	endMaintenance(host: SegmentHost): Promise<Changed>;
	/** Token, name, TCP and TLS, so that a POST is one write. */
	connect(): Promise<Connected>;
}

export type LookedUp =
	| { readonly ok: true; readonly rows: readonly NotificationRow[] }
	| { readonly ok: false; readonly error: string };

/** What came of a change; `status` is that of a refusal. */
export type Changed =
	| { readonly ok: true }
	| { readonly ok: false; readonly error: string; readonly status?: number };

export type StatusRead =
	| ({ readonly ok: true } & Omit<NotificationState, 'uuid'>)
	/** `gone`: Masakari answers, and has no such notification. */
	| { readonly ok: false; readonly error: string; readonly gone?: true };

interface MasakariOptions {
	readonly signal: AbortSignal;
	/** Needed where a token is; otherwise the configured endpoint is asked without one. */
	readonly auth?: Authorize | undefined;
	/** How far back notifications are listed; default: an hour. */
	readonly rowsMs?: number;
	readonly getTimeoutMs?: number;
	readonly connectTimeoutMs?: number;
}

/** Talks to Masakari's API, over a connection of its own for every request. */
export function openMasakari(address: MasakariAddress, options: MasakariOptions): Masakari {
	const { signal, getTimeoutMs: timeoutMs = 10_000, connectTimeoutMs = 3_000 } = options;
	const authorize = options.auth ?? withoutToken(address);
	const asking = { signal, timeoutMs, connectTimeoutMs, now: Date.now };
	const get = openGet(authorize, asking);
	return {
		readFacts: async (now) => {
			const ended = new AbortController();
			const either = shareSignal(AbortSignal.any([signal, ended.signal]));
			const facts = await readMasakariFacts(
				authorize,
				{ ...asking, signal: either, now },
				options.rowsMs,
			);
			ended.abort(); // if one request failed, the others need not go on
			return facts;
		},
		lookUp: async (hostUuid, since) => {
			// Rows name no host but by uuid, and hosts that fail together share a generated_time.
			if (!hostUuid) return { ok: false, error: 'Masakari knows no such host' };
			const query = { source_host_uuid: hostUuid, type: 'COMPUTE_HOST', 'generated-since': since };
			try {
				const { items } = await readAll(get, '/notifications', query, parseNotifications);
				return { ok: true, rows: items };
			} catch (error) {
				return { ok: false, error: messageOf(error) };
			}
		},
		readStatus: async (uuid) => {
			const path = `/notifications/${encodeURIComponent(uuid)}`;
			try {
				const response = await get(path);
				// Any other 404 is a proxy's, or that of a wrong endpoint.
				const gone = valueAt(jsonBody(response), '/itemNotFound') !== undefined;
				if (gone) return { ok: false, error: 'Masakari has no such notification', gone };
				const { uuid: _, ...state } = parseNotification(expectJson(response, path), path);
				return { ok: true, ...state };
			} catch (error) {
				return { ok: false, error: messageOf(error) };
			}
		},
		mayNotify: async (now) => {
			const body = JSON.stringify(permissionProbe(now()));
			try {
				const response = await withToken(authorize, (authorization) =>
					request({
						url: `${authorization.endpoint}/notifications`,
						method: 'POST',
						headers: {
							...postHeaders,
							...authorization.headers,
							'User-Agent': 'hostmonitor-check',
						},
						body,
						tls: authorization.tls,
						...asking,
					}),
				);
				const { status, statusText } = response;
				return decidePermission({ status, statusText, json: jsonBody(response) });
			} catch (error) {
				return { ok: false, error: messageOf(error) };
			}
		},
		endMaintenance: async ({ uuid, segment }) => {
			try {
				const { items } = await readAll(get, '/segments', {}, parseSegments);
				const found = items.find(({ name }) => name === segment);
				const path = `/segments/${found?.uuid}/hosts/${uuid}`;
				const response = await withToken(authorize, ({ endpoint, headers, tls }) =>
					request({
						url: `${endpoint}${path}`,
						method: 'PUT',
						headers: { ...postHeaders, ...headers },
						body: JSON.stringify({ host: { on_maintenance: false } }),
						tls,
						...asking,
					}),
				);
				const { status } = response;
				if (status === 200) return { ok: true };
				return { ok: false, error: `Masakari: ${saidBy(response)}`, status };
			} catch (error) {
				return { ok: false, error: messageOf(error) };
			}
		},
		connect: async () => {
			try {
				const authorization = await authorize();
				const { endpoint, tls } = authorization;
				const terms = { tls, timeoutMs: connectTimeoutMs, signal };
				const connection = await openConnection(endpoint, terms);
				return {
					ok: true,
					close: connection.close,
					post: async (notification) => {
						const end = await writeNotification(connection, authorization, notification, signal);
						if (end.kind === 'answered' && end.status === 401) authorization.onRefused?.();
						return decideAnswer(end);
					},
				};
			} catch (error) {
				return { ok: false, error: messageOf(error) };
			}
		},
	};
}

function withoutToken(address: MasakariAddress): Authorize {
	if (address.auth === 'none') {
		const { endpoint, tls } = address;
		return async () => ({ endpoint, headers: {}, tls });
	}
	throw new ConfigError(`cloud ${address.cloud ?? 'of OS_CLOUD'}: Masakari wants a token there`);
}

const postHeaders = {
	Accept: 'application/json',
	'Content-Type': 'application/json',
	...apiVersion,
};

/** A POST that hangs (its broker away) has made its row; the answer is not worth waiting for. */
const postTimeoutMs = 15_000;

/** Writes one notification at once, and says how that ended; never throws. */
async function writeNotification(
	connection: Connection,
	authorization: Authorization,
	notification: Notification,
	signal: AbortSignal,
): Promise<PostEnd> {
	try {
		const response = await connection.request({
			method: 'POST',
			path: `${new URL(authorization.endpoint).pathname.replace(/\/+$/, '')}/notifications`,
			headers: { ...postHeaders, ...authorization.headers },
			body: JSON.stringify(notification),
			timeoutMs: postTimeoutMs,
			signal,
		});
		return toEnd(response);
	} catch (error) {
		// Only an HttpError proves that nothing was written.
		const phase = error instanceof HttpError ? error.phase : 'written';
		return { kind: 'failed', phase, error: messageOf(error) };
	}
}

function toEnd(response: HttpResponse): PostEnd {
	const { status, statusText, headers } = response;
	const json = jsonBody(response);
	let notification: NotificationState | null = null;
	try {
		if (status === 202) notification = parseNotification(json, 'POST /notifications');
	} catch {
		// Rubbish: `decideAnswer` says what follows.
	}
	return {
		kind: 'answered',
		status,
		statusText,
		json,
		notification,
		requestId: headers['x-openstack-request-id'],
	};
}
