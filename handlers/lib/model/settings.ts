/** The settings that decisions depend on. Their keys are hashed, and so cannot be renamed. */

import type { Matrix } from './matrix.ts';

/**
 * The fencing mode `power-off`. Compat 0.3.0: the digest and incidents have its earlier name, which
 * does not mean that fencing is disabled.
 */
export const powerOffMode = 'off';

/** Whether and how a host must be proven off before Masakari is notified. */
export type FencingSettings = FencingMode & {
	/** A message from a host's crash kernel is a proof, in any mode. */
	readonly kdump?: true;
	/** In mode `power-off`, a host whose BMC fails is blocked in Ceph at its address on this network. */
	readonly block?: string;
	/** After this time, so is a host that has failed with others and whose BMC does not answer. */
	readonly blockAfterMs?: number;
};

type FencingMode =
	/** Masakari is notified without any proof that the host is off. */
	| { readonly mode: 'none' }
	| {
			/** `power-off` powers the host off, and verifies that. With `verify` it must be off already. */
			readonly mode: 'verify' | typeof powerOffMode;
			/** How many consecutive readings of `off` are the proof. */
			readonly readings: number;
			/** A fence agent that takes longer for a reading is killed. */
			readonly timeoutMs: number;
			/** A host that is proven off is set to `forced_down` in Nova. */
			readonly forceDown?: true;
	  };

/**
 * The part of the configuration that decisions depend on. Controllers compare its digest, and vote
 * against each other if it differs.
 *
 * Compat 0.2.0: an unchanged file must keep the digest that 0.2.0 computes. So a new setting is
 * optional here, and absent unless the operator has set it.
 */
export interface Settings {
	/** The network names, in the order of the matrix's columns. */
	readonly networks: readonly string[];
	/** The network whose Consul cluster holds our KV. */
	readonly hub: string;
	/** By network, the pattern of its node names, with `*` for the host name. Absent if it is `*`. */
	readonly nodeNames: Readonly<Record<string, string>>;
	readonly matrix: Matrix;
	/** The setting `confirm`: the base of the grace period, and how long a host must be back. */
	readonly confirmMs: number;
	/**
	 * Replaces `confirmMs` as the grace period of a host that is unreachable on all networks. Absent
	 * if the operator has set `confirm`. It is not part of the digest.
	 */
	readonly unreachableGraceMs?: number;
	/** The setting `grace_period`, which replaces both for a host that shows no sign of life. */
	readonly gracePeriodMs?: number;
	/**
	 * The management network, which carries nova-compute's heartbeats. Absent if it is not monitored.
	 * It follows from the network names, and is not part of the digest.
	 */
	readonly heartbeatNetwork?: string;
	readonly mode: 'act' | 'observe';
	readonly hosts: {
		readonly include: readonly string[];
		readonly exclude: readonly string[];
		/** Whether hosts that run Consul servers are monitored. */
		readonly servers: boolean;
	};
	readonly storm: {
		/** How many hosts may fail at about the same time and still be recovered. */
		readonly atOnce: number;
		/** How many hosts may be recovered within an hour. */
		readonly perHour: number;
	};
	/** Whether a host that Consul reports failed is probed by TCP before it counts as down. */
	readonly agentProbe: boolean;
	readonly fencing: FencingSettings;
	/** `vm_disks: ask`: a host waits for an operator if its recovery would erase a VM's disk. */
	readonly holdsForDisks?: true;
	/** `vm_disks: shared`. Only messages use it, and it is not part of the digest. */
	readonly hasSharedDisks?: true;
}
