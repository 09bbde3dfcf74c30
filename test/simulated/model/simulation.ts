/**
 * Sets up the simulation of one schedule: everything that happens to hosts, networks and
 * controllers, and what operators do, regardless of how the controllers react.
 */

import { Cloud } from '#cli/simulator/cloud.ts';
import { noFaults } from '#cli/simulator/process.ts';
import type { Timeline } from '#cli/simulator/timeline.ts';
import { withoutHost } from '#core/decide/network/snapshot.ts';
import type { Incident } from '#core/model/incident.ts';
import type { Snapshot } from '#core/model/kv.ts';
import { defaultMatrix } from '#core/model/matrix.ts';
import { defaultStorm, networks, settings } from '#test/support/memory/world.ts';
import { type Condition, GroundTruth } from './ground-truth.ts';
import { decodeJson, InvariantChecker, junk } from './invariant-checker.ts';
import { createObserver, type Listeners } from './observer.ts';
import type {
	CountCoverage,
	HostScript,
	Schedule,
	ScheduledFaults,
	ScheduledOverride,
} from './schedule.ts';

/** A schedule that has been set up in the simulator. */
export interface Simulation extends Listeners {
	readonly cloud: Cloud;
	readonly truth: GroundTruth;
	/** The hosts that have a script. The cloud also has two that stay healthy. */
	readonly hosts: readonly string[];
	/** When an older KV is restored, or 0 for never. */
	restoredAt: number;
	/** Faults happen until this second. */
	faultsUntil: number;
}

// Hosts

/** The conditions that can follow each condition. From `dead` to `agentDead` is a booting host. */
const successors: Readonly<Record<Condition, readonly Condition[]>> = {
	up: ['dead', 'dead', 'dead', 'dead', 'agentDead', 'falselyFailed', 'unclear', 'left', 'absent'],
	dead: ['up', 'up', 'up', 'agentDead', 'unclear', 'left', 'absent'],
	agentDead: ['up'],
	falselyFailed: ['up'],
	hung: ['up'],
	unclear: ['up', 'dead'],
	left: ['up', 'absent'],
	absent: ['up'],
};

function randomHistory(time: Timeline, startAt: number) {
	const history: { when: number; condition: Condition }[] = [];
	let condition: Condition = 'up';
	let when = startAt;
	for (let remaining = Math.floor(time.between(0, 4)); remaining > 0; remaining--) {
		condition = time.pick(successors[condition]) ?? 'up';
		history.push({ when, condition });
		// Either around `confirm`, or well beyond it.
		when += time.chance(0.5) ? time.between(0.5, 25) : time.between(20, 40);
	}
	return history;
}

/**
 * Schedules the script of one host. What goes down stays down, unless the script brings it back.
 */
function scheduleHostScript(
	script: HostScript,
	name: string,
	at: number,
	{ truth, time }: Simulation,
) {
	// A dying host is detected on one network after another.
	const setOnAllNetworks = (condition: Condition, when: number, spread = 3) => {
		for (const network of networks)
			truth.setCondition(name, [network], condition, when + time.between(0, spread));
	};
	switch (script) {
		case 'fine':
			break;
		case 'dead':
			return setOnAllNetworks('dead', at);
		case 'storage':
			return truth.setCondition(name, ['storage'], 'dead', at);
		case 'isolated':
			return truth.setCondition(name, ['management', 'tenant'], 'dead', at);
		case 'leaves': {
			const on = time.pick(networks) ?? 'tenant';
			truth.setCondition(name, [on], 'left', at);
			const others = networks.filter((network) => network !== on);
			return truth.setCondition(name, others, 'dead', at + time.between(0, 10));
		}
		case 'vanishes':
			return truth.setCondition(name, time.chance(0.5) ? networks : ['storage'], 'absent', at);
		case 'forgotten':
			setOnAllNetworks('dead', at);
			return setOnAllNetworks('absent', at + time.between(10, 50));
		case 'brief':
			setOnAllNetworks('dead', at, 0);
			return setOnAllNetworks('up', at + time.between(3, 60), 0);
		case 'agentDead':
		case 'falselyFailed':
			setOnAllNetworks(script, at);
			return time.chance(0.5) ? setOnAllNetworks('dead', at + time.between(10, 40)) : undefined;
		case 'hung': {
			truth.setCondition(
				name,
				[...new Set([time.pick(networks) ?? 'storage', 'storage'])],
				'hung',
				at,
			);
			const finalCondition = time.pick(['up', 'dead', null] as const);
			return finalCondition && setOnAllNetworks(finalCondition, at + time.between(10, 100));
		}
		case 'random': {
			// Often the history is about the same on all networks, as with a fault of power or of a
			// switch.
			const shared = time.chance(0.5) ? randomHistory(time, at) : null;
			for (const network of networks) {
				const jitter = time.between(0, 3);
				for (const { when, condition } of shared ?? randomHistory(time, at)) {
					truth.setCondition(name, [network], condition, shared ? when + jitter : when);
				}
			}
		}
	}
}

// Operators

/** Writes a pause or a maintenance. A new pause is stored beside an expired one. */
function putOverride(cloud: Cloud, key: string, seconds?: number): void {
	const override = cloud.newOverride(seconds);
	const value =
		key === 'paused' ? { pauses: { night: cloud.newOverride(-60), ann: override } } : override;
	cloud.put(key, { version: 1, ...value });
}

/** Writes what `hostmonitor forget` would write. */
export function simulateForgetCommand(cloud: Cloud, host: string): void {
	const { kv } = cloud;
	const change = <T>(key: string, update: (value: T) => T) => {
		const entry = kv.read(key);
		if (entry) cloud.put(key, update(decodeJson(entry)));
	};
	change<Incident>(`hosts/${host}`, (incident) => ({
		...incident,
		forgotten: cloud.newOverride(),
	}));
	for (const network of networks) {
		change<Snapshot>(`networks/${network}`, (snapshot) => withoutHost(snapshot, host));
	}
	for (const key of [`maintenance/${host}`, `recover/${host}`]) {
		kv.deleteCas(key, kv.read(key)?.ModifyIndex ?? 0);
	}
}

/**
 * Schedules an override. Unless it expires by itself, it is removed again before the faults end.
 */
function scheduleOverride(
	{ key, host: index, expires, isBeforeCommit, while: during }: ScheduledOverride,
	{ hosts, cloud, time, truth, beforeCommitHooks, faultsUntil }: Simulation,
): void {
	const host = hosts[index % hosts.length] ?? '';
	const path = key === 'paused' || key === 'junk' ? 'paused' : `${key}/${host}`;
	const needsRemoval = !expires || key === 'recover' || key === 'junk';
	let isSet = false;
	const setOverride = () => {
		if (isSet || time.seconds >= faultsUntil) return;
		isSet = true;
		const seconds = Math.min(during.for, faultsUntil - time.seconds);
		if (key === 'consul') {
			const network = networks[index] ?? 'tenant';
			truth.startConsulMaint(host, network, time.seconds, time.seconds + seconds);
		} else if (key === 'masakari') {
			cloud.masakari.setMaintenance(host, { isOn: true });
			time.after(seconds, () => cloud.masakari.setMaintenance(host, { isOn: false }));
		} else {
			if (key === 'recover') cloud.recoverAt(time.seconds, [host]);
			else if (key === 'junk') cloud.put(path, junk);
			else putOverride(cloud, path, expires ? seconds : undefined);
			const remove = () => cloud.kv.deleteCas(path, cloud.kv.read(path)?.ModifyIndex ?? 0);
			if (needsRemoval) time.after(seconds, remove);
		}
	};
	if (isBeforeCommit) {
		beforeCommitHooks.push(() => time.after(time.between(0, 0.6), setOverride));
	} else {
		time.at(during.at, setOverride);
	}
}

// Controllers

export const faultyController = 'c3';

/**
 * Returns a matrix other than the default. `strict` recovers hosts that are down on all networks,
 * and `eager` those that are down on management.
 */
function otherMatrix(how: 'strict' | 'eager') {
	const { sequence, actions } = defaultMatrix(networks);
	const rows = Object.keys(actions).map((row) => {
		const recovers = how === 'strict' ? !row.includes('up') : row.startsWith('down');
		return [row, recovers ? 'recovery' : 'none'] as const;
	});
	return { sequence, actions: Object.fromEntries(rows) };
}

/** Gives each controller its clock offset, and the third one its permanent fault. */
function setUpControllers(
	{ offsets, permanentFault, faults }: Schedule,
	{ cloud, time }: Simulation,
): void {
	for (const [i, machine] of cloud.controllers.entries()) {
		const fault = machine.name === faultyController ? permanentFault : null;
		machine.reachesMasakari = fault !== 'unconnected';
		if (fault === 'strict' || fault === 'eager') {
			machine.settings = { ...machine.settings, matrix: otherMatrix(fault) };
			machine.digest = fault;
		}
		machine.clockOffsetMs = typeof fault === 'number' ? fault : (offsets[i] ?? 0);
		if (typeof fault === 'number') continue;
		for (const { controller, at, to } of faults.clockSteps) {
			if (controller === i) time.at(at, () => Object.assign(machine, { clockOffsetMs: to }));
		}
	}
}

/** Schedules a KV snapshot and its restore. Returns the time of the restore. */
function scheduleRestore({ time, cloud, invariants, countCoverage }: Simulation): number {
	const savedAt = time.between(5, 50);
	const restoredAt = savedAt + time.between(1, 50);
	time.at(savedAt, () => {
		const restore = cloud.kv.takeSnapshot();
		const savedKv = invariants.readKv();
		time.at(restoredAt, () => {
			if (cloud.masakari.rows.length > 0) countCoverage('restores after a row was made');
			invariants.onRestore(savedKv);
			restore();
		});
	});
	return restoredAt;
}

function scheduleFaults(
	faults: ScheduledFaults,
	{ cloud, time, truth, countCoverage }: Simulation,
): void {
	const { hubLeaderless, masakariOutage, cuts, restarts, reloads } = faults;
	const nameOf = (controller: number) => `c${controller + 1}`;
	for (const { controller, network, how, while: during } of cuts) {
		const name = networks[network] ?? 'storage';
		truth.cutController(nameOf(controller), name, how, during.at, during.at + during.for);
	}
	if (hubLeaderless)
		cloud.networks.stallLeader(
			settings.hub,
			hubLeaderless.at,
			hubLeaderless.at + hubLeaderless.for,
		);
	if (masakariOutage)
		cloud.masakari.makeUnreachable(masakariOutage.at, masakariOutage.at + masakariOutage.for);
	for (const { controller, at, isReboot } of restarts) {
		time.at(at, () => cloud.killProcesses(nameOf(controller), { isReboot }));
	}
	for (const { controller, at } of reloads) {
		time.at(at, () => {
			if (cloud.scheduler.reloadHubAgent(cloud.controller(nameOf(controller))))
				countCoverage('second handlers');
		});
	}
}

/** Creates the cloud of a schedule, and schedules all of its events. */
export function setUpSimulation(
	schedule: Schedule,
	countCoverage: CountCoverage,
	print: (text: string) => void,
): Simulation {
	const { scripts, faults, graceSeconds } = schedule;
	const hosts = scripts.map((_, i) => `n${i + 1}`);
	// Storms are left to the search, so no host is held for another.
	const storm = { ...defaultStorm, atOnce: 3, perHour: 100 };
	// Two hosts are always healthy. By probing them a controller detects that it is isolated.
	const cloud = new Cloud(schedule.seed, [...hosts, 'w1', 'w2'], {
		...settings,
		storm,
		unreachableGraceMs: graceSeconds * 1000,
	});
	// The ground truth has no heartbeats.
	cloud.power.hasNova = false;
	const { time, kv, masakari } = cloud;
	const log = (text: string) => print(`${time.seconds.toFixed(2).padStart(7)} ${text}`);
	const hasFaults = () => time.seconds < simulation.faultsUntil;
	const truth = new GroundTruth(cloud, log);
	const invariants = new InvariantChecker({
		time,
		kv,
		masakari,
		hosts,
		truth,
		graceSeconds,
		countCoverage,
		hasFaults,
	});
	const listeners = {
		time,
		invariants,
		countCoverage,
		log,
		beforeCommitHooks: [],
	};
	const faultsUntil = faults.endAt;
	const simulation: Simulation = { ...listeners, cloud, truth, hosts, restoredAt: 0, faultsUntil };
	cloud.faults = () => (hasFaults() ? faults : noFaults);
	cloud.observerOf = (machine) => createObserver(machine, listeners);
	setUpControllers(schedule, simulation);
	for (const [i, script] of scripts.entries())
		scheduleHostScript(script, hosts[i] ?? '', time.between(4, 12), simulation);
	scheduleFaults(faults, simulation);
	// No overrides with a restore, which would bring back one that the operator has removed.
	if (schedule.isRestored) simulation.restoredAt = scheduleRestore(simulation);
	else for (const override of faults.overrides) scheduleOverride(override, simulation);
	return simulation;
}
