/** The help, as it fits a terminal. */

import type { Command } from './command.ts';

const columns = 80;

/** Fills lines with words. The first line begins with `head`, and the others are indented as far. */
function fill(head: string, words: readonly string[]): string {
	const lines = [head];
	for (const word of words) {
		const line = lines.pop() ?? '';
		if (line.length === head.length) lines.push(line + word);
		else if (line.length + word.length < columns) lines.push(`${line} ${word}`);
		else lines.push(line, ' '.repeat(head.length) + word);
	}
	return lines.join('\n').trimEnd();
}

/** Breaks paragraphs and the rows of lists anew. Any other indented line is a command to copy, and stays whole. */
function reflow(text: string): string {
	const joined = text.replace(/(?<=^\S.*)\n(?=\S)|(?<!\\)\n {4,}/gm, ' ');
	const paragraphs = joined.split('\n\n').map((paragraph) => {
		const heads = paragraph.match(/^ {2}\S.*? {2}/gm) ?? [];
		const width = Math.max(0, ...heads.map(({ length }) => length));
		return paragraph.replace(
			/^(?:( {2}\S.*?) {2,})?(\S.*)$/gm,
			(_, head: string | undefined, rest: string) =>
				fill(head?.padEnd(width) ?? '', rest.split(' ')),
		);
	});
	return paragraphs.join('\n\n');
}

/** The forms of a command. No line ends within brackets, or between an option and its value. */
export function usageOf(name: string, { usage }: Command): string {
	const parts = /\[(?:[^[\]]|\[.*?\])*\]\S*|--\S+ [^-[]\S*|\S+/g;
	return usage
		.map((form) => fill(`usage: hostmonitor ${name} `, form.match(parts) ?? []))
		.join('\n');
}

/** What `hostmonitor COMMAND --help` says. */
export function helpOf(name: string, command: Command): string {
	const common = 'Also --config FILE (or HOSTMONITOR_CONFIG) and --help.';
	return [usageOf(name, command), reflow(command.help), common].join('\n\n');
}

/** What `hostmonitor --help` says of these commands. */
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
