/** What the journal is told: what a controller decided, and what it did. */

import { gatesText } from '../messages/holds.ts';
import type { Change } from './changes.ts';

/** One change of mind in one line. */
export function changeText(change: Change): string {
	switch (change.kind) {
		case 'dead':
			return `dead: ${change.networks.join(', ')}`;
		case 'alive':
			return 'dead no longer';
		case 'held':
			// A view does not say whether the host answers somewhere, and the way out depends on that.
			return gatesText({ name: change.host, holds: change.holds, dead: true });
		case 'released':
			return 'held no longer';
		case 'unreadable':
			return `${change.network} cannot be read: ${change.error}`;
		case 'readable':
			return `${change.network} can be read again`;
	}
}

/** By what was done. */
export const journal = {
	poweringOff: (name: string) => `powering ${name} off`,
	powerOffFailed: (name: string) => `${name} may not be off`,
	powerRead: (power: string) => `its BMC says ${power}`,
	forcedDown: 'Nova has it down',
	notForcedDown: 'Nova is not told yet',
	attempted: (name: string, number: number, outcome: string) =>
		`attempt ${number} of ${name}: ${outcome}`,
	standsBack: 'leaves recoveries to the others',
	recovery: (status: string | undefined) => `recovery ${status}`,
	closed: (reason: string) => `closed: ${reason}`,
	wasHeld: (gates: readonly string[]) => `back, was held by ${gates.join(', ')}`,
	started: (outcome: string) => `STARTED: ${outcome}`,
	enabled: 'enabled in Nova',
	offMaintenance: 'off maintenance in Masakari',
	event: (id: string, error: string | null) => `event ${id}: ${error ?? 'sent'}`,
	lockNotRenewed: (error: string) => `the lock could not be renewed: ${error}`,
	lockNotReleased: (error: string) => `the lock ends with its session's TTL: ${error}`,
};

/** A handler's one sentence about what a cycle came to. */
export function cycleText(
	{ due, held }: { readonly due: number; readonly held: number },
	done: {
		readonly notified: readonly string[];
		readonly closed: readonly string[];
		readonly fenced: readonly string[];
		readonly elsewhere: boolean;
	},
): string {
	const parts = [
		`${due} due`,
		`${held} held`,
		...(done.notified.length > 0 ? [`notified ${done.notified.join(', ')}`] : []),
		...(done.fenced.length > 0 ? [`fenced ${done.fenced.join(', ')}`] : []),
		...(done.closed.length > 0 ? [`closed ${done.closed.join(', ')}`] : []),
		...(done.elsewhere ? ['the lock is elsewhere'] : []),
	];
	return parts.join(', ');
}
