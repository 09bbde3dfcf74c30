/** The messages for the systemd journal: what a controller decided, and what it did. */

import type { HeldOutage } from '../model/history.ts';
import { codeOfGate, type ShownHold } from '../model/hold.ts';
import { causesText } from './hold-causes.ts';
import { networksText, vmNameText } from './text.ts';

/**
 * One change of a host's state or of a network's readability. The kind `released` says that no gate
 * holds the host any longer.
 */
export type Change = { readonly level: 'info' | 'warn' } & (
	| { readonly kind: 'dead'; readonly host: string; readonly networks: readonly string[] }
	| { readonly kind: 'held'; readonly host: string; readonly holds: readonly ShownHold[] }
	| { readonly kind: 'alive' | 'released'; readonly host: string }
	| { readonly kind: 'unreadable'; readonly network: string; readonly error: string }
	| { readonly kind: 'readable'; readonly network: string }
);

const holdCodesText = (holds: readonly { readonly gate: string }[]): string =>
	holds.map(({ gate }) => `[held-by-${codeOfGate(gate)}]`).join(' ');

/** Describes one change of a controller's view in one line. */
export function changeText(change: Change): string {
	switch (change.kind) {
		case 'dead':
			return `${change.host} has failed${change.networks.length > 0 ? `: it is down on ${networksText(change.networks)}` : ''}`;
		case 'alive':
			return `${change.host} no longer counts as failed`;
		case 'held':
			// No remedy is given: it depends on whether the host is partly reachable, which a view lacks.
			return `${change.host} is not evacuated: ${causesText(change.holds)} ${holdCodesText(change.holds)}`;
		case 'released':
			return `no safety rule holds ${change.host} any longer`;
		case 'unreadable':
			return `cannot query the ${change.network} network: ${change.error}`;
		case 'readable':
			return `the ${change.network} network can be queried again`;
	}
}

export const journalTexts = {
	startingVm: (vm: string, isAccepted: boolean) =>
		isAccepted
			? `starting the VM ${vmNameText(vm)}`
			: `Nova has not started the VM ${vmNameText(vm)}`,
	queueDeletion: (name: string, error: string | undefined) =>
		error
			? `the queue of ${name} in RabbitMQ was not deleted: ${error}`
			: `${name} has no queue in RabbitMQ now`,
	poweringOff: (name: string) => `powering ${name} off`,
	returnedEarly: (name: string) => `${name} is running again before its evacuation has ended`,
	poweringOffAgain: (name: string) => `powering ${name} off again, until its evacuation has ended`,
	poweringOffBlocked: (name: string) => `powering ${name} off, to stop the duplicates of its VMs`,
	keptOnForCeph: (name: string) => `${name} keeps its power, because it runs a daemon of Ceph`,
	powerOffFailed: (name: string) => `the power-off of ${name} failed, so it may still be running`,
	powerRead: (power: string) =>
		power === 'error' ? 'cannot query the BMC' : `the BMC reports power ${power}`,
	crashKernelMessage: (network: string) =>
		`a crash kernel has sent a message from its address on the ${network} network`,
	blocking: (address: string) => `blocking ${address} in Ceph, because the BMC does not answer`,
	blocked: 'Ceph lists the block',
	notBlocked: 'no block in Ceph is confirmed',
	unblocked: 'lifted the block in Ceph',
	forcedDown: 'marked the compute service as forced down in Nova',
	notForcedUp: 'the host is running again, and is still forced down in Nova',
	notForcedDown: 'the compute service is not forced down in Nova yet',
	attempted: (name: string, number: number, outcome: string) =>
		outcome === 'nothing-there'
			? `attempt ${number} to notify Masakari of ${name}: not found in Masakari's list`
			: `attempt ${number} to notify Masakari of ${name}: ${outcome}`,
	yields: 'letting the other controllers try first',
	recoveryStatus: (status: string | undefined) => `evacuation status in Masakari: ${status}`,
	closed: (reason: string) =>
		`closed the incident: ${reason === 'returned' ? 'the host is back' : 'an operator ran hostmonitor forget'}`,
	wasHeld: (holds: HeldOutage['holds']) =>
		`the host is back, and was not evacuated ${holdCodesText(holds)}`,
	startedNotification: (outcome: string) =>
		`notification of the host's return (STARTED): ${outcome}`,
	enabledInNova: 'enabled the compute service in Nova',
	forcedUp: 'cleared forced_down in Nova',
	offMaintenance: 'ended the maintenance in Masakari',
	event: (id: string, error: string | null) =>
		error === null ? `event ${id}: sent` : `event ${id}: not sent: ${error}`,
	lockNotRenewed: (error: string) => `the lock could not be renewed: ${error}`,
	lockNotReleased: (error: string) =>
		`the lock could not be released, and will expire with its session: ${error}`,
};

/** Summarises a cycle in one line for a handler's log. */
export function cycleText(
	{ failed, held }: { readonly failed: number; readonly held: number },
	result: {
		readonly notified: readonly string[];
		readonly closed: readonly string[];
		readonly attemptedFenceOrForceDown: readonly string[];
		readonly isLeftToAnotherRun: boolean;
	},
): string {
	const action = (verb: string, hosts: readonly string[]) =>
		hosts.length > 0 ? [`${verb} ${hosts.join(', ')}`] : [];
	return [
		`hosts: ${failed} failed, ${held} held`,
		...action('notified Masakari of', result.notified),
		...action('attempted to fence', result.attemptedFenceOrForceDown),
		...action('closed the incident of', result.closed),
		...(result.isLeftToAnotherRun ? ['another run holds the lock'] : []),
	].join('; ');
}
