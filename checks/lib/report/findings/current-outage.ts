/** Each controller dates an outage by itself. People are shown the same one of these dates everywhere. */

import { failedAtMs, liveViews, withheldRecoveryOf } from '#core/decide/host/state.ts';
import { failureTimeMs, type HeldOutage } from '#core/model/incident.ts';
import type { Stored } from '#core/model/world.ts';

/** Returns the outage as its incident has it, or else as the first controller to notice it does. */
export function currentOutageOf(
	host: string,
	stored: Stored,
): Pick<HeldOutage, 'failed_at' | 'withheld'> | null {
	const incident = stored.incidents[host]?.value;
	if (incident) return { failed_at: failureTimeMs(incident) };
	const states = liveViews({ stored }).map(([, { hosts }]) => hosts.get(host));
	const starts = states.flatMap((state) => failedAtMs(state) ?? []);
	if (starts.length === 0) return null;
	const failed_at = Math.min(...starts);
	const recoveries = states.flatMap((state) => {
		const own = withheldRecoveryOf(state);
		const lagSeconds = Math.round(((failedAtMs(state) ?? failed_at) - failed_at) / 1000);
		return own ? { ...own, after_seconds: own.after_seconds + lagSeconds } : [];
	});
	const [withheld] = recoveries.sort((a, b) => a.after_seconds - b.after_seconds);
	return { failed_at, ...(withheld && { withheld }) };
}
