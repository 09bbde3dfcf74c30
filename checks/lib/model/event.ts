/** The queue from which events are sent to operators. Times are wall time in ms. */

import type { Parts } from './finding.ts';

export interface Outbox {
	readonly version: 1;
	readonly events: readonly QueuedEvent[];
}

export interface QueuedEvent {
	readonly id: string;
	/**
	 * For a trigger that can recur: its key, for as long as this event's outage lasts. Null after
	 * that, and for any other trigger, whose key is the id.
	 */
	readonly ongoing: string | null;
	readonly kind: string;
	readonly host: string | null;
	readonly level: string;
	readonly code: string | null;
	/** The message. It is emptied once the event is sent. */
	readonly text: string;
	readonly fix: string | null;
	/** Set if the message is a finding's, until the event is sent. */
	readonly parts?: Parts;
	/**
	 * `young`: its trigger has not lasted long enough yet. `due`: it is to be sent. `lost`: all
	 * attempts have failed.
	 */
	readonly state: 'young' | 'due' | 'sent' | 'lost';
	/** When it was queued. */
	readonly at: number;
	/** When and by which controller its trigger was last observed. */
	readonly seen_at: number;
	readonly seen_by: string;
	/** The controller that tries first, or that tried last. */
	readonly sender: string;
	readonly tries: number;
	readonly next_try: number;
	readonly error: string | null;
	/** In a `host-waits` for one host: it was down on all networks. */
	readonly unreachable?: boolean;
	/** In the outcome of one host's recovery: whether hostmonitor has powered it off. */
	readonly powered_off?: boolean;
	/** It has promised another alert, should `evacuate_vms` stop. */
	readonly is_provisional?: boolean;
	/** In `host-recovered` for one host: when it failed. */
	readonly failed_at?: number;
	/** In `host-waits`: the hosts whose fencing it announces, and the time of that if it is still ahead. */
	readonly announced?: readonly string[];
	readonly recovers_at?: number;
	readonly group?: EventGroup;
	/** In an event about a link: the host or controller that has it. Several links have no `owner`. */
	readonly link?: { readonly network: string; readonly owner?: string };
}

/** The hosts of an event that is about several. `events/decide/group-events.ts` maintains the lists. */
export interface EventGroup {
	/** The hosts whose outage lasts. */
	readonly hosts: readonly string[];
	/** The hosts whose outage is over. */
	readonly ended: readonly string[];
	/** How many hosts it had when its message was written. */
	readonly count: number;
	/** Whether the hosts were down on all networks. */
	readonly unreachable: boolean;
	/** When the last host joined it while it was `young`. */
	readonly grown_at: number;
	/** The lists are incomplete, because they did not fit into KV. */
	readonly is_cut?: boolean;
	/** In a further alarm about one outage: the id of the first, whose all-clear ends this one too. */
	readonly follows?: string;
	/** In an all-clear: the id of the event that it ends. */
	readonly ends?: string;
}

export type EventQueue = readonly QueuedEvent[];

/** The controller that runs this cycle, and its wall time in ms. */
export interface CycleStamp {
	readonly self: string;
	readonly now: number;
}
