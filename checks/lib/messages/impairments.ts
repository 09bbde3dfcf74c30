import { countText, type Message, nameListText } from '#core/messages/text.ts';
import type { Code, Finding, Parts } from '../model/finding.ts';
import { noneActs } from './controllers.ts';
import { lineOf, listBmcStep, sentences, type Wording } from './parts.ts';

/** Names the further findings of a code, for which one event stands. */
export function alsoFoundText(others: readonly Finding[]): string {
	const hosts = others.flatMap(({ host }) => host ?? []);
	if (hosts.length > 0) return `Also affected: ${nameListText(hosts)}`;
	return others.length > 0 ? `The check has ${others.length} more like it` : '';
}

/** Any controller may send the event, so "this controller" in a message needs a name. */
export const foundByText = (controllers: readonly string[]): string =>
	`Found on ${nameListText(controllers)}`;

/** For hosts whose BMC no controller can use. `first` is the finding of one of them. */
export const unfenceableWording = (
	first: Finding,
	others: readonly Finding[],
	{ isAll, canBlock }: { readonly isAll: boolean; readonly canBlock: boolean },
): Wording => ({
	summary: `No controller can ${canBlock ? 'power off' : 'fence'} ${isAll ? 'any host' : others.length > 0 ? countText(others.length + 1, 'host') : first.host}`,
	evidence: sentences(`Host: ${first.host}`, first.evidence, alsoFoundText(others)),
	outlook: canBlock
		? 'This stops no VM. Such a host would be blocked in Ceph if it failed, and its old VMs could keep running.'
		: `This stops no VM. ${isAll ? noneActs : 'Such a host would not be evacuated if it failed.'}`,
	next:
		others.length > 0 && first.next !== listBmcStep
			? "check the BMCs' network, and their entries in fencing.yaml."
			: first.next,
});

const backSummaries: Partial<Record<Code, string>> = {
	'no-controller-works': 'A controller is running its checks again',
	'controller-silent': 'All controllers are running their checks again',
	'bmc-unreadable': 'The alert about hosts that cannot be fenced is over',
	paused: 'The long pause has ended, or was renewed',
	'held-by-maintenance': 'The long maintenance has ended, or was renewed',
	'nova-unreadable': 'Nova answers again',
	'hub-unreadable': "This controller can use Consul's KV again",
	'controller-cannot-notify': 'The working controllers can notify Masakari again',
	'network-unreadable': 'The working controllers can query Consul on all networks again',
};

const backOutlooks: Partial<Record<Code, string>> = {
	'bmc-unreadable':
		'Each of their BMCs answers again, or its host is now evacuated or in maintenance.',
	'hub-unreadable': 'That alert is over. VMs that are still down get their own events.',
};

export function controllersBackMessage(code: Code): Message & { parts: Parts } {
	const parts = {
		summary: backSummaries[code] ?? `The finding ${code} has ended`,
		evidence: '',
		outlook: backOutlooks[code] ?? 'That alert is over.',
		next: 'nothing.',
		more: 'hostmonitor status',
		details: '',
	};
	return { fix: null, text: lineOf(parts), parts };
}
