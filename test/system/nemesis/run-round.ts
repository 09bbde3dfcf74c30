/** Runs one nemesis round on real clusters, and compares its outcome with the expected one. */

import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { isLastKnownFailed } from '#core/decide/host/state.ts';
import { finalStatuses } from '#core/model/incident.ts';
import type { Snapshot } from '#core/model/kv.ts';
import type { Stored } from '#core/model/world.ts';
import { runBundle } from '#test/support/bundle.ts';
import { heldBy, heldWithFailureOlderThan, runCli } from '#test/support/clusters/holds.ts';
import {
	type InstalledCloud,
	resetHistory,
	startInstalledCloud,
	untilFaultTolerant,
	waitTimeoutMs,
} from '#test/support/clusters/installed-cloud.ts';
import { acceptedUuids, notifiedIncident } from '#test/support/clusters/notifications.ts';
import { rejoinUntilAlive } from '#test/support/consul/agent.ts';
import { eventually } from '#test/support/eventually.ts';
import { findingLinePattern } from '#test/support/findings.ts';
import { controllerFaults } from './controller-faults.ts';
import { masakariFaults } from './masakari-faults.ts';
import type { NotificationAudit } from './notification-audit.ts';
import {
	createRandom,
	type Death,
	type ExpectedOutcome,
	expectedOutcomes,
	hostsWithOutcome,
	type Round,
	type RoundOptions,
	type ScheduledFault,
} from './rounds.ts';

/** The hosts, networks and faults from which rounds are generated. It needs no running cloud. */
export const roundOptions: RoundOptions = {
	hosts: [1, 2, 3, 4].map((i) => `compute-${i}`),
	networks: ['management', 'tenant', 'storage'],
	controllers: 3,
	faults: [...controllerFaults, ...masakariFaults],
};

/** With the fast gossip settings, simultaneous failures are detected within 3 s of each other. */
const confirmSeconds = 4;

/**
 * Starts the cloud with a copy of the bundles, which faults may break. The check interval is
 * shortened, because rounds wait for the checks.
 */
export async function startNemesisCloud(): Promise<InstalledCloud> {
	const { controllers, hosts } = roundOptions;
	const size = { controllers, computes: hosts, copyBundles: true };
	const cloud = await startInstalledCloud(size, { confirm: `${confirmSeconds}s` });
	for (const controller of cloud.controllers) {
		const agent = controller.agent(cloud.hub);
		const file = join(agent.configDir, 'hostmonitor.json');
		const text = readFileSync(file, 'utf8');
		writeFileSync(file, text.replace('"interval": "10s"', '"interval": "3s"'));
		await agent.reload();
	}
	return cloud;
}

// Expected outcomes

/** Whether the host's incident refers to Masakari's newest row for it. */
const isNotified = ({ masakari }: InstalledCloud, stored: Stored, host: string): boolean => {
	const incident = notifiedIncident(host)(stored);
	return incident !== false && incident.uuid === acceptedUuids(masakari, host).at(-1);
};

/**
 * Whether the host has no incident, and is either held by the expected gate or failed on no
 * controller (I4, I6).
 */
const isLeftAlone = (stored: Stored, host: string, outcome: ExpectedOutcome): boolean => {
	if (stored.incidents[host] || outcome === 'reported') return false;
	if (outcome !== 'none') return heldBy(host, outcome)(stored);
	return Object.values(stored.views).every(
		({ value: { hosts } }) => hosts.get(host)?.status.kind !== 'failed',
	);
};

/**
 * Whether a host whose incident was lost is still kept from being reported twice: by Masakari's own
 * record, or by the storm gate.
 */
const isHeldWithoutIncident = (stored: Stored, host: string): boolean =>
	stored.incidents[host] === undefined &&
	(heldBy(host, 'masakari')(stored) || heldBy(host, 'together')(stored));

/** Waits until every host has its expected outcome. */
async function untilExpectedOutcomes(
	cloud: InstalledCloud,
	round: Round,
	{ mayLoseRecords = false } = {},
): Promise<void> {
	const outcomes = [...expectedOutcomes(round)];
	await cloud.until(outcomes.map((entry) => entry.join(': ')).join(', '), (stored) =>
		outcomes.every(([host, outcome]) => {
			if (outcome !== 'reported') return isLeftAlone(stored, host, outcome);
			return (
				isNotified(cloud, stored, host) || (mayLoseRecords && isHeldWithoutIncident(stored, host))
			);
		}),
	);
}

/**
 * Runs a controller's pipeline check now. The output of the agent's own run may be a minute old.
 */
async function runPipelineCheck({ dir }: InstalledCloud['controllers'][number]): Promise<string> {
	const config = join(dir, 'hostmonitor.yaml');
	const { exitCode, all } = await runBundle('checks/pipeline', ['--config', config], '');
	assert.ok(exitCode !== undefined && exitCode <= 2, all);
	return all;
}

/**
 * If several hosts failed, asserts that none is reported and that the check is critical (I6, I9).
 * Then runs `recover` for the hosts that the round declares dead.
 */
async function assertStormHoldThenRecover(
	cloud: InstalledCloud,
	round: Round,
	audit: NotificationAudit,
): Promise<void> {
	const correlated = [...new Set([...hostsWithOutcome(round, 'together'), ...round.declaredDead])];
	if (correlated.length === 0) return;
	// This is longer than `confirm`, and long enough for the check to become critical.
	await cloud.until(`${correlated.join(', ')} held`, (stored) =>
		correlated.every((host) =>
			heldWithFailureOlderThan(3 * confirmSeconds, host, 'together')(stored),
		),
	);
	audit.assertReportedExactly([]);
	const waitOptions = { timeoutMs: waitTimeoutMs, what: 'a critical line for each' };
	await eventually(async () => {
		// A controller whose agent was restarted no longer sees these hosts, and uses other codes.
		const codes = ['held-by-together', 'host-lost', 'host-undecided'] as const;
		const outputs = cloud.controllers.map((controller) =>
			runPipelineCheck(controller).catch(() => ''),
		);
		const text = (await Promise.all(outputs)).join('\n');
		return correlated.every((host) =>
			codes.some((code) => findingLinePattern(code, 2, host).test(text)),
		);
	}, waitOptions);
	if (round.declaredDead.length === 0) return;
	// A command that failed may have stored its overrides all the same. `recover` refuses a host that
	// has been reported since, so each attempt reads KV again.
	const recover = async () => {
		const { incidents } = await cloud.until('KV', (stored) => stored);
		const hosts = round.declaredDead.filter((host) => !incidents[host]?.value.recover);
		if (hosts.length === 0) return true;
		// `--yes` is needed because some of these hosts lost only their storage network.
		return await runCli(cloud, 'recover', ...hosts, '--reason', 'their PDU burns', '--yes');
	};
	await eventually(recover, { timeoutMs: waitTimeoutMs, what: 'the hub to accept `recover`' });
}

/** Waits until the cloud is back to normal: no incident, no pending notification, every host up. */
async function untilHealthy(cloud: InstalledCloud): Promise<void> {
	await untilFaultTolerant(cloud);
	const hosts = cloud.computes.map(({ name }) => name).sort();
	const isAllUp = (snapshot: Snapshot | undefined) => {
		const { up, down, left, vanished, unknown } = snapshot ?? assert.fail('no snapshot');
		const isUp = String(Object.keys(up)) === String(hosts);
		return isUp && [down, left, vanished, unknown].every((list) => Object.keys(list).length === 0);
	};
	await cloud.until('a healthy cloud', ({ incidents, history, views, snapshots }) => {
		const controllers = Object.values(views).map(({ value }) => value);
		return (
			Object.keys(incidents).length === 0 &&
			Object.values(history).every(({ value }) => value.started?.state !== 'pending') &&
			controllers.length === cloud.controllers.length &&
			// `view.networkErrors` holds each network's read error.
			controllers.every((view) =>
				Object.values(view.networkErrors).every((error) => error === null),
			) &&
			controllers.every((view) => ![...view.hosts.values()].some(isLastKnownFailed)) &&
			cloud.networks.every((network) => isAllUp(snapshots[network]?.value))
		);
	});
}

// Running a round

async function stopHost(
	cloud: InstalledCloud,
	{ host, how, networks, atMs }: Death,
): Promise<void> {
	await sleep(atMs);
	const agents = networks.map((network) => cloud.host(host).agent(network));
	await Promise.all(agents.map((agent) => (how === 'left' ? agent.leave() : agent.kill())));
}

async function injectFault(
	cloud: InstalledCloud,
	round: Round,
	{ fault, controllerIndex, network, atMs, durationMs }: ScheduledFault,
	allNotified: Promise<void>,
): Promise<void> {
	await sleep(atMs);
	const heal = await fault.inject({
		cloud,
		network,
		allNotified,
		controller: cloud.controllers[controllerIndex] ?? assert.fail('no such controller'),
		hostsToReport: hostsWithOutcome(round, 'reported'),
		random: createRandom(round.seed, round.number, round.faults.length, atMs),
	});
	await sleep(durationMs);
	await heal();
}

/**
 * Does what an operator does after a recovery: ends the maintenance in Masakari, starts the hosts,
 * and waits until all controllers see them.
 */
async function returnHostsToService(
	{ masakari, host, controllers }: InstalledCloud,
	{ deaths }: Round,
) {
	// Masakari sets maintenance only when a recovery begins, so it must not be cleared earlier.
	const haveRecoveriesEnded = () =>
		masakari.notifications.every(({ status }) => finalStatuses.includes(status));
	await masakari.waitFor(haveRecoveriesEnded, waitTimeoutMs);
	for (const death of deaths) masakari.clearMaintenance(death.host);
	const agents = deaths.flatMap((death) => host(death.host).agents);
	await Promise.all(agents.filter(({ pid }) => pid === undefined).map((agent) => agent.start()));
	for (const agent of agents) {
		for (const controller of controllers)
			await rejoinUntilAlive(agent, controller.agent(agent.network));
	}
}

/**
 * Runs one round. Throws unless it ends with exactly the expected notifications and a healthy
 * cloud.
 */
export async function runRound(
	cloud: InstalledCloud,
	round: Round,
	audit: NotificationAudit,
): Promise<void> {
	const reported = hostsWithOutcome(round, 'reported');
	let markAllNotified = (): void => undefined;
	const allNotified = new Promise<void>((resolve) => {
		markAllNotified = resolve;
	});
	const injectFaults = ({ late }: { readonly late: boolean }) =>
		round.faults
			.filter(({ fault }) => (fault.late ?? false) === late)
			.map((scheduled) => injectFault(cloud, round, scheduled, allNotified));
	const failHosts = async () => {
		await Promise.all(round.deaths.map((death) => stopHost(cloud, death)));
		await assertStormHoldThenRecover(cloud, round, audit);
	};
	const untilNotified = async () => {
		await Promise.all([failHosts(), ...injectFaults({ late: false })]);
		await untilExpectedOutcomes(cloud, round);
		audit.assertReportedExactly(reported);
		markAllNotified();
	};
	await Promise.all([untilNotified(), ...injectFaults({ late: true })]);
	await untilExpectedOutcomes(cloud, round, {
		mayLoseRecords: round.faults.some(({ fault }) => fault.losesRecords),
	});
	audit.assertReportedExactly(reported);
	audit.endRound(reported);
	await returnHostsToService(cloud, round);
	await untilHealthy(cloud);
	audit.assertReportedExactly([]);
	await resetHistory(cloud);
}
