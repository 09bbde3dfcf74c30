/**
 * Turns the problems into the cards of the status page. The terminal shows one host's finding, and
 * adds that the same applies to others. A card shows its hosts as links instead, so its words must
 * be true of all of them.
 */

import { withAllHostsInCommand } from '#checks/messages/groups.ts';
import { groupNamesText, sentences } from '#checks/messages/parts.ts';
import type { Finding, Situation } from '#checks/model/finding.ts';
import {
	countDownVms,
	type DownVmsByHost,
	downVmCountText,
} from '#checks/report/answers/down-vms.ts';
import { currentOutageOf } from '#checks/report/answers/outage.ts';
import { groupsByTime } from '#checks/report/findings/pipeline/host-groups.ts';
import { isAboutUnrecoveredHost } from '#checks/report/findings/pipeline/pipeline-findings.ts';
import { cloudSituation, inSituation } from '#checks/report/findings/situation.ts';
import { unservedVmsFor, unservedVmsOf } from '#checks/report/findings/vms/unserved-vms.ts';
import type { FindingGroup } from '#checks/report/status/overview.ts';
import type { Plan } from '#core/decide/plan.ts';
import { capitalize, countText } from '#core/messages/text.ts';
import { hostIdOf } from '#core/model/names.ts';
import { costliestFirst, othersText, problemsOf } from '../../status-output.ts';
import type { PageHost, PageProblem } from './content.ts';
import { pageFindingOf } from './hosts.ts';

type Hosts = ReadonlyMap<string, PageHost>;

/** Stands for each host of a card, also in its commands. */
const placeholder = 'HOST';

function cardOf(problem: FindingGroup, hosts: Hosts): PageProblem {
	const { first, others } = problem;
	const names = first.group?.names ?? (first.host === null ? [] : [first.host, ...others]);
	const ids = names.map(hostIdOf).filter((id) => hosts.has(id));
	const hasAllLinks = ids.length > 0 && ids.length === names.length;
	// The page shows a group's names as links, so they are taken out of its evidence.
	const namesText = groupNamesText(names);
	const at = first.group && hasAllLinks ? first.evidence.indexOf(namesText) : -1;
	return {
		...pageFindingOf(withAllHostsInCommand(first)),
		...(at >= 0 && { evidence: first.evidence.slice(at + namesText.length).replace(/^\. /, '') }),
		lead: first.evidence.slice(0, Math.max(0, at)),
		hosts: ids,
		others: hasAllLinks ? '' : othersText(problem, { showAll: true }),
	};
}

/** Returns how many VMs have moved, if the finding is that of a host whose evacuation went well. */
function movedVmsOf({ code, why: facts }: Finding): number | null {
	const vms = code === 'host-reported' ? facts.vms : null;
	return vms && vms.running === vms.total && !vms.stayed ? vms.total : null;
}

/** Returns a host's finding with the placeholder for its name. */
function anonymous(found: Finding, plan: Plan, cloud: Situation): Finding {
	// The message is made anew from the facts, so the cast only restores what the spread has lost.
	const renamed = { ...found, why: { ...found.why, name: placeholder } } as Finding;
	return inSituation(renamed, plan, cloud);
}

/** Numbers the outages of the evacuated hosts. Those that failed together get the same number. */
function outagesOf(findings: readonly Finding[], { world }: Plan): Map<Finding, number> {
	const evacuated = findings.filter((found) => movedVmsOf(found) !== null);
	const secondsOf = ({ host }: Finding) =>
		(currentOutageOf(host ?? '', world.stored)?.failed_at ?? 0) / 1000;
	return new Map(
		groupsByTime(evacuated, secondsOf).flatMap((members, i) => members.map((one) => [one, i])),
	);
}

/** The hosts of one card. `shared` is the message of the first without its name. */
interface Alike {
	readonly shared: Finding;
	readonly members: readonly [Finding, ...Finding[]];
}

/** Returns the step for all hosts of a card. A step that keeps the placeholder says what it stands for. */
function sharedStep(shared: Finding): string {
	const { next, fix } = shared;
	if (movedVmsOf(shared) !== null && !fix) return next.replace(placeholder, 'each host');
	return next.includes(placeholder) ? `for each ${placeholder} above, ${next}` : next;
}

/** The evidence of further hosts is in their own panels. */
const maxQuotedHosts = 3;

/** Returns the summary of a card for several hosts, which counts the VMs of all. */
function sharedSummary({ shared, members }: Alike, down: DownVmsByHost): string {
	const hosts = countText(members.length, 'host');
	const moved = members.flatMap((found) => movedVmsOf(found) ?? []);
	if (moved.length > 0) {
		const total = moved.reduce((a, b) => a + b);
		return `${hosts} have failed: ${countText(total, 'VM')} moved, and none is down`;
	}
	const count =
		!isForecast(shared) &&
		downVmCountText(countDownVms(members.flatMap(({ host }) => down.get(host ?? '') ?? [])));
	return count
		? `${hosts} have had an outage: ${count.slice(0, -1)}`
		: capitalize(shared.summary.replace(placeholder, `each of ${hosts}`));
}

/** Returns one problem for hosts that have the same message. If they have VMs down, it quotes the first hosts, for the causes. */
function sharedProblem(
	alike: Alike,
	down: DownVmsByHost,
	plan: Plan,
	cloud: Situation,
): FindingGroup {
	const { shared, members } = alike;
	const [first, ...others] = members;
	if (others.length === 0) return { first, others: [] };
	const summary = sharedSummary(alike, down);
	const isShared =
		!down.has(first.host ?? '') &&
		others.every((one) => anonymous(one, plan, cloud).evidence === shared.evidence);
	const quoted = movedVmsOf(first) === null ? members.slice(0, maxQuotedHosts) : [];
	const quotes = sentences(
		...quoted.flatMap((one) => [one.summary, one.evidence]),
		quoted.length > 0 && quoted.length < members.length && 'To see the others, click their names',
	);
	return {
		first: {
			...shared,
			summary,
			next: sharedStep(shared),
			evidence: isShared ? shared.evidence : quotes,
		},
		others: others.flatMap(({ host }) => host ?? []),
	};
}

/** Whether the host is up, and the finding only says what would hold it. */
const isForecast = ({ why }: Finding): boolean => 'dead' in why && !why.dead;

/** Returns the cards, the worst first. */
export function cardsOf(
	findings: readonly Finding[],
	down: DownVmsByHost,
	plan: Plan,
	hosts: Hosts,
): PageProblem[] {
	const cloud = cloudSituation(plan);
	const problems = problemsOf(findings, down, plan, { mergesHosts: false });
	const outageOf = outagesOf(
		problems.map(({ first }) => first),
		plan,
	);
	const unserved = unservedVmsOf(plan);
	const byMessage = new Map<string | FindingGroup, Alike>();
	for (const problem of problems) {
		const { first: found } = problem;
		// Hosts that have failed together are one finding already, and the others have their own times.
		const isAlone =
			!found.host ||
			!('name' in found.why) ||
			(isAboutUnrecoveredHost(found) && !isForecast(found)) ||
			unservedVmsFor(found, unserved).length > 0;
		const shared = isAlone ? found : anonymous(found, plan, cloud);
		const { code, level, summary, outlook, next } = shared;
		// The hosts of one outage share a card, whatever their numbers of VMs.
		const ofOthers = down.has(found.host ?? '') && !isForecast(found) ? 'has VMs down' : summary;
		const subject = movedVmsOf(found) === null ? ofOthers : outageOf.get(found);
		const key = isAlone ? problem : JSON.stringify([code, level, subject, outlook, next]);
		const earlier = byMessage.get(key);
		byMessage.set(
			key,
			earlier ? { ...earlier, members: [...earlier.members, found] } : { shared, members: [found] },
		);
	}
	const merged = [...byMessage].map(([key, alike]) =>
		typeof key === 'string' ? sharedProblem(alike, down, plan, cloud) : key,
	);
	return costliestFirst(merged, down, plan).map((one) => cardOf(one, hosts));
}
