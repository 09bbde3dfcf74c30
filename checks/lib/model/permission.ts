/** Decides when a controller checks again whether Masakari would accept its notifications. */

import type { KnownPermission } from '#core/model/openstack.ts';

const [minuteMs, dayMs] = [60_000, 86_400_000];

/** Whether the credentials expire within two weeks. */
export function credentialsExpireSoon({ ends_at }: KnownPermission, now: number): boolean {
	return ends_at !== null && ends_at - now < 14 * dayMs;
}

/**
 * Whether the permission has to be checked again. Each POST occupies one of Masakari's few workers
 * for up to 5 s, so a good result is kept for a day. A refusal or expiring credentials are checked
 * again after 10 minutes, so that a repair shows soon, and an inconclusive result after one minute.
 */
export function isPermissionCheckDue(cached: KnownPermission | undefined, now: number): boolean {
	if (cached === undefined) return true;
	const { refusal, asked_at } = cached;
	const isConclusive = refusal === null || (refusal?.status ?? 500) < 500;
	const isHealthy = refusal === null && !credentialsExpireSoon(cached, now);
	const lifetimeMs = isHealthy ? dayMs : isConclusive ? 10 * minuteMs : minuteMs;
	// The absolute value covers a result from a controller whose clock was far ahead.
	return Math.abs(now - asked_at) >= lifetimeMs;
}
