/**
 * The findings of checks/pipeline: problems with hosts, incidents, networks, controllers and KV.
 * `host-findings.ts` and `incident-findings.ts` decide the finding of a single host.
 */

import { earlyReturnOf } from '#core/decide/fencing/early-return.ts';
import { fencingStatusOf } from '#core/decide/host/fencing-status.ts';
import { isEvacuated } from '#core/decide/host/out-of-service.ts';
import { isNewOutage, outageIndexes } from '#core/decide/host/outage.ts';
import { hasValidLifetime } from '#core/decide/host/recover-override.ts';
import { otherViews } from '#core/decide/host/vote.ts';
import { hostsOfConsul } from '#core/decide/network/masakari-names.ts';
import type { Plan } from '#core/decide/plan.ts';
import { deadWatches } from '#core/decide/watches.ts';
import { isUpNowhere } from '#core/model/health.ts';
import { gateCodes } from '#core/model/hold.ts';
import { escapeForKey, hostIdOf } from '#core/model/names.ts';
import {
	hostsInMaintenance,
	isInForce,
	pausesInForce,
	type Stored,
	type World,
} from '#core/model/world.ts';
import { problemsOfReturnedHosts } from '#core/vms/decide/problems.ts';
import { recordedStageOf } from '#core/vms/decide/stage.ts';
import { lastHubGap } from '#core/vms/decide/unobserved.ts';
import { type Code, type Finding, levels } from '../../../model/finding.ts';
import { finding, worstFirst } from '../findings.ts';
import { cutOffFindings } from '../hosts/cut-off-hosts.ts';
import { failureSeriesFindings } from '../hosts/failure-series.ts';
import { withHoldEnd } from '../hosts/hold-ends.ts';
import { hostFindingWithoutIncident } from '../hosts/host-findings.ts';
import { withLinkFindings } from '../hosts/link-findings.ts';
import { minLossSeconds, withCutOffHostsCritical } from '../hosts/lost-networks.ts';
import { faultyHostEntries } from '../protection/host-entries.ts';
import { limitFindings } from '../protection/limit-findings.ts';
import { blockedHostFindings } from '../recovery/block-findings.ts';
import { unlessHostIsEmpty, withoutNeedlessRecovery } from '../recovery/empty-hosts.ts';
import {
	earlyReturnFindings,
	incidentFinding,
	oldCopyFindings,
	recoveryFinding,
} from '../recovery/incident-findings.ts';
import { cloudSituation, inSituation } from '../situation.ts';
import { unservedVmsFor, unservedVmsOf, withDestinationsCritical } from '../vms/unserved-vms.ts';
import { vmFindings } from '../vms/vm-findings.ts';

/** No run holds the lock for longer than this, because it releases the lock before any wait. */
const maxLockMs = 120_000;

/**
 * Reports notified hosts whose serfHealth check has been rewritten since the notification. Either
 * the host was briefly up and has failed again, or that network's Consul was restored and recorded
 * the old outage anew.
 */
export function rewrittenHealthCheckFindings({ hosts, world }: Plan, kvPrefix: string): Finding[] {
	return Object.entries(world.stored.incidents).flatMap(([host, { value }]): Finding[] => {
		const facts = hosts.get(host);
		if (facts?.verdict !== 'recovery' || value.state !== 'notified') return [];
		// `vms-run-twice` describes that return, and what followed it.
		if (earlyReturnOf(host, value, world.stored)) return [];
		// Old gossip rewrites the check, too. A proven host that boots during its evacuation has its return stored,
		// unless the hub cannot be read. Such a gap is kept for five minutes, so the finding then lasts that long.
		const proof = fencingStatusOf(facts, world);
		const isProvenOff = proof.kind === 'proven' && proof.source === 'bmc';
		if (isProvenOff && (lastHubGap(world)?.ended ?? 0) < proof.at) return [];
		const { outages = {}, name, uuid = null, acknowledged } = value;
		const currentOutage = outageIndexes(facts, world);
		const comparable = Object.fromEntries(
			Object.entries(currentOutage).filter(([n]) => outages[n] !== undefined),
		);
		if (!isNewOutage(facts, comparable, outages, world)) return [];
		const key = `${kvPrefix}/hosts/${escapeForKey(host)}`;
		const haveAllMoved = value.vms && !value.vms.unprotected && isEvacuated(host, world.stored);
		const details = {
			name,
			uuid,
			key,
			...(!isUpNowhere(facts.vector) && { lives: true as const }),
			...(haveAllMoved && { evacuated: true as const }),
		};
		return [
			{ ...finding('died-again', acknowledged ? levels.warning : levels.critical, details), host },
		];
	});
}

/** The check warns this long before a maintenance or a pause ends. */
const expiryNoticeMs = 1_800_000;

/**
 * Reports hosts that are down, and whose maintenance, or the last pause that holds them, ends soon.
 */
function expiringOverrideFindings({ hosts, world }: Plan): Finding[] {
	const { now } = world;
	const pauses = pausesInForce(world);
	return [...hosts.values()].flatMap(({ name, verdict, vector, maintenance, incident }) => {
		const isDown = verdict === 'recovery' || isUpNowhere(vector);
		const isNotified = incident?.state === 'notified';
		if (!isDown || isNotified || maintenance?.kind === 'consul-maint') return [];
		// `said` is the operator's override that set the maintenance.
		const overrides = maintenance ? [maintenance.said] : pauses;
		const until = Math.max(...overrides.map((override) => override.until ?? Infinity));
		if (overrides.length === 0 || until - now > expiryNoticeMs) return [];
		return [
			finding(maintenance ? 'maintenance-ends' : 'pause-ends', levels.warning, { name, until }),
		];
	});
}

/** Whether the lock is older than any run could hold it. A session without a TTL never expires. */
const isLockStuck = ({ stored: { lockedAt }, now }: World): boolean =>
	lockedAt !== null && Math.abs(now - lockedAt) >= maxLockMs;

/** Reports a stuck lock, which blocks all recoveries. */
export const stuckLockFindings = (world: World, kvPrefix: string): Finding[] =>
	isLockStuck(world) ? [finding('lock-stuck', levels.critical, { key: `${kvPrefix}/lock` })] : [];

/** Reports KV values that do not parse. */
export const unreadableKeyFindings = ({ unreadable }: Stored, prefix: string): Finding[] =>
	unreadable.map(({ key, error, isFromLaterRelease }) =>
		isFromLaterRelease
			? finding('key-too-new', levels.critical, { key, error })
			: finding('key-unreadable', levels.critical, { prefix, key, error }),
	);

/** Reports entries of `hosts` that can match no host. A Consul node may have any name, though. */
function hostEntryFindings(world: World): Finding[] {
	const faulty = faultyHostEntries(world.settings.hosts);
	if (faulty.length === 0) return [];
	const known = hostsOfConsul(world);
	return faulty
		.filter(({ entry }) => !known.has(hostIdOf(entry)))
		.map(({ list, entry, fault }) =>
			finding('entry-invalid', levels.warning, { list, entry, fault }),
		);
}

/** Reports problems with the controllers, their networks and their watches. */
function controllerFindings({ view, world }: Plan, kvPrefix: string): Finding[] {
	const { stored, reads, now, digest } = world;
	const findings: Finding[] = [];
	for (const [network, readError] of Object.entries(view.networkErrors)) {
		if (readError)
			findings.push(finding('network-unreadable', levels.critical, { network, error: readError }));
	}
	for (const [network, reading] of Object.entries(reads)) {
		for (const nodes of reading.ok ? reading.nameCollisions : []) {
			findings.push(finding('twin-nodes', levels.warning, { network, nodes }));
		}
	}
	for (const [pause, override] of Object.entries(stored.paused?.value.pauses ?? {})) {
		if (isInForce(override, now))
			findings.push(finding('paused', levels.warning, { pause, said: override }));
	}
	for (const [controller, other] of otherViews(world)) {
		if (other.digest !== digest)
			findings.push(finding('configuration-differs', levels.warning, { controller }));
	}
	for (const [name, { value }] of Object.entries(stored.recover)) {
		const key = `${kvPrefix}/recover/${escapeForKey(name)}`;
		if (!hasValidLifetime(value, now))
			findings.push(finding('recover-ignored', levels.warning, { name, key }));
	}
	for (const watch of deadWatches(view.watches, world)) {
		findings.push(finding('watch-dead', levels.warning, { watch }));
	}
	// `yielding`: this controller yields recoveries to the others after an error.
	if (view.yielding)
		findings.push(finding('stands-back', levels.warning, { error: view.yielding.reason }));
	return findings;
}

/** Returns all findings of checks/pipeline, worst first. */
export function decidePipelineFindings(plan: Plan, kvPrefix = 'hostmonitor'): Finding[] {
	const { hosts, world } = plan;
	const { incidents } = world.stored;
	const findings = [
		...unreadableKeyFindings(world.stored, kvPrefix),
		...controllerFindings(plan, kvPrefix),
		...hostEntryFindings(world),
		...stuckLockFindings(world, kvPrefix),
		...limitFindings(plan),
		...failureSeriesFindings(world),
		...rewrittenHealthCheckFindings(plan, kvPrefix),
		...earlyReturnFindings(plan),
		...oldCopyFindings(world),
		...blockedHostFindings(plan),
		...expiringOverrideFindings(plan),
	];
	for (const [host, { value }] of Object.entries(incidents)) {
		findings.push({ ...incidentFinding(host, value, plan), host });
	}
	const problems = problemsOfReturnedHosts(world).map(
		({ host, record }) => [host, record] as const,
	);
	for (const [host, record] of new Map(problems)) {
		const stage = recordedStageOf(host, record, world);
		findings.push({ ...recoveryFinding(record, stage, { isBack: true }), host });
	}
	const cutOff = cutOffFindings(world);
	for (const facts of hosts.values()) {
		const hasFinding = facts.incident || cutOff.has(facts.host);
		const ofHost = hasFinding ? null : hostFindingWithoutIncident(facts, plan);
		if (ofHost) findings.push(ofHost);
	}
	findings.push(...cutOff.values());
	const ofHosts = findings.map((found) =>
		isAboutUnrecoveredHost(found) ? unlessHostIsEmpty(found, plan) : found,
	);
	const all = [...ofHosts, ...vmFindings(plan, ofHosts)];
	const cloud = cloudSituation(plan);
	const rated = withCutOffHostsCritical(withLinkFindings(all, plan), plan, minLossSeconds);
	const unserved = unservedVmsOf(plan);
	return worstFirst(withDestinationsCritical(rated, unserved, plan)).map((found) => {
		const worded = inSituation(found, plan, {
			...cloud,
			unservedVms: unservedVmsFor(found, unserved),
		});
		return isAboutUnrecoveredHost(found)
			? withHoldEnd(withoutNeedlessRecovery(worded, plan), plan)
			: worded;
	});
}

const unrecoveredCodes: readonly Code[] = [
	...gateCodes.map((gate) => `held-by-${gate}` as const),
	'to-be-reported',
	'not-reported-yet',
	'host-lost',
	'address-taken',
	'address-changed',
	'host-undecided',
	'host-cut-off',
	'host-flapping',
	'died-again',
	'agent-dead',
	'only-kernel-runs',
];

/**
 * Whether a finding is about a host that has failed, or may have, and is not being recovered yet.
 */
export const isAboutUnrecoveredHost = ({ code }: Finding): boolean =>
	unrecoveredCodes.includes(code);

/** How many hosts and networks a controller monitors. `isActing` is false with `mode: observe`. */
export interface MonitoredCounts {
	readonly hosts: number;
	readonly networks: number;
	readonly inMaintenance: number;
	readonly isActing: boolean;
}

/** Returns the counts that the check prints if it has no findings. */
export function countMonitored({ world }: Plan): MonitoredCounts {
	const { settings, snapshots } = world;
	const allSnapshots = Object.values(snapshots);
	const hosts = new Set(
		allSnapshots.flatMap(({ up, down }) => [...Object.keys(up), ...Object.keys(down)]),
	);
	const inMaintenance = [...hostsInMaintenance(world)].filter((host) => hosts.has(host)).length;
	const isActing = settings.mode === 'act';
	return { hosts: hosts.size, networks: settings.networks.length, inMaintenance, isActing };
}
