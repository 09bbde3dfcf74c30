/**
 * The frame of the contract tests. They check the behaviour of Masakari that our client relies on,
 * and run against both the embedded Masakari and the real one.
 */

import assert from 'node:assert/strict';
import { after, before, describe } from 'node:test';
import { jsonOf, type Reply, type SendOptions, send } from '../servers/raw-request.ts';

/** A Masakari under test. Nothing but the contract tests uses it while it runs. */
export interface ContractServer {
	/** Ends in `/v1`. */
	readonly url: string;
	readonly release: 14 | 22;
	/** Whether its responses have a `Date` header. Behind uWSGI they have none. */
	readonly hasDateHeader: boolean;
	/** Headers for every request, such as the token. */
	readonly headers: Readonly<Record<string, string>>;
	/**
	 * At least 30 hosts in an enabled segment that have no notification and are not on maintenance.
	 */
	readonly ordinaryHosts: readonly string[];
	/** A host on maintenance. */
	readonly maintenanceHost: string;
	/** A host in a disabled segment, without a notification. */
	readonly disabledSegmentHost: string;
	/** A host whose recovery fails, also when it is retried. */
	readonly unrecoverableHost: string;
	/** Resolves once the notification has a final status. */
	untilFinal(uuid: string): Promise<void>;
	readonly tokens: ContractTokens;
	/** Simulates an outage of a service that Masakari's API depends on. */
	readonly outages: Readonly<Record<'engine' | 'broker' | 'database' | 'keystone', BeginOutage>>;
	close(): Promise<void>;
}

/** Makes a service unavailable. Returns a function that restores it. */
export type BeginOutage = () => Promise<() => Promise<void>>;

/** Tokens other than hostmonitor's. Each call issues a token that no request has used yet. */
export interface ContractTokens {
	/** A token with the same permissions as the one in `headers`. */
	fresh(): Promise<string>;
	/** A token of a user who has none of the roles that the policy requires. */
	withoutRoles(): Promise<string>;
	/** A token of an application credential whose access rules allow only the list of segments. */
	withAccessRules(): Promise<string>;
}

/** The helpers that the contract tests use to call the server. */
export interface Contract {
	server(): ContractServer;
	/** Returns one of the ordinary hosts that no test has used yet. */
	takeUnusedHost(): string;
	/** Sends a request to a path below `url`, with the client's headers. */
	request(path: string, options?: SendOptions): Promise<Reply>;
	postNotification(notification: unknown): Promise<Reply>;
	/** Builds a valid notification whose `generated_time` is `offsetSeconds` from `now`. */
	notificationFor(
		hostname: string,
		payload?: Payload,
		offsetSeconds?: number,
		now?: number,
	): NotificationBody;
	/** Posts a notification, asserts that it is accepted, and returns its uuid. */
	postAccepted(notification: NotificationBody): Promise<string>;
	readStatus(uuid: string): Promise<unknown>;
	/** Reads the fields of the host with this name. */
	readHost(name: string): Promise<Readonly<Record<string, unknown>>>;
}

/** The payload of a COMPUTE_HOST notification. */
export type Payload = Readonly<Record<string, unknown>>;

/** A notification as the client sends it. */
interface NotificationBody {
	readonly type: string;
	readonly hostname: string;
	readonly generated_time: string;
	readonly payload: Payload;
}

/** The payload that makes Masakari recover a host. */
export const stoppedPayload: Payload = {
	event: 'STOPPED',
	cluster_status: 'OFFLINE',
	host_status: 'NORMAL',
};

/** The payload which reports that a host is back. */
export const startedPayload: Payload = {
	...stoppedPayload,
	event: 'STARTED',
	cluster_status: 'ONLINE',
};

/** A payload that Masakari accepts and then ignores, so the host is not changed. */
export const ignoredPayload: Payload = { ...stoppedPayload, host_status: 'UNKNOWN' };

function openContract(server: () => ContractServer): Contract {
	let usedHostCount = 0;
	const contract: Contract = {
		server,
		takeUnusedHost: () =>
			server().ordinaryHosts[usedHostCount++] ?? assert.fail('no unused host is left'),
		request: (path, options = {}) => {
			const headers = { accept: 'application/json', ...server().headers, ...options.headers };
			return send(`${server().url}${path}`, { ...options, headers });
		},
		postNotification: (notification) =>
			contract.request('/notifications', { method: 'POST', body: { notification } }),
		notificationFor: (hostname, payload = ignoredPayload, offsetSeconds = 0, now = Date.now()) => {
			const time = new Date(now + offsetSeconds * 1000).toISOString();
			const generated_time = `${time.slice(0, 19)}Z`;
			return { type: 'COMPUTE_HOST', hostname, generated_time, payload };
		},
		postAccepted: async (notification) => {
			const reply = await contract.postNotification(notification);
			assert.equal(reply.status, 202, reply.text);
			return String(jsonOf(reply, 'notification', 'notification_uuid'));
		},
		readStatus: async (uuid) =>
			jsonOf(await contract.request(`/notifications/${uuid}`), 'notification', 'status'),
		readHost: async (name) => {
			const { segments } = JSON.parse((await contract.request('/segments')).text);
			for (const { uuid } of segments) {
				const { hosts } = JSON.parse((await contract.request(`/segments/${uuid}/hosts`)).text);
				for (const host of hosts) if (host.name === name) return host;
			}
			return assert.fail(`no host ${name}`);
		},
	};
	return contract;
}

/** Registers these groups of contract tests for the server that `start` returns. */
export function describeContract(
	name: string,
	start: () => Promise<ContractServer>,
	...testGroups: readonly ((contract: Contract) => void)[]
): void {
	describe(name, () => {
		let running: ContractServer | undefined;
		before(async () => {
			running = await start();
		});
		after(() => running?.close());
		const contract = openContract(() => running ?? assert.fail('the server has not started'));
		for (const registerTests of testGroups) registerTests(contract);
	});
}
