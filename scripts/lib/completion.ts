/**
 * Generates the bash completion of `hostmonitor`. The placeholders in a command's usage, such as
 * FILE and HOST, decide what is offered.
 */

import manifest from '../../package.json' with { type: 'json' };
import type { Command } from './cli/command.ts';
import { helpOf } from './cli/help.ts';
import { commands, generalHelp } from './main.ts';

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

/** Returns the bash completion script. */
export function bashCompletion(): string {
	const names = Object.keys(commands);
	const cases = Object.entries(commands).map(([name, command]) => casesOf(name, command));
	return `# Made from the help of hostmonitor ${manifest.version}.
_hostmonitor() {
	local current=\${COMP_WORDS[COMP_CWORD]} previous='' word command='' config=()
	local options='${optionsIn(generalHelp())}' offer='${names.join(' ')}'
	local -A values=([--config]=@files)
	# Bash splits --option=value into three words.
	[[ $current == = ]] && current=''
	for word in "\${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
		[[ $word == = ]] && continue
		if [[ $previous == --config ]]; then
			config=(--config "\${word/#\\~/$HOME}")
		elif [[ -z $command && " $offer " == *" $word "* ]]; then
			command=$word
		fi
		previous=$word
	done
	case $command in
${cases.join('\n')}
	esac
	if [[ $previous == --* && \${values[$previous]+set} ]]; then
		offer=\${values[$previous]}
	elif [[ $current == -* || -z $offer ]]; then
		offer=$options
	fi
	case $offer in
	@files)
		compopt -o filenames -o default 2>/dev/null
		mapfile -t COMPREPLY < <(compgen -f -- "$current")
		;;
	@directories)
		compopt -o filenames -o dirnames 2>/dev/null
		mapfile -t COMPREPLY < <(compgen -d -- "$current")
		;;
	@*)
		offer=$(timeout --foreground 3 "$1" names "\${offer#@}" "\${config[@]}" 2>/dev/null)
		;&
	*) mapfile -t COMPREPLY < <(compgen -W "$offer" -- "$current") ;;
	esac
}
complete -F _hostmonitor hostmonitor
`;
}
