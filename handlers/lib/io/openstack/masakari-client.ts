/**
 * The Masakari client: sends and looks up notifications, tests the permission to send them, and
 * ends a host's maintenance.
 */

import { ConfigError, messageOf } from '../../base/errors.ts';
import type { EpochMs } from '../../base/time.ts';
import type { MasakariFacts, NotificationRow, SegmentHost } from '../../model/openstack.ts';
import { defaultLimits } from '../../model/time-limits.ts';
import {
	classifyPostResult,
	decidePermission,
	type Notification,
	type PermissionResult,
	type PostAnswer,
	type PostResult,
	permissionProbeNotification,
} from '../../protocol/masakari.ts';
import {
	type NotificationState,
	parseNotification,
	parseNotifications,
	parseReadableNotifications,
	parseSegments,
} from '../../schema/answers/masakari-answers.ts';
import type { MasakariAddress } from '../../schema/files/config.ts';
import { valueAt } from '../../schema/validate.ts';
import { allowManyListeners } from '../clock.ts';
import {
	type Connection,
	HttpError,
	type HttpResponse,
	openConnection,
	request,
} from '../http/http.ts';
import { requestWithRetries, type SlownessRecord } from '../http/retry.ts';
import {
	type Authorization,
	type Authorize,
	describeResponse,
	jsonBody,
	sendWithTokenRetry,
} from './api-request.ts';
import type { HostListFile } from './host-list-file.ts';
import type { HostQuery } from './masakari-hosts.ts';
import { readMasakariFacts } from './masakari-lists.ts';
import { apiVersionHeader, expectJson, openGet, readAllPages } from './masakari-requests.ts';

/** A connection to Masakari that is ready for one POST, or the error from connecting. */
export type ConnectResult =
	| {
			readonly ok: true;
			/**
			 * Sends the notification immediately. Call it only once. Failures are returned, not thrown.
			 */
			post(notification: Notification): Promise<PostAnswer>;
			/** Resets the connection if nothing was posted. */
			close(): void;
	  }
	| { readonly ok: false; readonly error: string };

/** The parts of Masakari's API that concern hosts. No call throws. */
export interface Masakari {
	/**
	 * Reads the segments, their hosts, Masakari's clock, and the COMPUTE_HOST notifications that are
	 * recent (`notificationLookbackMs`) or still `new`. With `only`, the entries of other hosts may be
	 * a few minutes old. So may those outside one host's segment, with `segmentOf`.
	 */
	readFacts(
		now: () => EpochMs,
		only?: ReadonlySet<string>,
		scope?: Pick<HostQuery, 'segmentOf'>,
	): Promise<MasakariFacts>;
	/**
	 * Lists the COMPUTE_HOST notifications of one host that were generated at `since` or later,
	 * newest first.
	 */
	listNotifications(hostUuid: string | undefined, since: string): Promise<NotificationListResult>;
	/** Lists the notifications of any host, type and age that are `new`, `running` or in `error`. */
	listUnfinishedNotifications(): Promise<NotificationListResult>;
	readNotificationStatus(uuid: string): Promise<NotificationStatusResult>;
	/**
	 * Tests whether Masakari would accept a notification. This sends a POST, but creates no
	 * notification.
	 */
	testNotifyPermission(now: () => EpochMs): Promise<PermissionResult>;
	/**
	 * Also makes the host a reserved one, if `host` is. Masakari refuses this with 409 while any host of
	 * the segment is being recovered.
	 */
	endMaintenance(host: SegmentHost): Promise<UpdateResult>;
	/**
	 * Gets a token, resolves the name and completes TCP and TLS, so that the POST itself is a single
	 * write.
	 */
	connect(): Promise<ConnectResult>;
}

export type NotificationListResult =
	| { readonly ok: true; readonly rows: readonly NotificationRow[] }
	| { readonly ok: false; readonly error: string };

/** The result of an update. `status` is the HTTP status of a refusal. */
export type UpdateResult =
	{ readonly ok: true } | { readonly ok: false; readonly error: string; readonly status?: number };

export type NotificationStatusResult =
	| ({ readonly ok: true } & Omit<NotificationState, 'uuid'>)
	/** `gone` is set if Masakari responded that it has no such notification. */
	| { readonly ok: false; readonly error: string; readonly gone?: true };

interface MasakariOptions {
	readonly signal: AbortSignal;
	/**
	 * Required if Masakari needs a token. Without it the configured endpoint is called
	 * unauthenticated.
	 */
	readonly authorize?: Authorize | undefined;
	/** How far back notifications are listed; one hour by default. */
	readonly notificationLookbackMs?: number;
	readonly getTimeoutMs?: number;
	readonly postTimeoutMs?: number | undefined;
	/** The time for `readFacts` as a whole. By default only each of its requests has a limit. */
	readonly listsTimeoutMs?: number | undefined;
	readonly connectTimeoutMs?: number;
	readonly slowness?: SlownessRecord;
	readonly lastList?: HostListFile;
}

/** Returns a Masakari client. Every request uses its own connection. */
export function openMasakari(address: MasakariAddress, options: MasakariOptions): Masakari {
	const {
		signal,
		slowness,
		getTimeoutMs: timeoutMs = defaultLimits.masakariGetMs,
		connectTimeoutMs = 3_000,
	} = options;
	const authorize = options.authorize ?? withoutToken(address);
	let hasFailingServer = false;
	const onRepeat = () => {
		hasFailingServer = true;
	};
	const requestOptions = { signal, timeoutMs, connectTimeoutMs, now: Date.now, onRepeat, slowness };
	const get = openGet(authorize, requestOptions);
	return {
		readFacts: async (now, only, scope) => {
			const cancelRest = new AbortController();
			const combinedSignal = allowManyListeners(AbortSignal.any([signal, cancelRest.signal]));
			const { listsTimeoutMs } = options;
			const timer = listsTimeoutMs && setTimeout(() => cancelRest.abort(), listsTimeoutMs);
			const facts = await readMasakariFacts(
				authorize,
				{ ...requestOptions, signal: combinedSignal, now },
				{ lookbackMs: options.notificationLookbackMs, lastList: options.lastList, only, ...scope },
			);
			const isLate = !facts.ok && cancelRest.signal.aborted;
			clearTimeout(timer);
			cancelRest.abort(); // if one request failed, cancel the others
			return isLate ? { ok: false, error: `its lists took over ${listsTimeoutMs} ms` } : facts;
		},
		listNotifications: async (hostUuid, since) => {
			// Notifications identify a host only by uuid, and hosts that fail together share a
			// generated_time.
			if (!hostUuid) return { ok: false, error: 'the host is in no Masakari segment' };
			const query = { source_host_uuid: hostUuid, type: 'COMPUTE_HOST', 'generated-since': since };
			try {
				const { items } = await readAllPages(get, '/notifications', query, parseNotifications);
				return { ok: true, rows: items };
			} catch (error) {
				return { ok: false, error: messageOf(error) };
			}
		},
		listUnfinishedNotifications: async () => {
			const rows = new Map<string, NotificationRow>();
			try {
				// A notification goes from `running` to `error` and back, and must not slip between two lists.
				for (const status of ['new', 'error', 'running', 'error']) {
					const list = await readAllPages(
						get,
						'/notifications',
						{ status },
						parseReadableNotifications,
					);
					for (const row of list.items) rows.set(row.uuid, row);
				}
				return { ok: true, rows: [...rows.values()] };
			} catch (error) {
				return { ok: false, error: messageOf(error) };
			}
		},
		readNotificationStatus: async (uuid) => {
			const path = `/notifications/${encodeURIComponent(uuid)}`;
			try {
				const response = await get(path);
				// A 404 without `itemNotFound` comes from a proxy or a wrong endpoint.
				const gone = valueAt(jsonBody(response), '/itemNotFound') !== undefined;
				if (gone) return { ok: false, error: 'Masakari has no such notification', gone };
				const { uuid: _, ...state } = parseNotification(expectJson(response, path), path);
				return { ok: true, ...state };
			} catch (error) {
				return { ok: false, error: messageOf(error) };
			}
		},
		testNotifyPermission: async (now) => {
			// This POST may be repeated, because Masakari never stores it.
			const body = JSON.stringify(permissionProbeNotification(now()));
			try {
				const response = await sendWithTokenRetry(authorize, (authorization) =>
					requestWithRetries({
						url: `${authorization.endpoint}/notifications`,
						method: 'POST',
						headers: {
							...postHeaders,
							...authorization.headers,
							'User-Agent': 'hostmonitor-check',
						},
						body,
						tls: authorization.tls,
						...requestOptions,
					}),
				);
				const { status, statusText } = response;
				return decidePermission({ status, statusText, json: jsonBody(response) });
			} catch (error) {
				return { ok: false, error: messageOf(error) };
			}
		},
		endMaintenance: async ({ uuid, segment, reserved }) => {
			try {
				const { items } = await readAllPages(get, '/segments', {}, parseSegments);
				const found = items.find(({ name }) => name === segment);
				const path = `/segments/${found?.uuid}/hosts/${uuid}`;
				const response = await sendWithTokenRetry(authorize, ({ endpoint, headers, tls }) =>
					requestWithRetries({
						url: `${endpoint}${path}`,
						method: 'PUT',
						headers: { ...postHeaders, ...headers },
						body: JSON.stringify({
							host: { on_maintenance: false, ...(reserved && { reserved }) },
						}),
						tls,
						...requestOptions,
					}),
				);
				const { status } = response;
				if (status === 200) return { ok: true };
				return { ok: false, error: `Masakari: ${describeResponse(response)}`, status };
			} catch (error) {
				return { ok: false, error: messageOf(error) };
			}
		},
		connect: async () => {
			try {
				const authorization = await authorize();
				if (hasFailingServer) await skipFailingServer(authorization, signal);
				const { endpoint, tls } = authorization;
				const connectOptions = { tls, timeoutMs: connectTimeoutMs, signal };
				const connection = await openConnection(endpoint, connectOptions);
				return {
					ok: true,
					close: connection.close,
					post: async (notification) => {
						const outcome = await writeNotification(connection, authorization, notification, {
							signal,
							timeoutMs: options.postTimeoutMs ?? defaultLimits.masakariPostMs,
						});
						if (outcome.kind === 'answered' && outcome.status === 401)
							authorization.discardToken?.();
						return classifyPostResult(outcome);
					},
				};
			} catch (error) {
				return { ok: false, error: messageOf(error) };
			}
		},
	};
}

/** The balancer is assumed to have at most this many servers, each of which answers this fast. */
const [maxServers, serverResponseMs] = [5, 500];

/**
 * Sends single GETs until one fails. A POST that meets the failing server cannot be repeated for a
 * minute, and a load balancer that takes its servers in turn sends the next request to another one.
 * With any other balancer this changes nothing.
 */
async function skipFailingServer({ endpoint, headers, tls }: Authorization, signal: AbortSignal) {
	for (let i = 0; i < maxServers; i++) {
		const response = await request({
			url: `${endpoint}/segments?limit=1`,
			method: 'GET',
			headers: { Accept: 'application/json', ...apiVersionHeader, ...headers },
			tls,
			signal,
			timeoutMs: serverResponseMs,
			connectTimeoutMs: serverResponseMs,
			now: Date.now,
		}).catch(() => null);
		if (response?.status !== 200) return;
	}
}

function withoutToken(address: MasakariAddress): Authorize {
	if (address.auth === 'none') {
		const { endpoint, tls } = address;
		return async () => ({ endpoint, headers: {}, tls });
	}
	throw new ConfigError(
		`cloud ${address.cloud ?? 'of OS_CLOUD'}: Masakari requires a Keystone token`,
	);
}

const postHeaders = {
	Accept: 'application/json',
	'Content-Type': 'application/json',
	...apiVersionHeader,
};

/** Sends one notification immediately, and returns the outcome. Never throws. */
async function writeNotification(
	connection: Connection,
	authorization: Authorization,
	notification: Notification,
	limits: { readonly signal: AbortSignal; readonly timeoutMs: number },
): Promise<PostResult> {
	try {
		const response = await connection.request({
			method: 'POST',
			path: `${new URL(authorization.endpoint).pathname.replace(/\/+$/, '')}/notifications`,
			headers: { ...postHeaders, ...authorization.headers },
			body: JSON.stringify(notification),
			...limits,
		});
		return toPostResult(response);
	} catch (error) {
		// Only an HttpError can prove that nothing was written.
		const phase = error instanceof HttpError ? error.phase : 'written';
		return { kind: 'failed', phase, error: messageOf(error) };
	}
}

function toPostResult(response: HttpResponse): PostResult {
	const { status, statusText, headers } = response;
	const json = jsonBody(response);
	let notification: NotificationState | null = null;
	try {
		if (status === 202) notification = parseNotification(json, 'POST /notifications');
	} catch {
		// An invalid body leaves `notification` null, which `classifyPostResult` handles.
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
