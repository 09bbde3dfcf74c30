/**
 * Reads all that `restart-vms` and `evacuate_vms: auto` decide on for one host: once for the plan, and
 * again for each batch.
 */

import type { EpochMs } from '#core/base/time.ts';
import type { Context } from '#core/context.ts';
import { evaluateHost } from '#core/decide/host/evaluate.ts';
import { unreturnedIncident } from '#core/decide/recovery/return-to-service.ts';
import { isOpenEvacuation } from '#core/decide/vms/evacuations.ts';
import type { Nova, NovaResult } from '#core/io/openstack/nova-client.ts';
import { isUpNowhere } from '#core/model/health.ts';
import type { ComputeService, Vm } from '#core/model/openstack.ts';
import { mapWithLimit } from '#core/model/selection.ts';
import { allStrayGuests } from '#core/model/stored-vm-lists.ts';
import { type StrayGuest, strayGuestsOf } from '#core/model/vm-list.ts';
import { hostsInKv, type World } from '#core/model/world.ts';
import { readServices } from '#core/observe/nova.ts';
import type { Config } from '#core/schema/files/config.ts';
import { conditionOf, type Decision, decideRestart, type VmCase } from './decision.ts';
import { type DownVm, type HostVms, maxHostsAtOnce } from './down-vms.ts';
import { type FencingProof, isProven, readFencingProof } from './fencing-proof.ts';
import type { MasakariProgress, MasakariWork } from './masakari-work.ts';
import { readMasakariState, readNewestLock } from './read-masakari.ts';
import { type ReadBindings, readStrayBindings, type StrayBindings } from './stray-bindings.ts';

export type RestartContext = Context & {
	readonly config: Pick<Config, 'vmDisks'> & Partial<Pick<Config, 'capacity'>>;
	/** Only an operator's own credentials can read ports and volumes. */
	readonly nova: Nova & { readonly readBindings?: ReadBindings };
	/** `--is-off` */
	readonly isDeclaredOff: boolean;
	/** `--vm` names VMs one by one, so it also takes those that are acknowledged. */
	readonly takesAcknowledged: boolean;
};

export interface Step extends DownVm {
	readonly decision: Decision;
	readonly inNova: Vm | undefined;
	/** The host that is up with an old copy of the VM. */
	readonly oldCopyOn: string | undefined;
	/** Where the VM may have a stray guest, and from which host it was evacuated then. */
	readonly strayGuest?: { readonly source: string; readonly guest: StrayGuest } | undefined;
	readonly strayBindings?: StrayBindings;
}

export const isAction = ({ decision }: Step): boolean => decision.kind !== 'leave';

export interface HostPlan {
	readonly of: HostVms;
	readonly world: World;
	readonly masakari: MasakariProgress;
	readonly work: MasakariWork | undefined;
	/** When Masakari set the newest lock that a VM of the host still has. */
	readonly lockedAt: EpochMs | undefined;
	/** Absent if no decision depends on it. */
	readonly proof: FencingProof | undefined;
	readonly steps: readonly Step[];
}

/** What the decisions about all hosts share. */
export interface Surroundings {
	readonly world: World;
	readonly services: ReadonlyMap<string, ComputeService>;
	/** By VM, a host that is up, and has not removed its copy of it. */
	readonly liveOldCopies: ReadonlyMap<string, string>;
}

/** Whether a host is up after an evacuation, and can write to the VMs' disks. */
function isUpAfterEvacuation(host: string, world: World): boolean {
	const { stored } = world;
	const wasEvacuated =
		unreturnedIncident(host, stored)?.state === 'notified' ||
		stored.annotations['old-copies'][host];
	return !!wasEvacuated && !isUpNowhere(evaluateHost(host, world).vector);
}

export async function readSurroundings(
	world: World,
	{ nova }: RestartContext,
): Promise<NovaResult<Surroundings>> {
	const services = await readServices(nova, world);
	if (!services.ok) return { ...services, ...(services.reason === 'refused' && { status: 403 }) };
	const hosts = [...hostsInKv(world.stored)].filter((host) => isUpAfterEvacuation(host, world));
	const names = hosts.flatMap((host) => services.byHost.get(host)?.host ?? []);
	const answers = await mapWithLimit(names, maxHostsAtOnce, async (name) => {
		return [name, await nova.readEvacuations(name)] as const;
	});
	const liveOldCopies = new Map<string, string>();
	for (const [name, records] of answers) {
		if (!records.ok) return records;
		for (const record of records.value.toReversed()) {
			if (record.status === 'done' || isOpenEvacuation(record)) liveOldCopies.set(record.vm, name);
			else if (record.status === 'completed' && liveOldCopies.get(record.vm) === name)
				liveOldCopies.delete(record.vm);
		}
	}
	return { ok: true, value: { world, services: services.byHost, liveOldCopies } };
}

/** Whether the VM has the metadata key by which its owner asks Masakari for an evacuation. */
export const isHaEnabled = (
	vm: Vm | undefined,
	{ config: { capacity } }: RestartContext,
): boolean =>
	!!capacity && !!vm?.trueMetadataKeys?.includes(capacity.ha_enabled_instance_metadata_key);

const isWantedByMasakari = (vm: Vm | undefined, context: RestartContext): boolean =>
	context.config.capacity?.evacuate_all_instances !== false || isHaEnabled(vm, context);

const maxBindingReadsAtOnce = 5;

/** Decides on these VMs of one host. The proof is read last, so that it is fresh when they are moved. */
export async function planHost(
	of: HostVms,
	down: readonly DownVm[],
	{ world, services, liveOldCopies }: Surroundings,
	context: RestartContext,
): Promise<HostPlan> {
	const { facts, list, reading } = of;
	const evacuations = reading?.evacuations ?? [];
	const lockedAt = await readNewestLock(of, world, context);
	const { progress: masakari, work } = await readMasakariState(of, lockedAt, world, context);
	// This reading is newer than the stored list of its host.
	const storedStrays = [...allStrayGuests(world.stored)].filter(
		([, { source }]) => source !== list.name,
	);
	const strayGuests = new Map([
		...storedStrays,
		...strayGuestsOf(list).map((guest) => [guest.id, { source: list.name, guest }] as const),
	]);
	const conditionOfHost = (name: string | undefined) => {
		const [host, service] = [...services].find(([, one]) => one.host === name) ?? [];
		return host ? conditionOf(evaluateHost(host, world), service, world.stored) : 'unready';
	};
	const cases = down.map((one) => {
		const { id, state } = one.vm;
		const onHost = reading?.onHost.find((vm) => vm.id === id);
		const inNova = onHost ?? reading?.elsewhere.get(id) ?? undefined;
		const copyOn = liveOldCopies.get(id);
		const oldCopyOn = copyOn === (onHost ? list.name : inNova?.host) ? undefined : copyOn;
		const vmCase: Omit<VmCase, 'isFenced'> = {
			state,
			vm: inNova,
			hasMoved: !onHost,
			host: onHost
				? conditionOf(facts, reading?.service, world.stored)
				: conditionOfHost(inNova?.host),
			evacuations: evacuations.filter(({ vm }) => vm === id),
			mayHaveStrayGuest: strayGuests.has(id),
			hasLiveOldCopy: oldCopyOn !== undefined,
			masakari,
			isWanted: isWantedByMasakari(inNova, context),
		};
		return { vmCase, step: { ...one, inNova, oldCopyOn, strayGuest: strayGuests.get(id) } };
	});
	// An evacuation binds ports and volumes anew, so only a start depends on them.
	const strays = await mapWithLimit(cases, maxBindingReadsAtOnce, async ({ vmCase, step }) => {
		const { readBindings } = context.nova;
		if (!readBindings || decideRestart({ ...vmCase, isFenced: true }).kind !== 'start') return null;
		const { id, on: host = list.name } = step.vm;
		return await readStrayBindings({ id, host }, evacuations, readBindings);
	});
	const stepsIf = ({ isFenced }: { readonly isFenced: boolean }): Step[] =>
		cases.map(({ vmCase, step }, i) => ({
			...step,
			...(strays[i] && { strayBindings: strays[i] }),
			decision: decideRestart({ ...vmCase, isFenced, mayBeCutOff: !!strays[i] }),
		}));
	const needsProof = stepsIf({ isFenced: false }).some(
		({ decision }) => decision.kind === 'leave' && decision.obstacle === 'unfenced',
	);
	const proof =
		needsProof || context.isDeclaredOff
			? await readFencingProof({ host: facts.host, name: list.name }, context)
			: undefined;
	return {
		of,
		world,
		masakari,
		work,
		lockedAt,
		proof,
		steps: stepsIf({ isFenced: isProven(proof) }),
	};
}
