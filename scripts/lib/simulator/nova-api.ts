/** Simulates Nova's API, as one process of a controller reaches it. */

import { type Nova, stoppedVmsPerPage } from '#core/io/openstack/nova-client.ts';
import type { NovaResult } from '#core/io/openstack/nova-result.ts';
import { reasons } from '#core/messages/reasons.ts';
import {
	type ComputeService,
	migratingStatuses,
	stoppedStatuses,
	type Vm,
} from '#core/model/openstack.ts';
import { evacuate } from './evacuation.ts';
import { requestLiveMigration } from './live-migration.ts';
import type { Process } from './process.ts';
import { inService, type ServiceFlags, type VirtualNova } from './virtual-nova.ts';
import type { VirtualVm } from './virtual-vm.ts';
import { requestOnVm } from './vm-requests.ts';

/** The user of the monitor, and of the operator who runs its commands. */
const user = 'hostmonitor';

/** Returns a client that waits for each answer for `timeoutSeconds`. */
export function openNovaApi(
	nova: VirtualNova,
	process: Process,
	controller: string,
	timeoutSeconds: number,
): Nova {
	const { time, hosts, networks, journal } = nova.cloud;
	const describeService = (host: string): ComputeService => {
		const { id, flags, updatedAt } = nova.serviceOf(host);
		const updatedAtMs = time.epochMs + Math.floor(updatedAt) * 1000;
		return { id, host, isUp: nova.isUp(host), ...flags, updatedAt: updatedAtMs };
	};
	const isReached = () =>
		!nova.isAway &&
		!nova.lostByControllers.has(controller) &&
		networks.on(nova.network).isOnline(controller);
	const request = async <T>(answer: () => NovaResult<T>): Promise<NovaResult<T>> => {
		const { answerSeconds } = nova;
		const result = await process
			.effect(
				(): NovaResult<T> =>
					!isReached() ? refusal(503) : nova.refusesCredential ? refusal(401) : answer(),
			)
			.catch(() => ({ ok: false, error: 'no answer' }) as const);
		if (answerSeconds > 0) await process.sleep(Math.min(answerSeconds, timeoutSeconds));
		return answerSeconds > timeoutSeconds
			? { ok: false, error: 'no answer', isSlow: true }
			: result;
	};
	const isListed = (host: string) => nova.isListed(host);
	const refusal = (status: number) => ({ ok: false, error: `Nova: ${status}`, status }) as const;
	const read = <T>(query: () => T) => request(() => ({ ok: true, value: query() }));
	const update = (action: 'force-down' | 'enable', host: string, change: Partial<ServiceFlags>) =>
		request((): NovaResult<null> => {
			if (!isListed(host)) return refusal(500);
			if (action === 'enable' && nova.awaitsCleanUp(host))
				return { ok: false, error: `Unable to force up host ${host}`, status: 400 };
			journal.emit('action', action, host, time.seconds);
			nova.editService(host, change);
			return { ok: true, value: null };
		});
	const setStatus = (host: string, change: Partial<ServiceFlags>) =>
		request((): NovaResult<null> => {
			if (!isListed(host)) return refusal(500);
			nova.editService(host, change);
			return { ok: true, value: null };
		});
	const msOf = (seconds: number) => time.epochMs + seconds * 1000;
	const describeVm = (vm: VirtualVm): Vm => {
		const { id, name, project, status, task, power, host, flavor, memoryMb } = vm;
		return {
			...{ id, name, status, power, host, flavor, memoryMb },
			fault: status === 'ERROR' ? vm.fault : null,
			updatedAt: msOf(vm.updatedAt),
			arrivedAt: msOf(vm.arrivedAt),
			...(project && { project }),
			...(task && { task }),
			...(vm.isLocked && { isLocked: true }),
			...(vm.isHaEnabled && { trueMetadataKeys: ['HA_Enabled'] }),
			...(!vm.hasLocalDisk && !vm.hasDiskFile && { bootsFromVolume: true }),
		};
	};
	const find = (id: string) => nova.vms.find((vm) => vm.id === id && vm.status !== 'DELETED');
	/** Nova keeps the action log of a deleted VM. */
	const findWithDeleted = (id: string) => nova.vms.find((vm) => vm.id === id);
	const requestAbout = <T>(id: string, answer: (vm: VirtualVm) => NovaResult<T>, lookUp = find) =>
		request(() => {
			const vm = lookUp(id);
			if (vm && !isListed(vm.host)) return refusal(500);
			return !nova.allowsVmActions ? refusal(401) : vm ? answer(vm) : refusal(404);
		});
	return {
		readServices: () => read(() => hosts.filter(isListed).map((host) => describeService(host))),
		readService: (host) => read(() => (isListed(host) ? describeService(host) : null)),
		readVms: (host) =>
			read(() => {
				nova.onListing(controller);
				return isListed(host) && !nova.omitsVms ? nova.vmsOn(host).map(describeVm) : [];
			}),
		readMigratingVms: (host) =>
			read(() =>
				(isListed(host) && !nova.omitsVms ? nova.vmsOn(host) : [])
					.filter(({ status }) => migratingStatuses.includes(status))
					.map(describeVm),
			),
		readMigrations: (of) =>
			read(() =>
				[...nova.migrations, ...nova.evacuations.map((one) => ({ ...one, type: 'evacuation' }))]
					.filter(({ vm, from, to, status }) => {
						if ('status' in of) return status === of.status;
						return 'host' in of ? [from, to].includes(of.host) : vm.id === of.instance_uuid;
					})
					.filter(({ vm }) => vm.state !== 'deleted' && isListed(vm.host))
					.sort((a, b) => b.id - a.id)
					.map(({ id, vm, type, status, from, to, createdAt, updatedAt }) => ({
						...{ id, vm: vm.id, type, status, from, to: to || null },
						...{ createdAt: msOf(createdAt), updatedAt: msOf(updatedAt) },
					})),
			),
		readVmIds: (host) =>
			request((): NovaResult<string[]> => {
				if (nova.omitsVms || nova.hostsInDownCell.size > 0) return refusal(500);
				if (!isListed(host)) return refusal(404);
				return { ok: true, value: nova.vmsOn(host).map(({ id }) => id) };
			}),
		readVmCounts: () =>
			read(() => new Map(hosts.filter(isListed).map((host) => [host, nova.vmsOn(host).length]))),
		readEvacuatedHosts: (wanted = 'done') =>
			read(() => {
				const done = nova.evacuations.filter(
					({ from, status }) => status === wanted && !nova.hostsInDownCell.has(from),
				);
				done.sort((a, b) => a.updatedAt - b.updatedAt);
				return new Map(done.map(({ from, updatedAt }) => [from, msOf(updatedAt)]));
			}),
		readEvacuations: (host) =>
			read(() => {
				const own = nova.evacuations.filter(({ from }) => from === host && isListed(host));
				return own.toReversed().map(({ id, vm, status, to, createdAt, updatedAt }) => {
					return {
						id,
						vm: vm.id,
						status,
						to,
						createdAt: msOf(createdAt),
						updatedAt: msOf(updatedAt),
					};
				});
			}),
		readVm: (id) =>
			request((): NovaResult<Vm | null> => {
				const vm = find(id);
				if (vm && !isListed(vm.host)) return refusal(500);
				return { ok: true, value: vm && !nova.omitsVms ? describeVm(vm) : null };
			}),
		readStoppedVms: (sinceMs, marker) =>
			read(() => {
				const vms = nova.vms
					.slice(nova.vms.findIndex(({ id }) => id === marker) + 1)
					.filter(({ host }) => isListed(host) && !nova.omitsVms)
					.map(describeVm)
					.filter(
						({ status, updatedAt = 0 }) => stoppedStatuses.includes(status) && updatedAt >= sinceMs,
					)
					.slice(0, stoppedVmsPerPage);
				const next = vms[stoppedVmsPerPage - 1]?.id;
				return { vms, ...(next && { next }) };
			}),
		readLifetimes: (sinceMs, ofProject) =>
			read(() =>
				nova.vms
					.filter(({ host }) => isListed(host) && !nova.omitsVms)
					.filter(({ project }) => ofProject === undefined || project === ofProject)
					.map(({ id, project = null, createdAt, deletedAt, status, updatedAt }) => {
						const until = deletedAt === null ? null : msOf(deletedAt);
						const idle = status === 'SHUTOFF' && { idleSince: msOf(updatedAt) };
						return { id, project, from: msOf(createdAt), until, ...idle };
					})
					.filter(({ until }) => (until ?? Infinity) >= sinceMs),
			),
		readActions: (id) =>
			requestAbout(
				id,
				({ actions }) => {
					return {
						ok: true,
						value: actions.map(({ at = 0, changedAt = at, ...action }) => {
							return { ...action, at: msOf(at), changedAt: msOf(changedAt) };
						}),
					};
				},
				findWithDeleted,
			),
		readActionEvents: (id, requestId) =>
			requestAbout(id, ({ events }) => ({ ok: true, value: [events.get(requestId) ?? []].flat() })),
		startVm: ({ id, status }) =>
			requestAbout(id, (vm) =>
				requestOnVm(nova, vm, status === 'SHUTOFF' ? 'start' : 'reboot', user)
					? { ok: true, value: null }
					: refusal(409),
			),
		evacuateVm: async (id, isStillAllowed = () => true) => {
			if (!isStillAllowed()) return { ok: false, error: reasons.requestIsLate };
			return await requestAbout(id, (vm) => {
				const status = evacuate(nova, vm, user);
				return status === 200 ? { ok: true, value: null } : refusal(status);
			});
		},
		migrateVmLive: (id, host) =>
			requestAbout(id, (vm) =>
				requestLiveMigration(nova, vm, host ?? undefined)
					? { ok: true, value: null }
					: refusal(409),
			),
		disable: ({ host }, disabledReason) => setStatus(host, { isEnabled: false, disabledReason }),
		enable: ({ host }) => setStatus(host, { isEnabled: true, disabledReason: null }),
		forceDown: ({ host }) => update('force-down', host, { isForcedDown: true }),
		forceUp: ({ host }) => update('enable', host, { isForcedDown: false }),
		returnToService: ({ host }) => update('enable', host, inService),
	};
}
