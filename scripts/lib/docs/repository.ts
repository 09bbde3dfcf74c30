/** Reads the repository's files for the generator of the manual. */

import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';

export const root = resolve(import.meta.dirname, '../../..');

export const readRepositoryFile = (path: string): string => readFileSync(join(root, path), 'utf8');
