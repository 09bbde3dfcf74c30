/** Locates the golden file of the simulator's trace, and produces the trace of the current code. */

import { join } from 'node:path';
import { execa } from 'execa';
import { bundleRunner } from '#test/support/simulator/bundle.ts';

export const goldenFile = join(import.meta.dirname, 'golden-trace.txt');

/** Returns the output of `trace.ts` for these arguments. */
export async function runTrace(args: readonly string[] = []): Promise<string> {
	const { file, remove } = await bundleRunner('test/simulated/scenarios/trace.ts');
	try {
		const { stdout } = await execa(process.execPath, ['--max-semi-space-size=32', file, ...args], {
			stripFinalNewline: false,
			maxBuffer: 500_000_000,
			timeout: 2_400_000,
		});
		return stdout;
	} finally {
		await remove();
	}
}
