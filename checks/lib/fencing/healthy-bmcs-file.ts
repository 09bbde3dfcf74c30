/** Keeps the record of the healthy BMCs in `cache_dir`. If it is lost or cannot be written, all BMCs are read. */

import { readFileSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import * as shape from '#core/base/shape.ts';
import { orNullOnError } from '#core/io/failures.ts';
import { replaceFile } from '#core/io/local-files.ts';
import type { EnabledFencing } from '#core/model/settings.ts';
import { digest } from '#core/schema/files/config.ts';
import { parserOf } from '#core/schema/parse.ts';
import manifest from '#package.json' with { type: 'json' };
import { type HealthyBmcs, healthyBmcsShape } from './resting-bmcs.ts';

export interface HealthyBmcsFile {
	read(): HealthyBmcs;
	write(hosts: HealthyBmcs): void;
}

const parseFile = parserOf(
	'healthy-bmcs',
	shape.object({ inputs: shape.string, hosts: healthyBmcsShape }),
);

/**
 * Any change of the fencing file voids the whole record, because one host's identity decides whose
 * another's BMC is. Open it before that file is read, so that a change in between voids it, too.
 */
export function openHealthyBmcsFile(
	cacheDir: string,
	fencingFile: string,
	settings: EnabledFencing,
): HealthyBmcsFile {
	const path = join(cacheDir, 'healthy-bmcs.json');
	// Not a digest of the file's text, from which its passwords could be guessed.
	const { ino, size, ctimeMs } = orNullOnError(() => statSync(fencingFile)) ?? {};
	const inputs = digest([manifest.version, settings, fencingFile, `${ino} ${size} ${ctimeMs}`]);
	return {
		read: () => {
			const found = orNullOnError(() => parseFile(JSON.parse(readFileSync(path, 'utf8')), path));
			return found?.inputs === inputs ? found.hosts : {};
		},
		write: (hosts) => {
			const write = () => replaceFile(path, JSON.stringify({ inputs, hosts }));
			// An old record would let a BMC rest that has since been found slow.
			if (orNullOnError(write) === null) orNullOnError(() => rmSync(path));
		},
	};
}
