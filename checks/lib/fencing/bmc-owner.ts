/** Finds out whose BMC each entry of the fencing file names. No recovery waits for this. */

import { readRedfishIdentity } from '#core/io/fence/redfish.ts';
import type { FenceLimits } from '#core/io/fence/run-in-group.ts';
import {
	type BmcOwners,
	contradicts,
	ownerOfBmc,
	type ReportedIdentity,
} from '#core/model/identity.ts';
import type { FenceAgent } from '#core/schema/files/fence-options.ts';
import { allAgentsOf, type FenceAgents } from '#core/schema/files/fencing-file.ts';
import { knownAgentAt } from '#core/schema/files/known-agents.ts';
import { readIpmiIdentity } from './ipmi.ts';

/** `read` adds a host to `owners`, and never rejects. */
export function openBmcOwners(agents: FenceAgents) {
	const identities = new Map(
		[...agents].flatMap(([host, { primary }]) =>
			primary[0]?.identity ? [[host, primary[0].identity] as const] : [],
		),
	);
	const owners = new Map<string, string | null>();

	const ownerOf = (host: string, reported: ReportedIdentity) =>
		ownerOfBmc(host, reported, identities);

	/** Returns null without an answer. */
	async function readIdentity(host: string, agent: FenceAgent, limits: FenceLimits) {
		const { optional = [], passesSecretsTo } = knownAgentAt(agent.agent) ?? {};
		const signal = AbortSignal.any([limits.signal, AbortSignal.timeout(limits.timeoutMs)]);
		if (optional.includes('systems_uri')) return await readRedfishIdentity(agent, limits);
		if (passesSecretsTo !== 'ipmitool') return { serials: [] };
		return await readIpmiIdentity(
			agent,
			{ ...limits, signal },
			(found) => ownerOf(host, found) !== null,
		);
	}

	async function read(host: string, limits: FenceLimits): Promise<void> {
		const entry = agents.get(host);
		const bmcs = entry && identities.size > 0 ? allAgentsOf(entry) : [];
		const answers = await Promise.all(bmcs.map((agent) => readIdentity(host, agent, limits)));
		const reported = answers.filter((answer) => answer !== null);
		const found = reported.map((identity) => ownerOf(host, identity));
		const other = found.find((owner) => owner && owner !== host);
		// One BMC of its own does not vouch for another of the same entry.
		const isOwn =
			found.includes(host) && !reported.some((identity) => contradicts(host, identity, identities));
		if (other) owners.set(host, other);
		else if (reported.length === answers.length) owners.set(host, isOwn ? host : null);
	}
	return { owners: owners as BmcOwners, read };
}
