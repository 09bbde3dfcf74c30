/**
 * `npm run docs`: writes the manual's generated blocks (see `lib/docs/blocks.ts`) and the role's
 * `argument_specs.yml`. Prints the name of each file that has changed.
 */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '../handlers/lib/errors.ts';
import { everyFinding } from '../test/fixtures/samples/every-finding.ts';
import { stalePages } from './lib/docs/blocks.ts';
import { root } from './lib/repository.ts';

try {
	for (const [path, text] of stalePages(everyFinding)) {
		writeFileSync(join(root, path), text);
		console.log(path);
	}
} catch (error) {
	console.error(`docs: ${messageOf(error)}`);
	process.exitCode = 1;
}
