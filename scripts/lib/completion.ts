/**
 * Generates the bash completion of `hostmonitor`. The placeholders in a command's usage, such as
 * FILE and HOST, decide what is offered.
 */

import manifest from '#package.json' with { type: 'json' };
import type { Command } from './cli/command.ts';
import { helpOf } from './cli/help.ts';
import { commands, generalHelp } from './main.ts';
import { readRepositoryFile } from './repository.ts';

/** What is offered for a placeholder: a kind that the script looks up, or else fixed words. */
const offers: Readonly<Record<string, string>> = {
	FILE: '@files',
	PATH: '@files',
	DIR: '@directories',
	HOST: '@hosts',
	ROLE: 'controller compute',
	WHAT: 'keys certificates ca',
	'resume NAME': '@pauses',
	'rehearse --host': '@hosts',
};

/** `a|b` offers these words. A placeholder for free text, such as a reason, offers nothing. */
const offerFor = (placeholder: string): string =>
	offers[placeholder] ?? (placeholder.includes('|') ? placeholder.replaceAll('|', ' ') : '');

const optionsIn = (text: string): string =>
	[...new Set(text.match(/(?<![\w-])--[a-z][a-z-]*/g))].sort().join(' ');

/** Matches an option and the placeholder of its value. A HOST after an option is an argument. */
const optionWithValue = /(--[\w-]+) (?!HOST)(["\w][^\s\]]*)/g;

/** Returns the lines of the script that set what a command's options and arguments offer. */
function casesOf(name: string, command: Command): string {
	const usage = command.usage.join(' ');
	const values = new Map(
		[...usage.matchAll(optionWithValue)].map(([, option = '', placeholder = '']) => [
			option,
			offers[`${name} ${option}`] ?? offerFor(placeholder),
		]),
	);
	const [argument = ''] = /\b[A-Z]{2,}\b/.exec(usage.replace(optionWithValue, '')) ?? [];
	return [
		`\t${name})`,
		`\t\toptions='${optionsIn(helpOf(name, command))}'`,
		`\t\toffer='${offers[`${name} ${argument}`] ?? offerFor(argument)}'`,
		...[...values].map(([option, offer]) => `\t\tvalues[${option}]='${offer}'`),
		'\t\t;;',
	].join('\n');
}

export function bashCompletion(): string {
	const cases = Object.entries(commands).map(([name, command]) => casesOf(name, command));
	return readRepositoryFile('scripts/package/completion.bash')
		.replace('%VERSION%', manifest.version)
		.replace('%OPTIONS%', optionsIn(generalHelp()))
		.replace('%COMMANDS%', Object.keys(commands).join(' '))
		.replace('%CASES%', () => cases.join('\n'));
}
