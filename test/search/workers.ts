/** Plays and shrinks stories in one thread for each core. */

import { once } from 'node:events';
import { availableParallelism } from 'node:os';
import { isMainThread, parentPort, Worker } from 'node:worker_threads';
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
}

async function work({ story, harm }: Job): Promise<Outcome> {
	const simplest = harm ? await shrink(story, harm) : story;
	const { log: _, ...played } = await play(simplest);
	return { story: simplest, played };
}

export class Workers {
	readonly #all = Array.from(
		{ length: availableParallelism() },
		// The bundle is one file, whose threads only serve jobs.
		() => new Worker(new URL(import.meta.url)),
	);
	readonly #idle = [...this.#all];
	readonly #waiting: ((worker: Worker) => void)[] = [];

	async run(story: Story, harm?: Harm): Promise<Outcome> {
		const worker =
			this.#idle.pop() ?? (await new Promise<Worker>((take) => this.#waiting.push(take)));
		worker.postMessage({ story, harm } satisfies Job);
		const [outcome] = await once(worker, 'message');
		const next = this.#waiting.shift();
		if (next) next(worker);
		else this.#idle.push(worker);
		return outcome;
	}

	async close(): Promise<void> {
		await Promise.all(this.#all.map((worker) => worker.terminate()));
	}
}

if (!isMainThread)
	parentPort?.on('message', async (job: Job) => parentPort?.postMessage(await work(job)));
