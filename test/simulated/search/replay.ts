/** Replays stories from files. Any harm fails them. */

import { readOpenCases, readStory } from './kept.ts';
import { print, violationLine } from './output.ts';
import { play } from './play.ts';
import { storyLines } from './story.ts';
import { inOrder, type Workers } from './workers.ts';

export async function replayWithLog(file: string, isExact: boolean): Promise<boolean> {
	const story = readStory(file);
	const { violations, log } = await play(story, { isExact });
	console.log(`${violations.length === 0 ? '✔' : '✖'} ${file}`);
	print([...storyLines(story), '', ...log, '', ...violations.map(violationLine)]);
	return violations.length === 0;
}

export async function replay(
	workers: Workers,
	files: readonly string[],
	isExact: boolean,
): Promise<boolean[]> {
	const results: boolean[] = [];
	const start = async (file: string) => ({
		file,
		...(await workers.run(readStory(file), { isExact })).played,
	});
	for await (const { file, violations } of inOrder(files, start)) {
		console.log(`${violations.length === 0 ? '✔' : '✖'} ${file}`);
		if (violations.length > 0) print(violations.map(violationLine));
		results.push(violations.length === 0);
	}
	return results;
}

/** An open fault must still show its harm, or the manual would warn of what has been mended. */
export async function replayOpenFaults(): Promise<boolean[]> {
	const results: boolean[] = [];
	for (const { file, story, harm } of readOpenCases()) {
		const { violations } = await play(story, { stopAt: harm });
		const isOpen = violations.some((violation) => violation.harm === harm);
		console.log(
			isOpen
				? `✔ ${file} is still open`
				: `✖ ${file} shows no ${harm}: if that is mended, move it to stories/`,
		);
		results.push(isOpen);
	}
	return results;
}
