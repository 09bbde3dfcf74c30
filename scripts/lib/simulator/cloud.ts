/** A cloud in virtual time. Its controllers run the product's own checks and handlers, as Consul's agents run them. */

import type { Context } from '../../../handlers/lib/context.ts';
import { refreshSnapshot, runCycle, runUntilQuiet } from '../../../handlers/lib/cycle.ts';
import { hasFastGossip } from '../../../handlers/lib/decide/host/outage.ts';
import { emptySnapshot } from '../../../handlers/lib/decide/network/snapshot.ts';
import type { Plan } from '../../../handlers/lib/decide/plan.ts';
import { aggregateWatch } from '../../../handlers/lib/decide/watches.ts';
import type { Override } from '../../../handlers/lib/model/kv.ts';
import type { Settings } from '../../../handlers/lib/model/settings.ts';
import { recordHandlerRun } from '../../../handlers/lib/store.ts';
import { addressOn } from './agent.ts';
import { type Machine, type Observer, type Outside, openContext } from './context.ts';
import { Networks } from './networks.ts';
import { VirtualPower } from './power.ts';
import { noFaults, Process } from './process.ts';
import { quietSeconds } from './quiet.ts';
import { Timeline } from './timeline.ts';
import { assumed } from './times.ts';
import { createExpiringKv, type VirtualKv } from './virtual-kv.ts';
import { VirtualMasakari } from './virtual-masakari.ts';

/** One controller, and what runs on it. */
export interface Controller extends Machine {
	/** Its watches may be dead: the check alone is enough. */
	hasWatches: boolean;
	/** By what is watched, the last handler, and whether something has changed since it began. */
	readonly handlers: Map<string, { readonly process: Process; isLate: boolean }>;
	readonly running: Set<Process>;
	/** What its last check came to. */
	planned: Plan | null;
	/** While the cloud is in this state, its checks come to the same until then. */
	quiet: { readonly state: string; readonly until: number } | null;
}

/** Deadlines as the executables and their agents have them, seconds. `killed` is the agent's SIGKILL. */
const limits = {
	check: { own: 25, killed: 30, lastPost: 9, fence: 22 },
	aggregate: { own: 90, killed: Infinity, lastPost: 60, fence: 85 },
	snapshot: { own: 20, killed: Infinity, lastPost: 0, fence: 0 },
};
const [checkSeconds, drowsySeconds] = [10, 35];
/** What aggregate-hosts watches. Every other watch is that of a network. */
const snapshots = 'networks/';

/** A cloud that has been well for long, and stays so until a script harms it. */
export class Cloud implements Outside {
	readonly time: Timeline;
	readonly hosts: readonly string[];
	readonly controllers: readonly Controller[];
	readonly networks: Networks;
	readonly kv: VirtualKv;
	readonly masakari: VirtualMasakari;
	readonly power: VirtualPower;
	readonly waiting = new Map<() => void, string>();
	/** Errors that only a bug can throw. */
	readonly bugs: unknown[] = [];
	/** Whether checks are left out that would come to the same as the last one. */
	skipsIdleCycles = false;
	/** While this is set, a controller looks only as often as keeps its view and its readings of BMCs alive. */
	isDrowsy = false;
	faults = () => noFaults;
	/** Gives each new process somebody who watches it. */
	observerOf: (machine: Machine) => Observer = () => ({});

	constructor(
		seed: number,
		hosts: readonly string[],
		settings: Settings,
		controllers: number | readonly string[] = 3,
		epoch?: number,
	) {
		const time = new Timeline(seed, epoch);
		const servers =
			typeof controllers === 'number'
				? Array.from({ length: controllers }, (_, i) => `c${i + 1}`)
				: controllers;
		const networks = new Networks(time, settings.networks, servers, hosts);
		if (hasFastGossip(settings))
			networks.pace = assumed.fastGossip.seconds / assumed.gossip.seconds;
		const hasLeader = () => servers.some((name) => networks.reachesLeader(name, settings.hub));
		this.time = time;
		this.hosts = hosts;
		this.networks = networks;
		this.kv = createExpiringKv(time, hasLeader);
		this.masakari = new VirtualMasakari(hosts, time);
		this.power = new VirtualPower(time, networks);
		this.controllers = servers.map((name) => ({
			name,
			bootedAt: -time.between(1000, 1e6),
			offsetMs: time.between(-2000, 2000),
			reachesMasakari: true,
			settings,
			digest: 'first',
			hasWatches: time.chance(0.5),
			handlers: new Map(),
			running: new Set(),
			planned: null,
			quiet: null,
		}));
		for (const network of settings.networks) {
			const up = Object.fromEntries(hosts.map((host) => [host, addressOn(network, host)]));
			this.put(`${snapshots}${network}`, { ...emptySnapshot, up, servers });
			for (const one of this.controllers) {
				networks.agentOf(one.name, network).onRecord = () => this.#fire(one, network);
			}
		}
		for (const one of this.controllers) {
			time.after(time.between(0, checkSeconds), () => this.#check(one, null));
		}
	}

	// What operators do

	put(key: string, value: unknown): void {
		this.kv.putCas(key, JSON.stringify(value), this.kv.read(key)?.ModifyIndex ?? 0);
	}

	/** What an operator says now. Without an end it holds until it is taken back. */
	word(seconds?: number): Override {
		const said = { who: 'ann', why: 'work', at: this.time.now };
		return seconds === undefined ? said : { ...said, until: said.at + seconds * 1000 };
	}

	/** `hostmonitor recover` at that time. */
	recoverAt(at: number, hosts: readonly string[]): void {
		this.time.at(at, () => {
			for (const host of hosts) this.put(`recover/${host}`, { version: 1, ...this.word(900) });
		});
	}

	// What happens to controllers

	controller(name: string): Controller {
		const one = this.controllers.find((controller) => controller.name === name);
		if (one === undefined) throw new Error(`no controller is called ${name}`);
		return one;
	}

	/** Kills every process of a controller now. After a reboot its clock begins anew. */
	kill(name: string, isReboot: boolean): void {
		const one = this.controller(name);
		for (const process of [...one.running]) process.end('killed');
		if (isReboot) one.bootedAt = this.time.time;
	}

	/** A controller is off for a while, and so are its agents. */
	stop(name: string, from: number, to = Infinity, isReboot = false): void {
		this.networks.stop(name, from, to);
		this.time.at(from, () => this.kill(name, false));
		this.time.at(to, () => this.kill(name, isReboot));
	}

	/** Its hub agent is reloaded, and starts a handler. Returns whether the last handler still runs beside it. */
	reload(name: string): boolean {
		const one = this.controller(name);
		const last = one.handlers.get(snapshots);
		this.#handle(one, snapshots);
		return last?.process.isAlive === true;
	}

	// What Consul's agents run

	#run(one: Controller, what: keyof typeof limits, body: (context: Context) => Promise<void>) {
		const { own, killed, lastPost, fence } = limits[what];
		const process = new Process(this.time, this.faults);
		const run = { outside: this, machine: one, process, observer: this.observerOf(one) };
		one.running.add(process);
		process.onEnd(() => one.running.delete(process));
		process.after(own, () => process.end('exit'));
		this.time.after(killed, () => process.end('killed'));
		process
			.effect(() => openContext(run, lastPost, fence))
			.then(body)
			.catch((error: unknown) => {
				if (!(error instanceof Error && error.name === 'HostmonitorError')) this.bugs.push(error);
			})
			.finally(() => process.end('exit'));
		return process;
	}

	/** The agent starts no check beside one that still runs. */
	#check(one: Controller, last: Process | null): void {
		const look = async (context: Context) => {
			const [state, begun] = [this.#stateFor(one), this.time.time];
			const { planned } = await runCycle(context, { isCheck: true });
			const isStill = this.skipsIdleCycles && state === this.#stateFor(one);
			one.planned = planned;
			one.quiet = isStill ? { state, until: begun + quietSeconds(planned) } : null;
		};
		const isLeftOut = last?.isAlive || this.networks.stopped.has(one.name) || this.#rest(one);
		const process = isLeftOut ? last : this.#run(one, 'check', look);
		this.time.after(checkSeconds, () => this.#check(one, process));
	}

	/** Differs once anything has changed that a look may rest on, except time. */
	#stateFor({ digest, bootedAt, offsetMs, reachesMasakari }: Controller): string {
		const { kv, networks, masakari } = this;
		const own = [digest, bootedAt, offsetMs, reachesMasakari];
		return [kv.readAll().index, networks.changes, masakari.changes, masakari.isAway, own].join();
	}

	/** In place of a look that would bring nothing new, only the view is kept alive. False if the look is needed. */
	#rest(one: Controller): boolean {
		const { name, quiet, planned, bootedAt } = one;
		const age = this.time.time - bootedAt - (planned?.world.uptime ?? -Infinity);
		if (this.isDrowsy && age > 0 && age < drowsySeconds) return true;
		if (!quiet || quiet.until < this.time.time || quiet.state !== this.#stateFor(one)) return false;
		return this.kv.renewSession(this.kv.read(`controllers/${name}`)?.Session ?? '');
	}

	written(key: string): void {
		for (const [wake, folder] of this.waiting) {
			if (key.startsWith(folder) && this.waiting.delete(wake)) wake();
		}
		if (!key.startsWith(snapshots)) return;
		for (const one of this.controllers) this.#fire(one, snapshots);
	}

	/** A watch runs one handler at a time, and again if something has changed meanwhile. */
	#fire(one: Controller, watched: string): void {
		if (!one.hasWatches) return;
		this.time.after(this.time.between(0.01, 0.1), () => {
			const last = one.handlers.get(watched);
			if (last?.process.isAlive) last.isLate = true;
			else if (!this.networks.stopped.has(one.name)) this.#handle(one, watched);
		});
	}

	#handle(one: Controller, watched: string): void {
		const aggregate = async (context: Context) => {
			const { saw } = await runUntilQuiet(context, limits.aggregate.lastPost);
			await recordHandlerRun(context, aggregateWatch, saw);
		};
		const process =
			watched === snapshots
				? this.#run(one, 'aggregate', aggregate)
				: this.#run(one, 'snapshot', (context) => refreshSnapshot(context, watched));
		const handler = { process, isLate: false };
		one.handlers.set(watched, handler);
		process.onEnd(() => {
			if (handler.isLate) this.#fire(one, watched);
		});
	}
}
