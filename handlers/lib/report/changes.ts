/**
 * Compares two successive views of a controller, so that each change can be logged in the journal.
 */

import { holdsFromStored } from '../decide/gates/gates.ts';
import { emptyState, isLastKnownFailed } from '../decide/host/state.ts';
import type { Hold } from '../model/hold.ts';
import type { HostState, View } from '../model/kv.ts';

/** One change of a host's state or of a network's readability. `released`: no gate holds it now. */
export type Change = { readonly level: 'info' | 'warn' } & (
	| { readonly kind: 'dead'; readonly host: string; readonly networks: readonly string[] }
	| { readonly kind: 'held'; readonly host: string; readonly holds: readonly Hold[] }
	| { readonly kind: 'alive' | 'released'; readonly host: string }
	| { readonly kind: 'unreadable'; readonly network: string; readonly error: string }
	| { readonly kind: 'readable'; readonly network: string }
);

function hostChange(host: string, before: HostState, after: HostState): Change[] {
	if (!isLastKnownFailed(after))
		return isLastKnownFailed(before) ? [{ level: 'info', kind: 'alive', host }] : [];
	const networks = Object.keys(after.outage).filter((network) => after.outage[network]);
	const dead: Change[] = isLastKnownFailed(before)
		? []
		: [{ level: 'warn', kind: 'dead', host, networks }];
	// Compare only the gate names: the causes contain numbers that may change in every cycle.
	if (Object.keys(after.held).join() === Object.keys(before.held).join()) return dead;
	const holds = holdsFromStored(after.held);
	if (holds.length === 0) return [...dead, { level: 'warn', kind: 'released', host }];
	return [...dead, { level: 'warn', kind: 'held', host, holds }];
}

/** Returns the changes between a controller's last view and its next. A healthy cloud has none. */
export function changesBetweenViews(before: View | undefined, after: View): Change[] {
	// A view's `networks` holds each network's read error, or null if it is readable.
	const networkChanges = Object.entries(after.networks).flatMap(
		([network, readError]): Change[] => {
			const wasReadable = (before?.networks[network] ?? null) === null;
			if (wasReadable === (readError === null)) return [];
			return readError === null
				? [{ level: 'info', kind: 'readable', network }]
				: [{ level: 'warn', kind: 'unreadable', network, error: readError }];
		},
	);
	const hosts = new Set([...Object.keys(before?.hosts ?? {}), ...Object.keys(after.hosts)]);
	return [
		...networkChanges,
		...[...hosts].flatMap((host) =>
			hostChange(host, before?.hosts[host] ?? emptyState, after.hosts[host] ?? emptyState),
		),
	];
}
