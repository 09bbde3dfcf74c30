/** Runs the product's checks `events`, `masakari` and `fencing`, and the operator's commands. */

import { readBmcs } from '../../../handlers/lib/act/read-power.ts';
import { checkEvents } from '../../../handlers/lib/checks/events.ts';
import { checkFencing } from '../../../handlers/lib/checks/fencing.ts';
import { checkMasakari } from '../../../handlers/lib/checks/masakari.ts';
import type { Context } from '../../../handlers/lib/context.ts';
import { plan } from '../../../handlers/lib/decide/plan.ts';
import { HostmonitorError } from '../../../handlers/lib/errors.ts';
import type { QueuedEvent } from '../../../handlers/lib/model/event.ts';
import type { Finding } from '../../../handlers/lib/model/finding.ts';
import { observe } from '../../../handlers/lib/observe.ts';
import { decidePipelineFindings } from '../../../handlers/lib/report/pipeline-check.ts';
import type { Config } from '../../../handlers/lib/schema/files/config.ts';
import { parseEntry } from '../../../handlers/lib/schema/kv/entry.ts';
import { outboxKey, parseOutbox } from '../../../handlers/lib/schema/kv/outbox.ts';
import { acknowledge } from '../../../scripts/lib/operate/incidents.ts';
import { maintenance, pause, resume } from '../../../scripts/lib/operate/overrides.ts';
import { recover } from '../../../scripts/lib/operate/recover.ts';
import { returnHost } from '../../../scripts/lib/operate/return.ts';
import { shuttingDown } from '../../../scripts/lib/operate/shutting-down.ts';
import type { Controller, Executable } from '../../../scripts/lib/simulator/cloud.ts';
import type { Process } from '../../../scripts/lib/simulator/process.ts';
import type { Stage } from './stage.ts';

const commands = {
	acknowledge,
	maintenance,
	pause,
	resume,
	recover,
	return: returnHost,
	'shutting-down': shuttingDown,
};
export type CommandLine = readonly [keyof typeof commands, ...string[]];

/** An event as its receiver gets it. `hosts` are all that it is about. */
export interface SentEvent extends Pick<QueuedEvent, 'kind' | 'level' | 'code' | 'text'> {
	readonly at: number;
	readonly hosts: readonly string[];
}

const neverAborted = new AbortController().signal;
/** While idle cycles are skipped, the check for events still runs this often. */
const idleEventsSeconds = 100;

export class Programs {
	readonly #stage: Stage;
	readonly #config: Config;
	readonly #onEvent: (event: SentEvent) => void;

	constructor(stage: Stage, config: Config, onEvent: (event: SentEvent) => void) {
		[this.#stage, this.#config, this.#onEvent] = [stage, config, onEvent];
		for (const controller of stage.cloud.controllers) {
			this.#repeatEventsCheck(controller);
			this.#repeat(
				controller,
				'masakari',
				60,
				(context) => this.#checkMasakari(context),
				() => this.#isMasakariCheckIdle(controller),
			);
			if (stage.setup.fencing !== 'none')
				this.#repeat(controller, 'fencing', 300, (context) => this.#checkFencing(context));
		}
	}

	/** Runs `hostmonitor` on a controller. Resolves with its last words. */
	async command(
		controller: string,
		[name, ...argv]: CommandLine,
	): Promise<{ ok: boolean; text: string }> {
		const result = await this.#run(controller, 'command', async (context) => {
			const open = async () => ({ ...context, config: this.#config, requester: null });
			const output = { log: context.log, printToStderr: () => {}, printProgress: () => {} };
			try {
				const { text, error } = await commands[name].run({
					argv,
					env: { SUDO_USER: 'ann' },
					signal: neverAborted,
					open,
					...output,
				});
				return { ok: !error, text };
			} catch (error) {
				if (!(error instanceof HostmonitorError)) throw error;
				return { ok: false, text: error.message };
			}
		});
		return result ?? { ok: false, text: 'it was interrupted' };
	}

	/** Runs the checks once, and returns all that an operator could see. Null if that fails. */
	readFindings(controller: string): Promise<Finding[] | null> {
		return this.#run(controller, 'fencing', async (context) => [
			...decidePipelineFindings(plan(await observe(context))),
			...((await this.#checkMasakari(context)).findings ?? []),
			...((this.#stage.has('block') && (await this.#checkFencing(context)).findings) || []),
		]);
	}

	/** Resolves with the result of a process, or with null if it fails or is killed. */
	#run<T>(
		name: string,
		executable: Executable,
		body: (context: Context) => Promise<T>,
	): Promise<T | null> {
		const { cloud } = this.#stage;
		return new Promise((resolve) => {
			let result: T | null = null;
			const process = cloud.spawn(cloud.controller(name), executable, async (context) => {
				result = await body(context);
			});
			process.onEnd(() => {
				cloud.time.requestFlush();
				resolve(result);
			});
		});
	}

	/** Runs a check at its interval, unless `isIdle` says that it would change nothing. */
	#repeat(
		controller: Controller,
		check: Executable,
		seconds: number,
		body: (context: Context) => Promise<unknown>,
		isIdle = () => false,
	): void {
		const { cloud } = this.#stage;
		let previous: Process | undefined;
		const next = () => {
			cloud.time.after(seconds, next);
			if (previous?.isAlive || cloud.networks.stoppedControllers.has(controller.name)) return;
			if (cloud.skipsIdleCycles && isIdle()) return;
			previous = cloud.spawn(controller, check, async (context) => void (await body(context)));
		};
		cloud.time.after(this.#stage.randomOf(`${check} ${controller.name}`).between(0, seconds), next);
	}

	#repeatEventsCheck(controller: Controller): void {
		const stage = this.#stage;
		const { kv, networks } = stage.cloud;
		let localEvents: readonly QueuedEvent[] = [];
		let last = { at: 0, plan: controller.lastPlan };
		const isIdle = () => {
			if (last.plan !== controller.lastPlan || stage.now - last.at > idleEventsSeconds)
				return false;
			const entry = kv.read(outboxKey);
			const events = [...localEvents, ...(entry ? parseEntry(entry, parseOutbox).events : [])];
			const isPending = events.some(({ state }) => state === 'young' || state === 'due');
			return !isPending && networks.reachesLeader(controller.name, controller.settings.hub);
		};
		const check = (context: Context) => {
			last = { at: stage.now, plan: controller.lastPlan };
			return checkEvents({
				kvPrefix: this.#config.kvPrefix,
				hostname: controller.name,
				now: context.clock.now,
				hasTimeToSend: () => true,
				openContext: async () => context,
				localQueue: async (update) => {
					localEvents = update(localEvents);
					return localEvents;
				},
				deliver: async ({ kind, level, code, text, host, group }) => {
					const hosts = group ? [...group.hosts, ...group.ended] : host ? [host] : [];
					this.#onEvent({ at: stage.now, kind, level, code, text, hosts });
					return null;
				},
			});
		};
		this.#repeat(controller, 'events', 10, check, isIdle);
	}

	#checkMasakari(context: Context) {
		return checkMasakari(context, this.#config, () => null);
	}

	/** That check stores something only if its controller cannot notify, or a host has returned. */
	#isMasakariCheckIdle({ name, reachesMasakari, clockOffsetMs }: Controller): boolean {
		const { entries } = this.#stage.cloud.kv.readAll();
		const hasWork = entries.some(
			({ Key }) => Key === `notifiers/${name}` || Key.startsWith('history/'),
		);
		return reachesMasakari && Math.abs(clockOffsetMs) < 4000 && !hasWork;
	}

	#checkFencing(context: Context) {
		const { power, hosts, skipsIdleCycles } = this.#stage.cloud;
		// A quick BMC of a host with power is not queried: its lock in KV would wake every controller.
		const isPlain = (host: string) =>
			skipsIdleCycles &&
			power.bmcReading(power.wrongBmcs.get(host) ?? host, context.self) === 'on' &&
			!power.slowBmcSeconds.has(host);
		return checkFencing(context, {
			loadAgents: () => new Map(hosts.map((host) => [host, {}])),
			checkBmcs: async (order) => {
				const plain = [...order].filter(isPlain);
				const { readings } = await readBmcs(
					context,
					[...order].filter((host) => !plain.includes(host)),
				);
				for (const host of plain) readings.set(host, { kind: 'on' });
				return { readings, obstacles: new Map(), warnings: [] };
			},
		});
	}
}
