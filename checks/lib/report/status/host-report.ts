/**
 * The report on a host: the one answer to each question about it, with its worst finding. `status`, its
 * JSON and its page, `hosts`, `explain`, the key `status/HOST` and the metrics only put it into words, so
 * that they cannot disagree. The findings and `history` use the same functions of `answers/`.
 */

import type { EpochMs } from '#core/base/time.ts';
import { vmsWithLocalDisk } from '#core/decide/gates/disks.ts';
import { evaluateHost } from '#core/decide/host/evaluate.ts';
import { failedAtMs } from '#core/decide/host/state.ts';
import { unreturnedIncident } from '#core/decide/incident/return-to-service.ts';
import { holdsOn, type Plan } from '#core/decide/plan.ts';
import { causeText } from '#core/messages/hold-causes.ts';
import type { Health } from '#core/model/health.ts';
import { isOnlyObserved, type ShownHold } from '#core/model/hold.ts';
import { awaitsRestartVms } from '#core/model/incident.ts';
import { inDisplayOrder } from '#core/model/names.ts';
import type { Vm } from '#core/model/openstack.ts';
import { vmListOf } from '#core/model/stored-vm-lists.ts';
import { timersMs } from '#core/model/timers.ts';
import { downSinceMs, type ListedVm } from '#core/model/vm-list.ts';
import type { HostFacts } from '#core/model/world.ts';
import { type Stage, stageOf } from '#core/vms/decide/stage.ts';
import { type DownVmCount, type Finding, levels } from '../../model/finding.ts';
import { countDownVms, downVmsByHost } from '../answers/down-vms.ts';
import { currentOutageOf, isBack } from '../answers/outage.ts';
import { type Power, powerOf } from '../answers/power.ts';
import { worstFirst } from '../findings/findings.ts';
import { isFencingAnnounced } from '../findings/hosts/hold-ends.ts';
import { isLinkFinding } from '../findings/hosts/link-findings.ts';
import { runningVmCountOf, vmCountOf } from '../findings/situation.ts';
import { autoEvacuationState } from '../findings/vms/auto-evacuation.ts';

/** The states of `docs/architecture.md#the-states-of-a-failed-host`, and those that `docs/reference/kv.md` adds. */
export const stageNames = [
	'healthy',
	'degraded',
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
export type StageName = (typeof stageNames)[number];

/** What happens next to a host, or to its VMs. */
export type Outlook =
	| 'no-evacuation'
	| 'evacuation'
	| 'only-observed'
	| 'held'
	| 'awaits-proof'
	| 'masakari-evacuates'
	| 'evacuate-vms-retries'
	| 'awaits-operator'
	| 'awaits-repair'
	| 'incident-closes'
	| 'nova-checks-vms'
	| 'vms-await-start'
	| 'vms-start';

export interface HostReport {
	/** Its name, its verdict, its health as the decision sees it, its incident and its maintenance. */
	readonly facts: HostFacts;
	/** Its health in the order of display. A bad link that the decision counts as up is `degraded`. */
	readonly networks: Readonly<Record<string, Health | 'degraded'>>;
	readonly stage: StageName;
	/** How far its recovery has come. Null if none has begun. */
	readonly recovery: Stage | null;
	/** The safety rules that hold it. `closedGates` also has a vote that only follows from those, or is under way. */
	readonly holds: readonly ShownHold[];
	readonly closedGates: readonly ShownHold[];
	/** By the name of each of `holds`, its reason. `fencing` is the wait for a fencing confirmation. */
	readonly heldBy: Readonly<Record<string, string>>;
	/** When Consul lost it. Null unless it is in an outage. */
	readonly failedAt: EpochMs | null;
	/** The same, or else since when its VMs are down, or its verdict is undecided. */
	readonly troubledSince: EpochMs | null;
	/** It has had an outage, and is up again, but its incident is still open or its VMs are down. */
	readonly isBack: boolean;
	readonly power: Power;
	/** How many VMs ran when it failed, or run although it has lost a link. Null if Nova has not said. */
	readonly vmCount: number | null;
	readonly downVms: DownVmCount;
	/** The VMs whose data an evacuation may erase, as far as Nova has listed them. */
	readonly vmsWithLocalDisk: readonly Vm[];
	/** Its findings, the worst first. */
	readonly findings: readonly Finding[];
	readonly outlook: Outlook;
	readonly needsOperator: boolean;
}

/** The first controller to detect a failure is outvoted until the others have run a cycle. That is no hold. */
const votingMs = 3 * timersMs.checkInterval;

function holdsOf({ host, verdict, incident }: HostFacts, failedAt: EpochMs | null, plan: Plan) {
	if (verdict === 'none' || incident?.state === 'notified') return [];
	const isVoting = plan.world.now - (failedAt ?? plan.world.now) < votingMs;
	// Beside another hold, the other controllers usually vote no because of that same hold.
	return holdsOn(host, plan).filter(
		({ gate }, _, all) => gate !== 'outvoted' || (all.length === 1 && !isVoting),
	);
}

function networksOf({ vector }: HostFacts, findings: readonly Finding[], { world }: Plan) {
	const badLinks = findings.filter(isLinkFinding).map(({ why }) => why.network);
	const healthOn = (network: string) =>
		vector[network] === 'up' && badLinks.includes(network)
			? ('degraded' as const)
			: (vector[network] ?? 'unknown');
	return Object.fromEntries(inDisplayOrder(world.settings.networks).map((n) => [n, healthOn(n)]));
}

/** The answers from which the stage and the outlook follow. `vms` are those that are down, or may be. */
interface Answers
	extends Pick<HostReport, 'facts' | 'networks' | 'recovery' | 'holds' | 'findings'> {
	readonly vms: readonly ListedVm[];
}

const isCritical = ({ findings }: Answers): boolean => findings[0]?.level === levels.critical;

const awaitsProof = ({ facts, recovery }: Answers): boolean =>
	recovery?.reason === 'unconfirmed' && !isBack(facts);

const stagesAfterReport = {
	reported: 'reported',
	'evacuation-failed': 'evacuation failed',
	evacuated: 'evacuated',
} as const;

function stageNameOf(answers: Answers, { world }: Plan): StageName {
	const { facts, networks, recovery, holds, vms } = answers;
	const { kind = null } = recovery ?? {};
	if (kind !== null && kind !== 'fencing' && kind !== 'notifying') return stagesAfterReport[kind];
	if (!isBack(facts)) {
		if (holds.length > 0 || awaitsProof(answers)) return 'held';
		if (kind !== null) return kind === 'fencing' ? 'being fenced' : kind;
		return facts.verdict === 'recovery' ? 'failed' : 'undecided';
	}
	const { down, unconfirmed } = countDownVms(vms.filter(({ on }) => on === undefined));
	if (down > 0) return 'rebooted, with its VMs stopped';
	if (unconfirmed > 0) return 'back, with its VMs unconfirmed';
	if (!facts.incident && unreturnedIncident(facts.host, world.stored))
		return 'back, but out of service';
	const healths = Object.values(networks);
	const hasLoss = healths.some((health) => health !== 'up' && health !== 'unknown');
	if (hasLoss || facts.incident || vms.length > 0 || isCritical(answers)) return 'degraded';
	return healths.includes('unknown') ? 'undecided' : 'healthy';
}

function outlookOf(answers: Answers, plan: Plan): Outlook {
	const { facts, recovery, holds, vms } = answers;
	const { host, incident, verdict } = facts;
	if (incident && awaitsRestartVms(incident)) return 'awaits-operator';
	if (recovery?.kind === 'reported')
		return recovery.reason === 'under-way' ? 'masakari-evacuates' : 'awaits-operator';
	if (incident && recovery?.kind === 'evacuation-failed') {
		const isTrying = autoEvacuationState(host, incident, plan.world) === 'trying';
		return isTrying ? 'evacuate-vms-retries' : 'awaits-operator';
	}
	if (incident && isBack(facts)) return 'incident-closes';
	if (recovery?.kind === 'evacuated' && !isFencingAnnounced(host, plan)) return 'awaits-repair';
	if (holds.length > 0) return isOnlyObserved(holds) ? 'only-observed' : 'held';
	if (awaitsProof(answers)) return 'awaits-proof';
	if (verdict === 'recovery') return 'evacuation';
	if (!isBack(facts) || vms.length === 0) return 'no-evacuation';
	if (vms.every(({ state }) => state === 'unknown')) return 'nova-checks-vms';
	return vms.some(({ state }) => state === 'stopped') ? 'vms-await-start' : 'vms-start';
}

function datesOf(facts: HostFacts, vms: readonly ListedVm[], { view, world }: Plan) {
	const [state, list] = [view.hosts.get(facts.host), vmListOf(facts.host, world.stored)];
	const isInOutage = facts.incident !== undefined || !isBack(facts);
	const failedAt = isInOutage
		? (currentOutageOf(facts.host, world.stored)?.failed_at ?? failedAtMs(state))
		: null;
	const { undecidedSince = null } = state ?? {};
	const undecidedAt =
		undecidedSince === null ? null : world.now - (world.uptime - undecidedSince) * 1000;
	const downSince = list && vms.length > 0 ? downSinceMs(vms, list) : null;
	return { failedAt, troubledSince: failedAt ?? downSince ?? undecidedAt };
}

/** `findings` are the host's own. */
function reportOn(host: string, findings: readonly Finding[], plan: Plan): HostReport {
	const { world } = plan;
	// The plan has evaluated only the hosts that may not be healthy.
	const facts = plan.hosts.get(host) ?? evaluateHost(host, world);
	const vms = downVmsByHost(plan).get(host) ?? [];
	const dates = datesOf(facts, vms, plan);
	const shown = {
		facts,
		findings,
		networks: networksOf(facts, findings, plan),
		recovery: stageOf(facts, world),
		holds: holdsOf(facts, dates.failedAt, plan),
	};
	const answers = { ...shown, vms };
	const outlook = outlookOf(answers, plan);
	const { error = 'no confirmation yet', mode } = facts.incident?.fencing ?? {};
	const behindBadLink = findings
		.filter(isLinkFinding)
		.flatMap(({ why }) => ('vms' in why ? why : []));
	return {
		...shown,
		...dates,
		closedGates: holdsOn(host, plan),
		stage: stageNameOf(answers, plan),
		heldBy: {
			...Object.fromEntries(shown.holds.map((hold) => [hold.gate, causeText(hold)])),
			...(outlook === 'awaits-proof' && { fencing: error }),
		},
		isBack: isBack(facts) && (facts.incident !== undefined || vms.length > 0),
		power: powerOf(facts, plan),
		vmCount:
			vmCountOf(host, world) ?? runningVmCountOf(host, plan) ?? behindBadLink[0]?.vms ?? null,
		downVms: countDownVms(vms),
		vmsWithLocalDisk: vmsWithLocalDisk(host, world),
		outlook,
		needsOperator:
			isCritical(answers) ||
			outlook === 'awaits-operator' ||
			(outlook === 'awaits-proof' && mode === 'verify'),
	};
}

export type HostReports = (host: string) => HostReport;

/** Returns a function that gives the report on any host. `findings` are those of the whole cloud. */
export function hostReportsOf(plan: Plan, findings: readonly Finding[]): HostReports {
	const byHost = Map.groupBy(worstFirst(findings), ({ host }) => host);
	return (host) => reportOn(host, byHost.get(host) ?? [], plan);
}
