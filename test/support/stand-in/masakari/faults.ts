/** Fault injection for the embedded Masakari, and the record of the requests that it receives. */

import type { EventEmitter } from 'node:events';
import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http';
import type { Answer } from './answers.ts';

/**
 * When a fault occurs:
 *
 * - `arrival`: before the body is read.
 * - `before`: after the body is read, and before it is processed.
 * - `after`: after the request is processed and its row is stored, and before the response.
 */
export type FaultPoint = 'arrival' | 'before' | 'after';

/**
 * A response that replaces the real one. With `cut`, the connection ends in the middle of the body.
 */
interface FaultAnswer {
	readonly status: number;
	/** Names are in lower case. These headers override the server's own, including `date`. */
	readonly headers?: Readonly<Record<string, string>>;
	readonly body?: string;
	readonly cut?: boolean;
}

/**
 * `reset` ends the connection with RST, and `close` with FIN. `hang` lasts until the fault is
 * released.
 */
export type FaultAction = 'reset' | 'close' | 'hang' | FaultAnswer | { readonly raw: string };

/**
 * A fault to inject. A request has to meet every condition that is given. Permission checks are
 * never affected.
 */
export interface FaultSpec {
	readonly at: FaultPoint;
	readonly act: FaultAction;
	/** Default: POST. */
	readonly method?: string;
	readonly target?: RegExp;
	/** Evaluated last. At `arrival` the call has no body yet. */
	readonly when?: (call: Call) => boolean;
	/** How many requests the fault affects. Default: 1. */
	readonly times?: number;
}

/** An injected fault. */
export interface Fault {
	/** The requests that it has affected. */
	readonly affected: readonly Call[];
	/** Removes the fault. Requests that hang keep hanging. */
	clear(): void;
	/** Removes the fault. Requests that hang continue normally, even if their client is gone. */
	release(): void;
}

/** The faults of one server. The oldest one that matches a request is applied. */
export interface Faults {
	add(spec: FaultSpec): Fault;
	/** Applies a matching fault, if any. Returns false if the fault has ended the request. */
	applyAndMayContinue(at: FaultPoint, call: Call, response: ServerResponse): Promise<boolean>;
}

/**
 * Starts without faults. `send` writes a response as the server does, and `onFault` is called for
 * each affected request.
 */
export function openFaults(
	send: (call: Call, response: ServerResponse, answer: Answer, cut: boolean) => void,
	onFault: (call: Call) => void,
): Faults {
	const active: {
		readonly spec: FaultSpec;
		readonly affected: Call[];
		readonly released: Promise<void>;
	}[] = [];

	function add(spec: FaultSpec): Fault {
		const affected: Call[] = [];
		let resume = (): void => undefined;
		const released = new Promise<void>((resolve) => {
			resume = resolve;
		});
		const entry = { spec, affected, released };
		active.push(entry);
		const clear = (): void => {
			const index = active.indexOf(entry);
			if (index >= 0) active.splice(index, 1);
		};
		const release = (): void => {
			clear();
			resume();
		};
		return { affected, clear, release };
	}

	async function applyAndMayContinue(
		at: FaultPoint,
		call: Call,
		response: ServerResponse,
	): Promise<boolean> {
		const fault = active.find(
			({ spec, affected }) =>
				spec.at === at && affected.length < (spec.times ?? 1) && matches(spec, call),
		);
		if (fault === undefined) return true;
		fault.affected.push(call);
		onFault(call);
		const { act } = fault.spec;
		if (act === 'hang') await fault.released;
		else if (act === 'reset') response.socket?.resetAndDestroy();
		else if (act === 'close') response.socket?.destroy();
		else if ('raw' in act) response.socket?.end(act.raw);
		else send(call, response, { headers: {}, body: '', ...act }, act.cut ?? false);
		return act === 'hang';
	}

	return { add, applyAndMayContinue };
}

function matches(spec: FaultSpec, call: Call): boolean {
	if ((spec.method ?? 'POST') !== call.method || isPermissionCheck(call)) return false;
	if (spec.target !== undefined && !spec.target.test(call.target)) return false;
	return spec.when === undefined || spec.when(call);
}

// Recording requests, and waiting for them without polling

/** One request. It is recorded on arrival, and its fields are filled in as it is processed. */
export interface Call {
	readonly method: string;
	/** The path and the query, as received. */
	readonly target: string;
	/** Names are in lower case. */
	readonly headers: IncomingHttpHeaders;
	/** When its headers arrived, by the server's clock. */
	readonly at: number;
	/** The parsed JSON, or the text if it is not JSON. Null until the body has been read. */
	body: unknown;
	/** The status of the response. Null as long as none was sent. */
	status: number | null;
	/** True if either side closed the connection before the whole response was written. */
	gone: boolean;
}

/** Whether a request only checks the permission to notify. This needs only its headers. */
export const isPermissionCheck = ({ headers }: Call): boolean =>
	headers['user-agent'] === 'hostmonitor-check';

/** Creates the record of a request that has just arrived. */
export function newCallRecord(
	{ method = '', url = '', headers }: IncomingMessage,
	at: number,
): Call {
	return { method, target: url, headers, at, body: null, status: null, gone: false };
}

/** Returns the request's body, or null if the client disconnected before its end. */
export async function readBody(request: IncomingMessage): Promise<string | null> {
	const chunks: Buffer[] = [];
	try {
		for await (const chunk of request) chunks.push(chunk);
	} catch {
		return null;
	}
	return Buffer.concat(chunks).toString('utf8');
}

/** Returns the parsed JSON, or the text itself if it is not JSON. */
export function jsonOrText(text: string): unknown {
	try {
		return JSON.parse(text);
	} catch {
		return text;
	}
}

/**
 * Calls `find` now and after every event. Resolves with its first result that is not false, null or
 * undefined.
 */
export function waitFor<Found>(
	events: EventEmitter,
	find: () => Found | false | null | undefined,
	timeoutMs: number,
): Promise<Found> {
	const names = ['notification', 'host', 'call', 'fault', 'answer', 'gone'] as const;
	return new Promise((resolve, reject) => {
		const stop = (): void => {
			clearTimeout(timer);
			for (const name of names) events.off(name, check);
		};
		const check = (): void => {
			const found = find();
			if (found === false || found === null || found === undefined) return;
			stop();
			resolve(found);
		};
		const timer = setTimeout(() => {
			stop();
			reject(new Error(`nothing came in ${timeoutMs} ms: ${find}`));
		}, timeoutMs);
		for (const name of names) events.on(name, check);
		check();
	});
}
