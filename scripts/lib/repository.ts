/** Finds the checkout's files, for the tools that build, package and document the project. */

import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';

export const root = resolve(import.meta.dirname, '../..');

export const readRepositoryFile = (path: string): string => readFileSync(join(root, path), 'utf8');
