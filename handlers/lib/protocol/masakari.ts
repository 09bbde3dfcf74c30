/**
 * Builds the notifications that are sent to Masakari, and classifies its answers by what they
 * prove: that the notification was stored, that it was not, or nothing. It also defines the probe
 * that checks our permission to notify.
 */

import type { EpochMs } from '../base/time.ts';
import { reasons } from '../messages/reasons.ts';
import { shorten } from '../messages/text.ts';
import type { NotificationStatus } from '../model/incident.ts';
import { generatedTimeAt, type HostEvent, type Refusal } from '../model/openstack.ts';

/** How Masakari answered one POST. */
export type PostAnswer =
	| {
			readonly kind: 'accepted';
			readonly uuid: string;
			readonly status: NotificationStatus;
			/** The request id, by which the request can be found in Masakari's log. */
			readonly requestId?: string;
	  }
	/** A 409. It does not show whose POST was accepted, so a look-up has to follow. */
	| {
			readonly kind: 'conflict';
			readonly because: 'duplicate' | 'maintenance';
			readonly error: string;
	  }
	| {
			readonly kind: 'refused';
			readonly error: string;
			/** `controller` if another controller may succeed, as after a 401, 403 or 404. */
			readonly scope: 'everywhere' | 'controller';
			/** True if the cause will not go away by itself (400, 403, 404, 406, 413): retry rarely. */
			readonly isPermanent: boolean;
	  }
	/** Nothing was written to the connection. */
	| { readonly kind: 'unsent'; readonly error: string }
	/**
	 * The request was written, but the result proves nothing: a 500, a timeout, a reset or an invalid
	 * body.
	 */
	| {
			readonly kind: 'ambiguous';
			readonly error: string;
			/** Set if the fault may lie on the path from this controller to Masakari. */
			readonly scope?: 'controller';
	  };

/** The body of `POST /v1/notifications`. Masakari rejects any additional key in it. */
export interface Notification {
	readonly notification: {
		readonly type: 'COMPUTE_HOST';
		/** The host's name in Masakari's spelling. */
		readonly hostname: string;
		readonly generated_time: string;
		readonly payload: {
			readonly event: HostEvent;
			readonly cluster_status: 'OFFLINE' | 'ONLINE';
			/** Masakari starts a recovery only for NORMAL. It accepts UNKNOWN, and ignores it. */
			readonly host_status: 'NORMAL' | 'UNKNOWN';
		};
	};
}

/** Builds the notification of a host event. */
export function buildNotification(
	hostname: string,
	event: HostEvent,
	generatedTime: string,
	host_status: 'NORMAL' | 'UNKNOWN' = 'NORMAL',
): Notification {
	const cluster_status = event === 'STOPPED' ? 'OFFLINE' : 'ONLINE';
	const payload = { event, cluster_status, host_status } as const;
	return {
		notification: { type: 'COMPUTE_HOST', hostname, generated_time: generatedTime, payload },
	};
}

/**
 * The parts of an HTTP response that are evaluated. A body that is not JSON, such as an error page,
 * is left out.
 */
export interface HttpAnswer {
	readonly status: number;
	readonly statusText: string;
	/** Undefined if the body is not JSON. */
	readonly json: unknown;
}

/** The raw result of one POST of a notification. */
export type PostResult =
	| {
			readonly kind: 'failed';
			/** `connect` means that nothing was written to a socket. */
			readonly phase: 'connect' | 'written';
			readonly error: string;
	  }
	| (HttpAnswer & {
			readonly kind: 'answered';
			/** The notification in the response body, or null if there is no valid one. */
			readonly notification: { readonly uuid: string; readonly status: NotificationStatus } | null;
			readonly requestId?: string | undefined;
	  });

/**
 * The statuses that prove that Masakari stored no notification. A 503 comes from a Masakari that
 * cannot reach Keystone, or from a proxy without a backend.
 *
 * All other statuses are ambiguous. After a 500 the notification may be stored, and a proxy can
 * return 502 or 504 after Masakari has received the request.
 */
const refusalsByStatus: Readonly<
	Record<number, { readonly scope: 'everywhere' | 'controller'; readonly isPermanent: boolean }>
> = {
	400: { scope: 'everywhere', isPermanent: true },
	401: { scope: 'controller', isPermanent: false }, // a new token may fix it
	403: { scope: 'controller', isPermanent: true },
	404: { scope: 'controller', isPermanent: true },
	406: { scope: 'controller', isPermanent: true },
	413: { scope: 'everywhere', isPermanent: true },
	429: { scope: 'everywhere', isPermanent: false },
	503: { scope: 'everywhere', isPermanent: false },
};

/** A proxy's errors about its backend. Another controller may reach another proxy or backend. */
const gatewayStatuses = [502, 504];

const maxErrorLength = 300;

/**
 * Classifies the result of a POST. A result that proves neither acceptance nor refusal is
 * ambiguous.
 */
export function classifyPostResult(result: PostResult): PostAnswer {
	if (result.kind === 'failed') {
		const error = shorten(result.error, maxErrorLength);
		return result.phase === 'connect'
			? { kind: 'unsent', error }
			: { kind: 'ambiguous', error, scope: 'controller' };
	}
	const { status, notification } = result;
	const requestId = /^req-[\da-f-]{36}$/.exec(result.requestId ?? '')?.[0];
	if (status === 202 && notification !== null) {
		return { kind: 'accepted', ...notification, ...(requestId && { requestId }) };
	}
	const error = `${answerText(result)}${requestId ? ` (${requestId})` : ''}`;
	if (status === 202) return { kind: 'ambiguous', error: reasons.noNotification(error) };
	if (status === 409) {
		const because = conflictOf(faultText(result.json) ?? '');
		return because === null ? { kind: 'ambiguous', error } : { kind: 'conflict', because, error };
	}
	const refusal = refusalsByStatus[status];
	if (refusal === undefined) {
		return {
			kind: 'ambiguous',
			error,
			...(gatewayStatuses.includes(status) && { scope: 'controller' }),
		};
	}
	return { kind: 'refused', error, ...refusal };
}

/** Summarises a response in one short line: the status, and the fault message or the status text. */
export function answerText({ status, statusText, json }: HttpAnswer): string {
	return shorten(`${status} ${faultText(json) ?? statusText}`, 200);
}

/** Extracts the message of an OpenStack fault: `{"badRequest": {"code": 400, "message": "…"}}`. */
function faultText(json: unknown): string | undefined {
	if (typeof json !== 'object' || json === null) return undefined;
	const parts: unknown[] = Object.values(json);
	for (const part of parts) {
		if (typeof part !== 'object' || part === null || !('message' in part)) continue;
		if (typeof part.message === 'string') return part.message;
	}
	return undefined;
}

/**
 * Identifies a 409 by the end of its message, which is fixed. The host name before it can be any
 * text.
 */
function conflictOf(text: string): 'duplicate' | 'maintenance' | null {
	if (/ is duplicate\.?\s*$/.test(text)) return 'duplicate';
	return / already under maintenance\.?\s*$/.test(text) ? 'maintenance' : null;
}

/** Whether Masakari would accept a notification with our credentials, or else its refusal. */
export type PermissionResult = { readonly ok: true } | ({ readonly ok: false } & Refusal);

/** A host name that Masakari accepts as valid, and that no real host has. */
const nonexistentHost = '-.hostmonitor-check.-';

/**
 * Returns a notification that Masakari never stores, because its host does not exist. Masakari
 * checks the body's schema first, then the policy (`os_masakari_api:notifications:create`, by
 * default the role admin), and only then the host. So a 400 about the host proves the permission.
 * Without the permission the answer is 403, or 401 if the access rules of an application credential
 * exclude the POST. Measured on Masakari 14.0.2 and 22.0.0.
 */
export function permissionProbeNotification(now: EpochMs): Notification {
	return buildNotification(nonexistentHost, 'STARTED', generatedTimeAt(now), 'UNKNOWN');
}

/** Evaluates Masakari's answer to `permissionProbeNotification`. */
export function decidePermission(response: HttpAnswer): PermissionResult {
	const { status } = response;
	const error = answerText(response);
	const isProof =
		status === 400 &&
		faultText(response.json)?.startsWith(`Host with name ${nonexistentHost} could not be found`);
	return isProof ? { ok: true } : { ok: false, status, error };
}
