/** The findings of a host that has failed and is not being recovered, but has no VM that needs it. */

import { standingProofOf } from '#core/decide/host/fencing-status.ts';
import { isPlannedOutage } from '#core/decide/host/probes.ts';
import { isUnhealthyAfterOwnShutdown } from '#core/decide/host/shutdown.ts';
import type { Plan } from '#core/decide/plan.ts';
import { isUpNowhere } from '#core/model/health.ts';
import { countIfAllMoved, isEmptyHost } from '#core/vms/decide/empty-hosts.ts';
import { stageOf } from '#core/vms/decide/stage.ts';
import { emptyHostStep, reworded } from '../../../messages/parts.ts';
import { type Code, type Finding, levels } from '../../../model/finding.ts';
import { finding } from '../findings.ts';
import { isFencingAnnounced } from '../hosts/hold-ends.ts';
import { proofFactOf } from './incident-findings.ts';

/** If the BMC is another host's, we may have cut the power of that host. */
const doubtsBmc = ({ why: facts }: Finding): boolean =>
	'holds' in facts && facts.holds.some(({ gate }) => gate === 'power');

/**
 * Returns the finding as a warning if its host is empty. If somebody else has evacuated the host, the
 * finding says that instead, unless it has to announce the host's fencing.
 */
export function unlessHostIsEmpty(found: Finding, plan: Plan): Finding {
	const { world } = plan;
	const facts = plan.hosts.get(found.host ?? '');
	if (!facts || !isEmptyHost(facts, world)) return found;
	if (doubtsBmc(found) || isUnhealthyAfterOwnShutdown(facts, world)) return found;
	const { host, name, incident } = facts;
	const isByOthers =
		stageOf(facts, world)?.reason === 'by-others' && incident?.state !== 'notified';
	if (!isByOthers || isFencingAnnounced(host, plan)) return { ...found, level: levels.warning };
	const evacuated = finding('host-reported', levels.warning, {
		name,
		uuid: null,
		status: 'finished',
		vms: countIfAllMoved(host, world.stored),
		by_others: true,
		...proofFactOf(standingProofOf(facts, world)),
	});
	return { ...evacuated, host };
}

const codesThatAdviseRecovery: readonly Code[] = [
	'held-by-together',
	'held-by-masakari',
	'not-reported-yet',
	'died-again',
];

/** A recovery would bring no VM of an empty host back, so its step does not lead to `recover`. */
export function needsNoRecovery({ host, level, code }: Finding, { hosts, world }: Plan): boolean {
	const facts = hosts.get(host ?? '');
	if (!facts || level !== levels.warning || !codesThatAdviseRecovery.includes(code)) return false;
	return isUpNowhere(facts.vector) && !isPlannedOutage(facts) && isEmptyHost(facts, world);
}

export const withoutNeedlessRecovery = (found: Finding, plan: Plan): Finding =>
	needsNoRecovery(found, plan) && 'name' in found.why
		? reworded(found, { ...found, ...emptyHostStep(found.why.name) })
		: found;
