/** Message templates for findings about the entries of `hosts.include` and `hosts.exclude`. */

import { maxExpandedNames } from '#core/base/limits.ts';
import { nameListText } from '#core/messages/text.ts';
import type { ControllerFindingFacts, EntryFault } from '../model/cloud-facts.ts';
import type { Templates } from './parts.ts';

const characterNames: readonly (readonly [RegExp, string])[] = [
	[/[“”„‘’‚«»]/, 'a typographic quote'],
	[/[\u2010-\u2015\u2212]/, 'a typographic dash'],
	[/\p{C}/u, 'an invisible character'],
];

/** Explains why an entry of `hosts` can match no host, and what to do. It has no final period. */
export function entryFaultText(fault: EntryFault): string {
	if (fault.kind === 'character') {
		const { character } = fault;
		const code = character.codePointAt(0)?.toString(16).toUpperCase().padStart(4, '0');
		const [, name = `the character ${character}`] =
			characterNames.find(([pattern]) => pattern.test(character)) ?? [];
		return `It has ${name} (U+${code}), which Masakari accepts in no host name. Retype it with letters, digits, . _ - and the wildcards * and ?`;
	}
	return fault.kind === 'too-many-names'
		? `It expands to more than ${maxExpandedNames} names. Use a smaller range, or a pattern with *`
		: 'It is not a valid range. Write it as n[01:12] or n{1,3}, with the lower bound first';
}

const missedEntryText = (list: string): string =>
	`If it was meant to ${list} a host, that host is ${list === 'exclude' ? 'still' : 'not'} monitored.`;

/** By finding code. */
export const hostEntryMessages = {
	'entry-fits-nobody': ({ list, entry }) => ({
		summary: `The entry ${entry} in hosts.${list} matches no host`,
		evidence: 'An entry is a name, a pattern with * and ?, or a range like n[1:4]',
		outlook: missedEntryText(list),
		next: 'correct or remove it in hostmonitor.yaml, on every controller.',
	}),
	'entry-invalid': ({ list, entry, fault }) => ({
		summary: `The entry ${entry} in hosts.${list} can match no host`,
		evidence: entryFaultText(fault),
		outlook: missedEntryText(list),
		next: 'correct it on every controller.',
	}),
	'entry-ambiguous': ({ list, entry, hosts }) => ({
		summary: `The entry ${entry} in hosts.${list} matches several hosts`,
		evidence: `Hosts: ${nameListText(hosts)}`,
		outlook: `It ${list === 'exclude' ? 'excludes all' : 'includes none'} of them.`,
		next: "write the host's full name, on every controller.",
	}),
} satisfies Partial<Templates<ControllerFindingFacts>>;
