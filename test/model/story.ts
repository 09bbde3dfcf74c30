/** What happens in a schedule, whatever the controllers do: to hosts, networks, machines, and by operators. */

import { forgetHost } from '../../handlers/lib/decide/network/snapshot.ts';
import type { Incident } from '../../handlers/lib/model/incident.ts';
import type { Snapshot } from '../../handlers/lib/model/kv.ts';
import { defaultMatrix } from '../../handlers/lib/model/matrix.ts';
import { Cloud } from '../../scripts/lib/simulator/cloud.ts';
import { noFaults } from '../../scripts/lib/simulator/process.ts';
import type { Timeline } from '../../scripts/lib/simulator/timeline.ts';
import { networks, settings } from '../fixtures/memory/world.ts';
import { type Audience, onlookerOf } from './observer.ts';
import { jsonIn, junk, Rules } from './rules.ts';
import type { Note, Placement, Schedule, Troubles, Word } from './schedule.ts';
import { type Fact, Truth } from './truth.ts';

/** A schedule that has begun. */
export interface Story extends Audience {
	readonly cloud: Cloud;
	readonly truth: Truth;
	/** The hosts that have a fate. */
	readonly hosts: readonly string[];
	/** When the KV becomes an older one; 0: never. */
	restoredAt: number;
	/** Faults happen until then. */
	noisyUntil: number;
}

// Hosts

/** What can come after each fact. A host that was dead and answers without its agent is booting. */
const next: Readonly<Record<Fact, readonly Fact[]>> = {
	up: ['dead', 'dead', 'dead', 'dead', 'agentless', 'slandered', 'unclear', 'left', 'absent'],
	dead: ['up', 'up', 'up', 'agentless', 'unclear', 'left', 'absent'],
	agentless: ['up'],
	slandered: ['up'],
	hung: ['up'],
	unclear: ['up', 'dead'],
	left: ['up', 'absent'],
	absent: ['up'],
};

function randomHistory(time: Timeline, begin: number) {
	const history: { when: number; fact: Fact }[] = [];
	let fact: Fact = 'up';
	let when = begin;
	for (let left = Math.floor(time.between(0, 4)); left > 0; left--) {
		fact = time.pick(next[fact]) ?? 'up';
		history.push({ when, fact });
		// Around `confirm`, and well beyond it.
		when += time.chance(0.5) ? time.between(0.5, 25) : time.between(20, 40);
	}
	return history;
}

/** Lets one host have its fate. What is down stays down unless the fate says otherwise. */
function begin(fate: Placement, name: string, at: number, { truth, time }: Story) {
	// A dying host is noticed network by network.
	const all = (fact: Fact, when: number, spread = 3) => {
		for (const network of networks)
			truth.set(name, [network], fact, when + time.between(0, spread));
	};
	switch (fate) {
		case 'fine':
			break;
		case 'dead':
			return all('dead', at);
		case 'storage':
			return truth.set(name, ['storage'], 'dead', at);
		case 'isolated':
			return truth.set(name, ['management', 'tenant'], 'dead', at);
		case 'leaves': {
			const on = time.pick(networks) ?? 'tenant';
			truth.set(name, [on], 'left', at);
			const others = networks.filter((network) => network !== on);
			return truth.set(name, others, 'dead', at + time.between(0, 10));
		}
		case 'vanishes':
			return truth.set(name, time.chance(0.5) ? networks : ['storage'], 'absent', at);
		case 'forgotten':
			all('dead', at);
			return all('absent', at + time.between(10, 50));
		case 'brief':
			all('dead', at, 0);
			return all('up', at + time.between(3, 60), 0);
		case 'agentless':
		case 'slandered':
			all(fate, at);
			return time.chance(0.5) ? all('dead', at + time.between(10, 40)) : undefined;
		case 'hung': {
			truth.set(name, [...new Set([time.pick(networks) ?? 'storage', 'storage'])], 'hung', at);
			const then = time.pick(['up', 'dead', null] as const);
			return then && all(then, at + time.between(10, 100));
		}
		case 'random': {
			// Often much the same on all networks, as its power or a switch makes it.
			const shared = time.chance(0.5) ? randomHistory(time, at) : null;
			for (const network of networks) {
				const jitter = time.between(0, 3);
				for (const { when, fact } of shared ?? randomHistory(time, at)) {
					truth.set(name, [network], fact, shared ? when + jitter : when);
				}
			}
		}
	}
}

// Operators

/** A pause or a maintenance. A pause that is over stands beside the new one. */
function say(cloud: Cloud, key: string, seconds?: number): void {
	const said = cloud.word(seconds);
	const value = key === 'paused' ? { pauses: { night: cloud.word(-60), ann: said } } : said;
	cloud.put(key, { version: 1, ...value });
}

/** `hostmonitor forget`. */
export function forget(cloud: Cloud, host: string): void {
	const { kv } = cloud;
	const change = <T>(key: string, next: (value: T) => T) => {
		const entry = kv.read(key);
		if (entry) cloud.put(key, next(jsonIn(entry)));
	};
	change<Incident>(`hosts/${host}`, (incident) => ({ ...incident, forgotten: cloud.word() }));
	for (const network of networks) {
		change<Snapshot>(`networks/${network}`, (snapshot) => forgetHost(snapshot, host));
	}
	for (const key of [`maintenance/${host}`, `recover/${host}`]) {
		kv.deleteCas(key, kv.read(key)?.ModifyIndex ?? 0);
	}
}

/** An operator says something for a while, and takes it back before `quietAt` if it does not end by itself. */
function beginWord(
	{ key, host: number, isEnding, isBetween, while: during }: Word,
	{ hosts, cloud, time, truth, betweenLookAndCommit, noisyUntil: quietAt }: Story,
): void {
	const host = hosts[number % hosts.length] ?? '';
	const path = key === 'paused' || key === 'junk' ? 'paused' : `${key}/${host}`;
	const isLasting = !isEnding || key === 'recover' || key === 'junk';
	let isSaid = false;
	const begin = () => {
		if (isSaid || time.time >= quietAt) return;
		isSaid = true;
		const seconds = Math.min(during.for, quietAt - time.time);
		if (key === 'consul') {
			const network = networks[number] ?? 'tenant';
			truth.maintain(host, network, time.time, time.time + seconds);
		} else if (key === 'masakari') {
			cloud.masakari.maintain(host, true);
			time.after(seconds, () => cloud.masakari.maintain(host, false));
		} else {
			if (key === 'recover') cloud.recoverAt(time.time, [host]);
			else if (key === 'junk') cloud.put(path, junk);
			else say(cloud, path, isEnding ? seconds : undefined);
			const takeBack = () => cloud.kv.deleteCas(path, cloud.kv.read(path)?.ModifyIndex ?? 0);
			if (isLasting) time.after(seconds, takeBack);
		}
	};
	if (isBetween) {
		betweenLookAndCommit.push(() => time.after(time.between(0, 0.6), begin));
	} else {
		time.at(during.at, begin);
	}
}

// Controllers

export const oddController = 'c3';

/** A matrix that recovers on other grounds than the default: hosts that are down everywhere, or whose management is. */
function otherMatrix(how: 'strict' | 'eager') {
	const { sequence, actions } = defaultMatrix(networks);
	const rows = Object.keys(actions).map((row) => {
		const isMeant = how === 'strict' ? !row.includes('up') : row.startsWith('down');
		return [row, isMeant ? 'recovery' : 'none'] as const;
	});
	return { sequence, actions: Object.fromEntries(rows) };
}

/** Gives each controller its clock, and the third one what is odd about it. */
function beginControllers({ offsets, odd, troubles }: Schedule, { cloud, time }: Story): void {
	for (const [i, one] of cloud.controllers.entries()) {
		const what = one.name === oddController ? odd : null;
		one.reachesMasakari = what !== 'unconnected';
		if (what === 'strict' || what === 'eager') {
			one.settings = { ...one.settings, matrix: otherMatrix(what) };
			one.digest = what;
		}
		one.offsetMs = typeof what === 'number' ? what : (offsets[i] ?? 0);
		if (typeof what === 'number') continue;
		for (const { controller, at, to } of troubles?.steps ?? []) {
			if (controller === i) time.at(at, () => Object.assign(one, { offsetMs: to }));
		}
	}
}

/** A KV that was saved in the middle of it comes back. */
function beginRestore({ time, cloud, rules, note }: Story): number {
	const savedAt = time.between(5, 50);
	const restoredAt = savedAt + time.between(1, 50);
	time.at(savedAt, () => {
		const restore = cloud.kv.save();
		const heard = rules.hear();
		time.at(restoredAt, () => {
			if (cloud.masakari.rows.length > 0) note('restores after a row was made');
			rules.forget(heard);
			restore();
		});
	});
	return restoredAt;
}

function beginTroubles(troubles: Troubles, { cloud, time, truth, note }: Story): void {
	const { hubAway, outage, cuts, restarts, reloads } = troubles;
	const nameOf = (controller: number) => `c${controller + 1}`;
	for (const { controller, network, how, while: during } of cuts) {
		const name = networks[network] ?? 'storage';
		truth.cut(nameOf(controller), name, how, during.at, during.at + during.for);
	}
	if (hubAway) cloud.networks.stall(settings.hub, hubAway.at, hubAway.at + hubAway.for);
	if (outage) cloud.masakari.silence(outage.at, outage.at + outage.for);
	for (const { controller, at, isReboot } of restarts) {
		time.at(at, () => cloud.kill(nameOf(controller), isReboot));
	}
	for (const { controller, at } of reloads) {
		time.at(at, () => {
			if (cloud.reload(nameOf(controller))) note('second handlers');
		});
	}
}

/** Everything that comes by itself. */
export function beginStory(schedule: Schedule, note: Note, print: (text: string) => void): Story {
	const { kind, troubles } = schedule;
	const fates =
		kind === 'together' ? [...schedule.fates, 'dead' as const].slice(-3) : schedule.fates;
	const hosts = fates.map((_, i) => `n${i + 1}`);
	const storm = kind === 'together' ? settings.storm : { atOnce: 3, perHour: 100 };
	// Two hosts are always well: a controller that is cut off notices it by them.
	const cloud = new Cloud(schedule.seed, [...hosts, 'w1', 'w2'], { ...settings, storm });
	const { time, kv, masakari } = cloud;
	const tell = (text: string) => print(`${time.time.toFixed(2).padStart(7)} ${text}`);
	const isNoisy = () => time.time < story.noisyUntil;
	const truth = new Truth(cloud, tell);
	const rules = new Rules({ time, kv, masakari, hosts, truth, storm, note, isNoisy });
	const audience = { time, rules, note, tell, betweenLookAndCommit: [] };
	const noisyUntil = troubles?.quietAt ?? 0;
	const story: Story = { ...audience, cloud, truth, hosts, restoredAt: 0, noisyUntil };
	cloud.faults = () => (troubles && isNoisy() ? troubles : noFaults);
	cloud.observerOf = (machine) => onlookerOf(machine, audience);
	beginControllers(schedule, story);
	const firstAt = time.between(4, 12);
	for (const [i, fate] of fates.entries()) {
		const at = kind === 'together' ? firstAt + i * schedule.gap : time.between(4, 12);
		begin(kind === 'together' ? 'dead' : fate, hosts[i] ?? '', at, story);
	}
	if (troubles) beginTroubles(troubles, story);
	// A restored KV would bring back a word that nobody means any more.
	if (kind === 'restore') story.restoredAt = beginRestore(story);
	else for (const word of troubles?.words ?? []) beginWord(word, story);
	return story;
}
