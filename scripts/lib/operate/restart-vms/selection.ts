/** `--vm`, `--project` and `--except`: which of the VMs that are down `restart-vms` takes, and in which order. */

import { InputError } from '#core/base/errors.ts';
import { nameListText } from '#core/messages/text.ts';
import { isPattern, matchesGlob } from '#core/model/host-match.ts';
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

type Finder = (word: string, vms: readonly Candidate[]) => Candidate[];

const fold = (text: string) => text.trim().normalize().toLowerCase();
/** Keystone prints a uuid without its dashes, and Nova with them. */
const isSameId = (word: string, id = '') =>
	id !== '' && fold(word).replaceAll('-', '') === fold(id).replaceAll('-', '');

/** An exact name goes before another case, and before a pattern. */
const findVms: Finder = (word, vms) => {
	const exact = vms.filter(({ id, name }) => name === word || isSameId(word, id));
	return exact.length > 0 ? exact : vms.filter(({ name }) => matchesGlob(fold(word), fold(name)));
};

const findProject: Finder = (word, vms) => vms.filter(({ project }) => isSameId(word, project));

/** A word that matches nothing is refused, because a typo in `--except` would start the wrong VM. */
function resolve(
	option: keyof Selectors,
	selectors: Selectors,
	vms: readonly Candidate[],
): string[] {
	const find = option === 'project' ? findProject : findVms;
	// A name may contain a comma or a space itself.
	const words = (selectors[option] ?? []).flatMap((value) =>
		find(value, vms).length > 0 ? value : (value.match(/[^\s,]+/g) ?? value),
	);
	return words.flatMap((word) => {
		const ids = [...new Set(find(word, vms).map(({ id }) => id))];
		const refusal = (why: string) => new InputError(`--${option} ${printable(word)}: ${why}`);
		if (ids.length === 0)
			throw refusal(
				option === 'project'
					? 'no listed VM has a project with this id. To get the id of a name, run: openstack project show -f value -c id NAME'
					: 'no listed VM has this name or id. To see them, run: hostmonitor vms',
			);
		if (option === 'vm' && ids.length > 1 && !isPattern(word))
			throw refusal(`several VMs have this name. Give their ids: ${nameListText(ids)}`);
		return ids;
	});
}

/** Returns the ids that are chosen. `vms` includes those that run again, so that a command can be repeated. */
export function selectVms(selectors: Selectors, vms: readonly Candidate[]): string[] {
	const chosen = [...resolve('vm', selectors, vms), ...resolve('project', selectors, vms)];
	const excluded = new Set(resolve('except', selectors, vms));
	return [...new Set(chosen.length > 0 ? chosen : vms.map(({ id }) => id))].filter(
		(id) => !excluded.has(id),
	);
}
