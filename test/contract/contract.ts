/** What the client relies on, asked of every Masakari that it may meet: the embedded one and the real one alike. */

import assert from 'node:assert/strict';
import { after, before, describe } from 'node:test';
import { jsonOf, type Reply, type Sending, send } from '../fixtures/servers/raw-request.ts';

/** A Masakari to hold to the contract; only the tests use it while it runs. */
export interface ContractServer {
	/** Ends in `/v1`. */
	readonly url: string;
	readonly release: 14 | 22;
	/** Whether its answers have a `Date`; behind uWSGI they have none. */
	readonly hasDate: boolean;
	/** Sent with every request, as a token is. */
	readonly headers: Readonly<Record<string, string>>;
	/** At least 30 hosts in an enabled segment that have no notification and are not on maintenance. */
	readonly plain: readonly string[];
	/** A host on maintenance. */
	readonly maintenance: string;
	/** A host in a disabled segment, without a notification. */
	readonly disabled: string;
	/** A host whose recovery fails, and fails again. */
	readonly stubborn: string;
	/** Resolves once the notification has come to its end. */
	settled(uuid: string): Promise<void>;
	readonly tokens: ContractTokens;
	/** Each keeps something away until called back. */
	readonly away: Readonly<Record<'engine' | 'broker' | 'database' | 'keystone', Away>>;
	close(): Promise<void>;
}

/** Takes something away, and gives what brings it back. */
export type Away = () => Promise<() => Promise<void>>;

/** Tokens beside that of the monitor; each call issues one that no request has shown yet. */
export interface ContractTokens {
	/** As good as the one in `headers`. */
	fresh(): Promise<string>;
	/** Of a user without any role that the policy asks for. */
	powerless(): Promise<string>;
	/** Of an application credential whose access rules name the list of segments alone. */
	ruled(): Promise<string>;
}

/** What the contract's tests work with. */
export interface Contract {
	server(): ContractServer;
	/** A plain host that no test has had. */
	plain(): string;
	/** A request below `url`, as the client sends it. */
	ask(path: string, sending?: Sending): Promise<Reply>;
	post(notification: unknown): Promise<Reply>;
	/** A well-formed notification, generated so many seconds from now. */
	of(hostname: string, payload?: Payload, seconds?: number): Sent;
	/** Posts one that must be accepted, and gives its uuid. */
	accept(notification: Sent): Promise<string>;
	statusOf(uuid: string): Promise<unknown>;
	/** Fields of a host, by its name. */
	host(name: string): Promise<Readonly<Record<string, unknown>>>;
}

/** The payload of a COMPUTE_HOST notification. */
export type Payload = Readonly<Record<string, unknown>>;

/** A notification as it is sent. */
interface Sent {
	readonly type: string;
	readonly hostname: string;
	readonly generated_time: string;
	readonly payload: Payload;
}

/** What makes Masakari recover a host. */
export const stopped: Payload = {
	event: 'STOPPED',
	cluster_status: 'OFFLINE',
	host_status: 'NORMAL',
};

/** The host is back. */
export const started: Payload = { ...stopped, event: 'STARTED', cluster_status: 'ONLINE' };

/** Accepted, and then ignored: the host stays as it is. */
export const harmless: Payload = { ...stopped, host_status: 'UNKNOWN' };

function openContract(server: () => ContractServer): Contract {
	let used = 0;
	const contract: Contract = {
		server,
		plain: () => server().plain[used++] ?? assert.fail('no plain host is left'),
		ask: (path, sending = {}) => {
			const headers = { accept: 'application/json', ...server().headers, ...sending.headers };
			return send(`${server().url}${path}`, { ...sending, headers });
		},
		post: (notification) =>
			contract.ask('/notifications', { method: 'POST', body: { notification } }),
		of: (hostname, payload = harmless, seconds = 0) => {
			const time = new Date(Date.now() + seconds * 1000).toISOString();
			const generated_time = `${time.slice(0, 19)}Z`;
			return { type: 'COMPUTE_HOST', hostname, generated_time, payload };
		},
		accept: async (notification) => {
			const reply = await contract.post(notification);
			assert.equal(reply.status, 202, reply.text);
			return String(jsonOf(reply, 'notification', 'notification_uuid'));
		},
		statusOf: async (uuid) =>
			jsonOf(await contract.ask(`/notifications/${uuid}`), 'notification', 'status'),
		host: async (name) => {
			const { segments } = JSON.parse((await contract.ask('/segments')).text);
			for (const { uuid } of segments) {
				const { hosts } = JSON.parse((await contract.ask(`/segments/${uuid}/hosts`)).text);
				for (const host of hosts) if (host.name === name) return host;
			}
			return assert.fail(`no host ${name}`);
		},
	};
	return contract;
}

/** Holds the server that `start` gives to these parts of the contract. */
export function describeContract(
	name: string,
	start: () => Promise<ContractServer>,
	...parts: readonly ((contract: Contract) => void)[]
): void {
	describe(name, () => {
		let running: ContractServer | undefined;
		before(async () => {
			running = await start();
		});
		after(() => running?.close());
		const contract = openContract(() => running ?? assert.fail('the server has not started'));
		for (const part of parts) part(contract);
	});
}
