/** The stored form of holds: for each closed gate, the message of its cause. */

import { causeText } from '../../../messages/hold-causes.ts';
import { type GateName, gateNames, type Hold } from '../../../model/hold.ts';

import { keeping, restoringUnknown } from './codec.ts';

export type StoredHolds = Readonly<Record<string, string>>;

/**
 * Compat 0.2.0: that release lacks these gates, so each is stored under the name of one that it
 * treats alike.
 */
const storedNames = new Map<string, GateName>([
	['overdue', 'leaving'],
	['gap', 'together'],
	['hourly-limit', 'together'],
	['heartbeat', 'alive'],
	['quorum', 'masakari'],
	['disks', 'masakari'],
]);

export const storedNameOf = (gate: string): string => storedNames.get(gate) ?? gate;

const isGateName = (name: string): name is GateName => gateNames.some((gate) => gate === name);

/** Of two gates with the same stored name, the message of the later one is kept. */
export const encodeHolds = (holds: readonly Hold[]): StoredHolds =>
	restoringUnknown(
		holds,
		Object.fromEntries(holds.map((hold) => [storedNameOf(hold.gate), causeText(hold)])),
	);

/** The facts of the causes are lost: only the gate and the message remain. */
export function decodeHolds(stored: StoredHolds): Hold[] {
	const entries = Object.entries(stored);
	const holds = entries.flatMap(([gate, text]): Hold[] =>
		isGateName(gate) ? [{ gate, kind: 'stored', text }] : [],
	);
	return keeping(Object.fromEntries(entries.filter(([name]) => !isGateName(name))), holds);
}
