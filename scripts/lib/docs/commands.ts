/** Generates docs/reference/commands.md from the help texts of `hostmonitor`. */

import {
	ConfigError,
	ConsulError,
	DeadlineError,
	InputError,
	UsageError,
} from '../../../handlers/lib/errors.ts';
import { exitCodeOf } from '../../../handlers/lib/run.ts';
import { helpOf } from '../cli/help.ts';
import { commands, generalHelp } from '../main.ts';
import { code, codeBlock, page, plainText, table } from './markdown.ts';

const exitCodes: readonly (readonly [code: number, meaning: string])[] = [
	[0, 'Success.'],
	[1, 'The answer is no, for example if `render --check` finds differences.'],
	[exitCodeOf(new UsageError()), 'The command line is invalid.'],
	[
		exitCodeOf(new InputError()),
		'The request is refused, or the input or a value in KV is malformed.',
	],
	[
		exitCodeOf(new ConsulError()),
		'Consul or an OpenStack service is unavailable, or its answer is invalid.',
	],
	[exitCodeOf(new Error()), 'An unexpected error, which is a bug in hostmonitor.'],
	[
		exitCodeOf(new DeadlineError()),
		'The command timed out or was interrupted, or a write failed. It may be partly done.',
	],
	[exitCodeOf(new ConfigError()), 'A configuration file is missing or invalid.'],
];

/** Returns the output of `hostmonitor NAME --help`, or undefined if there is no such command. */
export function helpBlock(name: string): string | undefined {
	const command = commands[name];
	return command && codeBlock('text', helpOf(name, command));
}

export const commandsPage = (): string =>
	page('Commands', 'the help texts in scripts/lib/', [
		'Run `hostmonitor` on a controller. This page has the same texts as `hostmonitor COMMAND --help` and `man hostmonitor`. [Operations](../operations.md) shows the commands in use.',
		table(
			['Command', 'Purpose'],
			Object.entries(commands).map(([name, { summary }]) => [
				`[${code(name)}](#${name})`,
				plainText(summary),
			]),
		),
		'## Synopsis',
		codeBlock('text', generalHelp()),
		'## Exit codes',
		table(
			['Code', 'Meaning'],
			exitCodes.map(([exitCode, meaning]) => [String(exitCode), meaning]),
		),
		...Object.keys(commands).flatMap((name) => [`## ${name}`, helpBlock(name) ?? '']),
	]);
