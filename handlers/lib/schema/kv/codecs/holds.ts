/** The stored form of holds: for each closed gate, the message of its cause. */

import { causeText } from '#core/messages/hold-causes.ts';
import { type GateName, gateNames, type Hold } from '#core/model/hold.ts';

import { keeping, restoringUnknown } from './codec.ts';

export type StoredHolds = Readonly<Record<string, string>>;

/**
 * Compat 0.2.0: that release lacks these gates, so each is stored under the name of one that it
 * treats alike. Only the start of the message tells them apart. A message that another release has
 * worded differently is read as a hold of the stored gate, which decides the same.
 */
const renamedGates: readonly (readonly [gate: GateName, storedAs: GateName, message: RegExp])[] = [
	['overdue', 'leaving', /^it was still down/],
	['gap', 'together', /^(the whole|no host could)/],
	['hourly-limit', 'together', /^the hourly limit/],
	['heartbeat', 'alive', /^Nova still/],
	['quorum', 'masakari', /^powering it off/],
	['disks', 'masakari', /^an evacuation may erase/],
	['nova', 'masakari', /^Nova could move no VM/],
];

export const storedNameOf = (name: string): string =>
	renamedGates.find(([gate]) => gate === name)?.[1] ?? name;

const gateOf = (name: GateName, text: string): GateName =>
	renamedGates.find(([, storedAs, message]) => storedAs === name && message.test(text))?.[0] ??
	name;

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
	const holds = entries.flatMap(([name, text]): Hold[] =>
		isGateName(name) ? [{ gate: gateOf(name, text), kind: 'stored', text }] : [],
	);
	return keeping(Object.fromEntries(entries.filter(([name]) => !isGateName(name))), holds);
}
