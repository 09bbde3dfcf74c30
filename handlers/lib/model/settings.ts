import type { Matrix } from './matrix.ts';

/** Whether a host must be proven off before Masakari is told, and what that takes. */
export type FencingSettings =
	/** Masakari is told on the matrix' word alone. */
	| { readonly mode: 'none' }
	| {
			/** `off`: we power it off, then verify; `verify`: it must be off already. */
			readonly mode: 'verify' | 'off';
			/** How many readings of `off` in a row are the proof. */
			readonly readings: number;
			/** A fence agent that takes longer is killed. */
			readonly timeoutMs: number;
			/** Nova is told that a host is down which is proven off (`forced_down`). */
			readonly forceDown?: true;
	  };

/**
 * The part of the configuration that decisions rest on; times in milliseconds. Controllers compare its digest, and vote
 * against each other if it differs. So a new setting is optional here, and absent unless the operator has set it: an
 * unchanged file must keep the digest that 0.2.0 computes.
 */
export interface Settings {
	/** Network names in the matrix' order. */
	readonly networks: readonly string[];
	readonly hub: string;
	/** How a network's nodes are called, `*` being the host's name; by network, where it is not `*`. */
	readonly nodeNames: Readonly<Record<string, string>>;
	readonly matrix: Matrix;
	readonly confirmMs: number;
	/** In place of that for a host that is silent everywhere. It changes no vote, and is no part of the digest. */
	readonly silentMs?: number;
	readonly mode: 'act' | 'observe';
	readonly hosts: {
		readonly include: readonly string[];
		readonly exclude: readonly string[];
		/** Whether hosts that run Consul servers are monitored. */
		readonly servers: boolean;
	};
	readonly storm: {
		/** How many hosts may fall together and be recovered. */
		readonly atOnce: number;
		/** How many hosts may be reported within an hour. */
		readonly perHour: number;
	};
	readonly agentProbe: boolean;
	readonly fencing: FencingSettings;
	/** `vm_disks: ask`: a host waits for an operator if its recovery would cost a VM its disk. */
	readonly holdsForDisks?: true;
}
