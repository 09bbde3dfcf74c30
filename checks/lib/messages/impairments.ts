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
		? "This stops no VM. Such a host would be put on Ceph's blocklist if it failed, and its old VMs could keep running."
		: `This stops no VM. ${isAll ? noneActs : 'Such a host would not be evacuated if it failed.'}`,
	next:
		others.length > 0 && first.next !== listBmcStep
			? "check the BMCs' network, and their entries in fencing.yaml."
			: first.next,
});

/** For each finding that sends `controller-fails`, what is true once it has ended. */
const backSummaries: Partial<Record<Code, string>> = {
	'no-controller-works': 'A controller is running its checks again',
	'controller-silent': 'All controllers are running their checks again',
	'key-unreadable': "All of hostmonitor's keys in Consul can be parsed again",
	'key-too-new': 'No key in Consul needs a newer hostmonitor any more',
	'lock-stuck': 'The lock for recoveries is no longer stuck',
	'twin-nodes': 'No two Consul nodes share the name of a host any more',
	'address-changed': 'No working host has a changed address in Consul any more',
	'hub-unreadable': "This controller can use Consul's KV again",
	'network-unreadable': 'The working controllers can query Consul on all networks again',
	'no-reserved-host': 'No segment lacks a reserved host, and no host that is reserved now is down',
	'bmc-foreign': 'No host in service is known to have a wrong BMC any more',
	'controller-cannot-notify': 'The working controllers can notify Masakari again',
	'bmc-unreadable': 'No host in service is known to have an unusable BMC any more',
	'ceph-unreadable': 'The check fencing no longer fails to query Ceph',
	'ceph-caps-missing': "The check fencing no longer misses a capability of Ceph's client",
	'block-unsafe': 'The check fencing no longer finds a block in Ceph unsafe',
	'bmcs-unread': 'No BMC waits for its first reading any more',
	'nova-refuses': "hostmonitor's credential is no longer found unfit to act on VMs",
	'segment-disabled': 'No monitored host is in a disabled failover segment any more',
	'out-of-service': 'No host in service is on maintenance in Masakari any more',
	'no-segment': 'No host in service lacks a failover segment any more',
	'name-refused': 'No host in service has a name that Masakari refuses any more',
	'name-ambiguous': 'No host in service has an ambiguous name any more',
	'segment-host-server': 'No host of a failover segment is left out as a Consul server any more',
	'segment-host-unknown': 'No failover segment has a host in service that Consul lacks any more',
	'segment-host-unseen': 'No host in service is missing from a Consul cluster any more',
	'segment-name-wrong': "No host's name in its segment differs from that in Nova any more",
	'nova-unreadable': 'Nova answers again',
	'host-unmonitored': 'No compute host in service is found unmonitored any more',
	'no-room': 'There is a capacity forecast, and it finds no shortage',
	'ca-ends': 'No CA certificate expires soon any more',
	'certificate-ends': 'No certificate expires soon any more',
	'certificate-unreadable': 'No certificate is found unreadable any more',
	'credentials-end': 'No credential for OpenStack expires soon any more',
	'queues-unseen': "hostmonitor's login in RabbitMQ no longer misses a host's queue",
	'queues-undeleted': "No deletion of a dead host's queue fails any more",
	'failure-series': 'Fewer hosts are out of service after a failure of the last day',
	'disk-full': 'No working controller has a full disk or an unwritable cache_dir any more',
	'configuration-differs': 'The working controllers have the same configuration again',
	paused: 'The long pause has ended, or was renewed',
	'held-by-maintenance': 'The long maintenance has ended, or was renewed',
};

const backOutlooks: Partial<Record<Code, string>> = {
	'bmc-unreadable':
		'Each of their BMCs answers again, or its host is now evacuated or in maintenance.',
	'hub-unreadable': 'That alert is over. VMs that are still down get their own events.',
};

export function controllersBackMessage(code: Code): Message & { parts: Parts } {
	const parts = {
		summary: backSummaries[code] ?? `No controller finds ${code} any more`,
		evidence: '',
		outlook: backOutlooks[code] ?? 'That alert is over.',
		next: 'nothing.',
		more: 'hostmonitor status',
		details: '',
	};
	return { fix: null, text: lineOf(parts), parts };
}
