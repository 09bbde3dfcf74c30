/** What checks/pipeline reports of the agents themselves: whether somebody else could take them over. */

import type { Finding } from '../model/finding.ts';
import type { Reads } from '../model/health.ts';
import { finding } from './findings.ts';

/** What is known of the agents of this controller. */
export interface AgentFacts {
	/** False where the operator said that RPC goes without certificates. */
	readonly tls: boolean;
	/** By network, when the agent's certificate ends (wall ms), or why nobody knows. */
	readonly certificates: Readonly<Record<string, number | string>>;
	/** By network, when the CA ends that has signed that certificate (wall ms). */
	readonly authorities: Readonly<Record<string, number>>;
	/** Networks whose agent is reached over TCP without a CA. */
	readonly open: readonly string[];
}

const dayMs = 86_400_000;
/** How long before its end a certificate is spoken of. */
const warnDays = 14;
/** The same for a CA: replacing it takes three runs on every host. */
export const caWarnDays = 90;

/** Versions up to these take Raft from a compute host's certificate (CVE-2021-37219), by minor version. */
const fixedIn: Readonly<Record<string, number>> = { '1.8': 15, '1.9': 9, '1.10': 2 };

function isVulnerable(version: string): boolean {
	const [major = 0, minor = 0, patch = 0] = version.split('.').map(Number);
	const fixed = fixedIn[`${major}.${minor}`];
	return fixed === undefined ? major === 1 && minor < 8 : patch < fixed;
}

/** When a certificate ends, if that is soon; an agent without a valid one talks to nobody. */
function findCertificate(network: string, end: number | string, now: number): Finding[] {
	if (typeof end === 'string') {
		return [finding('certificate-unreadable', 1, { network, error: end })];
	}
	const days = Math.floor((end - now) / dayMs);
	if (days > warnDays) return [];
	return [finding('certificate-ends', days < 0 ? 2 : 1, { network, days })];
}

/** What makes it possible to take a cluster over, or will soon cut its agents off. */
export function findAgents(
	{ tls, certificates, authorities, open }: AgentFacts,
	reads: Reads,
	now: number,
): Finding[] {
	const found = Object.entries(certificates).flatMap(([network, end]) =>
		findCertificate(network, end, now),
	);
	for (const [network, end] of Object.entries(authorities)) {
		const days = Math.floor((end - now) / dayMs);
		if (days <= caWarnDays) found.push(finding('ca-ends', days < 0 ? 2 : 1, { network, days }));
	}
	if (!tls) found.push(finding('no-tls', 1, {}));
	for (const network of open) found.push(finding('agent-port-open', 1, { network }));
	for (const [network, reading] of tls ? Object.entries(reads) : []) {
		const version = (reading.ok && reading.agent?.version) || '';
		if (!version || !isVulnerable(version)) continue;
		found.push(finding('consul-vulnerable', 1, { network, version }));
	}
	return found;
}
