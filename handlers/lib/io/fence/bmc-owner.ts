/** Finds out whose BMC each entry of the fencing file names. No recovery waits for this. */

import { type BmcOwners, ownerOfBmc, type ReportedIdentity } from '../../model/identity.ts';
import type { FenceAgent } from '../../schema/files/fence-options.ts';
import { allAgentsOf, type FenceAgents } from '../../schema/files/fencing-file.ts';
import { knownAgentAt } from '../../schema/files/known-agents.ts';
import { readIpmiIdentity } from './ipmi.ts';
import { readRedfishIdentity } from './redfish.ts';
import type { FenceLimits } from './run-fence-agent.ts';

/** `read` adds a host to `owners`, and never rejects. */
export function openBmcOwners(agents: FenceAgents) {
	const identities = new Map(
		[...agents].flatMap(([host, { primary }]) =>
			primary[0]?.identity ? [[host, primary[0].identity] as const] : [],
		),
	);
	const owners = new Map<string, string | null>();

	async function readOwner(host: string, agent: FenceAgent, limits: FenceLimits) {
		const { optional = [] } = knownAgentAt(agent.agent) ?? {};
		const ownerOf = (reported: ReportedIdentity) => ownerOfBmc(host, reported, identities);
		const signal = AbortSignal.any([limits.signal, AbortSignal.timeout(limits.timeoutMs)]);
		let reported: ReportedIdentity | null = { serials: [] };
		if (optional.includes('systems_uri')) reported = await readRedfishIdentity(agent, limits);
		else if (optional.includes('target'))
			reported = await readIpmiIdentity(agent, signal, (found) => ownerOf(found) !== null);
		return reported ? ownerOf(reported) : undefined;
	}

	async function read(host: string, limits: FenceLimits): Promise<void> {
		const entry = agents.get(host);
		const bmcs = entry && identities.size > 0 ? allAgentsOf(entry) : [];
		const found = await Promise.all(bmcs.map((agent) => readOwner(host, agent, limits)));
		const other = found.find((owner) => owner && owner !== host);
		if (other) owners.set(host, other);
		else if (!found.includes(undefined)) owners.set(host, found.includes(host) ? host : null);
	}
	return { owners: owners as BmcOwners, read };
}
