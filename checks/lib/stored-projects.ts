/** Reads and updates the copy of the projects' names in KV. */

import { isDeepStrictEqual } from 'node:util';
import { storedAsIs } from '#core/codecs/codec.ts';
import type { Context } from '#core/context.ts';
import { orNullOnError } from '#core/io/failures.ts';
import { changeLastingKey } from '#core/kv/reports.ts';
import { escapeForKey } from '#core/model/names.ts';
import { type KvEntry, parseEntry } from '#core/schema/kv/entry.ts';
import { projectsFolder } from '#core/schema/kv/report-keys.ts';
import { versionedParser } from '#core/schema/parse.ts';
import {
	type ProjectNames,
	storedProjectsShape,
	withListedProjects,
} from './model/project-names.ts';

export const parseStoredProjects = versionedParser('projects-1', storedAsIs(storedProjectsShape));

const valueIn = (entry: KvEntry) => orNullOnError(() => parseEntry(entry, parseStoredProjects));

const projectsIn = (entries: readonly KvEntry[]) =>
	entries.flatMap((entry) => Object.entries(valueIn(entry)?.projects ?? {}));

/** Never rejects: without names, people are shown ids. A cloud without Keystone has none. */
export async function readStoredProjectNames({
	kv,
	readProjects,
}: Pick<Context, 'kv' | 'readProjects'>): Promise<ProjectNames> {
	const entries = readProjects ? await kv.readFolder(projectsFolder).catch(() => []) : [];
	return new Map(projectsIn(entries).map(([id, { name }]) => [id, name]));
}

const keyOf = (id: string) => `${projectsFolder}${escapeForKey(id.slice(0, 1).toLowerCase())}/`;

/** Copies Keystone's names to KV. If Keystone refuses or fails, the stored names stay. */
export async function updateProjectNames({
	kv,
	clock,
	readProjects,
}: Pick<Context, 'kv' | 'clock' | 'readProjects'>): Promise<void> {
	const reading = await readProjects?.();
	if (!reading?.ok) return;
	const entries = await kv.readFolder(projectsFolder);
	const all = withListedProjects(Object.fromEntries(projectsIn(entries)), reading, clock.now());
	const byKey = Map.groupBy(Object.entries(all), ([id]) => keyOf(id));
	for (const key of new Set([...byKey.keys(), ...entries.map(({ Key }) => Key)])) {
		const before = entries.find(({ Key }) => Key === key);
		const last = before && valueIn(before);
		const projects = Object.fromEntries(byKey.get(key) ?? []);
		// A value that does not parse may be a later release's, and is never overwritten.
		if (last === null || isDeepStrictEqual(projects, last?.projects)) continue;
		const value = parseStoredProjects.stringify({ version: 1, projects }, last);
		// If this write loses, another controller has just stored the same.
		await changeLastingKey(kv, { key, value, before });
	}
}
