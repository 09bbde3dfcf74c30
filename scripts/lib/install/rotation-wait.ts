/**
 * Verifies that a step of a key or certificate rotation has reached all hosts. The next step would
 * cut a host that missed it off from the cluster.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { ConfigError, InputError } from '#core/base/errors.ts';
import { type Consul, readJson } from '#core/io/consul/consul-client.ts';
import { openKv } from '#core/io/consul/kv.ts';
import { nameListText } from '#core/messages/text.ts';
import { includedHosts } from '#core/model/host-match.ts';
import type { Snapshot } from '#core/model/kv.ts';
import { hostIdOf, hostNameOfNode } from '#core/model/names.ts';
import type { Settings } from '#core/model/settings.ts';
import { snapshotLists } from '#core/model/snapshot.ts';
import { leaving, left, type Member } from '#core/protocol/consul.ts';
import { parseMembers, parseNodes } from '#core/schema/answers/consul-answers.ts';
import type { Config } from '#core/schema/files/config.ts';
import { parseEntry } from '#core/schema/kv/entry.ts';
import { parseSnapshot } from '#core/schema/kv/stored.ts';

/** One network's Consul cluster, through this controller's agent. */
export interface Cluster {
	readonly network: string;
	readonly consul: Consul;
}

/** The three lists of a network's hosts. */
interface Membership {
	readonly catalogNodes: readonly string[];
	readonly members: readonly Member[];
	readonly snapshot: Snapshot | null;
}

/** Long, because a keyring request waits for every agent. */
export const requestTimeoutMs = 30_000;

/**
 * Returns the hosts of a network that its catalog does not list. Consul drops a host that is shut
 * down cleanly from the catalog. Gossip lists it for a day, or until the servers restart, as they do
 * in a rotation. Our snapshot keeps a monitored host until `hostmonitor forget`.
 */
export function absentHosts(
	network: string,
	{ catalogNodes, members, snapshot }: Membership,
	{ nodeNames, hosts }: Pick<Settings, 'nodeNames' | 'hosts'>,
): string[] {
	const hostOf = (node: string) => hostIdOf(hostNameOfNode(node, nodeNames[network]));
	const inSnapshot = snapshotLists.flatMap((state) => Object.keys(snapshot?.[state] ?? {}));
	const clients = members.filter(({ Tags }) => Tags?.role !== 'consul');
	const monitored = includedHosts(new Set(clients.map(({ Name }) => hostOf(Name))), hosts);
	// For a monitored host the snapshot decides, because gossip also lists one that was forgotten.
	const inGossip = members
		.filter(({ Status }) => Status === leaving || Status === left)
		.map(({ Name }) => hostOf(Name))
		.filter((host) => !snapshot || !monitored.has(host));
	const inCatalog = new Set(catalogNodes.map(hostOf));
	return [...new Set([...inSnapshot, ...inGossip])].filter((host) => !inCatalog.has(host)).sort();
}

async function readMembersAndSnapshot({ network, consul }: Cluster, hub: Consul, kvPrefix: string) {
	const path = '/v1/agent/members';
	const members = parseMembers(await readJson(consul, path, { timeoutMs: requestTimeoutMs }), path);
	const entry = await openKv(hub, kvPrefix).read(`networks/${network}`);
	return { members, snapshot: entry && parseEntry(entry, parseSnapshot) };
}

function refusalText(network: string, outdated: readonly string[], absent: readonly string[]) {
	const problems = [
		...(outdated.length > 0 ? [`the last step has not reached ${nameListText(outdated)}`] : []),
		...(absent.length > 0
			? [`${nameListText(absent)} left the cluster and may have missed the last step`]
			: []),
	];
	return [
		`${network}: ${problems.join(', and ')}, so the next step was not taken.`,
		`${absent.length > 0 ? 'Start each host, run' : 'Run'} the installer there, and then run this command again.`,
		'Use --yes only for hosts that are powered off: they will be cut off from the cluster until their installer has run.',
		...(absent.length > 0 ? ['For a host that will never return, see docs/key-rotation.md.'] : []),
	].join(' ');
}

/**
 * Throws unless every host of a network shows one of the expected fingerprints in its node's
 * metadata. It retries, because an agent takes some seconds to update the catalog.
 */
export async function waitForFingerprints(
	cluster: Cluster,
	{ metaKey, expected }: { readonly metaKey: string; readonly expected: readonly string[] },
	hub: Consul,
	config: Config,
): Promise<void> {
	const { network, consul } = cluster;
	const path = '/v1/catalog/nodes?consistent';
	for (let retriesLeft = 10; ; retriesLeft--) {
		const nodes = parseNodes(await readJson(consul, path, { timeoutMs: requestTimeoutMs }), path);
		if (nodes.length === 0)
			throw new ConfigError(
				`${network}: Consul's catalog shows no nodes, so the last step cannot be verified. Check that the ACL token may read nodes`,
			);
		const outdated = nodes
			.filter(({ Meta }) => !expected.includes(Meta?.[metaKey] ?? ''))
			.map(({ Node }) => Node);
		if (outdated.length === 0 || retriesLeft === 0) {
			const lists = await readMembersAndSnapshot(cluster, hub, config.kvPrefix);
			const catalogNodes = nodes.map(({ Node }) => Node);
			const absent = absentHosts(network, { ...lists, catalogNodes }, config.settings);
			if (outdated.length + absent.length === 0) return;
			throw new InputError(refusalText(network, outdated, absent));
		}
		await sleep(1000);
	}
}
