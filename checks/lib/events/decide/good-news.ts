/** The triggers of good news: a host has been evacuated, or is up again. */

import { withLaterPowerOffs } from '#core/decide/fencing/early-return.ts';
import { evaluateHost } from '#core/decide/host/evaluate.ts';
import { lastClosedIncident } from '#core/decide/incident/return-to-service.ts';
import type { Plan } from '#core/decide/plan.ts';
import { hostOfRecord } from '#core/model/history.ts';
import {
	type ClosedIncident,
	failureTimeMs,
	type Incident,
	stillSendsHeartbeats,
} from '#core/model/incident.ts';
import {
	isAcknowledged,
	mayHaveDownVms,
	mayHaveHarmedVms,
	recoveryOf,
	vmListOf,
	vmLists,
} from '#core/model/stored-vm-lists.ts';
import { timersMs } from '#core/model/timers.ts';
import { markedVmsOf, mayStopMovedVm, movedVmsOf, type VmList } from '#core/model/vm-list.ts';
import { missingNetworksOf, type World } from '#core/model/world.ts';
import { haveVmsMoved, mustAwaitMasakarisStop, recordedStageOf } from '#core/vms/decide/stage.ts';
import { eventMessages } from '../../messages/events.ts';
import { unservedVmsText } from '../../messages/lost-network.ts';
import { reworded, sentences } from '../../messages/parts.ts';
import { recoveredWording, wasPoweredOff } from '../../messages/recovery-summary.ts';
import { otherDamageText, vmOutcomeText } from '../../messages/vms.ts';
import { type Finding, levels, type UnservedVm } from '../../model/finding.ts';
import { isFailed, withShownDate } from '../../report/answers/outage.ts';
import { finding } from '../../report/findings/findings.ts';
import { minLossSeconds } from '../../report/findings/hosts/lost-networks.ts';
import { hasUnrecoveredVms } from '../../report/findings/vms/unserved-vms.ts';
import { hostsFailedAt, hostsRecoveredAt } from './failed-together.ts';
import { oldCopiesWaitMs } from './host-summary.ts';
import type { ObservedHosts } from './observation.ts';
import { type EventTrigger, maxEventAgeMs, triggerOf } from './trigger.ts';

/** What one cycle has found. */
interface Cycle {
	readonly plan: Plan;
	readonly findings: readonly Finding[];
	readonly unserved: readonly UnservedVm[];
	readonly hosts: ObservedHosts;
}

/**
 * The event waits for VMs that have not served since they moved: their destination has the alert. Later
 * trouble is only mentioned, because an event that was sent would be sent again after such a wait.
 */
function recoveredTriggers(host: string, incident: Incident, cycle: Cycle): EventTrigger[] {
	const [{ world }, { unserved }] = [cycle.plan, cycle];
	const { stored } = world;
	const { name, uuid = null, vms = null, opened_at, attempt } = incident;
	const stage = recordedStageOf(host, incident, world);
	if (stage.reason === 'by-others' && !vms) return [];
	if (!haveVmsMoved(stage) || stillSendsHeartbeats(incident)) return [];
	const list = vmListOf(host, stored);
	// The incident's count can be ahead of the list, which alone shows whether Masakari may stop a VM again.
	if ((!vms || (list?.at ?? 0) <= opened_at) && mayHaveDownVms(host, stored)) return [];
	if (mustAwaitMasakarisStop(host, stage, world)) return [];
	const found = finding('host-reported', levels.warning, { name, uuid, status: 'finished', vms });
	const recovery = withLaterPowerOffs(host, withShownDate(host, incident, stored), stored);
	const isUnrecorded = !!list && list.at <= opened_at && movedVmsOf(list).length > 0 && !list.moves;
	const wording = recoveredWording(recovery, {
		isUnrecorded,
		lacksNetwork: cycle.hosts.summaryOf(host).lacksNetwork,
		deletesQueues: world.settings.deletesQueues === true,
	});
	const harm = sentences(
		unservedVmsText(unserved.filter(({ source }) => source === host)),
		otherDamageText([list]),
	);
	const evidence = sentences(harm, wording.evidence);
	const worded = reworded(found, { ...wording, evidence });
	// An owner's revert can page after the all-clear. Its repair is then further good news.
	const repairs = list?.migrations?.filter(({ needs_operator }) => needs_operator) ?? [];
	const trigger = triggerOf(
		'host-recovered',
		[host, opened_at, ...repairs.slice(-1).map(({ id }) => id)],
		worded,
	);
	const outcome = {
		wasPoweredOff: wasPoweredOff(recovery),
		failedAtMs: failureTimeMs(recovery),
		actor: attempt.controller,
		// A common event would not name the harmed VMs.
		...(!harm && { failedWith: () => hostsRecoveredAt(failureTimeMs(incident), stored) }),
	};
	return [{ ...trigger, ...outcome, host, level: 'info' }];
}

/** Ends the alert about a host whose VMs somebody else has brought back. */
function evacuatedByOthersTriggers(findings: readonly Finding[], { stored, now }: World) {
	return findings.flatMap((found): EventTrigger[] => {
		const host = found.host ?? '';
		const list = vmListOf(host, stored);
		if (!('by_others' in found.why) || !list || mayStopMovedVm(list, now)) return [];
		const failedWith = () => hostsRecoveredAt(list.at, stored);
		return [{ ...triggerOf('host-recovered', [host, list.at], found), level: 'info', failedWith }];
	});
}

/** Returns the all-clear for the host's outage or alarm that began at `since`. `code` is the alarm's. */
export function allClearOfHost(
	host: string,
	since: number,
	code: string | null,
	{ summaryOf, returnsHosts }: ObservedHosts,
): EventTrigger {
	const { unreturned, vms } = summaryOf(host);
	const needsReturn = unreturned !== undefined;
	const message =
		code === 'left-alone' && !needsReturn
			? eventMessages.networkBack(host)
			: eventMessages.hostBack(host, { needsReturn, returnsHosts, vms });
	return { kind: 'host-back', about: [host, since], level: 'info', code: null, host, ...message };
}

/** The list of a host's VMs dates its last outage, but is deleted some time after the host's return. */
function mayHaveFailedSince(host: string, record: ClosedIncident, { stored, now }: World): boolean {
	const [list, { closed_at, status_at = 0 }] = [vmListOf(host, stored), record];
	if (list) return list.at > closed_at;
	return now - Math.max(closed_at, status_at) >= timersMs.lastPowerStateSync;
}

/** Returns the trigger for the return of a host that has had an incident. */
function backTriggers(host: string, record: ClosedIncident, { plan, findings, hosts }: Cycle) {
	const [{ world }, { name, state, opened_at, attempt }] = [plan, record];
	if (world.stored.annotations.forgotten[host]) return [];
	const back = allClearOfHost(host, opened_at, null, hosts);
	const stopped = findings.find(
		({ code, why: facts }) => code === 'vms-stopped' && facts.name === name && !facts.stopped,
	);
	const trigger =
		stopped && state !== 'notified' ? triggerOf(back.kind, back.about, stopped) : back;
	if (trigger.level !== 'critical' && mayHaveHarmedVms(host, world.stored)) return [];
	const failedWith = () => hostsRecoveredAt(failureTimeMs(record), world.stored);
	const news = { ...trigger, failedWith, host, actor: attempt.controller };
	const { lacksNetwork, unreturned } = hosts.summaryOf(host);
	if (trigger !== back || !lacksNetwork)
		return [{ ...news, minDurationMs: oldCopiesWaitMs(host, world) }];
	// The usual news would invite `return`. A host that is in service has `left-alone` instead.
	if (!unreturned || isFailed(host, plan)) return [];
	const missing = missingNetworksOf(plan.hosts.get(host) ?? evaluateHost(host, world), world);
	const message = eventMessages.hostLacksNetworks(host, missing);
	return [
		{
			...news,
			...message,
			about: [...news.about, 'degraded'],
			minDurationMs: minLossSeconds * 1000,
		},
	];
}

/** Tells of a host that is back if hostmonitor has started its VMs, or if some are harmed without an alarm. */
function vmNewsTriggers(host: string, list: VmList, { plan, hosts }: Cycle): EventTrigger[] {
	const [{ stored }, { at, back_at, running_at }] = [plan.world, list];
	if (back_at === undefined || running_at === undefined || !vmOutcomeText([list])) return [];
	if (mayHaveHarmedVms(host, stored) || isAcknowledged(host, list, stored)) return [];
	// The event about the end of its incident has waited for these VMs.
	const closedAt = recoveryOf(host, list, stored)?.record.closed_at ?? -Infinity;
	if (running_at - closedAt <= maxEventAgeMs) return [];
	const news = { about: [host, at, 'vms-run'], failedWith: () => hostsFailedAt(at, stored) };
	return [{ ...allClearOfHost(host, at, null, hosts), ...news, isVmNews: true }];
}

export function goodNewsTriggers(cycle: Cycle): EventTrigger[] {
	const { plan, findings, unserved } = cycle;
	const { stored, now } = plan.world;
	const ofClosed = Object.entries(stored.history).flatMap(([key, { value }]) => {
		if (value.reason !== 'returned' || now - value.closed_at > maxEventAgeMs) return [];
		const host = hostOfRecord(key, value);
		if (stored.incidents[host] || lastClosedIncident(host, stored)?.key !== key) return [];
		const isOutdated = isFailed(host, plan) || mayHaveFailedSince(host, value, plan.world);
		const recovered = isOutdated ? [] : recoveredTriggers(host, value, cycle);
		return [...recovered, ...backTriggers(host, value, cycle)];
	});
	const lacksVms = (host: string) =>
		hasUnrecoveredVms(host, unserved) || markedVmsOf(vmListOf(host, stored)).length > 0;
	return [
		...ofClosed,
		...vmLists(stored).flatMap(([host, list]) => vmNewsTriggers(host, list, cycle)),
		...Object.entries(stored.incidents).flatMap(([host, { value }]) =>
			recoveredTriggers(host, value, cycle),
		),
		...evacuatedByOthersTriggers(findings, plan.world),
	].filter(({ kind, host }) => kind !== 'host-recovered' || !lacksVms(host ?? ''));
}
