/** The names of projects in the commands: where they come from, and what `--project` means. */

import { findProjects, type ProjectNames } from '#checks/model/project-names.ts';
import { readStoredProjectNames } from '#checks/stored-projects.ts';
import { InputError } from '#core/base/errors.ts';
import type { Context } from '#core/context.ts';
import { nameListText, shorten } from '#core/messages/text.ts';

/** `error` says why Keystone has listed no projects, so that `names` has only the stored ones. */
export interface KnownProjects {
	readonly names: ProjectNames;
	readonly error?: string;
}

/** Adds Keystone's current names to those in KV, which also has the deleted projects. Never rejects. */
export async function readKnownProjects(context: Context): Promise<KnownProjects> {
	const [stored, listed] = await Promise.all([
		readStoredProjectNames(context),
		context.readProjects?.(),
	]);
	if (listed?.ok) return { names: new Map([...stored, ...listed.names]) };
	return { names: stored, ...(listed && { error: shorten(listed.error, 200) }) };
}

/**
 * Returns the one of `ids` that a word of `--project` means. Any other word is refused, because a typo must
 * not look like a project without VMs. `noneText` says that.
 */
export function resolveProject(
	word: string,
	ids: readonly string[],
	{ names, error }: KnownProjects,
	noneText: string,
): string {
	const found = findProjects(word, ids, names);
	const refusal = (why: string) => new InputError(`--project ${shorten(word, 200)}: ${why}`);
	if (found.length > 1)
		throw refusal(`several projects have this name. Give one of their ids: ${nameListText(found)}`);
	if (found[0] !== undefined) return found[0];
	if (error === undefined) throw refusal(noneText);
	throw refusal(
		`${noneText}. hostmonitor cannot read the names of projects (${error}). To get the id of a name, run: openstack project show -f value -c id NAME`,
	);
}
