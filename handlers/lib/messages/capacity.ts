/** Messages about the capacity forecast, and about what a recovery does to the disks of VMs. */

import type { CloudForecast, Shortage } from '../capacity/forecast.ts';
import type { CapacityReport, UnknownReason } from '../capacity/report.ts';
import { nameListText, shellQuote, shorten } from './text.ts';

/** `1 VM`, `2 VMs` */
export const vmCountText = (count: number): string => `${count} VM${count === 1 ? '' : 's'}`;

const unknownReasonTexts: Readonly<
	Record<UnknownReason['kind'], (about: readonly string[]) => string>
> = {
	'not-read': () => 'the check hostmonitor-room has left no answer here yet; it runs every 10 min',
	outdated: () => 'the check hostmonitor-room has stopped on this controller',
	unlisted: ([service]) => `the catalog does not say where ${service} is`,
	refused: ([service, request, error]) =>
		`our credential may not ${request} of ${service} (hostmonitor protect --keys makes one that may): ${error}`,
	'not-admin': () =>
		'Nova shows all server groups only to an administrator: use the role admin or hostmonitor',
	unreadable: (about) => about.join(': '),
	slow: ([service]) => `the reading takes too long (last asked: ${service})`,
	'silent-cell': (hosts) => `Nova's cell of ${nameListText(hosts)} does not answer`,
	'left-out': (hosts) =>
		`Placement does not list ${nameListText(hosts)}: see its max_allocation_candidates`,
};

/** Explains why there is no forecast. */
export const unknownReasonText = ({ kind, about }: UnknownReason): string =>
	shorten(`cannot tell: ${unknownReasonTexts[kind](about)}`, 300);

/** Describes how many VMs could not be placed if this host failed. */
export function shortageText({ host, vms, without_room, at_least, at_most }: Shortage): string {
	const prefix = `if ${shorten(host, 255)} died now`;
	if (without_room === 0)
		return `${prefix}, up to ${at_most} of its ${vmCountText(vms)} might find no room`;
	const range = at_least === at_most ? '' : ` (${at_least} to ${at_most})`;
	return `${prefix}, ${without_room} of its ${vmCountText(vms)} would find no room${range}`;
}

/** Describes whether any two hosts may fail. It continues the sentence that any one host may. */
function pairsText({ hosts_to_spare, pairs, hosts }: CloudForecast): string {
	if (hosts < 2) return '';
	if (hosts_to_spare >= 2) return ', and any two';
	if (pairs.length === 0) return '; there are too many pairs to try them all';
	const pairNames = pairs.slice(0, 3).map((pair) => shorten(pair.join(' with '), 520));
	return `, but not ${pairNames.join(', nor ')}${pairs.length > 3 ? ', nor some other pairs' : ''}`;
}

function forecastText(forecast: CloudForecast): string {
	const { short, hosts } = forecast;
	const [worst, ...others] = short;
	if (hosts === 0) return 'no host of a failover segment is up in Nova';
	if (worst === undefined) return `any host may die${pairsText(forecast)}`;
	const names = nameListText(others.map(({ host }) => shorten(host, 255)));
	return [
		shortageText(worst),
		...(others.length > 0 ? [`room is also short for ${names}`] : []),
		...(short.length < hosts ? ['any other host may die'] : []),
	].join('; ');
}

/** Summarises a capacity report in one line. */
export const capacityText = ({
	outlook: forecast,
	doubt: unknownReason,
}: CapacityReport): string =>
	forecast
		? forecastText(forecast)
		: unknownReasonText(unknownReason ?? { kind: 'not-read', about: [] });

/** Describes the remaining capacity while these hosts are drained for planned work. */
export function drainedHostsText(
	drainedHosts: readonly string[],
	forecast: CloudForecast & { stranded: number },
): string {
	const { short, stranded, hosts } = forecast;
	const prefix = `With ${nameListText(drainedHosts)} away`;
	const shortHosts = nameListText(short.map(({ host }) => host));
	const remaining =
		short.length > 0
			? `no further host may die: room is short for the VMs of ${shortHosts}`
			: `any further host may die${pairsText(forecast)}`;
	const strandedText =
		stranded > 0
			? ` Nova would find no other host for ${vmCountText(stranded)} of the hosts that are away.`
			: '';
	return `${prefix}, ${hosts === 0 ? 'no host is left' : remaining}.${strandedText}`;
}

/** The command that lists the forecast for each VM of a host. */
export const explainCommand = ({ name }: { readonly name: string }): string =>
	`hostmonitor explain ${shellQuote(name)}`;

const dataLossText =
	'a recovery rebuilds VMs from their images, and what they had written is lost, except on volumes';

/** What a recovery does to the disks of VMs, by the value of the setting `vm_disks`. */
export const diskTexts = {
	shared: 'shared: a recovery keeps them',
	local: `local: ${dataLossText}`,
	ask: `ask: ${dataLossText}. So a dead host with such VMs waits for hostmonitor recover`,
	unset: `not set. If they lie on the compute hosts, ${dataLossText}`,
};
