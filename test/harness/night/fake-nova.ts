/** The Nova of a staged night: which hosts get VMs, where each VM runs, and its API as far as hostmonitor asks it. */

import { randomUUID } from 'node:crypto';

/** One VM. */
export interface Server {
	readonly id: string;
	readonly name: string;
	/** Each host that has a copy of it, Nova's own word last. If two of them run, they destroy its disk. */
	hosts: readonly string[];
	status: 'ACTIVE' | 'ERROR';
}

/** A host's nova-compute. */
interface Service {
	readonly id: string;
	readonly host: string;
	/** Why it gets no VMs; null if it gets some. */
	disabled: string | null;
	forcedDown: boolean;
}

/** A VM that was moved from a dead host, or should have been. */
interface Move {
	readonly id: number;
	readonly server: Server;
	readonly from: string;
	readonly to: string | null;
	status: 'done' | 'completed' | 'error';
}

/** What Nova knows, and what it is told. */
export interface Nova {
	readonly servers: readonly Server[];
	readonly services: readonly Service[];
	service(host: string): Service;
	/** Starts a VM on another host, and does not ask whether the first copy still runs. Returns why it cannot, or null. */
	evacuate(server: Server): string | null;
	/** A host's nova-compute has started: it removes what was moved away. */
	welcome(host: string): void;
	/** Answers a call of its API; undefined if there is no such path. */
	answer(method: string, url: URL, body: unknown): object | undefined;
}

const noHost = 'No valid host was found.';

/** Begins with one VM on each host. `isAlive` says whether a host has power. */
export function createNova(hosts: readonly string[], isAlive: (host: string) => boolean): Nova {
	const servers = hosts.map((host, i): Server => {
		return { id: randomUUID(), name: `vm-${i + 1}`, hosts: [host], status: 'ACTIVE' };
	});
	const services = hosts.map((host): Service => {
		return { id: randomUUID(), host, disabled: null, forcedDown: false };
	});
	const moves: Move[] = [];
	const service = (host: string) => {
		const found = services.find((one) => one.host === host);
		if (!found) throw new Error(`Compute host ${host} could not be found. (HTTP 404)`);
		return found;
	};

	const serviceFields = ({ id, host, disabled, forcedDown }: Service) => ({
		id,
		host,
		binary: 'nova-compute',
		status: disabled === null ? 'enabled' : 'disabled',
		disabled_reason: disabled,
		state: isAlive(host) && !forcedDown ? 'up' : 'down',
		forced_down: forcedDown,
		updated_at: new Date(isAlive(host) ? Date.now() : 0).toISOString().replace('Z', ''),
	});
	const serverFields = ({ id, name, status }: Server) => {
		return { id, name, status, ...(status === 'ERROR' && { fault: { message: noHost } }) };
	};

	return {
		servers,
		services,
		service,
		evacuate: (server) => {
			const from = server.hosts.at(-1) ?? '';
			const to =
				services.find(({ host, disabled }) => {
					return isAlive(host) && disabled === null && !server.hosts.includes(host);
				})?.host ?? null;
			const status = to ? 'done' : 'error';
			moves.push({ id: moves.length + 1, server, from, to, status });
			server.status = to ? 'ACTIVE' : 'ERROR';
			if (to) server.hosts = [...server.hosts, to];
			return to ? null : `${server.name}: ${noHost} (HTTP 400)`;
		},
		welcome: (host) => {
			for (const move of moves.filter(({ from, status }) => from === host && status === 'done')) {
				move.status = 'completed';
				move.server.hosts = move.server.hosts.filter((one) => one !== host);
			}
		},
		answer: (method, { pathname, searchParams }, body) => {
			const [, path = '', id] = /^\/v2\.1\/([\w-]+)(?:\/([\w-]+))?$/.exec(pathname) ?? [];
			const wanted = searchParams.get('host') ?? searchParams.get('source_compute');
			const isWanted = (host: string | undefined) => wanted === null || wanted === host;
			const found = services.find((one) => one.id === id);
			if (method === 'PUT' && found) {
				const change = body as { readonly status?: string; readonly forced_down?: boolean };
				if (change.status === 'enabled') found.disabled = null;
				found.forcedDown = change.forced_down ?? found.forcedDown;
				return { service: serviceFields(found) };
			}
			if (path === 'os-services') {
				return { services: services.filter(({ host }) => isWanted(host)).map(serviceFields) };
			}
			if (path === 'servers') {
				const own = servers.filter((server) => isWanted(server.hosts.at(-1)));
				return { servers: own.map(serverFields) };
			}
			if (path !== 'os-migrations') return undefined;
			const own = moves.filter(({ from }) => isWanted(from));
			const migrations = own.map(({ id, server, to, status }) => {
				return { id, instance_uuid: server.id, status, dest_compute: to };
			});
			return { migrations };
		},
	};
}
