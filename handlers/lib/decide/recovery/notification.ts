import type {
	HostEvent,
	KnownPermission,
	NotificationRow,
	Refusal,
} from '../../model/openstack.ts';
/** What Masakari is told, and what its answers prove. */

import { reasons } from '../../messages/reasons.ts';
import { shorten } from '../../messages/text.ts';
import type { Incident, NotificationStatus } from '../../model/incident.ts';

/** How Masakari answered one POST. */
export type PostAnswer =
	| {
			readonly kind: 'accepted';
			readonly uuid: string;
			readonly status: NotificationStatus;
			/** With it Masakari's own log can be searched. */
			readonly requestId?: string;
	  }
	/** 409: says nothing about whose POST was accepted; look it up. */
	| {
			readonly kind: 'conflict';
			readonly because: 'duplicate' | 'maintenance';
			readonly error: string;
	  }
	| {
			readonly kind: 'refused';
			readonly error: string;
			/** `controller`: another controller may fare better (401, 403, 404 …). */
			readonly scope: 'everywhere' | 'controller';
			/** Will not heal by itself (400, 403, 404, 406): retry rarely. */
			readonly rarely: boolean;
	  }
	/** Not a byte was written. */
	| { readonly kind: 'unsent'; readonly error: string }
	/** Written, and what came back proves nothing (500, timeout, reset, rubbish). */
	| {
			readonly kind: 'ambiguous';
			readonly error: string;
			/** It may have been lost on this controller's way. */
			readonly scope?: 'controller';
	  };

/** The body of `POST /v1/notifications`: Masakari allows nothing else anywhere in it. */
export interface Notification {
	readonly notification: {
		readonly type: 'COMPUTE_HOST';
		/** As Masakari spells it. */
		readonly hostname: string;
		readonly generated_time: string;
		readonly payload: {
			readonly event: HostEvent;
			readonly cluster_status: 'OFFLINE' | 'ONLINE';
			/** Masakari recovers on NORMAL only; UNKNOWN it takes and ignores. */
			readonly host_status: 'NORMAL' | 'UNKNOWN';
		};
	};
}

/** What Masakari is told of a host; a stopped one is OFFLINE, a started one ONLINE. */
export function decideNotification(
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

/** A time (ms since the epoch) as `generated_time` carries it: UTC, whole seconds, never later. */
export function generatedTimeAt(ms: number): string {
	return new Date(Math.floor(ms / 1000) * 1000).toISOString().replace('.000Z', 'Z');
}

/**
 * Whether a row is this incident's STOPPED. It does not compare the host: ask for one host's rows only, because hosts
 * that fail together may share a `generated_time`.
 */
export function isOwn(
	row: NotificationRow,
	{ generated_times }: Pick<Incident, 'generated_times'>,
): boolean {
	return (
		row.event === 'STOPPED' &&
		row.host_status === 'NORMAL' &&
		generated_times.includes(row.generated_time)
	);
}

/** What an HTTP answer says for itself, without its page. */
export interface Answered {
	readonly status: number;
	readonly statusText: string;
	/** Undefined where the body is no JSON. */
	readonly json: unknown;
}

/** How one POST of a notification ended. */
export type PostEnd =
	| {
			readonly kind: 'failed';
			/** `connect`: not a byte was handed to a socket. */
			readonly phase: 'connect' | 'written';
			readonly error: string;
	  }
	| (Answered & {
			readonly kind: 'answered';
			/** The notification in the body, if it holds a valid one. */
			readonly notification: { readonly uuid: string; readonly status: NotificationStatus } | null;
			readonly requestId?: string | undefined;
	  });

/**
 * Answers that come before a row is made. Not here, and so ambiguous: 500 (the row may be there), and
 * 502 and 504, which a proxy also gives after Masakari got the request. A 503 is Masakari without its
 * Keystone, or a proxy without a backend to connect to.
 */
const refusals: Readonly<
	Record<number, { readonly scope: 'everywhere' | 'controller'; readonly rarely: boolean }>
> = {
	400: { scope: 'everywhere', rarely: true },
	401: { scope: 'controller', rarely: false }, // a new token may heal it
	403: { scope: 'controller', rarely: true },
	404: { scope: 'controller', rarely: true },
	406: { scope: 'controller', rarely: true },
	413: { scope: 'everywhere', rarely: true },
	429: { scope: 'everywhere', rarely: false },
	503: { scope: 'everywhere', rarely: false },
};

/** A proxy's word on the server behind it: another controller may meet another proxy, or another server. */
const onTheWay = [502, 504];

const longestError = 300;

/** What the end of a POST proves; whatever proves nothing is ambiguous. */
export function decideAnswer(end: PostEnd): PostAnswer {
	if (end.kind === 'failed') {
		const error = shorten(end.error, longestError);
		return end.phase === 'connect'
			? { kind: 'unsent', error }
			: { kind: 'ambiguous', error, scope: 'controller' };
	}
	const { status, notification } = end;
	const requestId = /^req-[\da-f-]{36}$/.exec(end.requestId ?? '')?.[0];
	if (status === 202 && notification !== null) {
		return { kind: 'accepted', ...notification, ...(requestId && { requestId }) };
	}
	const error = `${answerText(end)}${requestId ? ` (${requestId})` : ''}`;
	if (status === 202) return { kind: 'ambiguous', error: reasons.noNotification(error) };
	if (status === 409) {
		const because = conflictOf(faultText(end.json) ?? '');
		return because === null ? { kind: 'ambiguous', error } : { kind: 'conflict', because, error };
	}
	const refusal = refusals[status];
	if (refusal === undefined) {
		return { kind: 'ambiguous', error, ...(onTheWay.includes(status) && { scope: 'controller' }) };
	}
	return { kind: 'refused', error, ...refusal };
}

/** An answer in one short line: status, and what its JSON or its status line says. */
export function answerText({ status, statusText, json }: Answered): string {
	return shorten(`${status} ${faultText(json) ?? statusText}`, 200);
}

/** OpenStack wraps a fault's text: `{"badRequest": {"code": 400, "message": "…"}}`. */
function faultText(json: unknown): string | undefined {
	if (typeof json !== 'object' || json === null) return undefined;
	const parts: unknown[] = Object.values(json);
	for (const part of parts) {
		if (typeof part !== 'object' || part === null || !('message' in part)) continue;
		if (typeof part.message === 'string') return part.message;
	}
	return undefined;
}

/** Both conflicts end in fixed words, whatever the host before them is called. */
function conflictOf(text: string): 'duplicate' | 'maintenance' | null {
	if (/ is duplicate\.?\s*$/.test(text)) return 'duplicate';
	return / already under maintenance\.?\s*$/.test(text) ? 'maintenance' : null;
}

/** Whether Masakari would take a notification from us, or what it said instead. */
export type PermissionResult = { readonly ok: true } | ({ readonly ok: false } & Refusal);

/** Masakari takes this for a name, and nobody calls a host so. */
const noHost = '-.hostmonitor-check.-';

/**
 * A notification that Masakari never makes, since the host does not exist. It looks at the body's shape first, then at
 * the policy (`os_masakari_api:notifications:create`, by default the role admin), and only then for the host. So a 400
 * about the host proves the right; without it the answer is 403, or 401 if an application credential's access rules
 * leave out the POST. Measured on 14.0.2 and 22.0.0.
 */
export function permissionProbe(now: number): Notification {
	return decideNotification(noHost, 'STARTED', generatedTimeAt(now), 'UNKNOWN');
}

/** What the answer to the probe proves. */
export function decidePermission(answered: Answered): PermissionResult {
	const { status } = answered;
	const error = answerText(answered);
	const isProof =
		status === 400 &&
		faultText(answered.json)?.startsWith(`Host with name ${noHost} could not be found`);
	return isProof ? { ok: true } : { ok: false, status, error };
}

const [minuteMs, dayMs] = [60_000, 86_400_000];

/** Whether credentials end within two weeks. */
export function endsSoon({ ends_at }: KnownPermission, now: number): boolean {
	return ends_at !== null && ends_at - now < 14 * dayMs;
}

/**
 * Whether Masakari is to be asked again. Each POST keeps one of its few workers busy for up to 5 s: once a day is
 * enough while all is well. What is wrong is asked again after 10 minutes, so that a repair shows, and after one if the
 * answer proved nothing.
 */
export function isPermissionCheckDue(known: KnownPermission | undefined, now: number): boolean {
	if (known === undefined) return true;
	const { refusal, asked_at } = known;
	const isAnswered = refusal === null || (refusal?.status ?? 500) < 500;
	const isWell = refusal === null && !endsSoon(known, now);
	const standsMs = isWell ? dayMs : isAnswered ? 10 * minuteMs : minuteMs;
	// The controller that asked may have had a clock that was far ahead.
	return Math.abs(now - asked_at) >= standsMs;
}
