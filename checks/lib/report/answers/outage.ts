/** When did a host fail, and is it back? */

import { failedAtMs, liveViews, withheldRecoveryOf } from '#core/decide/host/state.ts';
import type { Plan } from '#core/decide/plan.ts';
import { isUpNowhere } from '#core/model/health.ts';
import type { HeldOutage } from '#core/model/history.ts';
import { failureTimeMs, type Incident } from '#core/model/incident.ts';
import { vmListOf } from '#core/model/stored-vm-lists.ts';
import type { HostFacts, Stored, World } from '#core/model/world.ts';

/**
 * Returns the outage that KV has for a host, or null. Each controller dates an outage by itself, and an
 * incident has no date before its notification. So people are shown the date of the host's list of VMs,
 * which is stored once, and which the record of downtime keeps. No decision uses this date.
 */
export function currentOutageOf(
	host: string,
	stored: Stored,
): Pick<HeldOutage, 'failed_at' | 'withheld'> | null {
	const [incident, list] = [stored.incidents[host]?.value, vmListOf(host, stored)];
	const listedAt = list?.back_at === undefined ? list?.at : undefined;
	if (incident) return { failed_at: listedAt ?? failureTimeMs(incident) };
	const states = liveViews({ stored }).map(([, { hosts }]) => hosts.get(host));
	const starts = states.flatMap((state) => failedAtMs(state) ?? []);
	if (starts.length === 0 && listedAt === undefined) return null;
	const failed_at = listedAt ?? Math.min(...starts);
	const recoveries = states.flatMap((state) => {
		const own = withheldRecoveryOf(state);
		const lagSeconds = Math.round(((failedAtMs(state) ?? failed_at) - failed_at) / 1000);
		return own ? { ...own, after_seconds: own.after_seconds + lagSeconds } : [];
	});
	const [withheld] = recoveries.sort((a, b) => a.after_seconds - b.after_seconds);
	return { failed_at, ...(withheld && { withheld }) };
}

/** Returns an open or a closed incident with that date, if the host's list is still that of its outage. */
export function withShownDate<T extends Incident>(host: string, incident: T, stored: Stored): T {
	const { at = Infinity, back_at = Infinity } = vmListOf(host, stored) ?? {};
	const isOfOutage = at <= incident.opened_at && back_at >= incident.opened_at;
	return isOfOutage ? { ...incident, failed_at: at } : incident;
}

/**
 * Whether a host that has had an outage is up again. Its incident and its list of VMs show that only
 * later, because they wait until it has stayed up.
 */
export const isBack = ({ verdict }: Pick<HostFacts, 'verdict'>): boolean => verdict === 'none';

/** Whether the host counts as failed, or is undecided and lost on the hub. */
export function isFailed(host: string, { hosts, world }: Plan): boolean {
	const { verdict = 'none', vector = {} } = hosts.get(host) ?? {};
	const isLost =
		world.snapshots[world.settings.hub]?.down[host] !== undefined || isUpNowhere(vector);
	return verdict === 'recovery' || (verdict === 'undecided' && isLost);
}

/** Whether Nova had no VM on the host, or only stopped ones, when its maintenance began, as after `drain`. */
export const isEmptyInMaintenance = (
	{ host, maintenance }: HostFacts,
	{ stored }: World,
): boolean =>
	maintenance !== null && stored.annotations['maintenance-vms'][host]?.value.ids.length === 0;
