/** Formats the help texts for a terminal of 80 columns, or for a narrower one. */

import { type Command, type HelpPart, labelOf, optionList } from './command.ts';
import { type Options, type Prose, programOptions } from './options.ts';

const maxColumns = 80;

/**
 * Wraps words into lines. The first line starts with `prefix`, and the others are indented by its
 * length.
 */
function wrapWords(prefix: string, words: readonly string[], columns: number): string {
	const lines = [prefix];
	for (const word of words) {
		const line = lines.pop() ?? '';
		if (line.length === prefix.length) lines.push(line + word);
		else if (line.length + word.length < Math.min(columns, maxColumns))
			lines.push(`${line} ${word}`);
		else lines.push(line, ' '.repeat(prefix.length) + word);
	}
	return lines.join('\n').trimEnd();
}

const wordsOf = (prose: Prose): string[] => [prose].flat().flatMap((line) => line.split(' '));

function partText(part: HelpPart, columns: number): string {
	if (typeof part === 'string' || 'length' in part) return wrapWords('', wordsOf(part), columns);
	if ('examples' in part) return part.examples.map((line) => `  ${line}`).join('\n');
	const width = Math.max(...Object.keys(part.terms).map(({ length }) => length));
	const rows = Object.entries(part.terms).map(([term, meaning]) =>
		wrapWords(`  ${term.padEnd(width)}  `, wordsOf(meaning), columns),
	);
	return (part.heading ? [`${part.heading}:`, ...rows] : rows).join('\n');
}

const termsOf = (options: Options): Record<string, Prose> =>
	Object.fromEntries(
		Object.entries(options).flatMap(([name, option]) =>
			option.help ? [[labelOf(name, option), option.help]] : [],
		),
	);

export const usageOf = (name: string, { forms }: Command, columns = maxColumns): string =>
	forms.map((form) => wrapWords(`usage: hostmonitor ${name} `, form, columns)).join('\n');

/** Returns the output of `hostmonitor COMMAND --help`. */
export function helpOf(name: string, command: Command, columns = maxColumns): string {
	const { help, options } = command;
	const parts: Command['help'] = help.includes(optionList) ? help : [...help, optionList];
	const texts = parts.map((part) =>
		partText(part === optionList ? { terms: termsOf(options) } : part, columns),
	);
	const common = 'Common options: --config FILE (or the variable HOSTMONITOR_CONFIG), --help.';
	return [usageOf(name, command, columns), ...texts.filter(Boolean), common].join('\n\n');
}

/** Returns the output of `hostmonitor --help` for these groups of commands. */
export function overviewOf(
	groups: Readonly<Record<string, Readonly<Record<string, Command>>>>,
	columns = maxColumns,
): string {
	const lists = Object.entries(groups).map(([heading, commands]) => ({
		heading,
		terms: Object.fromEntries(
			Object.entries(commands).map(([name, { summary }]) => [name, summary]),
		),
	}));
	const parts: HelpPart[] = [
		'usage: hostmonitor [--config FILE] COMMAND [ARGUMENTS]',
		[
			'hostmonitor detects failed compute hosts with Consul, and notifies OpenStack Masakari,',
			'which evacuates their VMs. Run this command on a controller.',
		],
		...lists,
		{ heading: 'Options', terms: termsOf(programOptions) },
		[
			'HOST is a short or fully qualified host name, in upper or lower case. Several hosts can be given',
			"as a list (n1,n2) or a range ('n[1:4]').",
		],
		{
			heading: 'Exit codes',
			terms: {
				0: 'success',
				1: 'render found files that differ, the test of fence failed, or restart-vms left VMs down',
				64: 'invalid command line',
				65: "invalid input, invalid value in Consul's KV store, or the request was refused",
				69: 'Consul or an OpenStack service is unavailable or returned an error',
				70: 'internal error (a bug)',
				75: 'timed out, was interrupted, or a write failed',
				78: 'invalid configuration',
			},
		},
		[
			'The manual starts at docs/README.md. The package installs it, and the other pages that messages',
			'refer to, in /usr/share/doc/hostmonitor/.',
		],
	];
	return parts.map((part) => partText(part, columns)).join('\n\n');
}
