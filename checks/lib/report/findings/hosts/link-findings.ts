/** The finding `link-degraded`. `links/blame.ts` decides whose link is bad. */

import { evaluateHost } from '#core/decide/host/evaluate.ts';
import { isEvacuated } from '#core/decide/host/out-of-service.ts';
import type { Plan } from '#core/decide/plan.ts';
import { isUpNowhere } from '#core/model/health.ts';
import { linkLimits, stallsTcp } from '#core/model/links.ts';
import { decideVerdict } from '#core/model/matrix.ts';
import { isRedundantPath } from '#core/model/storage-paths.ts';
import { pausesInForce, type World } from '#core/model/world.ts';
import { linkGroupWording } from '../../../messages/links.ts';
import { reworded } from '../../../messages/parts.ts';
import { type Finding, levels } from '../../../model/finding.ts';
import { badLinks } from '../../links/blame.ts';
import { finding } from '../findings.ts';

export type LinkFinding = Finding<'link-degraded'>;

export const isLinkFinding = (found: Finding): found is LinkFinding =>
	found.code === 'link-degraded';

/** Whether the matrix recovers a host that has lost only these networks. */
function isRecoveredWithout(lost: readonly string[], { settings }: World): boolean {
	const healths = settings.networks.map((n) => [n, lost.includes(n) ? 'down' : 'up'] as const);
	return decideVerdict(settings.matrix, Object.fromEntries(healths)) === 'recovery';
}

/** Whether a host would be recovered for this network, by itself or together with the others in `lost`. */
function decidesRecovery(network: string, lost: readonly string[], world: World): boolean {
	if (isRecoveredWithout([network], world)) return true;
	const others = lost.filter((other) => other !== network);
	return isRecoveredWithout(lost, world) && !isRecoveredWithout(others, world);
}

/**
 * Returns a finding for each bad link. In a pause or with `mode: observe` it is only a warning, because
 * even a failed host would not page then.
 */
export function linkFindings({ hosts, world }: Pick<Plan, 'hosts' | 'world'>): LinkFinding[] {
	const links = badLinks(world);
	if (links.length === 0) return [];
	const mayPage = world.settings.mode === 'act' && pausesInForce(world).length === 0;
	return links.flatMap((link) => {
		const { network, fault, controllers } = link;
		const measured = { network, ...fault, controllers };
		if (link.kind === 'controller') {
			const facts = { controller: link.controller, hosts: link.hostCount, ...measured };
			return [finding('link-degraded', levels.warning, facts)];
		}
		const { host, vms = null } = link;
		const { name, vector, incident, maintenance } = hosts.get(host) ?? evaluateHost(host, world);
		// The findings about its failure say more.
		if (incident || isUpNowhere(vector)) return [];
		const own = links.filter((one) => (one.kind === 'host' ? one.host : one.controller) === host);
		const lost = world.settings.networks.filter((other) =>
			own.some((one) => one.network === other && stallsTcp(one.fault)),
		);
		const isPlanned = maintenance !== null || isEvacuated(host, world.stored);
		const isNeeded = decidesRecovery(network, lost, world);
		// The VMs are counted again for as long as the link is bad, so an empty host pages once it gets one.
		const harmsVms = stallsTcp(fault) && isNeeded && vms !== 0;
		const level = harmsVms && mayPage && !isPlanned ? levels.critical : levels.warning;
		const down = world.settings.networks.filter((other) => vector[other] === 'down');
		const isRedundant = isRedundantPath(network, [...lost, ...down], world.settings.storagePaths);
		const facts = {
			name,
			vms,
			...measured,
			...(isPlanned && { planned: true as const }),
			...(isRedundant && { redundant: true as const }),
		};
		return [finding('link-degraded', level, facts)];
	});
}

/** Adds the findings about links. Gossip fails on a bad link, so the agent there is not blamed. */
export function withLinkFindings(findings: readonly Finding[], plan: Plan): readonly Finding[] {
	const ofLinks = linkFindings(plan);
	if (ofLinks.length === 0) return findings;
	const others = findings.flatMap((found): Finding[] => {
		if (found.code !== 'agent-dead') return [found];
		const isBad = (network: string) =>
			ofLinks.some(({ host, why }) => host === found.host && why.network === network);
		const networks = found.why.networks.filter((network) => !isBad(network));
		return networks.length > 0
			? [finding(found.code, found.level, { ...found.why, networks })]
			: [];
	});
	return [...others, ...ofLinks];
}

/** Returns the one finding about several hosts' links on a network. It has the facts of the worst. */
export function linkGroupFinding(members: readonly [LinkFinding, ...LinkFinding[]]): LinkFinding {
	const [worst = members[0]] = members.toSorted(
		(a, b) => b.level - a.level || b.why.loss_percent - a.why.loss_percent,
	);
	if (members.length === 1) return worst;
	const hosts = members.flatMap(({ why }) => ('name' in why ? [why] : []));
	const group = {
		names: hosts.map(({ name }) => name),
		networks: [worst.why.network],
		unreachable: false,
		racks: [],
		...(hosts.length >= linkLimits.reportedLinks && { incomplete: true as const }),
	};
	const counts = hosts.flatMap(({ vms }) => vms ?? []);
	const vms = counts.length === hosts.length ? counts.reduce((a, b) => a + b, 0) : null;
	const { code, why } = worst;
	return { ...reworded(worst, linkGroupWording(group, why, vms)), code, why, host: null, group };
}

/** Returns the findings as alerts have them: the hosts of one network share one. */
export function groupedLinkFindings(findings: readonly LinkFinding[]): LinkFinding[] {
	const groups = Map.groupBy(findings, (found) =>
		found.host === null ? found : found.why.network,
	);
	return [...groups.values()].flatMap(([first, ...others]) =>
		first ? linkGroupFinding([first, ...others]) : [],
	);
}
