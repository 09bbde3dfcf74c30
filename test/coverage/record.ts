/**
 * Every instrumented file imports this one. When a process or a thread ends, it writes the branches
 * that were taken to a new file in the folder `COVERAGE_DIR`.
 */

import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** Istanbul's counters, by file. `b` has for each choice how often each of its branches was taken. */
type Counters = Record<string, { b: Record<string, number[]> }>;

/** The name under which a branch is recorded. */
export const branchId = (file: string, choice: string, branch: number): string =>
	`${file} ${choice} ${branch}`;

const folder = process.env['COVERAGE_DIR'];

process.on('exit', () => {
	const counters: Counters | undefined = Reflect.get(globalThis, '__coverage__');
	if (!folder || !counters) return;
	const taken = Object.entries(counters).flatMap(([file, { b }]) =>
		Object.entries(b).flatMap(([choice, counts]) =>
			counts.flatMap((count, branch) => (count > 0 ? [branchId(file, choice, branch)] : [])),
		),
	);
	writeFileSync(join(folder, randomUUID()), taken.join('\n'));
});
