/**
 * The names of Keystone's projects. KV keeps a copy, so that no alert asks Keystone, and so that a project
 * which was deleted keeps its name in the history.
 */

import * as shape from '#core/base/shape.ts';
import type { EpochMs } from '#core/base/time.ts';
import { vmNameText } from '#core/messages/text.ts';
import type { ProjectsReading } from '#core/model/openstack.ts';
import { downtimeLimits } from './downtime.ts';

/** By a project's id. */
export type ProjectNames = ReadonlyMap<string, string>;

/**
 * KV `projects/<character>/`: the projects whose ids begin with that character. One value could hold only
 * about 7,000 of them.
 */
export type StoredProjects = shape.TypeOf<typeof storedProjectsShape>;
export const storedProjectsShape = shape.kvValue({
	projects: shape.recordOf(
		shape.object({
			name: shape.text,
			/** When Keystone was first seen not to list it any more. */
			deleted_at: shape.optional(shape.epochMs),
		}),
	),
});
type Projects = StoredProjects['projects'];

/** A record of downtime is kept from the day on which it is closed, which can be weeks after the deletion. */
const deletedNameRetentionMs = 2 * downtimeLimits.retentionMs;

/** Returns the stored projects with what Keystone lists now. An empty or truncated list shows no deletion. */
export function withListedProjects(
	stored: Projects,
	{ names, isComplete }: Extract<ProjectsReading, { ok: true }>,
	now: EpochMs,
): Projects {
	const showsDeletions = isComplete && names.size > 0;
	const unlisted = Object.entries(stored)
		.filter(
			([id, { deleted_at = now }]) => !names.has(id) && now - deleted_at <= deletedNameRetentionMs,
		)
		.map(([id, project]) => [id, { ...(showsDeletions && { deleted_at: now }), ...project }]);
	return Object.fromEntries([...unlisted, ...[...names].map(([id, name]) => [id, { name }])]);
}

/** Keystone prints a uuid without its dashes, and other tools with them. */
export const plainId = (id: string): string => foldName(id).replaceAll('-', '');

/** Keystone compares names without regard to case. */
export const foldName = (name: string): string => name.trim().normalize().toLowerCase();

/** Returns those of `ids` that a word means: the one with this id, or else all with this name. */
export function findProjects(word: string, ids: readonly string[], names: ProjectNames): string[] {
	const byId = ids.filter((id) => plainId(id) === plainId(word));
	const hasName = (id: string) => names.has(id) && foldName(names.get(id) ?? '') === foldName(word);
	return [...new Set(byId.length > 0 ? byId : ids.filter(hasName))];
}

/**
 * Returns how to print a project: by its name, or by its id if it has none. A name is unique only in its
 * domain, and can be used again after a deletion, so one that two projects have gets the id.
 */
export function projectNamerOf(names: ProjectNames): (id: string | null | undefined) => string {
	const byName = Map.groupBy(names.values(), foldName);
	return (id) => {
		if (!id) return '-';
		const name = names.get(id);
		if (!name) return vmNameText(id, 64);
		const isShared = (byName.get(foldName(name))?.length ?? 0) > 1;
		return `${vmNameText(name, 64)}${isShared ? ` (${vmNameText(id, 64)})` : ''}`;
	};
}
