/** Decides which findings a check publishes in KV, because the events check could not find them. */

import { isEvacuated } from '#core/decide/host/out-of-service.ts';
import { shorten } from '#core/messages/text.ts';
import type { PublishedFinding } from '#core/model/annotations.ts';
import { hostIdOf } from '#core/model/names.ts';
import { isInForce, type World } from '#core/model/world.ts';
import { countIfAllMoved } from '#core/vms/decide/empty-hosts.ts';
import { alsoFoundText } from '../../messages/impairments.ts';
import { sentences } from '../../messages/parts.ts';
import { type Finding, levels } from '../../model/finding.ts';
import { alertCodes, sourceOf } from '../../model/finding-traits.ts';
import { worstFirst } from './findings.ts';

/** Published findings expire, because their check may have been removed or rolled back. */
export const [publishedRenewalMs, publishedLifetimeMs] = [1_200_000, 3_600_000];

/** `services` are Nova's, if the check has read them. */
export type ProtectedCloud = Pick<World, 'stored' | 'now'> & Partial<Pick<World, 'services'>>;

/**
 * False for a host in maintenance, and for one that is reported or evacuated, which has had its event.
 * But an evacuated host gets VMs again as soon as somebody enables it in Nova.
 */
export function needsProtection(host: string, { stored, now, services }: ProtectedCloud): boolean {
	const maintenance = stored.maintenance[host]?.value;
	if (maintenance && isInForce(maintenance, now)) return false;
	if (Object.values(stored.snapshots).some(({ value }) => value.maintenance.includes(host)))
		return false;
	if (stored.incidents[host]?.value.state === 'notified' || countIfAllMoved(host, stored))
		return false;
	const service = services?.ok ? services.byHost.get(host) : undefined;
	return !isEvacuated(host, stored) || (!!service?.isEnabled && !service.isForcedDown);
}

export const publishedCodes = alertCodes.filter((code) =>
	['check', 'openstack'].includes(sourceOf(code)),
);

/** The check reads the hosts of `queues-unseen` again, because only a running host shows that its queue is hidden. */
const hostsOf = (found: Finding): string[] =>
	found.code === 'queues-unseen' ? found.why.names.map(hostIdOf) : [found.host ?? []].flat();

/**
 * Returns the hosts whose outage may cause or hide a published finding. The hosts of `queues-unseen` are
 * not among them: that finding is about hostmonitor's login, and matters most once they have failed.
 */
export const hostsThatMayHide = ({ code, hosts }: PublishedFinding): readonly string[] =>
	code === 'queues-unseen' ? [] : hosts;

export const maxPublishedHosts = 20;

/** Returns one finding for each code, so that the value does not grow with the cloud. */
export function findingsToPublish(
	findings: readonly Finding[],
	cloud: ProtectedCloud,
): PublishedFinding[] {
	return publishedCodes.flatMap((code) => {
		const [worst, ...others] = worstFirst(
			findings.filter(
				(one) => one.code === code && (!one.host || needsProtection(one.host, cloud)),
			),
		);
		if (!worst) return [];
		const { level, fix, summary, outlook, next, more, details } = worst;
		const evidence = sentences(shorten(worst.evidence, 300), alsoFoundText(others));
		const parts = { summary, evidence, outlook, next, more, details };
		const hosts = [worst, ...others].flatMap(hostsOf).slice(0, maxPublishedHosts);
		return { code, hosts, is_critical: level === levels.critical, fix, parts };
	});
}
