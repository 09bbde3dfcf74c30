/**
 * The client for a Consul agent's HTTP API: single calls, blocking queries, and what the agent
 * reports about itself.
 */

import { readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ConfigError, ConsulError, messageOf } from '../../base/errors.ts';
import { parseAgentChecks, parseAgentSelf } from '../../schema/answers/consul-answers.ts';
import type { ConsulAddress } from '../../schema/files/config.ts';
import { parseSecret } from '../../schema/files/operator-file.ts';
import { socketPathOf } from '../../schema/primitives.ts';
import { codeOf } from '../http/connection.ts';
import { type HttpResponse, request } from '../http/http.ts';

/** One call of Consul's HTTP API. `body` is sent unchanged. */
export interface ConsulCall {
	readonly method: 'GET' | 'POST' | 'PUT' | 'DELETE';
	/** Path and query, e.g. `/v1/status/leader`. */
	readonly path: string;
	readonly body?: string;
	/** Statuses besides 200 that are not errors, e.g. 404 for a missing key. */
	readonly acceptedStatuses?: readonly number[];
	readonly timeoutMs?: number;
	/** The largest response that is accepted, if that is not the default of `http.ts`. */
	readonly maxBytes?: number;
	/** Aborts only this call. */
	readonly signal?: AbortSignal;
}

/**
 * The client of one agent. A failed call throws a ConsulError that names the address and the path.
 */
export interface Consul {
	call(call: ConsulCall): Promise<HttpResponse>;
}

/** The pause between two blocking queries, if the first returned no relevant change. */
const blockingQueryPauseMs = 500;

/**
 * The default timeout of a call. A slower read makes the network `unknown`. An isolated agent
 * responds only after 7 to 31 s.
 */
const timeoutMs = 3000;

function readTokenHeader(file: string | undefined): Record<string, string> {
	if (file === undefined) return {};
	try {
		return { 'x-consul-token': parseSecret(file, readFileSync(file, 'utf8')) };
	} catch (error) {
		if (error instanceof ConfigError) throw error;
		const hint = codeOf(error) === 'EACCES' ? hintsByErrorCode['EACCES'] : '';
		throw new ConfigError(`${file}: the token cannot be read: ${messageOf(error)}${hint}`);
	}
}

/**
 * Returns a hint to append to an error if the address has no port. Such an address is allowed,
 * because a proxy may listen there, but if it fails the missing port is the likely cause.
 */
export function portHint({ httpAddr }: ConsulAddress): string {
	if (socketPathOf(httpAddr) || /:\d+$/.test(httpAddr)) return '';
	const [usedPort, usualPort] = httpAddr.startsWith('https:') ? [443, 8501] : [80, 8500];
	return `. http_addr has no port, so port ${usedPort} was used. Add the agent's port, such as :${usualPort}`;
}

const notRunningHint = ". No Consul agent is listening there. Run: systemctl status 'consul@*'";

/** Advice to append to a connection error, by system error code. */
const hintsByErrorCode: Readonly<Record<string, string>> = {
	EACCES: '. Use sudo, or join the group consul',
	ENOENT: notRunningHint,
	ECONNREFUSED: notRunningHint,
};

/**
 * Returns the ACL permission that a call needs, from the first segment of its path after `/v1`.
 * Older versions of Consul do not name it in their 403 response.
 */
function aclPermissionFor(method: ConsulCall['method'], path: string): string | undefined {
	const access = method === 'GET' ? 'read' : 'write';
	const resources: Readonly<Record<string, string>> = {
		agent: 'agent',
		health: 'node',
		kv: 'key',
		txn: 'key',
		session: 'session',
		operator: 'operator',
	};
	const resource = resources[path.split('/')[2] ?? ''];
	return resource && `${resource}:${access}`;
}

/** Returns the client of one network's local agent. It opens a new connection for every call. */
export function openConsul(address: ConsulAddress, signal: AbortSignal): Consul {
	const headers = readTokenHeader(address.tokenFile);
	const socketPath = socketPathOf(address.httpAddr);
	// Consul ignores the Host header. Using the socket's name there makes error messages name the
	// socket.
	const base = socketPath ? `http://${basename(socketPath)}` : address.httpAddr;
	return {
		call: async ({
			method,
			path,
			body,
			acceptedStatuses = [],
			timeoutMs: callTimeoutMs = timeoutMs,
			signal: callSignal,
			maxBytes,
		}) => {
			const where = `${address.httpAddr}${path.split('?')[0]}`;
			let response: HttpResponse;
			try {
				response = await request({
					url: `${base}${path}`,
					method,
					headers,
					signal: callSignal ? AbortSignal.any([signal, callSignal]) : signal,
					tls: address.tls,
					socketPath,
					connectTimeoutMs: Math.min(timeoutMs, callTimeoutMs),
					timeoutMs: callTimeoutMs,
					maxBytes,
					...(body !== undefined && { body }),
				});
			} catch (error) {
				throw new ConsulError(
					`consul: ${messageOf(error)}${portHint(address) || (hintsByErrorCode[codeOf(error)] ?? '')}`,
					{ cause: error },
				);
			}
			const { status } = response;
			if (status === 200 || acceptedStatuses.includes(status)) return response;
			const statusAndBody = `${status} ${response.text().trim().slice(0, 200)}`;
			const permission = status === 403 ? aclPermissionFor(method, path) : undefined;
			throw new ConsulError(
				`consul: ${where}: ${statusAndBody}${permission ? `. This request needs an ACL token with ${permission}` : portHint(address)}`,
			);
		},
	};
}

/** Returns the JSON body of a response, or throws a ConsulError that names `where`. */
export function jsonOf(response: HttpResponse, where: string): unknown {
	try {
		return response.json();
	} catch (error) {
		throw new ConsulError(`consul: ${where}: ${messageOf(error)}`);
	}
}

/** GETs a path and returns its JSON body, for callers that need no headers. */
export const readJson = async (
	consul: Consul,
	path: string,
	timeoutOption: Pick<ConsulCall, 'timeoutMs'> = {},
): Promise<unknown> => jsonOf(await consul.call({ method: 'GET', path, ...timeoutOption }), path);

export interface WaitOptions {
	readonly waitMs: number;
	/** Ends the wait early. */
	readonly signal?: AbortSignal | undefined;
}

/**
 * Repeats blocking queries of `path` until `isAwaited` accepts a response. Returns false on a
 * timeout or an abort.
 */
export async function waitForResponse(
	{ call }: Consul,
	path: string,
	index: number,
	{ waitMs, signal }: WaitOptions,
	isAwaited: (response: HttpResponse) => boolean = () => true,
): Promise<boolean> {
	// The timeout is enforced here, because Consul adds up to a sixteenth to the `wait` parameter.
	const timeout = AbortSignal.timeout(Math.max(1, Math.round(waitMs)));
	const stopSignal = signal ? AbortSignal.any([timeout, signal]) : timeout;
	const baseCall: Omit<ConsulCall, 'path'> = {
		method: 'GET',
		acceptedStatuses: [404],
		signal: stopSignal,
	};
	try {
		for (let lastIndex = index; ;) {
			// Without an index the query does not block, so a slow response means that the agent hangs.
			const limitMs = lastIndex > 0 ? waitMs + timeoutMs : timeoutMs;
			const query = `${path}&index=${lastIndex}&wait=60s`;
			const response = await call({ ...baseCall, path: query, timeoutMs: limitMs });
			if (isAwaited(response)) return true;
			// Unrelated writes to the same table also end the query, and may happen constantly.
			if (lastIndex > 0) await sleep(blockingQueryPauseMs, undefined, { signal: stopSignal });
			lastIndex = consulIndexOf(response);
		}
	} catch (error) {
		if (stopSignal.aborted) return false;
		throw error;
	}
}

/**
 * Returns the `X-Consul-Index` of a response. An invalid value becomes 0, which restarts a blocking
 * query.
 */
export function consulIndexOf({ headers }: HttpResponse): number {
	const index = Number(headers['x-consul-index']);
	return Number.isSafeInteger(index) && index > 0 ? index : 0;
}

export async function readNodeName(consul: Consul): Promise<string> {
	const path = '/v1/agent/self';
	return parseAgentSelf(await readJson(consul, path), path).Config.NodeName;
}

/**
 * Returns the last output of one of this agent's checks. It is empty before the check's first run,
 * and undefined if the agent has no such check.
 */
export async function readCheckOutput(
	consul: Consul,
	checkId: string,
): Promise<string | undefined> {
	const path = '/v1/agent/checks';
	const checks = parseAgentChecks(await readJson(consul, path), path);
	return checks[checkId]?.Output;
}
