/** The seam: a process gets a `Context` of doubles in place of KV, networks, Masakari, Nova, BMCs and clock. */

import type { Context } from '../../../handlers/lib/context.ts';
import { emptySnapshot } from '../../../handlers/lib/decide/network/snapshot.ts';
import {
	decideAnswer,
	type Notification,
	type PostEnd,
} from '../../../handlers/lib/decide/recovery/notification.ts';
import { ConsulError } from '../../../handlers/lib/errors.ts';
import type { Kv, KvCommitted, KvOperation } from '../../../handlers/lib/io/kv.ts';
import type { Masakari } from '../../../handlers/lib/io/openstack/masakari-client.ts';
import type { ReachChecks, Reading } from '../../../handlers/lib/model/health.ts';
import type { Settings } from '../../../handlers/lib/model/settings.ts';
import type { ProbeResult, Stored } from '../../../handlers/lib/model/world.ts';
import type { Agent } from './agent.ts';
import type { Networks } from './networks.ts';
import type { VirtualPower } from './power.ts';
import type { Faults, Process } from './process.ts';
import type { Timeline } from './timeline.ts';
import type { VirtualKv } from './virtual-kv.ts';
import type { VirtualMasakari } from './virtual-masakari.ts';

/** One controller's machine: seconds since its boot mean nothing after the next one. */
export interface Machine {
	readonly name: string;
	bootedAt: number;
	settings: Settings;
	digest: string;
	/** By how much its wall clock is off. */
	offsetMs: number;
	reachesMasakari: boolean;
}

/** Everything outside of the processes. */
export interface Outside {
	readonly time: Timeline;
	readonly kv: VirtualKv;
	readonly networks: Networks;
	readonly masakari: VirtualMasakari;
	readonly power: VirtualPower;
	/** What may go wrong with an effect now. */
	readonly faults: () => Faults;
	/** Processes that wait for a change, each below its folder. */
	readonly waiting: Map<() => void, string>;
	/** A process has written this key: watches may fire. */
	written(key: string): void;
}

type Mishap =
	| 'KV writes applied after their timeout'
	| 'requests to a hub without a leader'
	| 'POSTs reset'
	| 'POSTs that arrived when their sender was dead'
	| 'POSTs refused';

/** Somebody who sees the effects of one process as they happen, also those whose answers are lost. */
export interface Observer {
	readonly log?: Context['log'];
	readAll?(): void;
	read?(key: string): void;
	/** With a session, the key was acquired. */
	wrote?(key: string, session?: string): void;
	transacted?(operations: readonly KvOperation[], committed: KvCommitted): void;
	/** Networks are read, and these agents answer. */
	looked?(agents: readonly Agent[]): void;
	asked?(network: string, reaches: ReachChecks | null): void;
	probed?(door: string, answer: ProbeResult): void;
	/** The process has waited for KV or for a connection. */
	waited?(): void;
	lookedUp?(hostUuid: string): void;
	/** A POST is written. The returned function hears how it ends for the sender. */
	posted?(body: Notification): (end: PostEnd) => void;
	met?(mishap: Mishap): void;
}

/** One run of an executable. */
interface Run {
	readonly outside: Outside;
	readonly machine: Machine;
	readonly process: Process;
	readonly observer: Observer;
}

/** Our client's patience with Masakari, and the longest that a request is on its way, seconds. */
const [timeoutSeconds, longestWay] = [15, 30];
/** How long a look's knocks take together, seconds. */
const knockSeconds = 0.4;
const unanswered = { ok: false, error: 'no answer' } as const;
const leaderless: Reading = { ok: false, error: 'no leader' };

function openKv({ outside, machine, process, observer }: Run): Kv {
	const { kv, networks, waiting } = outside;
	const ask = <T>(apply: () => T, onBehind?: () => void): Promise<T> =>
		process.effect(() => {
			if (networks.reachesLeader(machine.name, machine.settings.hub)) return apply();
			observer.met?.('requests to a hub without a leader');
			throw new ConsulError('no leader');
		}, onBehind);
	const write = <T>(apply: () => T) =>
		ask(apply, () => observer.met?.('KV writes applied after their timeout'));
	const announce = (isWritten: boolean, key: string, session?: string) => {
		if (!isWritten) return false;
		outside.written(key);
		observer.wrote?.(key, session);
		return true;
	};
	return {
		readAll: () =>
			ask(() => {
				observer.readAll?.();
				return kv.readAll();
			}),
		read: (key) => {
			observer.read?.(key);
			return ask(() => kv.read(key));
		},
		putCas: (key, value, index) => write(() => announce(kv.putCas(key, value, index), key)),
		deleteCas: (key, index) => write(() => kv.deleteCas(key, index)),
		acquire: (key, value, id) => write(() => announce(kv.acquire(key, value, id), key, id)),
		release: (key, id) =>
			write(() => {
				kv.release(key, id);
				outside.written(key);
			}),
		createSession: (terms) => write(() => kv.createSession(terms)),
		renewSession: (id) => write(() => kv.renewSession(id)),
		destroySession: (id) => write(() => kv.destroySession(id)),
		transact: (operations) =>
			write(() => {
				const committed = kv.transact(operations);
				observer.transacted?.(operations, committed);
				return committed;
			}),
		waitForChange: async (folder, index, waitMs) => {
			if (kv.indexOf(folder) > index) return true;
			await new Promise<void>((resolve) => {
				waiting.set(() => process.after(0, resolve), folder);
				process.after(waitMs / 1000, resolve);
			});
			observer.waited?.();
			return kv.indexOf(folder) > index;
		},
	};
}

const isConnected = ({ machine, outside }: Run) =>
	machine.reachesMasakari && !outside.masakari.isAway;

/**
 * Writes a POST: from then on it is acted on whatever becomes of its sender, maybe late. Only a connection that is reset
 * takes it back: by the sender's timeout, or when it ends itself. That a reset does so is taken for granted here;
 * partition-reset shows it on a broken link, and the tests of HTTP that ours are reset.
 */
function post(run: Run, body: Notification): Promise<PostEnd> {
	const { outside, machine, process, observer } = run;
	const { time, masakari } = outside;
	return new Promise((resolve) => {
		if (!process.isAlive) return;
		const { late, lost, failed, refusals } = outside.faults();
		process.shake();
		if (time.chance(failed / 2)) {
			const error = 'closed before it was written';
			process.after(0.01, () => resolve({ kind: 'failed', phase: 'connect', error }));
			return;
		}
		const ended = observer.posted?.(body);
		let [isOver, isReset] = [false, false];
		const finish = (end: PostEnd) => {
			if (isOver) return;
			isOver = true;
			ended?.(end);
			resolve(end);
		};
		const reset = () => {
			if (isOver) return;
			observer.met?.('POSTs reset');
			isReset = true;
		};
		process.after(timeoutSeconds, () => {
			reset();
			finish({ kind: 'failed', phase: 'written', error: 'no answer within 15 s' });
		});
		process.onEnd((end) => {
			if (end === 'exit') reset();
		});
		time.after(time.chance(late) ? time.between(0.05, longestWay) : 0.02, () => {
			// What a reset has overtaken never arrives; what finds nobody is lost.
			if (isReset || !isConnected(run)) return;
			if (!process.isAlive) observer.met?.('POSTs that arrived when their sender was dead');
			const isRefused = time.chance(refusals);
			if (isRefused) observer.met?.('POSTs refused');
			const end = masakari[isRefused ? 'refuse' : 'post'](body, machine.name);
			if (end === null || time.chance(lost)) return;
			process.after(0.02, () => finish(end));
		});
	});
}

function openMasakari(run: Run): Masakari {
	const { outside, process, observer } = run;
	const { masakari } = outside;
	const ask = <T>(apply: () => T): Promise<T | null> =>
		process.effect(isConnected(run) ? apply : () => null).catch(() => null);
	return {
		readFacts: async (now) => (await ask(() => masakari.facts(now))) ?? unanswered,
		lookUp: async (uuid = '', since) => {
			const rows = await ask(() => {
				observer.lookedUp?.(uuid);
				return masakari.lookUp(uuid, since);
			});
			return rows ? { ok: true, rows } : unanswered;
		},
		readStatus: async (uuid) => {
			const status = await ask(() => masakari.status(uuid));
			return status ? { ok: true, status } : unanswered;
		},
		mayNotify: async () => ((await ask(() => true)) ? { ok: true } : unanswered),
		endMaintenance: async () => unanswered,
		connect: async () => {
			if (!(await ask(() => true))) return unanswered;
			observer.waited?.();
			return {
				ok: true,
				post: async (body) => decideAnswer(await post(run, body)),
				close: () => {},
			};
		},
	};
}

function readNetworks(
	{ outside, machine, observer }: Run,
	stored: Stored,
	only: readonly string[],
) {
	const { name, settings } = machine;
	const reads = Object.fromEntries(only.map((network) => [network, leaderless]));
	const agents = only
		.filter((network) => outside.networks.reachesLeader(name, network))
		.map((network) => outside.networks.agentOf(name, network))
		.filter(({ faults }) => faults.blind === 0);
	observer.looked?.(agents);
	for (const agent of agents) {
		const before = stored.snapshots[agent.network]?.value ?? emptySnapshot;
		reads[agent.network] = agent.read(settings.hosts, before);
	}
	return reads;
}

/** Everything that a run touches. It knows nothing of the runs before it, except what KV says (I3). */
export function openContext(run: Run, lastPostSeconds: number, fenceSeconds: number): Context {
	const { outside, machine, process, observer } = run;
	const { time, networks, power } = outside;
	const { name, bootedAt, settings, digest } = machine;
	const uptime = () => time.time - bootedAt;
	const kv = openKv(run);
	// All knocks of one look are on their way at the same time.
	let knocking = { at: -1, done: Promise.resolve() };
	return {
		settings,
		digest,
		self: name,
		bootId: `boot-${name}-${bootedAt}`,
		observedAt: null,
		clock: {
			uptime,
			now: () => time.now + machine.offsetMs,
			random: time.random,
			every: (ms, act) => process.every(ms, act),
			sleep: (ms) => process.sleep(ms / 1000),
		},
		kv,
		finalKv: kv,
		masakari: openMasakari(run),
		readNetworks: (stored, { only = settings.networks } = {}) =>
			process.effect(() => readNetworks(run, stored, only)),
		readReachChecks: async (network, hosts) => {
			const reaches = await process
				.effect(() => networks.reaches(network, hosts))
				.catch(() => null);
			observer.asked?.(network, reaches);
			return reaches;
		},
		probe: async (door) => {
			const at = time.time;
			if (knocking.at !== at) knocking = { at, done: process.sleep(knockSeconds) };
			await knocking.done;
			const answer = time.chance(outside.faults().lost) ? 'silent' : networks.probe(name, door);
			observer.probed?.(door, answer);
			return answer;
		},
		postUntil: uptime() + lastPostSeconds,
		nova:
			settings.fencing.mode === 'none' && !settings.holdsForDisks
				? null
				: power.openNova(process, settings),
		fence: power.openFence(process, name, settings),
		fenceUntil: uptime() + fenceSeconds,
		log: observer.log ?? (() => {}),
	};
}
