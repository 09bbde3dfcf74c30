/** Describes the gates that do not hold a host, for `hostmonitor explain`. */

import type { GateCode } from '#core/model/hold.ts';

interface OpenGateFacts {
	/** The controllers that would recover the host. */
	readonly voters: readonly string[];
	readonly offsetMs: number | null;
	readonly segment: string | undefined;
}

const openGateTexts: Readonly<Record<GateCode, (facts: OpenGateFacts) => string>> = {
	unreadable: () => 'the KV keys that concern it can be parsed',
	paused: () => 'recoveries are not paused',
	maintenance: () => 'it is not in maintenance',
	migration: () => 'no VM of it is in a migration that an evacuation could harm',
	drained: () => 'it was not both out of service in Nova and without VMs when it failed',
	overdue: () => 'no maintenance expired while it was down',
	leaving: () => 'none of its Consul agents left gracefully',
	power: () => 'nothing contradicts the power status from its BMC',
	together: () => 'no limit on simultaneous or hourly failures applies',
	heartbeat: () => 'no heartbeat in Nova contradicts Consul',
	quorum: () => 'no power-off would cost Consul its quorum',
	outvoted: ({ voters }) => `a majority of the controllers votes for it: ${voters.join(', ')}`,
	alive: () => "it answers no other controller's TCP probe",
	clock: ({ offsetMs }) =>
		offsetMs === null
			? "Masakari's time is unknown, so the clock is not checked"
			: `this controller's clock is ${(offsetMs / 1000).toFixed(1)} s from Masakari's`,
	disks: () => 'it is not held for the local disks of its VMs (vm_disks)',
	nova: () => 'nothing shows that Nova could move no VM',
	masakari: ({ segment }) =>
		`Masakari would accept a notification${segment ? ` (segment ${segment})` : ''}`,
	mode: () => 'this controller may act (mode: act)',
};

/** Describes the condition that holds while this gate is open. */
export const openGateText = (gate: GateCode, facts: OpenGateFacts): string =>
	openGateTexts[gate](facts);
