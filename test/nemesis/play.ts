/** Plays a round of the nemesis on real clusters, and compares what came of it with what must. */

import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { isFailed } from '../../handlers/lib/decide/host/state.ts';
import { alive, type Member } from '../../handlers/lib/decide/network/reading.ts';
import { linePattern } from '../../handlers/lib/messages/findings.ts';
import { finalStatuses } from '../../handlers/lib/model/incident.ts';
import type { Snapshot } from '../../handlers/lib/model/kv.ts';
import type { Stored } from '../../handlers/lib/model/world.ts';
import { runBundle } from '../fixtures/bundle.ts';
import { heldBy, heldFor, operate } from '../fixtures/clusters/held.ts';
import {
	forgetThePast,
	type InstalledCloud,
	startInstalled,
	untilServersWell,
	waitTimeoutMs,
} from '../fixtures/clusters/installed-cloud.ts';
import { notified, rowsOf } from '../fixtures/clusters/notified.ts';
import type { Agent } from '../harness/consul/agent.ts';
import { consulGet } from '../harness/consul/api.ts';
import { eventually } from '../harness/eventually.ts';
import { controllerFaults } from './faults.ts';
import type { Ledger } from './ledger.ts';
import { masakariFaults } from './masakari.ts';
import {
	type Chosen,
	chanceOf,
	type Death,
	fatesOf,
	hostsOf,
	type Means,
	type Placement,
	type Round,
} from './rounds.ts';

/** What the cloud has, for whoever chooses a round before there is one. */
export const means: Means = {
	hosts: [1, 2, 3, 4].map((i) => `compute-${i}`),
	networks: ['management', 'tenant', 'storage'],
	controllers: 3,
	faults: [...controllerFaults, ...masakariFaults],
};

/** With this gossip hosts that fall together are noticed within 3 s of each other. */
const confirmSeconds = 4;

/** Starts it, with bundles that may be broken, and checks that run often: rounds wait for them. */
export async function startNemesisCloud(): Promise<InstalledCloud> {
	const { controllers, hosts } = means;
	const size = { controllers, computes: hosts, ownBundles: true };
	const cloud = await startInstalled(size, { confirm: `${confirmSeconds}s` });
	for (const controller of cloud.controllers) {
		const agent = controller.agent(cloud.hub);
		const file = join(agent.configDir, 'hostmonitor.json');
		const text = readFileSync(file, 'utf8');
		writeFileSync(file, text.replace('"interval": "10s"', '"interval": "3s"'));
		await agent.reload();
	}
	return cloud;
}

// What must come of it

/** Whether the host's incident names the newest row that Masakari has of it. */
const isTold = ({ masakari }: InstalledCloud, stored: Stored, host: string): boolean => {
	const incident = notified(host)(stored);
	return incident !== false && incident.uuid === rowsOf(masakari, host).at(-1);
};

/** Whether every controller leaves the host alone, or holds it for the right reason (I4, I6). */
const isLeft = (stored: Stored, host: string, fate: Placement): boolean => {
	if (stored.incidents[host]) return false;
	if (fate !== 'none') return heldBy(host, fate)(stored);
	return Object.values(stored.views).every(({ value: { hosts } }) => {
		return hosts[host] === undefined || !isFailed(hosts[host]);
	});
};

/** Without our records something else keeps a host from being reported twice: Masakari's, or that others fell with it. */
const isHeld = (stored: Stored, host: string): boolean =>
	stored.incidents[host] === undefined &&
	(heldBy(host, 'masakari')(stored) || heldBy(host, 'together')(stored));

/** Resolves when every host has met its fate. */
async function untilFulfilled(cloud: InstalledCloud, round: Round, mayLose = false): Promise<void> {
	const fates = [...fatesOf(round)];
	await cloud.until(fates.map((one) => one.join(': ')).join(', '), (stored) =>
		fates.every(([host, fate]) => {
			if (fate !== 'reported') return isLeft(stored, host, fate);
			return isTold(cloud, stored, host) || (mayLose && isHeld(stored, host));
		}),
	);
}

/** One run of a controller's check, by hand: the agent's own may be a minute old. */
async function look({ dir }: InstalledCloud['controllers'][number]): Promise<string> {
	const config = join(dir, 'hostmonitor.yaml');
	const { exitCode, all } = await runBundle('checks/pipeline', ['--config', config], '');
	assert.ok(exitCode !== undefined && exitCode <= 2, all);
	return all;
}

/**
 * If several hosts fell, nobody may be reported until an operator says who is dead. The check has to be critical
 * (I6, I9).
 */
async function sayWhoIsDead(cloud: InstalledCloud, round: Round, ledger: Ledger): Promise<void> {
	const fell = [...new Set([...hostsOf(round, 'together'), ...round.named])];
	if (fell.length === 0) return;
	// Longer than `confirm`, and long enough for the check to call it critical.
	await cloud.until(`${fell.join(', ')} held`, (stored) =>
		fell.every((host) => heldFor(3 * confirmSeconds, host, 'together')(stored)),
	);
	ledger.assertExactly([]);
	const patience = { timeoutMs: waitTimeoutMs, what: 'a critical line for each' };
	await eventually(async () => {
		// A controller whose agent was restarted has lost sight of them, and says that.
		const codes = ['held-by-together', 'host-lost', 'host-undecided'] as const;
		const looks = cloud.controllers.map((one) => look(one).catch(() => ''));
		const text = (await Promise.all(looks)).join('\n');
		return fell.every((host) => codes.some((code) => linePattern(code, 2, host).test(text)));
	}, patience);
	if (round.named.length === 0) return;
	// Some of them lost only their storage.
	const word = ['recover', ...round.named, '--reason', 'their PDU burns', '--yes'];
	const recover = () => operate(cloud, ...word);
	await eventually(recover, { timeoutMs: waitTimeoutMs, what: 'a hub that takes the word' });
}

/** Resolves when the cloud is as it was before: no incident, nothing to be sent, every host up. */
async function untilQuiet(cloud: InstalledCloud): Promise<void> {
	await untilServersWell(cloud);
	const hosts = cloud.computes.map(({ name }) => name).sort();
	const isWell = (snapshot: Snapshot | undefined) => {
		const { up, down, left, vanished, unknown } = snapshot ?? assert.fail('a snapshot');
		const isUp = String(Object.keys(up)) === String(hosts);
		return isUp && [down, left, vanished, unknown].every((list) => Object.keys(list).length === 0);
	};
	await cloud.until('all is well', ({ incidents, history, views, snapshots }) => {
		const controllers = Object.values(views).map(({ value }) => value);
		return (
			Object.keys(incidents).length === 0 &&
			Object.values(history).every(({ value }) => value.started?.state !== 'pending') &&
			controllers.length === cloud.controllers.length &&
			controllers.every((view) => Object.values(view.networks).every((error) => error === null)) &&
			controllers.every((view) => !Object.values(view.hosts).some(isFailed)) &&
			cloud.networks.every((network) => isWell(snapshots[network]?.value))
		);
	});
}

// A round

async function die(cloud: InstalledCloud, { host, how, networks, atMs }: Death): Promise<void> {
	await sleep(atMs);
	const agents = networks.map((network) => cloud.host(host).agent(network));
	await Promise.all(agents.map((agent) => (how === 'left' ? agent.leave() : agent.kill())));
}

async function inflict(
	cloud: InstalledCloud,
	round: Round,
	{ fault, controller, network, atMs, forMs }: Chosen,
	told: Promise<void>,
): Promise<void> {
	await sleep(atMs);
	const heal = await fault.do({
		cloud,
		network,
		told,
		controller: cloud.controllers[controller] ?? assert.fail('a controller'),
		reported: hostsOf(round, 'reported'),
		chance: chanceOf(round.seed, round.number, round.faults.length, atMs),
	});
	await sleep(forMs);
	await heal();
}

/**
 * A server that was restarted while a host was gone by a leave may take it for leaving when it is back, and for good:
 * what it hears of the leave counts as no older than the join (seen on Consul 1.8.7). Joining once more heals it.
 */
async function untilMember(agent: Agent, server: Agent): Promise<void> {
	const isAlive = async () => {
		const members = (await consulGet(server.http, '/v1/agent/members')) as Member[];
		const isUp = members.some(({ Name, Status }) => Name === agent.node && Status === alive);
		if (!isUp) await agent.consul('join', server.address);
		return isUp;
	};
	const what = `${agent.node} to be a member of ${agent.network} for ${server.node}`;
	await eventually(isAlive, { timeoutMs: waitTimeoutMs, everyMs: 1000, what });
}

/** What an operator does after a recovery: the host is off maintenance, and runs, and is seen by all. */
async function bringBack({ masakari, host, controllers }: InstalledCloud, { deaths }: Round) {
	// Masakari sets maintenance only when it begins.
	const ended = () => masakari.notifications.every(({ status }) => finalStatuses.includes(status));
	await masakari.waitFor(ended, waitTimeoutMs);
	for (const death of deaths) masakari.clearMaintenance(death.host);
	const agents = deaths.flatMap((death) => host(death.host).agents);
	await Promise.all(agents.filter(({ pid }) => pid === undefined).map((agent) => agent.start()));
	for (const agent of agents) {
		for (const one of controllers) await untilMember(agent, one.agent(agent.network));
	}
}

/** Plays one round; throws unless it ends with exactly the expected notifications, and all well again. */
export async function playRound(
	cloud: InstalledCloud,
	round: Round,
	ledger: Ledger,
): Promise<void> {
	const reported = hostsOf(round, 'reported');
	let tell = (): void => undefined;
	const told = new Promise<void>((resolve) => {
		tell = resolve;
	});
	const hurt = (isLate: boolean) =>
		round.faults
			.filter(({ fault }) => (fault.late ?? false) === isLate)
			.map((chosen) => inflict(cloud, round, chosen, told));
	const fall = async () => {
		await Promise.all(round.deaths.map((death) => die(cloud, death)));
		await sayWhoIsDead(cloud, round, ledger);
	};
	const untilTold = async () => {
		await Promise.all([fall(), ...hurt(false)]);
		await untilFulfilled(cloud, round);
		ledger.assertExactly(reported);
		tell();
	};
	await Promise.all([untilTold(), ...hurt(true)]);
	await untilFulfilled(
		cloud,
		round,
		round.faults.some(({ fault }) => fault.losesRecords),
	);
	ledger.assertExactly(reported);
	ledger.close(reported);
	await bringBack(cloud, round);
	await untilQuiet(cloud);
	ledger.assertExactly([]);
	await forgetThePast(cloud);
}
