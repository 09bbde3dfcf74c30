/** The manual page and bash's completion of `hostmonitor`: made from the command's own help, so that nothing is said twice. */

import manifest from '../../package.json' with { type: 'json' };
import { helpOf } from './cli/help.ts';
import { commands, generalHelp } from './main.ts';

/** Text as it is, for troff: no line of it is a request, and no `-` becomes a hyphen. */
function verbatim(text: string): string {
	const safe = text.replaceAll('\\', '\\e').replaceAll('-', '\\-').replaceAll("'", '\\(aq');
	return ['.nf', safe.replace(/^\./gm, '\\&.'), '.fi'].join('\n');
}

/** `hostmonitor.8`, for man. */
export function manualPage(): string {
	const { version, description } = manifest;
	const sections = Object.entries(commands).map(
		([name, command]) => `.SS ${name}\n${verbatim(helpOf(name, command))}`,
	);
	return [
		`.TH HOSTMONITOR 8 "" "hostmonitor ${version}"`,
		`.SH NAME\nhostmonitor \\- ${description.replaceAll('-', '\\-')}`,
		`.SH SYNOPSIS\n${verbatim(generalHelp())}`,
		'.SH COMMANDS',
		...sections,
		'',
	].join('\n');
}

const optionsIn = (text: string): string =>
	[...new Set(text.match(/(?<![\w-])--[a-z][a-z-]*/g))].sort().join(' ');

/** What bash offers after `hostmonitor`: a command, then its options, else files. */
export function bashCompletion(): string {
	const names = Object.keys(commands);
	const cases = Object.entries(commands).map(
		([name, command]) => `\t\t${name}) words='${optionsIn(helpOf(name, command))}' ;;`,
	);
	return `# Made from the help of hostmonitor ${manifest.version}.
_hostmonitor() {
	local word words='${names.join(' ')} ${optionsIn(generalHelp())}'
	for word in "\${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
		case $word in
${cases.join('\n')}
		esac
	done
	mapfile -t COMPREPLY < <(compgen -W "$words" -- "\${COMP_WORDS[COMP_CWORD]}")
}
complete -o default -F _hostmonitor hostmonitor
`;
}
