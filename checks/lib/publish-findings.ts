/** Stores a check's findings for the events check. A healthy controller stores nothing. */

import { messageOf } from '#core/base/errors.ts';
import type { Context } from '#core/context.ts';
import { updateAnnotation } from '#core/kv/store.ts';
import type { CheckName } from '#core/model/time-limits.ts';
import { isSameJson } from '#core/model/world.ts';
import type { Finding } from './model/finding.ts';
import {
	findingsToPublish,
	needsProtection,
	type ProtectedCloud,
	publishedRenewalMs,
} from './report/findings/published-findings.ts';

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
		({ code, hosts }) =>
			(isPartial || undecided.includes(code) || hosts.some(isHidden)) &&
			!current.some((one) => one.code === code),
	);
	const findings = [...current, ...kept];
	if (isSameJson(findings, before) && Math.abs(now - at) < publishedRenewalMs) return;
	await updateAnnotation(kv, 'findings', self, (last) => {
		const { [check]: _, ...others } = last?.checks ?? {};
		const checks = findings.length > 0 ? { ...others, [check]: { at: now, findings } } : others;
		return Object.keys(checks).length > 0 ? { ...last, version: 1, checks } : null;
	}).catch((error) => log('warn', `The findings for events were not stored: ${messageOf(error)}`));
}
