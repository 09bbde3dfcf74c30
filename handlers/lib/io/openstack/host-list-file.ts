/**
 * Keeps Masakari's last complete list of hosts in a file. It only saves requests, so a file that is
 * missing, old or damaged counts as none.
 */

import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { type ListedHost, parseHosts } from '../../schema/answers/masakari-answers.ts';
import { orNullOnError } from '../failures.ts';
import { replaceFile } from '../local-files.ts';

/** The hosts by their segment's uuid, in Masakari's order. */
export type HostLists = ReadonlyMap<string, readonly ListedHost[]>;

export interface HostListFile {
	read(): HostLists | null;
	write(lists: HostLists): void;
}

/** The check `masakari` lists all hosts every minute. */
const lifetimeMs = 180_000;

export function openHostListFile(directory: string): HostListFile {
	const path = join(directory, 'masakari-hosts.json');
	function read(): HostLists | null {
		if (Math.abs(Date.now() - statSync(path).mtimeMs) > lifetimeMs) return null;
		const lists = Object.entries(JSON.parse(readFileSync(path, 'utf8')));
		return new Map(lists.map(([segment, hosts]) => [segment, parseHosts({ hosts }, path).items]));
	}
	return {
		read: () => orNullOnError(read),
		write: (lists) =>
			void orNullOnError(() => replaceFile(path, JSON.stringify(Object.fromEntries(lists)))),
	};
}
