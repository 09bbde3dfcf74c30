/** What `hostmonitor recover` says will happen to each host, once its request is stored. */

import { resetBmcStep, seenOffText } from '#checks/messages/parts.ts';
import { levels } from '#checks/model/finding.ts';
import { finding } from '#checks/report/findings/findings.ts';
import { remedyFactsOf } from '#checks/report/findings/hosts/host-findings.ts';
import { inSituation } from '#checks/report/findings/situation.ts';
import { isBlockable } from '#core/decide/fencing/block-address.ts';
import { hostGracePeriodMs } from '#core/decide/host/outage.ts';
import { isDeclaredOff } from '#core/decide/host/recover-override.ts';
import { liveViews } from '#core/decide/host/state.ts';
import { majorityDigest } from '#core/decide/host/vote.ts';
import { holdsOn, type Plan } from '#core/decide/plan.ts';
import { reasons } from '#core/messages/reasons.ts';
import type { Hold } from '#core/model/hold.ts';
import { wrongBmcFacts } from '#core/model/kv.ts';
import type { HostFacts, SharedWorld } from '#core/model/world.ts';
import { bmcFault } from '#core/vms/decide/bmc-faults.ts';
import { requestsPowerOff } from './recover-power-off.ts';

/**
 * Describes the next steps. Only the first has a deadline: the grace period, plus 15 s for the next
 * check to finish. How long a BMC and Nova's heartbeat timeout take after that is not known here.
 */
function nextStepsText(facts: HostFacts, world: SharedWorld, hostCount: number): string {
	const { fencing } = world.settings;
	const seconds = Math.ceil(hostGracePeriodMs(facts, world) / 1000) + 15;
	// Several hosts wait for each other's BMCs and notifications, so no time is promised for them.
	const within = hostCount > 1 ? 'in its turn' : `within ${seconds} s`;
	const needsBmc = fencing.mode !== 'none' && !isDeclaredOff(facts, world);
	const wrong = needsBmc && bmcFault(facts.host, world);
	if (wrong && wrong.kind !== 'unusable') {
		const meanwhile = fencing.block ? 'can only be blocked in Ceph' : 'is not evacuated';
		const step =
			wrong.kind === 'foreign'
				? 'correct the entry on every controller.'
				: resetBmcStep(wrong.isOwn);
		return `${reasons.bmcWrong(wrongBmcFacts(wrong))}. So that BMC confirms nothing, and ${facts.name} ${meanwhile}. Next: ${step} ${seenOffText('it')}, run this command again with --is-off.`;
	}
	if (
		needsBmc &&
		world.readiness?.hostsWithoutBmc.has(facts.host) &&
		!isBlockable(facts.host, world)
	)
		return `fencing.yaml lists no BMC for it, so it is not evacuated yet. ${seenOffText('it')}, run this command again with --is-off.`;
	const conditions = [
		...(needsBmc
			? [
					`its BMC has confirmed that it is off${fencing.block ? ' (or, if that fails, Ceph blocks it)' : ''}`,
				]
			: []),
		...(fencing.mode !== 'none' && fencing.forceDown ? ['it has been forced down in Nova'] : []),
	];
	if (conditions.length === 0) return `Masakari will be notified ${within}.`;
	const bmcStep = requestsPowerOff(facts.host, world)
		? 'it will be powered off'
		: 'its BMC will be queried';
	return `${needsBmc ? bmcStep : 'its recovery will begin'} ${within}. Masakari is notified later, once ${conditions.join(' and ')}.`;
}

/** The command itself ends such a hold. */
export const isLeftByRecovery = (hold: Hold): boolean =>
	hold.kind === 'out-of-service' && !!hold.by_recovery;

export function whatHappensNextText(
	facts: HostFacts,
	currentPlan: Plan,
	hostCount: number,
): string {
	const { host, name } = facts;
	const { world } = currentPlan;
	// Ignore the vote: the other controllers have not seen the override yet.
	const holds = holdsOn(host, currentPlan).filter(
		(hold) => hold.gate !== 'outvoted' && !isLeftByRecovery(hold),
	);
	if (holds[0]) {
		const details = { ...remedyFactsOf(facts, world), holds, dead: true };
		const { text } = inSituation(
			finding(`held-by-${holds[0].gate}`, levels.warning, details),
			currentPlan,
		);
		return `The request is stored, but another safety rule applies. ${text}`;
	}
	if (liveViews(world).length === 0)
		return `${name} is not evacuated yet, because no controller is running its checks. On each controller that is up, run: hostmonitor status`;
	if (majorityDigest(world) !== world.digest) {
		return `${name} may not be evacuated: most controllers have a different configuration from this one, and decide by theirs. To compare their configuration hashes (the line digest), on each controller run: hostmonitor validate`;
	}
	return `${name}: ${nextStepsText(facts, world, hostCount)}`;
}
