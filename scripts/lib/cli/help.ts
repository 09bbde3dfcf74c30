/** Formats the help texts for a terminal of 80 columns, or for a narrower one. */

import type { Command } from './command.ts';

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

/**
 * Rewraps paragraphs and two-column lists. Any other indented line is a command to copy, and is
 * left unchanged.
 */
function reflow(text: string, columns: number): string {
	const joined = text.replace(/(?<=^\S.*)\n(?=\S)|(?<!\\)\n {4,}/gm, ' ');
	const paragraphs = joined.split('\n\n').map((paragraph) => {
		const firstColumns = paragraph.match(/^ {2}\S.*? {2}/gm) ?? [];
		const width = Math.max(0, ...firstColumns.map(({ length }) => length));
		return paragraph.replace(
			/^(?:( {2}\S.*?) {2,})?(\S.*)$/gm,
			(_, firstColumn: string | undefined, rest: string) =>
				wrapWords(firstColumn?.padEnd(width) ?? '', rest.split(' '), columns),
		);
	});
	return paragraphs.join('\n\n');
}

/**
 * Returns the usage lines of a command. A line is never broken inside brackets, or between an
 * option and its value.
 */
export function usageOf(name: string, { usage }: Command, columns = maxColumns): string {
	const unbreakableParts = /\[(?:[^[\]]|\[.*?\])*\]\S*|--\S+ [^-[]\S*|\S+/g;
	return usage
		.map((form) =>
			wrapWords(`usage: hostmonitor ${name} `, form.match(unbreakableParts) ?? [], columns),
		)
		.join('\n');
}

/** Returns the output of `hostmonitor COMMAND --help`. */
export function helpOf(name: string, command: Command, columns = maxColumns): string {
	const common = 'Common options: --config FILE (or the variable HOSTMONITOR_CONFIG), --help.';
	return [usageOf(name, command, columns), reflow(command.help, columns), common].join('\n\n');
}

/** Returns the output of `hostmonitor --help` for these groups of commands. */
export function overviewOf(
	groups: Readonly<Record<string, Readonly<Record<string, Command>>>>,
	columns = maxColumns,
): string {
	const list = Object.entries(groups).flatMap(([heading, commands]) => [
		`${heading}:`,
		...Object.entries(commands).map(([name, { summary }]) => `  ${name}  ${summary}`),
		'',
	]);
	const lines = [
		'usage: hostmonitor [--config FILE] COMMAND [ARGUMENTS]',
		'',
		'hostmonitor detects failed compute hosts with Consul and reports them to OpenStack Masakari, which',
		'evacuates their VMs. Run this command on a controller.',
		'',
		...list,
		'Options:',
		'  --config FILE  the configuration file. Default: the variable HOSTMONITOR_CONFIG, or else',
		'                 /etc/hostmonitor/hostmonitor.yaml',
		'  --help         show this help, or after COMMAND the help of that command',
		'  --version      print the version',
		'',
		'HOST is a short or fully qualified host name, in upper or lower case. Several hosts can be given',
		"as a list (n1,n2) or a range ('n[1:4]').",
		'',
		'Exit codes:',
		'  0   success',
		'  1   render found files that differ, or the test of fence failed',
		'  64  invalid command line',
		"  65  invalid input, invalid value in Consul's KV store, or the request was refused",
		'  69  Consul or an OpenStack service is unavailable or returned an error',
		'  70  internal error (a bug)',
		'  75  timed out, was interrupted, or a write failed',
		'  78  invalid configuration',
		'',
		'The manual starts at docs/README.md. The package installs it, and the other pages that messages',
		'refer to, in /usr/share/doc/hostmonitor/.',
	];
	return reflow(lines.join('\n'), columns);
}
