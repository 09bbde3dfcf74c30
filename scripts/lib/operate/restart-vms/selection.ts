/** `--vm`, `--project` and `--except`: which of the VMs that are down `restart-vms` takes, and in which order. */

import { findProjects, foldName, plainId } from '#checks/model/project-names.ts';
import { InputError } from '#core/base/errors.ts';
import { nameListText } from '#core/messages/text.ts';
import { isPattern, matchesGlob } from '#core/model/host-match.ts';
import { type KnownProjects, resolveProject } from '../../cli/projects.ts';
import { printable } from '../vms/vm-texts.ts';

export interface Selectors {
	readonly vm?: readonly string[];
	readonly project?: readonly string[];
	readonly except?: readonly string[];
}

interface Candidate {
	readonly id: string;
	readonly name: string;
	readonly project?: string;
}

/** An exact name goes before another case, and before a pattern. */
const findVms = (word: string, vms: readonly Candidate[]): Candidate[] => {
	const exact = vms.filter(({ id, name }) => name === word || plainId(word) === plainId(id));
	return exact.length > 0
		? exact
		: vms.filter(({ name }) => matchesGlob(foldName(word), foldName(name)));
};

/** A name may contain a comma or a space itself. */
const wordsOf = (values: readonly string[] = [], find: (word: string) => readonly unknown[]) =>
	values.flatMap((value) => (find(value).length > 0 ? value : (value.match(/[^\s,]+/g) ?? value)));

/** A word that matches nothing is refused, because a typo in `--except` would start the wrong VM. */
function resolve(option: 'vm' | 'except', selectors: Selectors, vms: readonly Candidate[]) {
	return wordsOf(selectors[option], (value) => findVms(value, vms)).flatMap((word) => {
		const ids = [...new Set(findVms(word, vms).map(({ id }) => id))];
		const refusal = (why: string) => new InputError(`--${option} ${printable(word)}: ${why}`);
		if (ids.length === 0)
			throw refusal('no listed VM has this name or id. To see them, run: hostmonitor vms');
		if (option === 'vm' && ids.length > 1 && !isPattern(word))
			throw refusal(`several VMs have this name. Give their ids: ${nameListText(ids)}`);
		return ids;
	});
}

function resolveProjects(selectors: Selectors, vms: readonly Candidate[], known: KnownProjects) {
	const ids = vms.flatMap(({ project }) => project ?? []);
	const noneText = 'no listed VM has a project with this id or name';
	return wordsOf(selectors.project, (value) => findProjects(value, ids, known.names))
		.map((word) => resolveProject(word, ids, known, noneText))
		.flatMap((chosen) => vms.filter(({ project }) => project === chosen).map(({ id }) => id));
}

/** Returns the ids that are chosen. `vms` includes those that run again, so that a command can be repeated. */
export function selectVms(
	selectors: Selectors,
	vms: readonly Candidate[],
	projects: KnownProjects = { names: new Map() },
): string[] {
	const chosen = [...resolve('vm', selectors, vms), ...resolveProjects(selectors, vms, projects)];
	const excluded = new Set(resolve('except', selectors, vms));
	return [...new Set(chosen.length > 0 ? chosen : vms.map(({ id }) => id))].filter(
		(id) => !excluded.has(id),
	);
}
