/** Generates the bash completion of `hostmonitor` from the commands' declarations. */

import manifest from '#package.json' with { type: 'json' };
import type { Command } from './cli/command.ts';
import { commonOptions, type Offer, type Options, programOptions } from './cli/options.ts';
import { commands } from './main.ts';
import { readRepositoryFile } from './repository.ts';

/** The script looks up a kind that begins with `@`. Free text, such as a reason, offers nothing. */
const offerText = (offer: Offer = []): string =>
	typeof offer === 'string' ? `@${offer}` : offer.join(' ');

const namesOf = (options: Options): string =>
	Object.keys(options)
		.map((name) => `--${name}`)
		.sort()
		.join(' ');

/** Returns the lines of the script that set what a command's options and operands offer. */
function casesOf(name: string, { options, operands }: Command): string {
	return [
		`\t${name})`,
		`\t\toptions='${namesOf({ ...commonOptions, ...options })}'`,
		`\t\toffer='${offerText(operands?.offers)}'`,
		...Object.entries(options).flatMap(([option, { value, offers }]) =>
			value ? `\t\tvalues[--${option}]='${offerText(offers)}'` : [],
		),
		'\t\t;;',
	].join('\n');
}

export function bashCompletion(): string {
	const cases = Object.entries(commands).map(([name, command]) => casesOf(name, command));
	return readRepositoryFile('scripts/package/completion.bash')
		.replace('%VERSION%', manifest.version)
		.replace('%OPTIONS%', namesOf(programOptions))
		.replace('%COMMANDS%', Object.keys(commands).join(' '))
		.replace('%CASES%', () => cases.join('\n'));
}
