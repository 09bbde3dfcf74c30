/** Stores a check's findings for the events check. A healthy controller stores nothing. */

import { messageOf } from '#core/base/errors.ts';
import type { Context } from '#core/context.ts';
import { updateAnnotation } from '#core/kv/store.ts';
import { hostIdOf } from '#core/model/names.ts';
import type { CheckName } from '#core/model/time-limits.ts';
import { isSameJson, type Stored } from '#core/model/world.ts';
import type { Finding } from './model/finding.ts';
import {
	findingsToPublish,
	hostsThatMayHide,
	needsProtection,
	type ProtectedCloud,
	publishedRenewalMs,
} from './report/findings/published-findings.ts';
import { publishedUnseenHosts } from './report/findings/vms/queue-findings.ts';

/**
 * An earlier finding stays if the run cannot tell that it has ended: a read has failed (`isPartial`, or
 * for some codes `undecided`), or its host has.
 * A failed write is only logged, because the check's output must not be lost.
 */
export async function publishFindings(
	{ kv, self, log }: Pick<Context, 'kv' | 'self' | 'log'>,
	cloud: ProtectedCloud,
	check: CheckName,
	found: readonly Finding[],
	{
		isPartial = false,
		undecided = [] as readonly string[],
		hasFailed = (_host: string): boolean => false,
	} = {},
): Promise<void> {
	const { stored, now } = cloud;
	const { at = now, findings: before = [] } =
		stored.annotations.findings[self]?.value.checks[check] ?? {};
	const current = findingsToPublish(found, cloud);
	const isHidden = (host: string) => hasFailed(host) && needsProtection(host, cloud);
	const kept = before.filter(
		(last) =>
			(isPartial || undecided.includes(last.code) || hostsThatMayHide(last).some(isHidden)) &&
			!current.some((one) => one.code === last.code),
	);
	const findings = [...current, ...kept];
	if (isSameJson(findings, before) && Math.abs(now - at) < publishedRenewalMs) return;
	await updateAnnotation(kv, 'findings', self, (last) => {
		// `forgetUnseenHosts` has changed the findings during this run, which must not undo that.
		if (!isSameJson(last?.checks[check]?.findings ?? [], before)) return last;
		const { [check]: _, ...others } = last?.checks ?? {};
		const checks = findings.length > 0 ? { ...others, [check]: { at: now, findings } } : others;
		return Object.keys(checks).length > 0 ? { ...last, version: 1, checks } : null;
	}).catch((error) => log('warn', `The findings for events were not stored: ${messageOf(error)}`));
}

/**
 * Removes hosts from each controller's `queues-unseen`, because this controller has seen their queues,
 * and has deleted them. The others can no longer see those queues, so they would warn until the hosts boot.
 * Each controller rewrites or ends the finding in its next run.
 */
export async function forgetUnseenHosts(
	{ kv, log }: Pick<Context, 'kv' | 'log'>,
	stored: Stored,
	names: readonly string[],
): Promise<void> {
	const seen = new Set(names.map(hostIdOf));
	const controllers = Object.keys(stored.annotations.findings).filter((controller) =>
		publishedUnseenHosts(stored, [controller]).some((host) => seen.has(host)),
	);
	const updates = controllers.map((controller) =>
		updateAnnotation(kv, 'findings', controller, (last) => {
			const published = last?.checks['masakari'];
			if (!last || !published) return last;
			const findings = published.findings.map((one) =>
				one.code === 'queues-unseen'
					? { ...one, hosts: one.hosts.filter((host) => !seen.has(host)) }
					: one,
			);
			return { ...last, checks: { ...last.checks, masakari: { ...published, findings } } };
		}),
	);
	await Promise.all(updates).catch((error) =>
		log('warn', `The findings for events were not stored: ${messageOf(error)}`),
	);
}
