/**
 * Decides whose BMCs cannot confirm a fencing (I10), from the faults that the controllers have stored.
 * A host that is cut off looks exactly like one without power, so only what was seen of its BMC
 * beforehand can expose a false "off". `checks/lib/fencing/bmc-faults.ts` says when such a fault ends.
 *
 * A BMC of which nothing is stored is believed. Otherwise no host could be recovered right after an
 * installation, or after the whole site has lost its power.
 */

import type { BmcDistrust, WrongBmc } from '../../model/kv.ts';
import type { Stored } from '../../model/world.ts';

/**
 * Returns how a host's BMC is known to be wrong, or null. One controller's finding is enough, because
 * the others may not have read that BMC in time. It also counts while that controller is down.
 */
export function wrongBmcOf(host: string, { bmcs }: Pick<Stored, 'bmcs'>): WrongBmc | null {
	const found = Object.values(bmcs).flatMap(({ value }) => {
		const fault = value.faults[host];
		return fault && fault.kind !== 'unusable' ? [fault] : [];
	});
	// The finding that says most gives the best advice.
	return (
		found.find((fault) => fault.kind === 'foreign') ??
		found.find((fault) => fault.kind === 'false-off' && fault.isOwn) ??
		found[0] ??
		null
	);
}

/**
 * Whether the BMC has long answered no controller while its host ran, and has not said "on" since. Such a
 * BMC usually comes back by a reset, which is just when some say "off" for a running host.
 */
function isLongSilent(host: string, { bmcs, views }: Stored, self: string): boolean {
	const reports = [self, ...Object.keys(views)].flatMap((name) => bmcs[name]?.value ?? []);
	const faults = reports.map(({ faults }) => faults[host]);
	return faults.length > 0 && faults.every((one) => one?.kind === 'unusable' && one.isLongSilent);
}

const bmcDistrustOf = (host: string, stored: Stored, self: string): BmcDistrust | null =>
	wrongBmcOf(host, stored) ?? (isLongSilent(host, stored, self) ? { kind: 'long-silent' } : null);

/** Returns, by host, all BMCs whose "off" confirms nothing. */
export function distrustedBmcs(stored: Stored, self: string): Map<string, BmcDistrust> {
	const hosts = new Set(
		Object.values(stored.bmcs).flatMap(({ value }) => Object.keys(value.faults)),
	);
	return new Map(
		[...hosts].flatMap((host) => {
			const distrust = bmcDistrustOf(host, stored, self);
			return distrust ? [[host, distrust] as const] : [];
		}),
	);
}
