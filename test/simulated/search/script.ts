/** Carries out the steps of a story when their moments come, and records those moments. */

import type { Step } from './story.ts';
import { type HostTrait, vocabulary } from './vocabulary.ts';
import { type Ending, effects } from './world/steps.ts';
import type { World } from './world/world.ts';

/** Something that happened in a play, and what could be said of each host just then. */
export interface Moment {
	/** The second of one name is `NAME #2`. */
	readonly name: string;
	readonly at: number;
	readonly host: string | undefined;
	/** The product did or paged it. */
	readonly isAction: boolean;
	/** What kind of thing happened, without names and times. Null for a step of the story. */
	readonly state: string | null;
	readonly traits: Readonly<Record<string, readonly HostTrait[]>>;
}

export class Script {
	readonly moments: Moment[] = [];
	/** When the last step was or will be taken. */
	lastStepAt = 0;
	#isOver = false;
	readonly #world: World;
	readonly #steps: readonly Step[];
	readonly #note: (text: string) => void;
	readonly #endings = new Map<Step, Ending[]>();
	readonly #counts = new Map<string, number>();

	constructor(world: World, steps: readonly Step[], note: (text: string) => void) {
		[this.#world, this.#steps, this.#note] = [world, steps, note];
	}

	/** Records a moment, and schedules the steps that wait for it. */
	onMoment(
		base: string,
		host?: string,
		{ isAction = false, state = null }: Partial<Moment> = {},
	): void {
		if (this.#isOver) return;
		const world = this.#world;
		const count = (this.#counts.get(base) ?? 0) + 1;
		const name = count > 1 ? `${base} #${count}` : base;
		this.#counts.set(base, count);
		const traits = Object.fromEntries(world.hosts.map((one) => [one, world.traitsOf(one)]));
		this.moments.push({
			name,
			at: world.now,
			isAction,
			state,
			traits,
			host: world.hosts.find((one) => one === host),
		});
		for (const step of this.#steps) {
			if (step.at[0] === name)
				this.#schedule(step.at[1], () => this.#begin(step, step.repeats?.[0] ?? 1));
			if (step.until?.[0] === name) this.#schedule(step.until[1], () => this.#end(step));
		}
	}

	/** Takes no further step, and ends the faults that `stays` does not keep. Returns whether any ended. */
	endFaults(stays: (step: Step) => boolean): boolean {
		[this.#isOver, this.lastStepAt] = [true, this.#world.now];
		return this.repair((step) => !stays(step));
	}

	/** Returns the faults of a host that have begun, and have not ended. */
	openFaultsOf(host: string): Step[] {
		return [...this.#endings.keys()].filter((step) => step.on.includes(host));
	}

	/** Ends these faults before their time. Returns whether there were any. */
	repair(isRepaired: (step: Step) => boolean): boolean {
		const open = [...this.#endings.keys()].filter(isRepaired);
		for (const step of open) this.#end(step);
		return open.length > 0;
	}

	#schedule(seconds: number, action: () => void): void {
		this.lastStepAt = Math.max(this.lastStepAt, this.#world.now + seconds);
		this.#world.cloud.time.after(seconds, action);
	}

	#machinesOf(step: Step, shift: number): string[] {
		const all = vocabulary[step.do].on === 'host' ? this.#world.hosts : this.#world.controllers;
		return step.on.map((name) => all[(all.indexOf(name) + shift) % all.length] ?? name);
	}

	#begin(step: Step, times: number): void {
		const { id, until, repeats } = step;
		const on = this.#machinesOf(step, step.rolls && repeats ? repeats[0] - times : 0);
		this.#note(`(${id}) ${step.do} ${on.join(' ')}`);
		const exists = (name: string) =>
			step.do === 'add-host' || !this.#world.cloud.absentHosts.has(name);
		const endings = (on.length > 0 ? on.filter(exists) : ['']).flatMap(
			(name) => effects[step.do](this.#world, name, step) ?? [],
		);
		if (endings.length > 0)
			this.#endings.set(step, [...(this.#endings.get(step) ?? []), ...endings]);
		this.onMoment(id, on[0]);
		if (!repeats) return;
		if (until && times < repeats[0]) this.#schedule(until[1], () => this.#end(step));
		if (times > 1) this.#schedule(repeats[1], () => this.#begin(step, times - 1));
	}

	#end(step: Step): void {
		const endings = this.#endings.get(step);
		if (!endings) return;
		this.#endings.delete(step);
		this.#note(`end of (${step.id})`);
		for (const end of endings) end();
		this.onMoment(`end of (${step.id})`, step.on[0]);
	}
}
