/**
 * Decides when the finding `left-alone` is critical. The matrix evacuates no host that has only lost
 * its tenant network. Its VMs then serve nobody until an operator repairs the link, or drains the host.
 */

import type { Seconds } from '#core/base/time.ts';
import { isEvacuated } from '#core/decide/host/out-of-service.ts';
import type { Plan } from '#core/decide/plan.ts';
import type { Vector } from '#core/model/health.ts';
import { isRedundantPath } from '#core/model/storage-paths.ts';
import { type Finding, levels } from '../../../model/finding.ts';
import { networkWithoutVms } from '../../../model/networks.ts';
import { arePagesMuted } from '../findings.ts';

/** A boot, the restart of an agent and a converging spanning tree are over within this time. */
export const minLossSeconds: Seconds = 180;

/** Whether the host should run VMs: it is neither in maintenance nor evacuated. */
export const isInService = (host: string, { hosts, world }: Plan): boolean =>
	!hosts.get(host)?.maintenance && !isEvacuated(host, world.stored);

const downOn = (vector: Vector) => Object.keys(vector).filter((n) => vector[n] === 'down');

/**
 * Makes `left-alone` critical for hosts in service that have been down for `seconds` on a network
 * that their VMs need. Like a failed host, they only warn in a pause and in `mode: observe`.
 */
export function withCutOffHostsCritical(
	findings: readonly Finding[],
	plan: Plan,
	seconds: Seconds,
): readonly Finding[] {
	const { settings, uptime } = plan.world;
	if (arePagesMuted(plan.world)) return findings;
	const hasLost = ({ code, host, why: facts }: Finding, network: string) => {
		if (code !== 'left-alone' || host === null || facts.ill[network] !== 'down') return false;
		if (isRedundantPath(network, downOn(facts.ill), settings.storagePaths)) return false;
		const since = plan.view.hosts.get(host)?.runsWithout[network] ?? uptime;
		return uptime - since >= seconds && isInService(host, plan);
	};
	const critical = new Set(
		settings.networks
			.filter((network) => network !== networkWithoutVms(settings))
			.flatMap((network) => findings.filter((found) => hasLost(found, network))),
	);
	return findings.map((found) =>
		critical.has(found) ? { ...found, level: levels.critical } : found,
	);
}
