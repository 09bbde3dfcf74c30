/**
 * Generates the man page and the bash completion of `hostmonitor` from the commands' help texts, so
 * that each text is written only once.
 */

import manifest from '../../package.json' with { type: 'json' };
import { helpOf } from './cli/help.ts';
import { commands, generalHelp } from './main.ts';

/**
 * Escapes text so that troff prints it unchanged: no line is taken for a request, and no `-`
 * becomes a hyphen.
 */
function troffVerbatim(text: string): string {
	const escaped = text.replaceAll('\\', '\\e').replaceAll('-', '\\-').replaceAll("'", '\\(aq');
	return ['.nf', escaped.replace(/^\./gm, '\\&.'), '.fi'].join('\n');
}

/** Returns the man page `hostmonitor.8`. */
export function manualPage(): string {
	const { version, description } = manifest;
	const sections = Object.entries(commands).map(
		([name, command]) => `.SS ${name}\n${troffVerbatim(helpOf(name, command))}`,
	);
	return [
		`.TH HOSTMONITOR 8 "" "hostmonitor ${version}"`,
		`.SH NAME\nhostmonitor \\- ${description.replaceAll('-', '\\-')}`,
		`.SH SYNOPSIS\n${troffVerbatim(generalHelp())}`,
		'.SH COMMANDS',
		...sections,
		'',
	].join('\n');
}

const optionsIn = (text: string): string =>
	[...new Set(text.match(/(?<![\w-])--[a-z][a-z-]*/g))].sort().join(' ');

/**
 * Returns the bash completion script. It completes a command, then that command's options, and
 * falls back to file names.
 */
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
