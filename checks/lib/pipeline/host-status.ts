/** The value of the KV key `status/HOST`. Other tools rely on its keys, and on the names of its stages. */

import { failedAtMs } from '#core/decide/host/state.ts';
import { unreturnedIncident } from '#core/decide/incident/return-to-service.ts';
import { vectorsOf } from '#core/decide/network/snapshot.ts';
import { holdsOn, type Plan } from '#core/decide/plan.ts';
import { causeText } from '#core/messages/hold-causes.ts';
import { overrideText, timeText } from '#core/messages/text.ts';
import type { Vector } from '#core/model/health.ts';
import { decideVerdict, type Verdict } from '#core/model/matrix.ts';
import { inDisplayOrder } from '#core/model/names.ts';
import { vmLists } from '#core/model/stored-vm-lists.ts';
import { timersMs } from '#core/model/timers.ts';
import type { ListedVm } from '#core/model/vm-list.ts';
import { type HostFacts, isInForce } from '#core/model/world.ts';
import { type Stage, stageOf } from '#core/vms/decide/stage.ts';
import { downVmsIn, storedHostVms } from '#core/vms/restart/down-vms.ts';
import { currentOutageOf } from '../report/findings/current-outage.ts';
import { countDownVms, downVmsByHost } from '../report/status/down-vm-counts.ts';

/** The states of `docs/architecture.md#the-states-of-a-failed-host`, and two in which hostmonitor cannot tell yet. */
export const stageNames = [
	'healthy',
	'undecided',
	'failed',
	'held',
	'being fenced',
	'notifying',
	'reported',
	'evacuation failed',
	'evacuated',
	'back, but out of service',
	'back, with its VMs unconfirmed',
	'rebooted, with its VMs stopped',
] as const;
type StageName = (typeof stageNames)[number];

/** It has no running clock, because each change is a write to KV, and fires the watches. */
export interface HostStatus {
	readonly version: 1;
	readonly host: string;
	readonly networks: Vector;
	readonly verdict: Verdict;
	readonly stage: StageName;
	/** By the name of each safety rule that holds the host, its reason. */
	readonly held_by: Readonly<Record<string, string>>;
	readonly failed_at?: string;
	readonly reported_at?: string;
	readonly vms_down?: number;
	readonly vms_unconfirmed?: number;
	readonly maintenance?: string;
}

const namesOfStages: Readonly<Record<Stage['kind'], StageName>> = {
	fencing: 'being fenced',
	notifying: 'notifying',
	reported: 'reported',
	'evacuation-failed': 'evacuation failed',
	evacuated: 'evacuated',
};

/** The first controller to detect a failure is outvoted until the others have run a cycle. That is no hold. */
const votingMs = 3 * timersMs.checkInterval;

function outageOf(facts: HostFacts, plan: Plan) {
	const { host, verdict, incident } = facts;
	const { world, view } = plan;
	const failedAt =
		currentOutageOf(host, world.stored)?.failed_at ?? failedAtMs(view.hosts.get(host));
	const isVoting = world.now - (failedAt ?? world.now) < votingMs;
	const mayBeHeld = verdict !== 'none' && incident?.state !== 'notified';
	const holds = (mayBeHeld ? holdsOn(host, plan) : []).filter(
		({ gate }, _, all) => gate !== 'outvoted' || (all.length === 1 && !isVoting),
	);
	const recovery = stageOf(facts, world);
	const ofVerdict = ({ none: null, undecided: 'undecided', recovery: 'failed' } as const)[verdict];
	const stage: StageName | null = recovery
		? namesOfStages[recovery.kind]
		: holds.length > 0
			? 'held'
			: ofVerdict;
	const details = {
		...(failedAt !== null && { failed_at: timeText(failedAt) }),
		...(incident?.notified_at && { reported_at: timeText(incident.notified_at) }),
	};
	return stage && { stage, holds, details };
}

function stageAfterOutage(host: string, vms: readonly ListedVm[], { world }: Plan): StageName {
	const { down, unconfirmed } = countDownVms(vms.filter(({ on }) => on === undefined));
	if (down > 0) return 'rebooted, with its VMs stopped';
	if (unconfirmed > 0) return 'back, with its VMs unconfirmed';
	return unreturnedIncident(host, world.stored) ? 'back, but out of service' : 'healthy';
}

/** Returns the status of each monitored host. Those in trouble come first, so that they are written first. */
export function hostStatusesOf(plan: Plan): HostStatus[] {
	const { world } = plan;
	const { settings, snapshots, stored } = world;
	const networks = inDisplayOrder(settings.networks);
	const listed = vmLists(stored).map(([host]) => host);
	const downVms = downVmsByHost(downVmsIn(storedHostVms(world, listed)));
	const inConsulMaintenance = new Set(Object.values(snapshots).flatMap((one) => one.maintenance));
	const maintenanceOf = (host: string) => {
		const override = stored.maintenance[host]?.value;
		if (override && isInForce(override, world.now)) return overrideText(override);
		return inConsulMaintenance.has(host) ? 'consul maint' : undefined;
	};
	const statuses = [...vectorsOf(settings, snapshots)].map(([host, seen]): HostStatus => {
		// The plan has evaluated only the hosts that may not be healthy.
		const facts = plan.hosts.get(host);
		const outage = facts && outageOf(facts, plan);
		const [vector, vms] = [facts?.vector ?? seen, downVms.get(host) ?? []];
		const [{ down, unconfirmed }, maintenance] = [countDownVms(vms), maintenanceOf(host)];
		const verdict = facts?.verdict ?? decideVerdict(settings.matrix, vector);
		const isUndecided = verdict === 'undecided';
		return {
			version: 1,
			host,
			networks: Object.fromEntries(networks.map((name) => [name, vector[name] ?? 'unknown'])),
			verdict,
			stage: outage?.stage ?? (isUndecided ? verdict : stageAfterOutage(host, vms, plan)),
			held_by: Object.fromEntries(outage?.holds.map((one) => [one.gate, causeText(one)]) ?? []),
			...outage?.details,
			...(down > 0 && { vms_down: down }),
			...(unconfirmed > 0 && { vms_unconfirmed: unconfirmed }),
			...(maintenance && { maintenance }),
		};
	});
	const rankOf = ({ stage }: HostStatus) => Number(stage === 'healthy');
	return statuses.sort((a, b) => rankOf(a) - rankOf(b) || (a.host < b.host ? -1 : 1));
}
