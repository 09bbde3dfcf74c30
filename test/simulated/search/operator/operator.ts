/**
 * An operator who does what events and commands say, and nothing else. This operator sees only the
 * text that a mail shows, and the output of the commands that its step names. `phrases.ts` has the
 * steps that this operator understands.
 */

import { CommandCount } from '../oracles/one-command.ts';
import { hasJustChanged } from '../oracles/printed-commands.ts';
import type { Verdicts } from '../oracles/verdicts.ts';
import type { Script } from '../script.ts';
import type { Step, Story } from '../story.ts';
import { isCommandLine, type SentEvent, type World } from '../world/world.ts';
import { disableAsTold, type Task } from './actions.ts';
import { isDeadHardware } from './hardware.ts';
import { type ReadStep, stepsIn } from './phrases.ts';

/** How long an event stays unread. */
const reactionSeconds: Readonly<Record<string, number>> = {
	critical: 180,
	warning: 300,
	info: 120,
};
/** One event leads to at most this many commands. Further advice goes in a circle. */
const maxCommands = 12;

/** Returns the texts after each "Next:". A finding has its other branches in the lines below that. */
const nextStepsOf = (text: string): string[] =>
	[...text.matchAll(/Next:\s+(.*)/g)].map(([, next = '']) => next);

export class Operator {
	hasActed = false;
	#openTasks = 0;
	readonly #runningCommands = new Set<string>();
	readonly #world: World;
	readonly #script: Script;
	readonly #verdicts: Verdicts;
	readonly #hardwareStaysDead: boolean;
	readonly #commandCount: CommandCount;

	constructor(world: World, script: Script, verdicts: Verdicts, story: Story) {
		[this.#world, this.#script, this.#verdicts] = [world, script, verdicts];
		this.#hardwareStaysDead = story.hardwareStaysDead === true;
		this.#commandCount = new CommandCount(world, verdicts, story);
	}

	get isBusy(): boolean {
		return this.#openTasks > 0;
	}

	async receive(event: SentEvent): Promise<void> {
		const world = this.#world;
		const { level, mail } = event;
		const [advice = mail] = nextStepsOf(mail);
		const steps = stepsIn(advice);
		this.#judgeSteps(event, advice, steps);
		if (steps.length === 0) return;
		this.#openTasks++;
		await world.sleep(reactionSeconds[level] ?? 0);
		const hosts = this.#withoutNews(event).filter((host) => mail.includes(host));
		if (hosts.length > 0 || world.isStanding(event)) await this.#begin(advice, event, hosts);
		this.#openTasks--;
	}

	#judgeSteps({ level, text }: SentEvent, advice: string, steps: readonly ReadStep[]): void {
		if (level === 'info') return;
		if (steps.length === 0) this.#verdicts.judge('bad-advice/no-step', text);
		else if (level === 'critical' && steps.every(({ isWait }) => isWait))
			this.#verdicts.judge('bad-advice/only-to-wait', text);
		const [, machine] = /\bon (c\d|n\d\d),? (?:run|start)/.exec(advice) ?? [];
		// The event may have been queued a while ago.
		if (machine && !this.#world.history('running', machine).was(100))
			this.#verdicts.judge('bad-advice/machine-is-down', text);
	}

	/** Returns the event's hosts about which no later mail has come. */
	#withoutNews(event: SentEvent): string[] {
		const { events } = this.#world;
		// The all-clear of a group does not replace the good news of its hosts, which has their steps.
		const news = events
			.slice(events.indexOf(event) + 1)
			// Two pages of one run stand side by side.
			.filter(({ at, level }) => at > event.at + 2 || level !== 'critical')
			.filter(
				({ level, hosts }) => event.level !== 'info' || level !== 'info' || hosts.length === 1,
			);
		return event.hosts.filter((host) => !news.some((later) => later.hosts.includes(host)));
	}

	#begin(advice: string, event: SentEvent, hosts: readonly string[]): Promise<void> {
		const [world, script] = [this.#world, this.#script];
		const staysDead = (fault: Step) => this.#hardwareStaysDead && isDeadHardware(fault);
		let commands = 0;
		const task: Task = {
			world,
			hosts,
			text: event.mail,
			command: null,
			isPage: event.level === 'critical',
			hostsWithoutNews: () => this.#withoutNews(event).filter((host) => hosts.includes(host)),
			repair: (isNamed) => script.repair((fault) => isNamed(fault) && !staysDead(fault)),
			faultsOf: (host) => script.openFaultsOf(host),
			follow: (text) => this.#follow(text, task),
			run: async (line, controller) => {
				if (task.isPage) disableAsTold(task, line);
				if (++commands <= maxCommands) await this.#run(line, task, controller);
			},
		};
		this.hasActed = true;
		return task.follow(advice);
	}

	async #follow(advice: string, task: Task): Promise<void> {
		for (const { words, take } of stepsIn(advice)) {
			this.#world.note(`-- the operator reads "${words}"`);
			if ((await take(task)) === 'stop') return;
		}
	}

	async #run(line: string, task: Task, controller?: string): Promise<void> {
		const [world, words] = [this.#world, line.replace('"TEXT"', 'paged').split(' ')];
		if (!isCommandLine(words)) return this.#verdicts.judge('bad-advice/unknown-command', line);
		if (this.#runningCommands.has(line)) return;
		const named = world.hosts.filter((host) => words.includes(host));
		if (words[0] === 'recover') for (const host of named) world.history('recover', host).mark();
		// The operator may have met a page's step in `explain` before.
		const isDone =
			words[0] === 'acknowledge' &&
			named.some((host) => world.history('told-to-acknowledge', host).age < 300);
		this.#commandCount.onCommand(words, named);
		this.#runningCommands.add(line);
		const { ok, isComplete, wasKilled, text } = await world.commandWithOutput(
			words,
			world.workingControllers().find((name) => name === controller),
		);
		this.#runningCommands.delete(line);
		if (wasKilled) return world.sleep(60).then(() => task.run(line));
		// A command that has waited in vain has accepted its hosts.
		if (!ok && task.isPage && !text.includes(': waiting: ')) this.#judgeRefusal(line, named, text);
		if (ok && words[0] === 'acknowledge')
			for (const host of named) {
				world.history('acknowledged', host).mark();
				world.history('told-to-acknowledge', host).mark();
			}
		// What a command was waiting for is over, or is repeated in its error.
		const lines = text.split('\n').filter((one) => !one.includes(': waiting: '));
		const nextSteps = nextStepsOf(text);
		const advice = [...new Set(nextSteps.length > 0 ? nextSteps : lines)].filter(
			(one) => stepsIn(one).length > 0,
		);
		if (!isComplete && advice.length === 0 && !isDone)
			this.#verdicts.judge('bad-advice/dead-end', `${line}: ${text.replaceAll('\n', ' ')}`);
		const hosts = named.length > 0 ? named : task.hosts;
		for (const one of advice)
			await this.#follow(one, { ...task, text, hosts, command: line, isPage: false });
	}

	/** The world may have changed since the page. It has not, if the findings still advise that command. */
	#judgeRefusal(line: string, hosts: readonly string[], text: string): void {
		const [world, [name]] = [this.#world, line.split(' ')];
		const isAdvised = (host: string) =>
			world.lastFindings.some(({ next }) => next.includes(`run: hostmonitor ${name} ${host}`));
		const isUnchanged =
			!hasJustChanged(world, world.hosts, 90) && world.now - this.#script.lastStepAt > 90;
		if (
			hosts.length > 0 &&
			hosts.every(isAdvised) &&
			isUnchanged &&
			world.history('vms-readable').isTrue
		)
			this.#verdicts.judge('bad-advice/refused', `${line} GOT: ${text.replaceAll('\n', ' ')}`, {
				'disabled-by-an-operator': () =>
					name === 'return' && hosts.some((host) => world.history('disabled-by-hand', host).was()),
			});
	}
}
