/** Formats the help texts for a terminal of 80 columns. */

import type { Command } from './command.ts';

const columns = 80;

/**
 * Wraps words into lines. The first line starts with `prefix`, and the others are indented by its
 * length.
 */
function wrapWords(prefix: string, words: readonly string[]): string {
	const lines = [prefix];
	for (const word of words) {
		const line = lines.pop() ?? '';
		if (line.length === prefix.length) lines.push(line + word);
		else if (line.length + word.length < columns) lines.push(`${line} ${word}`);
		else lines.push(line, ' '.repeat(prefix.length) + word);
	}
	return lines.join('\n').trimEnd();
}

/**
 * Rewraps paragraphs and two-column lists. Any other indented line is a command to copy, and is
 * left unchanged.
 */
function reflow(text: string): string {
	const joined = text.replace(/(?<=^\S.*)\n(?=\S)|(?<!\\)\n {4,}/gm, ' ');
	const paragraphs = joined.split('\n\n').map((paragraph) => {
		const firstColumns = paragraph.match(/^ {2}\S.*? {2}/gm) ?? [];
		const width = Math.max(0, ...firstColumns.map(({ length }) => length));
		return paragraph.replace(
			/^(?:( {2}\S.*?) {2,})?(\S.*)$/gm,
			(_, firstColumn: string | undefined, rest: string) =>
				wrapWords(firstColumn?.padEnd(width) ?? '', rest.split(' ')),
		);
	});
	return paragraphs.join('\n\n');
}

/**
 * Returns the usage lines of a command. A line is never broken inside brackets, or between an
 * option and its value.
 */
export function usageOf(name: string, { usage }: Command): string {
	const unbreakableParts = /\[(?:[^[\]]|\[.*?\])*\]\S*|--\S+ [^-[]\S*|\S+/g;
	return usage
		.map((form) => wrapWords(`usage: hostmonitor ${name} `, form.match(unbreakableParts) ?? []))
		.join('\n');
}

/** Returns the output of `hostmonitor COMMAND --help`. */
export function helpOf(name: string, command: Command): string {
	const common = 'Also --config FILE (or HOSTMONITOR_CONFIG) and --help.';
	return [usageOf(name, command), reflow(command.help), common].join('\n\n');
}

/** Returns the output of `hostmonitor --help` for these commands. */
export function overviewOf(commands: Readonly<Record<string, Command>>): string {
	const list = Object.entries(commands).map(([name, { summary }]) => `  ${name}  ${summary}`);
	const lines = [
		'usage: hostmonitor [--config FILE] COMMAND [ARGUMENTS]',
		'',
		'Commands:',
		...list,
		'',
		'  --config FILE  default: HOSTMONITOR_CONFIG, or /etc/hostmonitor/hostmonitor.yaml',
		'  --help         of a command: hostmonitor help COMMAND',
		'  --version',
		'',
		"A HOST is its short or its whole name, in any case. Several may be written as n1,n2 or 'n[1:4]'.",
		'',
		'Exit codes: 0 done, 64 usage, 65 the input or a value in KV is not as agreed, 69 Consul or',
		'Masakari does not answer, 70 a bug, 75 not done in time, 78 configuration.',
	];
	return reflow(lines.join('\n'));
}
