/** What `hostmonitor status` tells: the findings of the whole cloud, and each of them once. */

import { liveViews } from '../decide/host/state.ts';
import { otherViews, silentControllers } from '../decide/host/vote.ts';
import type { Plan } from '../decide/plan.ts';
import { textForOthers } from '../messages/findings.ts';
import type { Code, Finding } from '../model/finding.ts';
import { hostOf } from '../model/names.ts';
import { finding, worstFirst } from './findings.ts';
import { notifierFaults } from './masakari-check.ts';
import { decideFindings } from './pipeline-check.ts';
import { decideProtection, type Unprotected } from './protection.ts';

/** Who is protected, and all that is wrong, the worst first. */
interface Overview {
	readonly protection: ReadonlyMap<string, Unprotected | null>;
	readonly findings: readonly Finding[];
}

/** What is wrong with the other controllers. */
function findControllers({ world }: Plan): Finding[] {
	const { stored } = world;
	// Then nobody is protected, and that is told.
	if (liveViews(world).length === 0) return [];
	const found: Finding[] = silentControllers(world).map((controller) =>
		finding('controller-silent', 1, { controller }),
	);
	for (const [controller, { networks, stands_back }] of otherViews(world)) {
		for (const error of stored.notifiers[controller]?.value.faults ?? []) {
			found.push(finding('controller-cannot-notify', 1, { controller, error }));
		}
		for (const [network, error] of Object.entries(networks)) {
			if (error) found.push(finding('network-unreadable', 1, { controller, network, error }));
		}
		if (stands_back) {
			found.push(finding('stands-back', 1, { controller, error: stands_back.reason }));
		}
	}
	return found;
}

/** Whether a finding only repeats an error that this controller has from Masakari. KV may have cut the error short. */
function isEcho({ code, why }: Finding, fault: Finding): boolean {
	if (!('error' in fault.why)) return false;
	if (code === 'controller-cannot-notify') return why.error === textForOthers(fault);
	return code === 'stands-back' && fault.why.error.includes(why.error);
}

/** The hosts that a finding is about. */
function hostsOf({ code, host, why }: Finding): string[] {
	if (code === 'segment-disabled') return why.names.map(hostOf);
	return host === null ? [] : [host];
}

/** Reasons why no host is protected that the checks' own findings always tell. */
const told: readonly Unprotected['reason'][] = [
	'paused',
	'unreadable',
	'lock',
	'notifiers',
	'networks',
];

/** What the checks find, what the other controllers say, and why any other host is not protected. */
export function decideOverview(
	planned: Plan,
	masakari: readonly Finding[],
	kvPrefix?: string,
): Overview {
	const faults = notifierFaults(masakari);
	const protection = decideProtection(planned, faults, kvPrefix);
	const others = [...decideFindings(planned, kvPrefix), ...findControllers(planned)];
	const found = [
		...masakari,
		...others.filter((one) => !faults.some((fault) => isEcho(one, fault))),
	];
	const named = new Set(found.flatMap(hostsOf));
	const untold = new Map<string, Finding>();
	for (const [host, lack] of protection) {
		if (lack === null || named.has(host)) continue;
		const { reason, ...rest } = lack;
		// What concerns all hosts is told once.
		if (!told.includes(reason)) untold.set(`${lack.code} ${lack.host}`, rest);
	}
	return { protection, findings: worstFirst([...found, ...untold.values()]) };
}

/** Facts that differ from host to host although the same is wrong with all of them. */
const particular = ['name', 'uuid', 'key', 'others', 'at', 'first_at', 'last_at'];

/** The same for hosts that may share a line. An error of Masakari or of a BMC may name its host. */
const recoveryProblem = ({ code, level, why }: Finding, name: string): string =>
	JSON.stringify([code, level, why], (key, value: unknown) => {
		if (particular.includes(key)) return undefined;
		return key === 'error' && typeof value === 'string' ? value.replaceAll(name, '') : value;
	});

/** Findings that need a repair of their own, whatever else is wrong with their host. */
const separate: readonly Code[] = ['recover-ignored'];

/** A finding, and the names of other hosts with the same trouble. */
interface Group {
	readonly first: Finding;
	readonly others: string[];
}

/** What a screen shows: of each host only the worst, and hosts with the same trouble together. */
export function groupFindings(findings: readonly Finding[]): Group[] {
	const groups = new Map<string | Finding, Group>();
	const shown = new Set<string | null>();
	for (const found of worstFirst(findings)) {
		const { code, host, why } = found;
		if (!('name' in why)) {
			groups.set(found, { first: found, others: [] });
			continue;
		}
		if (!separate.includes(code)) {
			if (shown.has(host)) continue;
			shown.add(host);
		}
		const trouble = recoveryProblem(found, why.name);
		const group = groups.get(trouble);
		if (group) group.others.push(why.name);
		else groups.set(trouble, { first: found, others: [] });
	}
	return [...groups.values()];
}
