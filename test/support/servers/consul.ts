/** A stub of the Consul client that answers from a function, without any network. */

import { ConsulError } from '#core/base/errors.ts';
import type { Consul, ConsulCall } from '#core/io/consul/consul-client.ts';

/**
 * The answer to one call; by default status 200 without headers. As in the real client, a status
 * that the call does not accept throws.
 */
export interface StubResponse {
	readonly status?: number;
	readonly json?: unknown;
	readonly headers?: Readonly<Record<string, string>>;
}

/**
 * Returns a client that answers each call with `respond`, and the list of calls that it received.
 */
export function stubConsul(respond: (call: ConsulCall) => StubResponse): {
	readonly consul: Consul;
	readonly calls: readonly ConsulCall[];
} {
	const calls: ConsulCall[] = [];
	const call = async (request: ConsulCall) => {
		calls.push(request);
		const { status = 200, json, headers = {} } = respond(request);
		const isAccepted = status === 200 || request.acceptedStatuses?.includes(status);
		if (!isAccepted) throw new ConsulError(`${request.path}: ${status}`);
		const text = () => JSON.stringify(json);
		return { status, statusText: '', headers, text, json: () => json };
	};
	return { consul: { call }, calls };
}
