/** Has a host power, and what has its BMC last said? */

import type { EpochMs } from '#core/base/time.ts';
import { fencingStatusOf, isContradicted } from '#core/decide/host/fencing-status.ts';
import { otherViews } from '#core/decide/host/vote.ts';
import type { Plan } from '#core/decide/plan.ts';
import { reasons } from '#core/messages/reasons.ts';
import { isUpNowhere } from '#core/model/health.ts';
import { lastReadingAt } from '#core/model/incident.ts';
import type { BmcAnswer } from '#core/model/view.ts';
import type { HostFacts } from '#core/model/world.ts';
import { currentOutageOf } from './outage.ts';

export type Power = 'on' | 'off' | 'unknown';

export interface BmcReading {
	readonly answer: BmcAnswer;
	readonly at: EpochMs;
}

/** The incident keeps the last reading of its rounds, also if the rounds since then have failed. */
function readingOfIncident({ incident }: HostFacts): BmcReading | null {
	const { power, error = reasons.bmcOn } = incident?.fencing ?? {};
	const at = lastReadingAt(incident?.fencing);
	return power && at !== undefined && error === reasons.bmcOn ? { answer: power, at } : null;
}

/**
 * Returns the BMC's last answer in this outage, to any controller or to a round of fencing. An answer
 * from before our power-off is outdated.
 */
export function lastBmcReadingOf(facts: HostFacts, { view, world }: Plan): BmcReading | null {
	const series = view.hosts.get(facts.host)?.power;
	const own = series && {
		answer: series.answer,
		at: Math.round(world.now - (world.uptime - series.lastAt) * 1000),
	};
	// Only one controller goes on polling a BMC that says "off". A peer's uptime dates nothing here.
	const ofPeers = otherViews(world).flatMap(([, { hosts }]) => {
		const answer = hosts.get(facts.host)?.power?.answer;
		return answer ? { answer, at: currentOutageOf(facts.host, world.stored)?.failed_at ?? 0 } : [];
	});
	const poweredOffAt = facts.incident?.fencing?.off_at ?? 0;
	const readings = [own, readingOfIncident(facts), ...ofPeers].flatMap((one) =>
		one && one.at >= poweredOffAt ? one : [],
	);
	// A BMC takes one login at a time, so it may fail one controller while it answers another.
	const isAnswer = ({ answer }: BmcReading) => Number(answer !== 'nothing');
	// Among peers, an "off" may be the last word of one that has stopped polling.
	const isOn = ({ answer }: BmcReading) => Number(answer === 'on');
	readings.sort((a, b) => isAnswer(b) - isAnswer(a) || b.at - a.at || isOn(b) - isOn(a));
	return readings[0] ?? null;
}

/** A host that is up on any network has power. Of the others, only the BMC or an operator can tell. */
export function powerOf(facts: HostFacts, plan: Plan): Power {
	if (!isUpNowhere(facts.vector)) return 'on';
	const [proof, reading] = [fencingStatusOf(facts, plan.world), lastBmcReadingOf(facts, plan)];
	if (proof.kind === 'proven' && (proof.source === 'bmc' || proof.source === 'operator'))
		return reading?.answer === 'on' && reading.at > proof.at ? 'on' : 'off';
	if (reading?.answer === 'off') return isContradicted(proof) ? 'unknown' : 'off';
	return reading?.answer === 'on' ? 'on' : 'unknown';
}
