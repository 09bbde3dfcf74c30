/** Messages about groups of hosts that have failed together. */

import type { Finding, GroupFacts } from '../model/finding.ts';
import type { BmcAnswer } from '../model/view.ts';
import {
	countText,
	diskLossNote,
	type Message,
	nameListText,
	networksText,
	shellQuote,
	shortenMessage,
} from './text.ts';

/** A group's message names this many hosts, in this many characters. That is a whole rack. */
const [maxNames, maxNamesLength] = [48, 1000];

/** A message is shortened to about this length in a check's output and in an event. */
export const maxMessageLength = 560;

/** The same for the message of a group, which also lists its hosts. */
export const maxGroupMessageLength = 2000;

/** Lists as many names as fit, and counts the others. */
export function groupNamesText(
	names: readonly string[],
	maxLength = maxNamesLength,
	total = names.length,
): string {
	let length = 0;
	const listed = names.slice(0, maxNames).filter((name, i) => {
		length += name.length + 2;
		return i === 0 || length <= maxLength;
	});
	const more = total - listed.length;
	return `${listed.join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
}

/** A list of `groupNamesText` as the messages below have it: from a colon to the full stop. */
const nameListPattern = /(?<=: )((?:[^\s,]+, )+[^\s,]+)(?: and (\d+) more)?(?=\.(?: |$))/g;

/** Shortens each list of names in a group's message, for a receiver that has little space. */
export const withShorterNameLists = (text: string, maxLength: number): string =>
	text.replace(nameListPattern, (_, list: string, more = '0') => {
		const names = list.split(', ');
		return groupNamesText(names, maxLength, names.length + Number(more));
	});

/** `20 hosts in rack r7` */
function hostsText({ names, racks, incomplete }: GroupFacts): string {
	const place = racks.length === 1 ? ' in rack ' : ' in the racks ';
	return `${incomplete ? 'At least ' : ''}${countText(names.length, 'host')}${racks.length > 0 ? place + nameListText(racks) : ''}`;
}

function stateText({ networks, unreachable }: GroupFacts, { code }: Finding): string {
	if (code === 'host-flapping') return `are flapping on ${networksText(networks)}`;
	if (code === 'vms-stopped') return 'are back with stopped VMs';
	if (code === 'recovery-failed') return 'have a failed evacuation';
	if (code === 'recovery-stalled') return 'have an evacuation that is stuck';
	if (unreachable) return 'are unreachable on all networks';
	if (networks.length === 0) return 'have the same problem';
	return `are still running, but have lost ${networksText(networks)}`;
}

const headText = (group: GroupFacts, example: Finding): string =>
	`${hostsText(group)} ${stateText(group, example)}: ${groupNamesText(group.names)}.`;

/** The message of a group whose hosts all have a finding like `example`. */
export const sameFindingMessage = (group: GroupFacts, example: Finding): Message => ({
	fix: example.fix,
	text: `${headText(group, example)} One of them follows as an example; for the others, use hostmonitor explain. ${shortenMessage(example, maxMessageLength)}`,
});

const readingTexts = { off: 'power off', on: 'power on', nothing: 'no answer' } as const;

/** `Their BMCs: power off (8), no answer (2).` */
function readingsText(readings: readonly BmcAnswer[]): string {
	const parts = Object.entries(readingTexts).flatMap(([reading, text]) => {
		const count = readings.filter((other) => other === reading).length;
		return count > 0 ? [`${text} (${count})`] : [];
	});
	const proof = readings.includes('off') ? ' A host that stays off for 5 min is evacuated.' : '';
	return parts.length > 0 ? ` Their BMCs: ${parts.join(', ')}.${proof}` : '';
}

/**
 * A suggested command names at most this many hosts. For more it has a placeholder, so that the
 * operator has to check and enter each host.
 */
const maxHostsInCommand = 5;

/** What one host's BMC reports, and whether Ceph could block that host instead. */
interface StormReading {
	readonly power: BmcAnswer;
	readonly isBlockable: boolean;
}

/** Returns the condition under which an operator may run `recover` for a group. */
function recoverConditionText(
	unreachable: boolean,
	withoutBmcAnswer: readonly StormReading[],
): string {
	if (!unreachable)
		return 'Only if the network cannot be repaired, power the hosts off and, once they are off';
	if (withoutBmcAnswer.length === 0)
		return 'Only if each host in the command is powered off and will stay off';
	return withoutBmcAnswer.every(({ isBlockable }) => isBlockable)
		? 'Only if no host in the command will be back soon, and each is to be powered off or blocked in Ceph'
		: 'Only if you have seen that each host in the command has no power';
}

/** The message of a group that the storm gate holds. */
export function stormMessage(
	group: GroupFacts,
	example: Finding,
	readings: readonly StormReading[],
): Message {
	const { names, networks, unreachable } = group;
	const hosts = names.length > maxHostsInCommand ? 'HOST…' : names.map(shellQuote).join(' ');
	const withoutBmcAnswer = readings.filter(({ power }) => power === 'nothing');
	// Without the BMC and without a block, the operator's statement has to be the proof.
	const needsIsOffFlag = unreachable && withoutBmcAnswer.some(({ isBlockable }) => !isBlockable);
	const command = `hostmonitor recover ${hosts}${needsIsOffFlag ? ' --is-off' : ''} --reason "TEXT"`;
	const held =
		`${headText(group, example)} Not evacuated: they failed at about the same time, which looks like a switch${unreachable ? ' or power' : ''} failure.${unreachable ? readingsText(readings.map(({ power }) => power)) : ''} ` +
		'A host that is still down 5 min after the others are back may be powered off or evacuated, even if running. To prevent that, use hostmonitor maintenance.';
	const repair = `${unreachable ? 'Check their power and repair their switch' : `Repair ${networksText(networks)}`}, but if a host there was evacuated and still runs, power that one off first.`;
	const condition = recoverConditionText(unreachable, withoutBmcAnswer);
	return {
		// Hosts that are still running get no `fix`, as in the message of a single host.
		fix: unreachable ? command : null,
		text: `${held} ${repair} ${condition}${diskLossNote}, run: ${command}`,
	};
}

/** What became of the hosts of a group. `excluded`: in maintenance, or no longer monitored. */
export type GroupEnding = Readonly<Record<'back' | 'evacuated' | 'excluded', readonly string[]>>;

/** The all-clear of a group. */
export function groupEndMessage({ back, evacuated, excluded }: GroupEnding): Message {
	const total = back.length + evacuated.length + excluded.length;
	const parts = [
		['Up again for 5 min', back],
		['Evacuated, and still down', evacuated],
		['In maintenance or no longer monitored', excluded],
	] as const;
	const sentences = parts.flatMap(([label, names]) =>
		names.length > 0 ? [`${label}: ${groupNamesText(names)}.`] : [],
	);
	const hosts = countText(total, 'host');
	const head =
		excluded.length < total
			? `The outage of ${hosts} is over.`
			: `The alert about ${hosts} is over, although none is back.`;
	return { fix: null, text: `${head} ${sentences.join(' ')}` };
}

/** Replaces the events of single hosts for which the queue has no space. */
export const overflowMessage = (kind: string, hosts: readonly string[]): Message => ({
	fix: 'hostmonitor status --all',
	text: `Too many events are open, so this one replaces the ${kind} events of ${countText(hosts.length, 'more host')}: ${groupNamesText(hosts)}. For the details, run: hostmonitor status --all`,
});
