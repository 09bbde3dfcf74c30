/**
 * Decides whether VMs may be migrated from a host, and to a host. Nova's scheduler does not notice a lost
 * network, and its API cannot exclude a host. So every host that it may choose has to be fit.
 */

import { isLinkFinding } from '#checks/report/findings/hosts/link-findings.ts';
import type { HostReport } from '#checks/report/status/host-report.ts';
import type { EpochMs } from '#core/base/time.ts';
import { fixes, nameListText, networksText } from '#core/messages/text.ts';
import type { DrainRecord } from '#core/model/annotations.ts';
import { isDrainReason, networksThatStopMigration } from '#core/model/drain.ts';
import { stallsTcp } from '#core/model/links.ts';
import { type ComputeService, isSchedulable } from '#core/model/openstack.ts';
import { isRedundantPath, type StoragePaths } from '#core/model/storage-paths.ts';

export interface ComputeHost {
	readonly report: HostReport;
	readonly service: ComputeService;
	/** The networks on which Consul knows the host, and does not have it up. */
	readonly missing: readonly string[];
}

/** The hosts that Nova lists, by their names in Consul. */
export interface ComputeHosts {
	readonly byHost: ReadonlyMap<string, ComputeHost>;
	readonly storagePaths: StoragePaths | undefined;
	readonly heartbeatNetwork: string | undefined;
}

/** Returns the networks that the host lacks, or on which its link is unusable. */
function lostNetworksOf({ report, missing }: ComputeHost): string[] {
	const links = report.findings.filter(isLinkFinding).map(({ why }) => why);
	return [...new Set([...missing, ...links.filter(stallsTcp).map(({ network }) => network)])];
}

/** One lost fabric of two harms no VM. */
function neededButLostOn(host: ComputeHost, { storagePaths }: ComputeHosts): string[] {
	const lost = lostNetworksOf(host);
	return lost.filter((network) => !isRedundantPath(network, lost, storagePaths));
}

const explainText = (name: string) => `For the next step, run: ${fixes.explain({ name })}`;

/** Returns why the host counts as failed, or null. Its VMs are then the recovery's business. */
export function failureOf(name: string, { byHost }: ComputeHosts): string | null {
	const { report, service } = byHost.get(name) ?? {};
	if (!report || !service) return `Nova lists no compute service of ${name}.`;
	if (report.facts.incident) return `${name} has an open incident. ${explainText(name)}`;
	if (report.facts.verdict === 'recovery') return `${name} has failed. ${explainText(name)}`;
	return service.isUp ? null : `${name} is down in Nova. ${explainText(name)}`;
}

/** Returns why no VM may be migrated away from this host, or null. */
export function sourceObstacleOf(name: string, hosts: ComputeHosts): string | null {
	const [host, failure] = [hosts.byHost.get(name), failureOf(name, hosts)];
	if (failure || !host) return failure;
	const unknown = host.missing.filter((network) => host.report.networks[network] === 'unknown');
	if (unknown.length > 0)
		return `The state of ${name} on ${networksText(unknown)} is unknown. ${explainText(name)}`;
	const lost = networksThatStopMigration(lostNetworksOf(host), hosts);
	return lost.length > 0
		? `${name} has no usable link to ${networksText(lost)}, so a migration could hang. ${explainText(name)}`
		: null;
}

/** Returns why a VM would be worse off on this host, as the rest of a sentence about it. Null if it is fit. */
function unfitnessOf(host: ComputeHost, hosts: ComputeHosts): string | null {
	const lost = neededButLostOn(host, hosts);
	if (lost.length > 0) return `no usable link to ${networksText(lost)}`;
	if (host.report.facts.incident) return 'an open incident';
	return host.report.facts.maintenance ? 'in maintenance' : null;
}

/** Returns why Nova must not choose a destination for the VMs of the `drained` hosts. Empty if it may. */
export function schedulingObstaclesOf(drained: readonly string[], hosts: ComputeHosts): string[] {
	const candidates = [...hosts.byHost].filter(
		([name, { service }]) => isSchedulable(service) && !drained.includes(name),
	);
	if (candidates.length === 0) return ['No other host is up and enabled in Nova.'];
	const byUnfitness = Map.groupBy(candidates, ([, host]) => unfitnessOf(host, hosts));
	const unfit = [...byUnfitness].flatMap(([why, group]) =>
		why ? `${nameListText(group.map(([name]) => name))} (${why})` : [],
	);
	if (unfit.length === 0) return [];
	if (!byUnfitness.has(null))
		return [`No other host is fit for VMs: ${unfit.join('; ')}. Repair that first.`];
	const names = candidates.flatMap(([, host]) =>
		unfitnessOf(host, hosts) ? host.service.host : [],
	);
	return [
		`Nova could send VMs to ${unfit.join('; ')}. Add such hosts to this command. Or, to disable them, run: ${fixes.disableInNova({ names })}`,
	];
}

/** Returns why no VM may be migrated to this host, or null. */
export function destinationObstacleOf(name: string, hosts: ComputeHosts): string | null {
	const [host, failure] = [hosts.byHost.get(name), failureOf(name, hosts)];
	if (failure || !host) return failure;
	const why = unfitnessOf(host, hosts) ?? (host.service.isEnabled ? null : 'disabled in Nova');
	return why && `${name} cannot take VMs (${why}).`;
}

export const isDisabledByDrain = ({ isEnabled, disabledReason }: ComputeService): boolean =>
	!isEnabled && isDrainReason(disabledReason);

/** If anybody else has enabled the host, nobody has noted when. That drain counts as over since its last step. */
export const endOfDrain = (drain: DrainRecord, service: ComputeService, now: EpochMs): EpochMs =>
	drain.ended_at ?? (service.isEnabled ? drain.at : now);

const hasFailedSinceDrain = ({ report, service }: ComputeHost): boolean =>
	!!report.facts.incident || service.isForcedDown || report.stage === 'back, but out of service';

/** Returns what a host that may be booting still lacks, as the rest of a sentence about it, or null. */
export function whyNotBack(host: ComputeHost): string | null {
	if (hasFailedSinceDrain(host)) return null;
	const lost = lostNetworksOf(host);
	if (lost.length > 0) return `has no usable link to ${networksText(lost)}`;
	return host.service.isUp ? null : 'is down in Nova';
}

/** Returns why a host that `drain` has disabled must stay so, or null if it may get VMs again. */
export function whyStaysDisabled(host: ComputeHost): string | null {
	const { facts } = host.report;
	if (facts.maintenance) return 'it is still in maintenance.';
	if (hasFailedSinceDrain(host))
		return `it has failed meanwhile. Once it is repaired, run: ${fixes.return(facts)}`;
	const why = whyNotBack(host);
	return why && `it ${why}. Once that is mended, run: ${fixes.clearMaintenance(facts)}`;
}
