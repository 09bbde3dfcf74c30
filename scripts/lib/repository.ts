/** Finds the checkout's files, for the tools that build, test, package and document the project. */

import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';

export const root = resolve(import.meta.dirname, '../..');

export const fromRoot = (path: string): string => join(root, path);

export const readRepositoryFile = (path: string): string => readFileSync(fromRoot(path), 'utf8');
