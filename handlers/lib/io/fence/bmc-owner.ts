/** Finds out whose BMC each entry of the fencing file names, without a fence agent. */

import {
	type BmcOwners,
	contradicts,
	ownerOfBmc,
	type ReportedIdentity,
} from '../../model/identity.ts';
import type { FenceAgent } from '../../schema/files/fence-options.ts';
import { allAgentsOf, type FenceAgents } from '../../schema/files/fencing-file.ts';
import { knownAgentAt } from '../../schema/files/known-agents.ts';
import { isOnByIpmi, readIpmiIdentity } from './ipmi.ts';
import { readRedfishIdentity } from './redfish.ts';
import type { FenceLimits } from './run-in-group.ts';

function protocolOf({ agent }: FenceAgent): 'redfish' | 'ipmi' | null {
	const { optional = [], passesSecretsTo } = knownAgentAt(agent) ?? {};
	if (optional.includes('systems_uri')) return 'redfish';
	return passesSecretsTo === 'ipmitool' ? 'ipmi' : null;
}

const withTimeout = (limits: FenceLimits): FenceLimits => ({
	...limits,
	signal: AbortSignal.any([limits.signal, AbortSignal.timeout(Math.ceil(limits.timeoutMs))]),
});

/** Whether the device is an IPMI BMC, and says "on" to ipmitool. False proves nothing. */
export const saysOnByIpmi = async (agent: FenceAgent, limits: FenceLimits): Promise<boolean> =>
	protocolOf(agent) === 'ipmi' && (await isOnByIpmi(agent, withTimeout(limits)));

/** `read` and `readWithPower` add a host to `owners`. No function rejects. */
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
	async function readIdentity(
		host: string,
		agent: FenceAgent,
		limits: FenceLimits,
	): Promise<(ReportedIdentity & { readonly isOn?: boolean }) | null> {
		const protocol = protocolOf(agent);
		if (protocol === 'redfish') return await readRedfishIdentity(agent, limits);
		if (protocol === null) return { serials: [] };
		const isEnough = (found: ReportedIdentity) => ownerOf(host, found) !== null;
		return await readIpmiIdentity(agent, withTimeout(limits), isEnough);
	}

	/** Returns the machine that one device of a host's entry belongs to, or null if nothing is proven. */
	async function readOwnerOfDevice(host: string, agent: FenceAgent, limits: FenceLimits) {
		const reported = identities.size > 0 ? await readIdentity(host, agent, limits) : null;
		return reported && ownerOf(host, reported);
	}

	async function read(host: string, limits: FenceLimits) {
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
		return answers;
	}

	/**
	 * Also returns whether every device of the host says "on". That is false for an entry with a device
	 * that only its fence agent can read, such as a PDU.
	 */
	async function readWithPower(host: string, limits: FenceLimits): Promise<boolean> {
		const entry = agents.get(host);
		const devices = entry ? allAgentsOf(entry) : [];
		if (devices.length === 0 || !devices.every(protocolOf)) return false;
		const answers = await read(host, limits);
		const isOn = async (agent: FenceAgent, i: number) => {
			if (answers[i] === null) return false;
			if (protocolOf(agent) === 'ipmi') return await saysOnByIpmi(agent, limits);
			return (answers[i] ?? (await readRedfishIdentity(agent, limits)))?.isOn === true;
		};
		return (await Promise.all(devices.map(isOn))).every(Boolean);
	}
	return { owners: owners as BmcOwners, read, readWithPower, readOwnerOfDevice };
}
