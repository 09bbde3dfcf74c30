/** How the parts of a simulated cloud tell each other, and a test, what happens. */

import { EventEmitter } from 'node:events';
import type { SimulatedStep } from './virtual-vm.ts';

/** What the product does to a host. */
export type Action = 'power-off' | 'block' | 'unblock' | 'force-down' | 'enable' | 'report';

/** What else happens to a machine. `stop` is the end of its kernel, for any reason. */
export type Happening =
	| 'stop'
	| 'boot'
	| 'nova-compute'
	| 'removed'
	| `step-${SimulatedStep}`
	| `${'evacuation' | 'migration'}-${'finished' | 'failed'}`;

export class Journal extends EventEmitter<{
	/** Comes before the action takes effect. `sentAt` is when the request left the controller. */
	action: [action: Action, host: string, sentAt: number];
	happening: [happening: Happening, machine: string];
	/** The state of this machine, of its links or of its VMs has changed. */
	change: [machine: string];
}> {}
