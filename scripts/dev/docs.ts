/**
 * `npm run docs`: writes the manual's generated blocks (see `docs/blocks.ts`), the role's
 * `argument_specs.yml` and `every-finding.txt`. Prints the name of each file that has changed.
 */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '#cli/repository.ts';
import { messageOf } from '#core/base/errors.ts';
import { everyFinding } from '#test/fixtures/samples/every-finding.ts';
import { stalePages } from './docs/blocks.ts';

try {
	for (const [path, text] of stalePages(everyFinding)) {
		writeFileSync(join(root, path), text);
		console.log(path);
	}
} catch (error) {
	console.error(`docs: ${messageOf(error)}`);
	process.exitCode = 1;
}
