import { isNewOutage, outageOf } from '../decide/host/outage.ts';
import { isBounded } from '../decide/host/recover-override.ts';
import { isFailed } from '../decide/host/state.ts';
import { otherViews } from '../decide/host/vote.ts';
import type { Plan } from '../decide/plan.ts';
import { returnedProblems, stoppedOutages } from '../decide/recovery/vms.ts';
import { deadWatches } from '../decide/watches.ts';
import type { Code, Finding } from '../model/finding.ts';
import { isUnreachable } from '../model/health.ts';
import { gateNames } from '../model/hold.ts';
import { keyOf } from '../model/names.ts';
import { isInForce, type Stored, type World } from '../model/world.ts';
import { finding, worstFirst } from './findings.ts';
import { findHost, findIncident, findRecovery } from './host-findings.ts';

/** No run holds the lock for longer, ms: it is given back before anybody waits. */
const longestLockMs = 120_000;

/**
 * Reported hosts that are down by another write of their serfHealth than when they were reported: the host was up for
 * a moment, and is dead a second time, or that network's Consul was restored and wrote the old outage anew.
 */
export function findRepeated({ hosts, world }: Plan, kvPrefix: string): Finding[] {
	return Object.entries(world.stored.incidents).flatMap(([host, { value }]): Finding[] => {
		const facts = hosts.get(host);
		if (facts?.verdict !== 'recovery' || value.state !== 'notified') return [];
		const { outages = {}, name, uuid = null, acknowledged } = value;
		const now = outageOf(facts, world);
		const known = Object.fromEntries(Object.entries(now).filter(([n]) => outages[n] !== undefined));
		if (!isNewOutage(facts, known, outages, world)) return [];
		const key = `${kvPrefix}/hosts/${keyOf(host)}`;
		const why = { name, uuid, key, ...(!isUnreachable(facts.vector) && { lives: true as const }) };
		return [{ ...finding('died-again', acknowledged ? 1 : 2, why), host }];
	});
}

/** Hosts whose VMs have to be started, since we powered them off. */
function findStopped(world: World): Finding[] {
	return stoppedOutages(world).map(({ host, record: { name, nova, served_at }, needsPerson }) => {
		const why = { name, forced_down: nova !== undefined && !served_at };
		return { ...finding('vms-stopped', needsPerson ? 2 : 1, why), host };
	});
}

/** The check warns this long before a maintenance or a pause ends, ms. */
const noticeMs = 1_800_000;

/** Hosts that are down, and whose maintenance ends soon, or the last pause that holds them. */
function findEnding({ hosts, world: { stored, now } }: Plan): Finding[] {
	const pauses = Object.values(stored.paused?.value.pauses ?? {}).filter((said) =>
		isInForce(said, now),
	);
	return [...hosts.values()].flatMap(({ name, verdict, vector, maintenance, incident }) => {
		const isDown = verdict === 'recovery' || isUnreachable(vector);
		const isReported = incident?.state === 'notified';
		if (!isDown || isReported || maintenance?.kind === 'consul-maint') return [];
		const holding = maintenance ? [maintenance.said] : pauses;
		const until = Math.max(...holding.map((said) => said.until ?? Infinity));
		if (holding.length === 0 || until - now > noticeMs) return [];
		return [finding(maintenance ? 'maintenance-ends' : 'pause-ends', 1, { name, until })];
	});
}

/** Whether no run of ours can still hold the lock: a session without a TTL never ends by itself. */
const isLockStuck = ({ stored: { lockedAt }, now }: World): boolean =>
	lockedAt !== null && Math.abs(now - lockedAt) >= longestLockMs;

/** A lock that keeps everybody from being recovered. */
export const findLock = (world: World, kvPrefix: string): Finding[] =>
	isLockStuck(world) ? [finding('lock-stuck', 2, { key: `${kvPrefix}/lock` })] : [];

/** Values in KV that do not parse. */
export const findUnreadable = ({ unreadable }: Stored, prefix: string): Finding[] =>
	unreadable.map(({ key, error, isLater }) =>
		isLater
			? finding('key-too-new', 2, { key, error })
			: finding('key-unreadable', 2, { prefix, key, error }),
	);

/** What is wrong with the controllers, their networks and their watches. */
function findPipeline({ view, world }: Plan, kvPrefix: string): Finding[] {
	const { stored, reads, now, digest } = world;
	const found: Finding[] = [];
	for (const [network, error] of Object.entries(view.networks)) {
		if (error) found.push(finding('network-unreadable', 2, { network, error }));
	}
	for (const [network, reading] of Object.entries(reads)) {
		for (const nodes of reading.ok ? reading.twins : []) {
			found.push(finding('twin-nodes', 1, { network, nodes }));
		}
	}
	for (const [pause, said] of Object.entries(stored.paused?.value.pauses ?? {})) {
		if (isInForce(said, now)) found.push(finding('paused', 1, { pause, said }));
	}
	for (const [controller, { configuration }] of otherViews(world)) {
		if (configuration !== digest) found.push(finding('configuration-differs', 1, { controller }));
	}
	for (const [name, { value }] of Object.entries(stored.recover)) {
		const key = `${kvPrefix}/recover/${keyOf(name)}`;
		if (!isBounded(value, now)) found.push(finding('recover-ignored', 1, { name, key }));
	}
	for (const watch of deadWatches(view.watches, world)) {
		found.push(finding('watch-dead', 1, { watch }));
	}
	if (view.stands_back) found.push(finding('stands-back', 1, { error: view.stands_back.reason }));
	return found;
}

/** Everything that an operator should know, the worst first. */
export function decideFindings(planned: Plan, kvPrefix = 'hostmonitor'): Finding[] {
	const { hosts, world } = planned;
	const { incidents } = world.stored;
	const found = [
		...findUnreadable(world.stored, kvPrefix),
		...findPipeline(planned, kvPrefix),
		...findLock(world, kvPrefix),
		...findRepeated(planned, kvPrefix),
		...findStopped(world),
		...findEnding(planned),
	];
	for (const [host, { value }] of Object.entries(incidents)) {
		found.push({ ...findIncident(host, value, planned), host });
	}
	for (const { host, record } of returnedProblems(world)) {
		found.push({ ...findRecovery(record, true, world.now), host });
	}
	for (const facts of hosts.values()) {
		const ofHost = facts.incident ? null : findHost(facts, planned);
		if (ofHost) found.push(ofHost);
	}
	return worstFirst(found);
}

const unrecovered: readonly Code[] = [
	...gateNames.map((gate) => `held-by-${gate}` as const),
	'to-be-reported',
	'not-reported-yet',
	'host-lost',
	'address-taken',
	'address-changed',
	'host-undecided',
	'died-again',
	'agent-dead',
];

/** Whether this check's finding is of a host that is dead, or may be, and that nobody recovers yet. */
export const isUnrecovered = ({ code }: Finding): boolean => unrecovered.includes(code);

/** How much a controller watches, and how many hosts it would not recover. */
export interface Watched {
	readonly hosts: number;
	readonly networks: number;
	readonly inMaintenance: number;
	readonly isActing: boolean;
}

/** What the check tells of a cloud that is well. */
export function countWatched({ world }: Plan): Watched {
	const { settings, snapshots, stored, now } = world;
	const listed = Object.values(snapshots);
	const hosts = new Set(
		listed.flatMap(({ up, down }) => [...Object.keys(up), ...Object.keys(down)]),
	);
	const said = Object.entries(stored.maintenance).filter(([, { value }]) => isInForce(value, now));
	const kept = new Set([...listed.flatMap((s) => s.maintenance), ...said.map(([host]) => host)]);
	const inMaintenance = [...kept].filter((host) => hosts.has(host)).length;
	const isActing = settings.mode === 'act';
	return { hosts: hosts.size, networks: settings.networks.length, inMaintenance, isActing };
}

/** How many hosts are due after a cycle, and how many are held. */
export function countDead({ view }: Plan): { due: number; held: number } {
	const opinions = Object.values(view.hosts);
	return {
		due: opinions.filter(isFailed).length,
		held: opinions.filter(({ held }) => Object.keys(held).length > 0).length,
	};
}
