/**
 * Records in a file that Nova has answered this controller. If KV is lost while Nova is away, that
 * keeps the gate `nova` closed (I17). It can only delay a recovery, and errors are ignored.
 */

import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { orNullOnError } from '../failures.ts';

export type NovaRecord = ReturnType<typeof openNovaRecord>;

export function openNovaRecord(directory: string) {
	const path = join(directory, 'nova-has-answered');
	const create = () => writeFileSync(path, '', { flag: 'wx', mode: 0o600 });
	return { exists: () => existsSync(path), create: () => void orNullOnError(create) };
}
