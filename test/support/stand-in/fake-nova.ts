/**
 * The fake Nova of the on-call exercises. It tracks which hosts are enabled and where each VM runs,
 * and has the part of Nova's API that hostmonitor uses.
 */

import { randomUUID } from 'node:crypto';

/** One VM. */
export interface Server {
	readonly id: string;
	readonly name: string;
	/**
	 * Every host that has a copy of the VM. Nova shows the last one. Two running copies destroy its
	 * disk.
	 */
	hostsWithCopy: readonly string[];
	status: 'ACTIVE' | 'ERROR';
}

/** A host's nova-compute. */
interface Service {
	readonly id: string;
	readonly host: string;
	/** The reason why the service is disabled, or null if it is enabled. */
	disabledReason: string | null;
	forcedDown: boolean;
}

/** An evacuation of one VM, successful or not. */
interface Evacuation {
	readonly id: number;
	readonly server: Server;
	readonly from: string;
	readonly to: string | null;
	status: 'done' | 'completed' | 'error';
}

/** The state of the fake Nova, and the operations on it. */
export interface Nova {
	readonly servers: readonly Server[];
	readonly services: readonly Service[];
	service(host: string): Service;
	/**
	 * Starts a VM on another host, without checking whether the first copy still runs. Returns an
	 * error message, or null on success.
	 */
	evacuate(server: Server): string | null;
	/** Removes a host's copies of evacuated VMs, as its nova-compute does when it starts. */
	removeEvacuatedVms(host: string): void;
	/** Returns the response body for an API request, or undefined if there is no such path. */
	handleRequest(method: string, url: URL, body: unknown): object | undefined;
}

const noValidHost = 'No valid host was found.';

/** Starts with one VM on each host. */
export function createNova(hosts: readonly string[], hasPower: (host: string) => boolean): Nova {
	const servers = hosts.map((host, i): Server => {
		return { id: randomUUID(), name: `vm-${i + 1}`, hostsWithCopy: [host], status: 'ACTIVE' };
	});
	const services = hosts.map((host): Service => {
		return { id: randomUUID(), host, disabledReason: null, forcedDown: false };
	});
	const evacuations: Evacuation[] = [];
	const service = (host: string) => {
		const found = services.find((candidate) => candidate.host === host);
		if (!found) throw new Error(`Compute host ${host} could not be found. (HTTP 404)`);
		return found;
	};

	const serviceFields = ({ id, host, disabledReason, forcedDown }: Service) => ({
		id,
		host,
		binary: 'nova-compute',
		status: disabledReason === null ? 'enabled' : 'disabled',
		disabled_reason: disabledReason,
		state: hasPower(host) && !forcedDown ? 'up' : 'down',
		forced_down: forcedDown,
		updated_at: new Date(hasPower(host) ? Date.now() : 0).toISOString().replace('Z', ''),
	});
	const serverFields = ({ id, name, status }: Server) => {
		const fault = status === 'ERROR' && { fault: { message: noValidHost } };
		// Nova has no image for a VM that boots from a volume.
		return { id, name, status, image: '', ...fault };
	};

	return {
		servers,
		services,
		service,
		evacuate: (server) => {
			const from = server.hostsWithCopy.at(-1) ?? '';
			const to =
				services.find(({ host, disabledReason }) => {
					return hasPower(host) && disabledReason === null && !server.hostsWithCopy.includes(host);
				})?.host ?? null;
			const status = to ? 'done' : 'error';
			evacuations.push({ id: evacuations.length + 1, server, from, to, status });
			server.status = to ? 'ACTIVE' : 'ERROR';
			if (to) server.hostsWithCopy = [...server.hostsWithCopy, to];
			return to ? null : `${server.name}: ${noValidHost} (HTTP 400)`;
		},
		removeEvacuatedVms: (host) => {
			for (const evacuation of evacuations.filter(
				({ from, status }) => from === host && status === 'done',
			)) {
				evacuation.status = 'completed';
				evacuation.server.hostsWithCopy = evacuation.server.hostsWithCopy.filter(
					(candidate) => candidate !== host,
				);
			}
		},
		handleRequest: (method, { pathname, searchParams }, body) => {
			const [, path = '', id] = /^\/v2\.1\/([\w-]+)(?:\/([\w-]+))?$/.exec(pathname) ?? [];
			const hostFilter = searchParams.get('host') ?? searchParams.get('source_compute');
			const matchesFilter = (host: string | undefined) =>
				hostFilter === null || hostFilter === host;
			const found = services.find((candidate) => candidate.id === id);
			if (method === 'PUT' && found) {
				const change = body as { readonly status?: string; readonly forced_down?: boolean };
				if (change.status === 'enabled') found.disabledReason = null;
				found.forcedDown = change.forced_down ?? found.forcedDown;
				return { service: serviceFields(found) };
			}
			if (path === 'os-services') {
				return { services: services.filter(({ host }) => matchesFilter(host)).map(serviceFields) };
			}
			if (path === 'servers') {
				const matching = servers.filter((server) => matchesFilter(server.hostsWithCopy.at(-1)));
				return { servers: matching.map(serverFields) };
			}
			if (path !== 'os-migrations') return undefined;
			const matching = evacuations.filter(({ from }) => matchesFilter(from));
			const migrations = matching.map(({ id, server, to, status }) => {
				return { id, instance_uuid: server.id, status, dest_compute: to };
			});
			return { migrations };
		},
	};
}
