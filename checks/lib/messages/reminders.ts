/** The messages that recall a pause or a maintenance which has no end. */

import {
	capitalize,
	countText,
	fixes,
	overrideText,
	pauseText,
	shellQuote,
	timeText,
} from '#core/messages/text.ts';
import type { Override } from '#core/model/kv.ts';
import { run } from './parts.ts';

const stepOf = ({ who }: Override, fix: string) => ({
	...run(`ask ${who}. If the work is done`, fix),
	more: 'hostmonitor status',
	details: 'If the work goes on, repeat its command with --for, which ends these reminders.',
});

export const pauseReminder = (pause: string, said: Override) => ({
	summary: `Recoveries have been paused since ${timeText(said.at)}`,
	evidence: capitalize(pauseText({ pause, said })),
	outlook: 'The pause has no end. A host that fails is not evacuated, and causes only a warning.',
	...stepOf(said, fixes.resume({ pause })),
});

/** The command names at most a rack of hosts, because the size of an event is limited. */
const maxHostsInCommand = 48;

export const maintenanceReminder = (hosts: readonly string[], said: Override) => ({
	summary: `VMs are unprotected: ${hosts.length === 1 ? `${hosts[0]} is` : `${countText(hosts.length, 'running host')} are`} still in maintenance`,
	evidence: `Since ${timeText(said.at)}, by ${overrideText(said)}`,
	outlook:
		'The maintenance has no end. If such a host fails, its VMs stay down, with only a warning.',
	...stepOf(
		said,
		`hostmonitor maintenance --clear ${hosts.length > maxHostsInCommand ? 'HOST…' : hosts.map(shellQuote).join(' ')}`,
	),
});
