/**
 * `npm run docs`: writes the pages in docs/reference/, and the generated blocks of the other pages
 * (see `lib/docs/blocks.ts`). Prints the name of each file that has changed.
 */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '../handlers/lib/errors.ts';
import { everyFinding } from '../test/fixtures/samples/every-finding.ts';
import { stalePages } from './lib/docs/pages.ts';
import { root } from './lib/docs/repository.ts';

try {
	for (const [path, text] of stalePages(everyFinding)) {
		writeFileSync(join(root, path), text);
		console.log(path);
	}
} catch (error) {
	console.error(`docs: ${messageOf(error)}`);
	process.exitCode = 1;
}
