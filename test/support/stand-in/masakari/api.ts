/**
 * The embedded Masakari: an imitation of Masakari's API that runs in this process, for the demo and
 * for tests. It needs no OpenStack.
 */

import { once } from 'node:events';
import { type EngineOptions, type RecoveryOutcome, startEngine } from './engine.ts';
import { type Call, type Fault, type FaultSpec, waitFor } from './faults.ts';
import { type Authenticate, createApiServer } from './server.ts';
import {
	createState,
	type Events,
	type Flavour,
	findByName,
	type Host,
	type NotificationRow,
	type NotificationStatus,
	type SegmentSpec,
	setMaintenance,
	setNotificationStatus,
} from './state.ts';

/** The options of an embedded Masakari. */
export interface MasakariOptions extends Flavour {
	/** Default: 127.0.0.1. */
	readonly address?: string;
	/** Default: any free port. */
	readonly port?: number;
	/** Segments and host names. The hosts that are given by name share a segment called `compute`. */
	readonly hosts: readonly (string | SegmentSpec)[];
	/** Masakari's wall clock, in ms. */
	readonly now?: () => number;
	readonly engine?: EngineOptions;
	/** Default: every request is allowed. */
	readonly authenticate?: Authenticate;
}

/** A running embedded Masakari. */
export interface MasakariApi {
	/** Ends in `/v1`. */
	readonly url: string;
	/** Every request since the start, in order of arrival. */
	readonly calls: readonly Call[];
	/** Every notification that was accepted, oldest first. */
	readonly notifications: readonly NotificationRow[];
	/** Adds an event listener. Returns a function that removes it. */
	on<Name extends keyof Events>(name: Name, listener: (value: Events[Name][0]) => void): () => void;
	/**
	 * Calls `find` now and after every event. Resolves with its first result that is not false, null
	 * or undefined.
	 */
	waitFor<Found>(find: () => Found | false | null | undefined, timeoutMs: number): Promise<Found>;
	injectFault(spec: FaultSpec): Fault;
	/** Puts a host on maintenance, as an operator would. */
	setMaintenance(host: string): void;
	/** Takes a host off maintenance. Unlike a PUT, this is not refused during a recovery. */
	clearMaintenance(host: string): void;
	readonly hosts: readonly Host[];
	removeHost(host: string): void;
	disableSegment(name: string): void;
	enableSegment(name: string): void;
	setEngineDown(away: boolean): void;
	setRecoveryOutcome(host: string, outcome: RecoveryOutcome): void;
	/** Sets the status of a notification. If it is `new`, the engine processes it again. */
	setNotificationStatus(uuid: string, status: NotificationStatus): void;
	/** Makes the `Date` header run this far ahead of the clock from now on. */
	skewDateHeader(ms: number): void;
	/** Refuses new connections and closes the open ones. The data and the engine are not affected. */
	stopListening(): Promise<void>;
	/** Listens again on the same port. */
	listenAgain(): Promise<void>;
	/** Stops the engine and the server, and ends hanging requests. */
	close(): Promise<void>;
}

/** Starts an embedded Masakari and resolves when it listens. */
export async function startMasakariApi(options: MasakariOptions): Promise<MasakariApi> {
	const { address = '127.0.0.1', now = Date.now } = options;
	const state = createState(segmentsOf(options.hosts), now);
	const engine = startEngine(state, options.engine);
	let skewMs = 0;
	const dateHeaderTime = () => now() + skewMs;
	const backend = { state, engine, flavour: options };
	const { server, faults, calls } = createApiServer(backend, dateHeaderTime, options.authenticate);

	async function listen(port: number): Promise<number> {
		server.listen(port, address);
		await once(server, 'listening');
		const bound = server.address();
		return typeof bound === 'object' ? (bound?.port ?? port) : port;
	}

	async function stopListening(): Promise<void> {
		if (!server.listening) return;
		const closed = once(server, 'close');
		server.close();
		server.closeAllConnections();
		await closed;
	}

	const port = await listen(options.port ?? 0);
	return {
		url: `http://${address.includes(':') ? `[${address}]` : address}:${port}/v1`,
		calls,
		notifications: state.notifications,
		on: (name, listener) => {
			const { events } = state;
			events.on(name, listener);
			return () => events.off(name, listener);
		},
		waitFor: (find, timeoutMs) => waitFor(state.events, find, timeoutMs),
		injectFault: faults.add,
		setMaintenance: (host) => setMaintenance(state, findByName(state.hosts, host), true),
		clearMaintenance: (host) => setMaintenance(state, findByName(state.hosts, host), false),
		hosts: state.hosts,
		removeHost: (host) => {
			state.hosts.splice(state.hosts.indexOf(findByName(state.hosts, host)), 1);
		},
		disableSegment: (name) => {
			findByName(state.segments, name).enabled = false;
		},
		enableSegment: (name) => {
			findByName(state.segments, name).enabled = true;
		},
		setEngineDown: engine.setDown,
		setRecoveryOutcome: engine.setOutcome,
		setNotificationStatus: (uuid, status) => {
			const row = state.notifications.find((candidate) => candidate.uuid === uuid);
			if (row === undefined) throw new Error(`no notification ${uuid}`);
			setNotificationStatus(state, row, status);
		},
		skewDateHeader: (ms) => {
			skewMs = ms;
		},
		stopListening,
		listenAgain: async () => {
			await listen(port);
		},
		close: async () => {
			engine.close();
			await stopListening();
		},
	};
}

function segmentsOf(hosts: readonly (string | SegmentSpec)[]): readonly SegmentSpec[] {
	const names = hosts.filter((item) => typeof item === 'string');
	const specs = hosts.filter((item) => typeof item !== 'string');
	return names.length === 0 ? specs : [{ name: 'compute', hosts: names }, ...specs];
}
