/** The stored form of holds: for each closed gate, the message of its cause. */

import { causeText } from '../messages/hold-causes.ts';
import { codeOfGate, type GateName, gateNames, type Hold } from '../model/hold.ts';
import type { HeldOutage } from '../model/incident.ts';

import { keeping, restoringUnknown } from './codec.ts';

export type StoredHolds = Readonly<Record<string, string>>;

/** By the name under which a hold is stored, its gate. */
export type StoredGates = Readonly<Record<string, string>>;

/**
 * Compat 0.5.0: that release, and the readers of `status --json`, do not have these gates. Each is
 * stored under the name of an older gate that they treat alike. The state of a host with such a
 * hold has the real gate in its field `gates`.
 */
const storedNames: Readonly<Record<string, GateName>> = {
	drained: 'leaving',
	overdue: 'leaving',
	gap: 'together',
	'hourly-limit': 'together',
	heartbeat: 'alive',
	quorum: 'masakari',
	disks: 'masakari',
	nova: 'masakari',
} satisfies Partial<Record<GateName, GateName>>;

/**
 * Compat 0.5.0: that release writes no field `gates`, so the real gate is recognised by its
 * message. These are the messages of that release, and must not follow changes to ours.
 */
const releasedMessages: readonly (readonly [GateName, RegExp])[] = [
	['overdue', /^it was still down/],
	['gap', /^(the whole|no host could)/],
	['hourly-limit', /^the hourly limit/],
	['heartbeat', /^Nova still/],
	['quorum', /^powering it off/],
	['disks', /^an evacuation may erase/],
	['nova', /^Nova could move no VM/],
	// Compat 0.8.0: these are in its history of held outages, which has no field `gates` either.
	['nova', /^Nova would send VMs/],
	['drained', /^somebody has disabled it/],
];

export const storedNameOf = (name: string): string =>
	(Object.hasOwn(storedNames, name) && storedNames[name]) || name;

/**
 * Returns the real gate of a stored hold. If it is not recognised, the gate of the stored name is
 * returned, which leads to the same decisions.
 */
function gateOf(name: GateName, text: string, gates: StoredGates | undefined): GateName {
	const named = gates
		? [gates[name]]
		: releasedMessages.flatMap(([gate, message]) => (message.test(text) ? [gate] : []));
	return gateNames.find((gate) => named.includes(gate) && storedNameOf(gate) === name) ?? name;
}

const isGateName = (name: string): name is GateName => gateNames.some((gate) => gate === name);

/** Of two gates with the same stored name, the message of the later one is kept. */
export const encodeHolds = (holds: readonly Hold[]): StoredHolds =>
	restoringUnknown(
		holds,
		Object.fromEntries(holds.map((hold) => [storedNameOf(hold.gate), causeText(hold)])),
	);

/** Returns the field `gates`, or undefined if each hold is stored under the name of its own gate. */
export function encodeGates(holds: readonly Hold[]): StoredGates | undefined {
	const byStoredName = new Map(holds.map(({ gate }) => [storedNameOf(gate), gate]));
	const renamed = [...byStoredName].filter(([name, gate]) => name !== gate);
	return renamed.length > 0 ? Object.fromEntries(renamed) : undefined;
}

/** The facts of the causes are lost: only the gate and the message remain. */
export function decodeHolds(stored: StoredHolds, gates?: StoredGates): Hold[] {
	const entries = Object.entries(stored);
	const holds = entries.flatMap(([name, text]): Hold[] =>
		isGateName(name) ? [{ gate: gateOf(name, text, gates), kind: 'stored', text }] : [],
	);
	return keeping(Object.fromEntries(entries.filter(([name]) => !isGateName(name))), holds);
}

/**
 * Returns the holds of an outage in the history. Each is there under the code of its gate, and also
 * under the older name, for those who read that.
 */
export const encodePastHolds = (holds: HeldOutage['holds']): StoredHolds =>
	Object.fromEntries(
		[storedNameOf, codeOfGate].flatMap((nameOf) =>
			holds.map(({ gate, text }) => [nameOf(gate), text]),
		),
	);

/** Returns each of those holds once, with the code of its real gate. */
export function decodePastHolds(stored: StoredHolds): HeldOutage['holds'] {
	const entries = Object.entries(stored);
	const isOlderName = (name: string, text: string) =>
		entries.some(
			([other, same]) => other !== name && storedNameOf(other) === name && same === text,
		);
	return entries.flatMap(([name, text]) => {
		const gate = isGateName(name) ? codeOfGate(gateOf(name, text, undefined)) : name;
		return isOlderName(name, text) ? [] : { gate, text };
	});
}
