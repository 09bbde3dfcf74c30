/** Plays and shrinks stories in one thread for each core. */

import { on, once } from 'node:events';
import { availableParallelism } from 'node:os';
import { MessageChannel, type MessagePort, parentPort, Worker } from 'node:worker_threads';
import type { Harm } from './oracles/verdicts.ts';
import { type Played, play } from './play.ts';
import { shrink } from './shrink.ts';
import type { Story } from './story.ts';

export interface Outcome {
	readonly story: Story;
	readonly played: Omit<Played, 'log'>;
}

/** With a harm, the story is shrunk to the simplest one that has it. */
interface Job {
	readonly story: Story;
	readonly harm: Harm | undefined;
	readonly reply: MessagePort;
}

async function work({ story, harm }: Job): Promise<Outcome> {
	const simplest = harm ? await shrink(story, harm) : story;
	const { log: _, ...played } = await play(simplest);
	return { story: simplest, played };
}

/** Each thread has its next job waiting, so that it never waits for the main thread. */
const jobsPerWorker = 2;

export class Workers {
	// The bundle is one file, whose further threads only serve jobs.
	readonly #all = Array.from(
		{ length: availableParallelism() },
		() => new Worker(new URL(import.meta.url)),
	);
	readonly #free = Array.from({ length: jobsPerWorker }, () => this.#all).flat();
	readonly #waiting: ((worker: Worker) => void)[] = [];

	async run(story: Story, harm?: Harm): Promise<Outcome> {
		const worker =
			this.#free.pop() ?? (await new Promise<Worker>((take) => this.#waiting.push(take)));
		const { port1: answers, port2: reply } = new MessageChannel();
		worker.postMessage({ story, harm, reply } satisfies Job, [reply]);
		const [outcome] = await once(answers, 'message');
		answers.close();
		const next = this.#waiting.shift();
		if (next) next(worker);
		else this.#free.push(worker);
		return outcome;
	}

	async close(): Promise<void> {
		await Promise.all(this.#all.map((worker) => worker.terminate()));
	}
}

async function serve(jobs: MessagePort): Promise<void> {
	for await (const [job] of on(jobs, 'message')) job.reply.postMessage(await work(job));
}

if (parentPort) void serve(parentPort);
