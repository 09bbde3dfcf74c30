/** The messages for the systemd journal: what a controller decided, and what it did. */

import { closedGatesText } from '../messages/holds.ts';
import type { Change } from './changes.ts';
import type { FailureCounts } from './pipeline-check.ts';

/** Describes one change of a controller's view in one line. */
export function changeText(change: Change): string {
	switch (change.kind) {
		case 'dead':
			return `dead: ${change.networks.join(', ')}`;
		case 'alive':
			return 'dead no longer';
		case 'held':
			// No remedy is given: it depends on whether the host is partly reachable, which a view lacks.
			return closedGatesText({ name: change.host, holds: change.holds, dead: true });
		case 'released':
			return 'held no longer';
		case 'unreadable':
			return `${change.network} cannot be read: ${change.error}`;
		case 'readable':
			return `${change.network} can be read again`;
	}
}

/** The log message for each action. */
export const journalTexts = {
	poweringOff: (name: string) => `powering ${name} off`,
	powerOffFailed: (name: string) => `${name} may not be off`,
	powerRead: (power: string) => `its BMC says ${power}`,
	forcedDown: 'Nova has it down',
	notForcedDown: 'Nova is not told yet',
	attempted: (name: string, number: number, outcome: string) =>
		`attempt ${number} of ${name}: ${outcome}`,
	yields: 'leaves recoveries to the others',
	recoveryStatus: (status: string | undefined) => `recovery ${status}`,
	closed: (reason: string) => `closed: ${reason}`,
	wasHeld: (gates: readonly string[]) => `back, was held by ${gates.join(', ')}`,
	startedNotification: (outcome: string) => `STARTED: ${outcome}`,
	enabledInNova: 'enabled in Nova',
	offMaintenance: 'off maintenance in Masakari',
	event: (id: string, error: string | null) => `event ${id}: ${error ?? 'sent'}`,
	lockNotRenewed: (error: string) => `the lock could not be renewed: ${error}`,
	lockNotReleased: (error: string) => `the lock ends with its session's TTL: ${error}`,
};

/** Summarises a cycle in one line for a handler's log. */
export function cycleText(
	{ failed, held }: FailureCounts,
	result: {
		readonly notified: readonly string[];
		readonly closed: readonly string[];
		readonly attemptedFencing: readonly string[];
		readonly isLeftToAnotherRun: boolean;
	},
): string {
	const parts = [
		`${failed} due`,
		`${held} held`,
		...(result.notified.length > 0 ? [`notified ${result.notified.join(', ')}`] : []),
		...(result.attemptedFencing.length > 0 ? [`fenced ${result.attemptedFencing.join(', ')}`] : []),
		...(result.closed.length > 0 ? [`closed ${result.closed.join(', ')}`] : []),
		...(result.isLeftToAnotherRun ? ['the lock is elsewhere'] : []),
	];
	return parts.join(', ');
}
