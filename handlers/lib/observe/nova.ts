/** Reads the parts of an observation that come from Nova: its compute services, and the VMs of failed hosts. */

import type { EpochMs } from '../base/time.ts';
import type { Context } from '../context.ts';
import {
	hostsNeedingVmList,
	isOnlyWaiting,
	nameInMasakari,
	needsSecondSource,
} from '../decide/gates/disks.ts';
import { mayEndQueueHold } from '../decide/gates/kept-queue.ts';
import { evaluateHosts } from '../decide/host/evaluate.ts';
import { hostsOfConsul } from '../decide/network/masakari-names.ts';
import { servicesByName } from '../decide/network/service-names.ts';
import type { HeldVms } from '../io/openstack/held-vms-file.ts';
import type { Nova } from '../io/openstack/nova-client.ts';
import type { NovaFailure, NovaResult } from '../io/openstack/nova-result.ts';
import { reasons } from '../messages/reasons.ts';
import { rekeyByHost } from '../model/host-match.ts';
import { harmfulStepOf, type MigratingVm, markFactsOf } from '../model/migration.ts';
import type { ComputeService, ComputeServices, Vm, VmsOnHost } from '../model/openstack.ts';
import { fromRandomStart, mapWithLimit } from '../model/selection.ts';
import { needsVmLists } from '../model/settings.ts';
import { isInMigration } from '../model/vm-condition.ts';
import type { World } from '../model/world.ts';
import { readAtNovasPace } from './paced-reads.ts';

/**
 * Classifies a failed request to Nova. `slow`: it has timed out. `refused`: Nova does not accept
 * our credentials, or the catalog has no endpoint for Nova, which has the status 0. `away`: any
 * other failure.
 */
export const failureReasonOf = ({ status = 500, isSlow }: NovaFailure) =>
	isSlow ? 'slow' : [0, 401, 403].includes(status) ? 'refused' : 'away';

export async function readServices(
	nova: Nova,
	world: Pick<World, 'reads' | 'stored'>,
): Promise<ComputeServices> {
	const listed = await nova.readServices();
	if (!listed.ok) return { ok: false, error: listed.error, reason: failureReasonOf(listed) };
	// Nova leaves out the services of a cell that it cannot reach, and most clouds have only one
	// cell. So an empty list means that Nova is not working.
	if (listed.value.length === 0) return { ok: false, error: reasons.noServices, reason: 'away' };
	return servicesOfHosts(listed.value, world);
}

/** Pairs the services that Nova has listed with Consul's hosts. */
export function servicesOfHosts(
	all: readonly ComputeService[],
	world: Pick<World, 'reads' | 'stored'>,
): Extract<ComputeServices, { ok: true }> {
	const byName = servicesByName(all, world.stored);
	return { ok: true, byHost: rekeyByHost(byName, hostsOfConsul(world)), all };
}

type VmSource = Pick<Nova, 'readVms' | 'readVmIds' | 'readService'>;

function omissionIn(
	host: string,
	listed: readonly Vm[],
	ids: readonly string[],
): NovaFailure | null {
	const listedIds = new Set(listed.map(({ id }) => id));
	return ids.every((id) => listedIds.has(id))
		? null
		: { ok: false, error: reasons.vmsOmitted(host) };
}

export const isServerError = ({ status = 500 }: NovaFailure): boolean => status >= 500;

/**
 * Returns why a list of a host's VMs cannot be believed, or null if it can. Nova leaves out the VMs of
 * a cell whose query has failed, and decides that anew for each request. So the list is compared with
 * the ids of the host's hypervisor, for which Nova reports such a failure.
 *
 * If Nova will never show us those ids, an empty list counts only if Nova lists the host's service.
 * That rules out a cell that is wholly down.
 */
export async function readOmission(
	host: string,
	listed: readonly Vm[],
	nova: VmSource,
): Promise<NovaFailure | null> {
	const ids = await nova.readVmIds(host);
	if (ids.ok) return omissionIn(host, listed, ids.value);
	// The cell that has failed may be another one, and a list that has VMs came from the host's.
	if (listed.length > 0) return null;
	if (isServerError(ids)) return ids;
	const service = await nova.readService(host);
	if (!service.ok) return service;
	return service.value
		? null
		: { ok: false, error: `Nova lists no nova-compute service on ${host}` };
}

/** Lists a host's VMs, and fails if the list is empty and cannot be believed. */
export async function readAllVms(host: string, nova: VmSource): Promise<NovaResult<readonly Vm[]>> {
	const list = await nova.readVms(host);
	if (!list.ok || list.value.length > 0) return list;
	return (await readOmission(host, list.value, nova)) ?? list;
}

/**
 * Lists a host's VMs for a gate, where a missing VM can lose its disk. A list that `isSuspect` needs the
 * word of the hypervisor. If Nova will never show us that, only a list that has VMs counts: a host that
 * is really empty loses nothing by its hold.
 */
async function readVmsForGate(
	host: string,
	nova: VmSource,
	isSuspect: (vms: readonly Vm[]) => boolean,
): Promise<VmsOnHost> {
	const list = await nova.readVms(host);
	if (!list.ok || !isSuspect(list.value)) return list;
	const ids = await nova.readVmIds(host);
	if (ids.ok) return omissionIn(host, list.value, ids.value) ?? list;
	return isServerError(ids) || list.value.length === 0 ? ids : list;
}

/** Nova is asked for the VMs of this many hosts at a time. */
const maxParallelVmLists = 32;

/** The list of a host that is only waiting is read again after this time. One observation renews only a few. */
const [heldListAgeMs, maxRenewedLists] = [300_000, 4];

/** So many lists that time out use up one run's time for a held rack. */
const maxFailingLists = 4;

/** Returns the kept lists that this observation uses in place of new ones. */
function usableLists(kept: HeldVms, waiting: readonly string[], { now }: World) {
	const ageOf = (host: string) => Math.abs(now - (kept.get(host)?.at ?? Infinity));
	const known = waiting.filter((host) => ageOf(host) < 2 * heldListAgeMs);
	const due = known.filter((host) => ageOf(host) >= heldListAgeMs).slice(0, maxRenewedLists);
	return new Map([...kept].filter(([host]) => known.includes(host) && !due.includes(host)));
}

/**
 * Adds to the world the VMs of its failed hosts and of `freshHosts`. That is needed only if a gate
 * depends on them: with `vm_disks: ask`, or without a login in RabbitMQ.
 *
 * Hosts in `cached` are not read again. Nor are hosts that are only waiting, whose lists would otherwise keep
 * Nova from answering about a host that needs a step. The last check before a step names them in `freshHosts`.
 * For the same reason, their first lists are read only as fast as Nova answers, if need be over several runs.
 */
export async function readVmsIntoWorld<W extends World>(
	world: W,
	context: Context,
	cached?: World['vms'],
	freshHosts: readonly string[] = [],
): Promise<W> {
	if (!needsVmLists(world.settings)) return world;
	const { nova, heldVms } = context;
	const evaluated = evaluateHosts(world);
	// The hosts of a step may be beyond the limit of a cycle, and their lists must reach its last observation.
	const further = [...freshHosts, ...(cached?.keys() ?? [])];
	const hosts = [...new Set([...hostsNeedingVmList(evaluated, world.settings), ...further])];
	const waiting = [...evaluated.values()].flatMap((facts) =>
		isOnlyWaiting(facts, world) ? facts.host : [],
	);
	const kept: HeldVms = (waiting.length > 0 && heldVms?.read()) || new Map();
	const mayUseKept = waiting.filter((host) => !freshHosts.includes(host));
	const usable = usableLists(kept, mayUseKept, world);
	const renewed = new Map<string, { at: EpochMs; vms: readonly Vm[] } | null>();
	const readVms = async (host: string, name: string): Promise<VmsOnHost> => {
		const earlier = usable.get(host);
		if (earlier) return { ok: true, value: earlier.vms };
		if (!nova) return { ok: false, error: reasons.noKeystone };
		const last = evaluated.get(host)?.last;
		const list = await readVmsForGate(
			name,
			nova,
			(vms) =>
				needsSecondSource(vms, host, last, world) || mayEndQueueHold(vms, last, world.settings),
		);
		renewed.set(host, list.ok ? { at: world.now, vms: list.value } : null);
		return list;
	};
	const listOf = async (host: string) => {
		const name = nameInMasakari(host, world);
		return name ? [[host, cached?.get(host) ?? (await readVms(host, name))] as const] : [];
	};
	const canWait = (host: string) =>
		mayUseKept.includes(host) &&
		!usable.has(host) &&
		!cached?.has(host) &&
		!!nameInMasakari(host, world);
	const [later, urgent] = [hosts.filter(canWait), hosts.filter((host) => !canWait(host))];
	// An observation that repeats another is the last before a step, and must not get old.
	// Each other one begins elsewhere, so that a few hosts whose lists fail do not always use up the time.
	const inTurn = cached ? [] : fromRandomStart(maxFailingLists, later, context.clock.random);
	const [lists, paced] = await Promise.all([
		mapWithLimit(urgent, maxParallelVmLists, listOf),
		readAtNovasPace(inTurn, listOf, context, { isOnlyRun: !heldVms }),
	]);
	if (waiting.some((host) => renewed.has(host))) {
		const current = waiting.map(
			(host) => [host, renewed.has(host) ? renewed.get(host) : kept.get(host)] as const,
		);
		heldVms?.write(new Map(current.flatMap(([host, list]) => (list ? [[host, list]] : []))));
	}
	return { ...world, vms: new Map([...lists, ...paced].flat()) };
}

/**
 * Lists the VMs of these hosts that are in a harmful step of a migration. A host is left out if Nova does
 * not answer: its stored marks then decide, and Nova's records still show such a VM after its evacuation.
 */
export async function readMigratingVms(
	hosts: readonly string[],
	world: World,
	{ nova }: Context,
): Promise<Map<string, MigratingVm[]>> {
	if (!nova || world.settings.fencing.mode === 'none') return new Map();
	const lists = await mapWithLimit(hosts, maxParallelVmLists, async (host) => {
		const name = nameInMasakari(host, world);
		if (!name) return [];
		const listed = world.vms?.get(host) ?? (await nova.readMigratingVms(name));
		if (!listed.ok || !listed.value.some(isInMigration)) return [];
		const records = await nova.readMigrations({ host: name });
		const vms = listed.value.flatMap((vm) => {
			const record = records.ok ? records.value.find((one) => one.vm === vm.id) : undefined;
			const step = harmfulStepOf(vm, record);
			return step ? { ...markFactsOf(vm, record, name), step } : [];
		});
		return [[host, vms] as const];
	});
	return new Map(lists.flat());
}
