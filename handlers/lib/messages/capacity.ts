/** What is said of room for VMs, and of their disks. */

import type { Outlook, Shortage } from '../capacity/forecast.ts';
import type { CapacityReport, UnknownReason } from '../capacity/report.ts';
import { firstNames, shellWord, shorten } from './text.ts';

/** `1 VM`, `2 VMs` */
export const vmCount = (count: number): string => `${count} VM${count === 1 ? '' : 's'}`;

const doubtWords: Readonly<Record<UnknownReason['kind'], (about: readonly string[]) => string>> = {
	'not-read': () => 'the check hostmonitor-room has left no answer here yet; it runs every 10 min',
	outdated: () => 'the check hostmonitor-room has stopped on this controller',
	unlisted: ([service]) => `the catalog does not say where ${service} is`,
	refused: ([service, request, error]) =>
		`our credential may not ${request} of ${service} (hostmonitor protect --keys makes one that may): ${error}`,
	'not-admin': () =>
		'Nova shows all server groups only to an administrator: use the role admin or hostmonitor',
	unreadable: (about) => about.join(': '),
	slow: ([service]) => `the reading takes too long (last asked: ${service})`,
	'silent-cell': (hosts) => `Nova's cell of ${firstNames(hosts)} does not answer`,
	'left-out': (hosts) =>
		`Placement does not list ${firstNames(hosts)}: see its max_allocation_candidates`,
};

/** That nobody can tell, and why. */
export const unknownReasonText = ({ kind, about }: UnknownReason): string =>
	shorten(`cannot tell: ${doubtWords[kind](about)}`, 300);

/** What one host's death would come to. */
export function shortageText({ host, vms, without_room, at_least, at_most }: Shortage): string {
	const begin = `if ${shorten(host, 255)} died now`;
	if (without_room === 0)
		return `${begin}, up to ${at_most} of its ${vmCount(vms)} might find no room`;
	const span = at_least === at_most ? '' : ` (${at_least} to ${at_most})`;
	return `${begin}, ${without_room} of its ${vmCount(vms)} would find no room${span}`;
}

/** What is known of two deaths, where any one host may die. */
function pairsText({ hosts_to_spare, pairs, hosts }: Outlook): string {
	if (hosts < 2) return '';
	if (hosts_to_spare >= 2) return ', and any two';
	if (pairs.length === 0) return '; there are too many pairs to try them all';
	const named = pairs.slice(0, 3).map((pair) => shorten(pair.join(' with '), 520));
	return `, but not ${named.join(', nor ')}${pairs.length > 3 ? ', nor some other pairs' : ''}`;
}

function outlookText(outlook: Outlook): string {
	const { short, hosts } = outlook;
	const [worst, ...others] = short;
	if (hosts === 0) return 'no host of a failover segment is up in Nova';
	if (worst === undefined) return `any host may die${pairsText(outlook)}`;
	const names = firstNames(others.map(({ host }) => shorten(host, 255)));
	return [
		shortageText(worst),
		...(others.length > 0 ? [`room is also short for ${names}`] : []),
		...(short.length < hosts ? ['any other host may die'] : []),
	].join('; ');
}

/** The answer in one line. */
export const capacityText = ({ outlook, doubt }: CapacityReport): string =>
	outlook ? outlookText(outlook) : unknownReasonText(doubt ?? { kind: 'not-read', about: [] });

/** What is left during planned work on these hosts. */
export function awayText(away: readonly string[], outlook: Outlook & { stranded: number }): string {
	const { short, stranded, hosts } = outlook;
	const begin = `With ${firstNames(away)} away`;
	const lacking = firstNames(short.map(({ host }) => host));
	const left =
		short.length > 0
			? `no further host may die: room is short for the VMs of ${lacking}`
			: `any further host may die${pairsText(outlook)}`;
	const stay =
		stranded > 0
			? ` Nova would find no other host for ${vmCount(stranded)} of the hosts that are away.`
			: '';
	return `${begin}, ${hosts === 0 ? 'no host is left' : left}.${stay}`;
}

/** The command that names each VM. */
export const explainFix = ({ name }: { readonly name: string }): string =>
	`hostmonitor explain ${shellWord(name)}`;

const rebuilt =
	'a recovery rebuilds VMs from their images, and what they had written is lost, except on volumes';

/** By `vm_disks`, what a recovery does to a VM's disk. */
export const diskTexts = {
	shared: 'shared: a recovery keeps them',
	local: `local: ${rebuilt}`,
	ask: `ask: ${rebuilt}. So a dead host with such VMs waits for hostmonitor recover`,
	unset: `not set. If they lie on the compute hosts, ${rebuilt}`,
};
