/**
 * The security findings of checks/pipeline about the Consul agents: expiring certificates, and
 * weaknesses that would let an attacker take over a cluster.
 */

import type { NetworkReadings } from '#core/model/health.ts';
import { type Finding, levels } from '../../../model/finding.ts';
import { finding } from '../findings.ts';

/** The security-related facts about this controller's agents. */
export interface AgentFacts {
	/** False if the operator has configured RPC without TLS. */
	readonly tls: boolean;
	/**
	 * By network: when the agent's certificate expires (wall time in ms), or the error from reading
	 * it.
	 */
	readonly certificates: Readonly<Record<string, number | string>>;
	/** By network: when the CA that signed that certificate expires (wall time in ms). */
	readonly authorities: Readonly<Record<string, number>>;
	/** The networks whose agent is reached over TCP without a CA to verify it. */
	readonly unverifiedNetworks: readonly string[];
}

const dayMs = 86_400_000;
/** The check warns this many days before a certificate expires. */
const certificateWarnDays = 14;
/** The warning for a CA comes earlier, because replacing it takes three runs on every host. */
export const caWarnDays = 90;

/**
 * The first patch release of each minor version that fixes CVE-2021-37219. Earlier ones accept Raft
 * requests from any agent's certificate, including that of a compute host.
 */
const firstFixedPatch: Readonly<Record<string, number>> = { '1.8': 15, '1.9': 9, '1.10': 2 };

function isVulnerable(version: string): boolean {
	const [major = 0, minor = 0, patch = 0] = version.split('.').map(Number);
	const fixedPatch = firstFixedPatch[`${major}.${minor}`];
	return fixedPatch === undefined ? major === 1 && minor < 8 : patch < fixedPatch;
}

/**
 * Reports a certificate that is unreadable or expires soon. Without one, an agent cannot connect.
 */
function certificateFindings(network: string, expiry: number | string, now: number): Finding[] {
	if (typeof expiry === 'string') {
		return [finding('certificate-unreadable', levels.warning, { network, error: expiry })];
	}
	const days = Math.floor((expiry - now) / dayMs);
	if (days > certificateWarnDays) return [];
	return [
		finding('certificate-ends', days < 0 ? levels.critical : levels.warning, { network, days }),
	];
}

/** Reports what would allow a takeover of a cluster, or will soon disconnect its agents. */
export function agentSecurityFindings(
	{ tls, certificates, authorities, unverifiedNetworks }: AgentFacts,
	reads: NetworkReadings,
	now: number,
): Finding[] {
	const findings = Object.entries(certificates).flatMap(([network, expiry]) =>
		certificateFindings(network, expiry, now),
	);
	for (const [network, expiry] of Object.entries(authorities)) {
		const days = Math.floor((expiry - now) / dayMs);
		if (days <= caWarnDays)
			findings.push(
				finding('ca-ends', days < 0 ? levels.critical : levels.warning, { network, days }),
			);
	}
	if (!tls) findings.push(finding('no-tls', levels.warning, {}));
	for (const network of unverifiedNetworks)
		findings.push(finding('agent-port-open', levels.warning, { network }));
	for (const [network, reading] of tls ? Object.entries(reads) : []) {
		const version = (reading.ok && reading.agent?.version) || '';
		if (!version || !isVulnerable(version)) continue;
		findings.push(finding('consul-vulnerable', levels.warning, { network, version }));
	}
	return findings;
}
