/** Building blocks for messages: truncation, shell quoting and commonly suggested commands. */

import type { EpochMs, Seconds } from '../base/time.ts';
import { drainReasonOf } from '../model/drain.ts';
import type { Vector } from '../model/health.ts';
import type { VmCount } from '../model/incident.ts';
import type { Override } from '../model/kv.ts';
import { inDisplayOrder } from '../model/names.ts';

/** A rendered message: its text, and the suggested command if there is one. */
export interface Message {
	readonly fix: string | null;
	readonly text: string;
}

/** A list of names in a message is cut after this many. */
export const maxListedNames = 5;

/**
 * Writes the characters that change the direction of text as `\u202e`. Otherwise a reason or a VM's
 * name could make the command beside it read differently. JSON keeps its meaning.
 */
export const escapeBidiControls = (text: string): string =>
	text.replace(
		/\p{Bidi_Control}/gu,
		(char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`,
	);

/** In a large outage thousands of messages are built, and nearly all are plain ASCII. */
const isPlainLine = (text: string): boolean => !/[^ -~]| {2}/.test(text);

const hasOpenQuote = (text: string): boolean =>
	text.replace(/\\./g, '').split('"').length % 2 === 0;

/** Closes a quote that a cut has left open. Otherwise the next VM's name would stand outside its own. */
const withQuoteClosed = (head: string, whole: string): string =>
	hasOpenQuote(head) && !hasOpenQuote(whole) ? `${head}"` : head;

/** Collapses text into one line without control characters, and truncates it to `maxLength`. */
export function shorten(text: string, maxLength: number): string {
	const collapsed = isPlainLine(text)
		? text
		: escapeBidiControls(text).replace(/[\p{Cc}\s]+/gu, ' ');
	const line = collapsed.trim();
	if (line.length <= maxLength) return line;
	// Half of a surrogate pair cannot be encoded as UTF-8.
	const cutTo = (length: number) =>
		withQuoteClosed(`${line.slice(0, length).replace(/\p{Surrogate}$/u, '')}…`, line);
	const cut = cutTo(maxLength - 1);
	return cut.length > maxLength ? cutTo(maxLength - 2) : cut;
}

/**
 * Shortens a message to about `maxLength`. It never cuts the command or its sentence, which has the
 * condition for running it. A last sentence with a command that is not the `fix` is dropped whole.
 */
export function shortenMessage(message: Message, maxLength: number): string {
	const text = escapeBidiControls(message.text);
	const fix = message.fix && escapeBidiControls(message.fix);
	const lastSentenceAt = text.lastIndexOf('. ') + 1;
	const endsWithCommand = lastSentenceAt > 0 && text.includes('run: ', lastSentenceAt);
	if (fix === null && endsWithCommand && text.length > maxLength)
		return shorten(withQuoteClosed(`${text.slice(0, lastSentenceAt)} …`, text), maxLength);
	const fixIndex = fix === null ? -1 : text.lastIndexOf(fix);
	const sentenceEnd = text.lastIndexOf('. ', fixIndex);
	if (fixIndex < 0 || sentenceEnd < 0 || text.length <= maxLength) return shorten(text, maxLength);
	const tail = shorten(text.slice(sentenceEnd + 1), Infinity);
	const head = shorten(text.slice(0, sentenceEnd + 1), Math.max(120, maxLength - tail.length - 1));
	return `${head} ${tail}`;
}

/** Text between quotes that it cannot close, nor seem to close with a look-alike. */
const inQuotes = (text: string): string =>
	`"${text.replace(/\\(?!u)|(?!')[\p{Quotation_Mark}ʺ˝ˮ״″‶〃]/gu, '\\$&')}"`;

/**
 * Returns a VM's name for a message. Any tenant chooses that name, and could make it read as our
 * advice. So a name stands bare only if it is one plain word.
 */
export function vmNameText(name: string, maxLength = 60): string {
	const line = shorten(name, maxLength);
	// Some letters look like a space.
	const isPlainWord = /^[\p{L}\p{M}\p{N}\\_.@+…-]*$/u.test(line) && !/\p{DI}/u.test(line);
	return isPlainWord ? line : inQuotes(line);
}

export const vmNamesText = (names: readonly string[]): string =>
	nameListText(names.map((name) => vmNameText(name)));

/**
 * Returns Nova's error about a VM, for the parentheses after its name. Nova's errors repeat what tenants
 * have chosen, so an error gets quotes if it could end those parentheses, or has a further sentence.
 */
export const vmFaultText = (fault: string): string =>
	/[:()（）"]|[.!?] |hostmonitor/i.test(fault) ? inQuotes(fault) : fault;

/** `1 VM`, `2 VMs` */
export const countText = (count: number, singular: string, plural = `${singular}s`): string =>
	`${count} ${count === 1 ? singular : plural}`;

/** Makes a clause the start of a sentence. The clause must not begin with a name. */
export const capitalize = (clause: string): string =>
	clause.charAt(0).toUpperCase() + clause.slice(1);

/** `a`, `a and b`, `a, b and c` */
const andListText = (items: readonly string[]): string =>
	[items.slice(0, -1).join(', '), ...items.slice(-1)].filter(Boolean).join(' and ');

/** `the storage network`, `the tenant and storage networks` */
export const networksText = (networks: readonly string[]): string =>
	`the ${andListText(inDisplayOrder(networks))} network${networks.length === 1 ? '' : 's'}`;

/** Names the systemd units of the Consul agents on these networks. */
export const agentUnitsText = (networks: readonly string[]): string =>
	andListText(networks.map((network) => `consul@${network}`));

const lostHealthTexts = {
	down: 'down',
	left: 'no longer a Consul member',
	unknown: 'in an unknown state',
};

/** Completes "HOST is …" with the networks on which it is not up: `down on the storage network`. */
export function lostNetworksText(vector: Vector): string {
	const parts: string[] = [];
	for (const [health, text] of Object.entries(lostHealthTexts)) {
		const networks = Object.keys(vector).filter((network) => vector[network] === health);
		if (networks.length > 0) parts.push(`${text} on ${networksText(networks)}`);
	}
	return parts.join(', and ') || lostHealthTexts.unknown;
}

/** Describes a clock that is `seconds` ahead of Masakari's, or behind it if that is negative. */
export const clockOffsetText = (seconds: Seconds): string =>
	`${Math.abs(seconds)} s ${seconds > 0 ? 'ahead of' : 'behind'} Masakari's`;

/** Formats a time as Masakari does: ISO 8601 in UTC, in whole seconds. */
export function timeText(at: EpochMs): string {
	return Number.isFinite(at) && Math.abs(at) <= 8.64e15
		? new Date(at).toISOString().replace(/\.\d+Z$/, 'Z')
		: 'never';
}

/** Lists the first few names, followed by the number of the others. */
export function nameListText(names: readonly string[]): string {
	const more = names.length - maxListedNames;
	return `${names.slice(0, maxListedNames).join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
}

/** Quotes a name as one shell argument, because operators copy the commands in messages. */
export function shellQuote(name: string): string {
	return /^\w[\w.-]*$/.test(name) ? name : `'${name.replaceAll("'", "'\\''")}'`;
}

/** Quotes each segment of a KV key for the shell. */
export const shellQuotePath = (key: string): string => key.split('/').map(shellQuote).join('/');

type Named = { readonly name: string };

const blocklistEntry = (address: string): string =>
	`${shellQuote(address.includes(':') ? `[${address}]` : address)}:0/0`;

/**
 * Commands that several messages suggest. Capitals are placeholders for the operator to fill in.
 */
export const fixes = {
	recover: ({ name }: Named) => `hostmonitor recover ${shellQuote(name)} --reason "TEXT"`,
	setMaintenance: ({ name }: Named) =>
		`hostmonitor maintenance ${shellQuote(name)} --for 4h --reason "TEXT"`,
	drain: ({ name }: Named) => `hostmonitor drain ${shellQuote(name)} --reason "TEXT"`,
	clearMaintenance: ({ name }: Named) => `hostmonitor maintenance --clear ${shellQuote(name)}`,
	resume: ({ pause }: { readonly pause: string }) => `hostmonitor resume ${shellQuote(pause)}`,
	explain: ({ name }: Named) => `hostmonitor explain ${shellQuote(name)}`,
	forget: ({ name }: Named) => `hostmonitor forget ${shellQuote(name)}`,
	acknowledge: ({ name }: Named) => `hostmonitor acknowledge ${shellQuote(name)}`,
	return: ({ name }: Named) => `hostmonitor return ${shellQuote(name)}`,
	restartVms: ({ name }: Named) => `hostmonitor restart-vms ${shellQuote(name)}`,
	restartAcknowledgedVms: ({ names }: { readonly names: readonly string[] }) =>
		`hostmonitor restart-vms ${names.map(shellQuote).join(' ')} --vm '*'`,
	unblock: ({ address }: { readonly address: string }) =>
		`ceph osd blocklist rm ${blocklistEntry(address)}`,
	// Without a duration a block lasts an hour, and Ceph keeps the end of an entry that it has.
	blockAgain: ({ address }: { readonly address: string }) =>
		`ceph osd blocklist rm ${blocklistEntry(address)} && ceph osd blocklist add ${blocklistEntry(address)} 315360000`,
	deleteKey: ({ key }: { readonly key: string }) => `consul kv delete ${shellQuotePath(key)}`,
	// Without `--segment`, the command would create a further segment.
	addToSegment: ({ name }: Named, [segment, other]: readonly string[] = []) =>
		`hostmonitor protect ${shellQuote(name)}${segment ? ` --segment ${other ? 'NAME' : shellQuote(segment)}` : ''}`,
	// `return` enables a host that has the reason of a drain.
	disableInNova: ({ names }: { readonly names: readonly string[] }) => {
		const hosts = names.map(shellQuote).join(' ');
		const disable = (host: string) =>
			`openstack compute service set --disable ${host} nova-compute --disable-reason ${shellQuote(drainReasonOf('operator', 'repair'))}`;
		return names.length > 1 ? `for h in ${hosts}; do ${disable('"$h"')}; done` : disable(hosts);
	},
	enableInNova: ({ name }: Named) =>
		`openstack compute service set --enable ${shellQuote(name)} nova-compute`,
	reserve: ({ segment, name }: Named & { readonly segment: string }) =>
		`openstack segment host update --reserved True ${shellQuote(segment)} ${shellQuote(name)}`,
	enableSegment: ({ segment }: { readonly segment: string }) =>
		`openstack segment update --is_enabled True ${shellQuote(segment)}`,
};

/** Describes an operator's override: who set it, until when, and why. */
export function overrideText({ who, why: reason, until }: Override): string {
	const end = until === undefined ? '' : ` until ${timeText(until)}`;
	return escapeBidiControls(`${who}${end}: ${reason}`);
}

/** Describes a pause: its name, who set it, until when, and why. */
export const pauseText = ({ pause, said }: { pause: string; said: Override }): string =>
	`pause "${pause}", by ${overrideText(said)}`;

/**
 * Describes a host's health on each network. `upDespiteConsul` lists the networks on which the host
 * is up although Consul has lost its agent.
 */
export function healthText(vector: Vector, upDespiteConsul: readonly string[] = []): string {
	const textOf = (network: string) =>
		`${network} ${upDespiteConsul.includes(network) ? 'up (but Consul has lost its agent)' : vector[network]}`;
	return inDisplayOrder(Object.keys(vector)).map(textOf).join(', ');
}

/**
 * Joins entries of the form `NAME (CAUSE)`, which is how KV stores them, and gives a shared cause once:
 * `db-1 and db-2 (No valid host was found.)`
 */
export function failedVmsText(entries: readonly string[]): string {
	const namesByCause = new Map<string, string[]>();
	for (const entry of entries) {
		const [, name = entry, cause = ''] = /^(.*?)( \(.*)$/s.exec(entry) ?? [];
		namesByCause.getOrInsert(cause, []).push(name);
	}
	return [...namesByCause].map(([cause, names]) => andListText(names) + cause).join(', ');
}

/**
 * Summarises a recovery: `12 of 14 VMs have recovered, 2 failed: db-3 (No valid host was found.), …`
 * A VM is ACTIVE also if it does not boot, or if each of its writes fails. So Nova's word is used only
 * once all count as running: it also has those ACTIVE that are down on a failed or blocked host.
 */
export function vmRecoveryText({ total, running, failed, why: failureReasons }: VmCount): string {
	if (total === 0) return 'it had no running VMs';
	const more = failed > failureReasons.length ? ' and others' : '';
	const failures =
		failed > 0
			? `, ${failed} failed: ${failedVmsText(failureReasons.slice(0, failed))}${more}`
			: '';
	const [is, has] = running === 1 || total === 1 ? ['is', 'has'] : ['are', 'have'];
	// Stopped VMs move too, and are not counted. So "2 of 2" would claim too much.
	if (running >= total) return `${countText(running, 'VM')} ${is} ACTIVE in Nova${failures}`;
	return `${running} of ${countText(total, 'VM')} ${has} recovered${failures}`;
}
