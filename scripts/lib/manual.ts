/**
 * Generates the man page of `hostmonitor` from the commands' help texts, so that each text is
 * written only once.
 */

import manifest from '#package.json' with { type: 'json' };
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

const closingSections = {
	ENVIRONMENT: `HOSTMONITOR_CONFIG  the configuration file, unless --config is given
NO_COLOR            if it is not empty, a terminal gets no colours`,
	FILES: `/etc/hostmonitor/hostmonitor.yaml  the configuration
/etc/hostmonitor/fencing.yaml      the fence agents of the hosts
/etc/consul.d/NETWORK/             the files of each network's Consul agent
/usr/share/doc/hostmonitor/        the manual and the runbook`,
	EXAMPLES: `hostmonitor status
hostmonitor explain compute-1
hostmonitor history --since 24h
hostmonitor maintenance compute-1 --for 2h --reason "replace a DIMM"`,
	'SEE ALSO': 'journalctl(1), systemctl(1), /usr/share/doc/hostmonitor/docs/README.md',
};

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
		...Object.entries(closingSections).map(([name, text]) => `.SH ${name}\n${troffVerbatim(text)}`),
		'',
	].join('\n');
}
