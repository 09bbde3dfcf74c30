/**
 * The data of the stand-in's Nova: hosts, VMs and what was done to them. A test may change it at
 * any time. Unlike in the real Nova, an operation takes no time.
 */

import { randomUUID } from 'node:crypto';

/** A host's nova-compute, with its hypervisor. */
export interface Service {
	readonly id: string;
	readonly host: string;
	/** It is also the host's resource provider in Placement. */
	readonly hypervisorId: string;
	readonly vcpus: number;
	memoryMb: number;
	/** Null if the service is enabled, and empty if it was disabled without a reason. */
	disabledReason: string | null;
	forcedDown: boolean;
}

const taskOfAction = {
	start: 'powering-on',
	stop: 'powering-off',
	reboot: 'rebooting_hard',
} as const;
export type PowerAction = keyof typeof taskOfAction;

/** An entry of a VM's instance action log. */
export interface Action {
	readonly name:
		| 'create'
		| PowerAction
		| 'evacuate'
		| 'live-migration'
		| 'lock'
		| 'unlock'
		| 'resetState';
	readonly requestId: string;
	/** Null if nova-compute has done it by itself. */
	readonly user: string | null;
	readonly at: number;
	/** Null if no nova-compute has taken it up. */
	readonly result: 'Success' | 'Error' | null;
}

/** One VM. */
export interface Server {
	readonly id: string;
	readonly name: string;
	/** Nova shows the last of these hosts. Two running copies destroy the VM's disk. */
	hostsWithCopy: readonly string[];
	status: 'ACTIVE' | 'SHUTOFF' | 'ERROR' | 'SOFT_DELETED' | 'DELETED';
	task: (typeof taskOfAction)[PowerAction] | null;
	/** It was stopped when its status was reset, which starts nothing. */
	isResetWhileOff: boolean;
	isLocked: boolean;
	updatedAt: number;
	/** Null if it boots from a volume. */
	readonly imageId: string | null;
	readonly flavor: {
		readonly vcpus: number;
		readonly ram: number;
		readonly [key: string]: unknown;
	};
	readonly metadata: object;
	readonly description: string | null;
	/** Oldest first. */
	readonly actions: Action[];
}

/** An evacuation of one VM, successful or not. */
export interface Evacuation {
	readonly id: number;
	readonly server: Server;
	readonly from: string;
	readonly to: string | null;
	readonly createdAt: number;
	status: 'done' | 'completed' | 'error';
	/** Absent for an evacuation. A live migration has a record of the same form. */
	readonly type?: 'live-migration';
}

export interface NovaOptions {
	/** Whether a host's nova-compute runs and reaches Nova. Default: always. */
	readonly sendsHeartbeats?: (host: string) => boolean;
	/** Shows no service's `updated_at`, so that hostmonitor waits for no missed heartbeats. */
	readonly withoutHeartbeatTimes?: boolean;
}

export const noValidHost = 'No valid host was found.';

export const hostOf = ({ hostsWithCopy }: Server): string => hostsWithCopy.at(-1) ?? '';

const uuidOf = (number: number) => `00000000-0000-4000-8000-${String(number).padStart(12, '0')}`;
const newRequestId = () => `req-${randomUUID()}`;

/** Returns the VM `vm-NUMBER`, which was booted from an image years ago. */
export function newServer(
	number: number,
	host: string,
	ram = 1024,
	changes: Partial<Server> = {},
): Server {
	const at = Date.UTC(2020, 0);
	return {
		id: uuidOf(number),
		name: `vm-${number}`,
		hostsWithCopy: [host],
		status: 'ACTIVE',
		task: null,
		isResetWhileOff: false,
		isLocked: false,
		updatedAt: at,
		imageId: uuidOf(0),
		flavor: { vcpus: 1, ram, disk: 10, ephemeral: 0, swap: 0, extra_specs: {} },
		metadata: {},
		description: null,
		actions: [{ name: 'create', requestId: newRequestId(), user: 'owner', at, result: 'Success' }],
		...changes,
	};
}

export class Nova {
	readonly services: Service[] = [];
	/** Oldest first. */
	servers: Server[] = [];
	readonly evacuations: Evacuation[] = [];
	readonly liveMigrations: Evacuation[] = [];
	/** Server groups and aggregates, as the API lists them. They do not affect an evacuation. */
	groups: readonly object[] = [];
	aggregates: readonly object[] = [];
	/** Nova's `max_limit`. */
	pageSize = 1000;
	/** How many VMs and hypervisors were listed. These lists are what is slow in a real Nova. */
	rowsSent = 0;
	readonly #options: NovaOptions;
	readonly #now: () => number;

	constructor(options: NovaOptions, now: () => number) {
		this.#options = options;
		this.#now = now;
	}

	addHost(host: string, memoryMb = 65_536): void {
		const hypervisor = { hypervisorId: randomUUID(), vcpus: 64, memoryMb };
		this.services.push({
			id: randomUUID(),
			host,
			...hypervisor,
			disabledReason: null,
			forcedDown: false,
		});
	}

	service(host: string): Service {
		const found = this.services.find((service) => service.host === host);
		if (!found) throw new Error(`Compute host ${host} could not be found. (HTTP 404)`);
		return found;
	}

	isUp({ host, forcedDown }: Service): boolean {
		return this.#sendsHeartbeats(host) && !forcedDown;
	}

	lastHeartbeatAt({ host }: Service): number | null {
		if (this.#options.withoutHeartbeatTimes) return null;
		return this.#sendsHeartbeats(host) ? this.#now() : 0;
	}

	/** Starts, stops or reboots a VM. Without its nova-compute it only gets a task. */
	setPower(server: Server, name: PowerAction, user: string): Action {
		if (!this.#sendsHeartbeats(hostOf(server))) {
			server.task = taskOfAction[name];
			return this.#record(server, { name, user, result: null });
		}
		server.isResetWhileOff = false;
		server.status = name === 'stop' ? 'SHUTOFF' : 'ACTIVE';
		return this.#record(server, { name, user, result: 'Success' });
	}

	setLock(server: Server, name: 'lock' | 'unlock', user: string): Action {
		server.isLocked = name === 'lock';
		return this.#record(server, { name, user, result: null });
	}

	resetState(server: Server, status: 'ACTIVE' | 'ERROR', user: string): Action {
		server.isResetWhileOff ||= server.status === 'SHUTOFF';
		[server.status, server.task] = [status, null];
		return this.#record(server, { name: 'resetState', user, result: null });
	}

	/** Rebuilds a VM on another host, without checking whether the first copy still runs. */
	evacuate(server: Server, user: string): Action {
		const canTakeIt = (service: Service) =>
			this.isUp(service) &&
			service.disabledReason === null &&
			!server.hostsWithCopy.includes(service.host);
		const [from, to] = [hostOf(server), this.services.find(canTakeIt)?.host ?? null];
		const id = this.evacuations.length + this.liveMigrations.length + 1;
		this.evacuations.push({
			id,
			server,
			from,
			to,
			createdAt: this.#now(),
			status: to ? 'done' : 'error',
		});
		server.task = null;
		if (to === null) {
			server.status = 'ERROR';
		} else {
			server.hostsWithCopy = [...server.hostsWithCopy, to];
			server.isResetWhileOff = false;
			if (server.status !== 'SHUTOFF') server.status = 'ACTIVE';
		}
		return this.#record(server, { name: 'evacuate', user, result: to ? 'Success' : 'Error' });
	}

	/** Moves a VM's guest to the named host, or to any. Without a destination the VM stays as it is. */
	migrateLive(server: Server, named: string | null, user: string): Action {
		const from = hostOf(server);
		const canTakeIt = (service: Service) =>
			this.isUp(service) && service.disabledReason === null && service.host !== from;
		const candidates = this.services.filter(({ host }) => host === (named ?? host));
		const to = candidates.find(canTakeIt)?.host ?? null;
		const id = this.evacuations.length + this.liveMigrations.length + 1;
		const [type, status] = ['live-migration', to ? 'completed' : 'error'] as const;
		this.liveMigrations.push({ id, server, from, to, createdAt: this.#now(), status, type });
		if (to) server.hostsWithCopy = [...server.hostsWithCopy.slice(0, -1), to];
		return this.#record(server, { name: type, user, result: to ? 'Success' : 'Error' });
	}

	/** Returns the evacuations whose old copy is still on this host. */
	uncompletedEvacuations(host: string): Evacuation[] {
		return this.evacuations.filter(({ from, status }) => from === host && status === 'done');
	}

	/** Removes a host's copies of evacuated VMs, as its nova-compute does when it starts. */
	removeEvacuatedVms(host: string): void {
		for (const evacuation of this.uncompletedEvacuations(host)) {
			const { server } = evacuation;
			server.hostsWithCopy = server.hostsWithCopy.filter((other) => other !== host);
			evacuation.status = 'completed';
		}
	}

	/**
	 * Does what nova-compute does after its host has booted, and no guest runs: it removes the copies
	 * of evacuated VMs, finishes pending tasks, and stops the other `ACTIVE` VMs without a user.
	 */
	bootHost(host: string): void {
		this.removeEvacuatedVms(host);
		for (const server of this.servers.filter((candidate) => hostOf(candidate) === host)) {
			if (server.task !== null) {
				server.status = server.task === 'powering-off' ? 'SHUTOFF' : 'ACTIVE';
				server.task = null;
				server.updatedAt = this.#now();
			} else if (server.status === 'ACTIVE') {
				server.status = 'SHUTOFF';
				this.#record(server, { name: 'stop', user: null, result: 'Success' });
			}
		}
	}

	#sendsHeartbeats(host: string): boolean {
		return this.#options.sendsHeartbeats?.(host) ?? true;
	}

	#record(server: Server, entry: Omit<Action, 'requestId' | 'at'>): Action {
		const action = { ...entry, requestId: newRequestId(), at: this.#now() };
		server.actions.push(action);
		server.updatedAt = action.at;
		return action;
	}
}
