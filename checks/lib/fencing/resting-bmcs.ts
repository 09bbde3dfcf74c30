/**
 * Decides which BMCs a run of the fencing check leaves at rest. A reading starts a fence agent, and
 * takes a lock in KV, so a large cloud's healthy BMCs take turns. A BMC rests only on this controller's record of a
 * flawless reading. Without that record it is read. A BMC at rest is still asked for its identity and its
 * power in each run, without an agent (`read-in-turns.ts`).
 */

import * as shape from '#core/base/shape.ts';
import type { EpochMs } from '#core/base/time.ts';
import type { Vector } from '#core/model/health.ts';
import type { BmcOwners } from '#core/model/identity.ts';
import type { Stored } from '#core/model/world.ts';

/** By host, the last reading of its BMC, if that was flawless. */
export type HealthyBmcs = shape.TypeOf<typeof healthyBmcsShape>;
export const healthyBmcsShape = shape.recordOf(
	shape.object({
		at: shape.epochMs,
		/** Whose machine the BMC has reported: its host's `own`, an `unknown` one, or `none` without an answer. */
		identity: shape.oneOf('own', 'unknown', 'none'),
	}),
);

/** Each run reads one in this many healthy BMCs, and at least `minTurnSize`. If that is half of all, none rests. */
const turnsPerRound = 20;
const defaultMinTurnSize = 25;
/** An older reading is repeated even out of turn, as after the check was stopped. */
const maxReadingAgeMs = 2 * 3_600_000;
/** This many healthy BMCs that fail in one turn suggest a common cause, such as a switch or a password. */
const commonFailureCount = 2;

export const isDownAnywhere = (vector: Vector = {}): boolean =>
	Object.values(vector).some((health) => health === 'down' || health === 'left');

/** Returns null for the BMC of another host. */
function identityOf(host: string, owners: BmcOwners) {
	const owner = owners.get(host);
	if (owner === undefined) return 'none';
	return owner === null ? 'unknown' : owner === host ? 'own' : null;
}

interface Circumstances {
	readonly stored: Pick<Stored, 'bmcs' | 'annotations'>;
	readonly vectors: ReadonlyMap<string, Vector>;
	readonly self: string;
	readonly now: EpochMs;
	readonly minTurnSize?: number | undefined;
}

/** Returns the hosts whose BMCs this run need not read. */
export function restingHosts(
	hosts: ReadonlySet<string>,
	healthy: HealthyBmcs,
	{ stored, vectors, self, now, minTurnSize = defaultMinTurnSize }: Circumstances,
): ReadonlySet<string> {
	if (hosts.size <= 2 * minTurnSize) return new Set();
	const progress = stored.annotations['bmcs-read'][self]?.value;
	const reports = Object.values(stored.bmcs).map(({ value }) => value.faults);
	const candidates = [...hosts].sort().flatMap((host, i) => {
		const last = healthy[host];
		const mayRest =
			last !== undefined &&
			Math.abs(now - last.at) < maxReadingAgeMs &&
			progress?.read[host] === true &&
			// A fault gives an alert only once all controllers have found it.
			!reports.some((faults) => faults[host]) &&
			!isDownAnywhere(vectors.get(host));
		return mayRest ? { host, at: last.at, turn: i % turnsPerRound } : [];
	});
	// Neighbours by name get different turns, so that each turn has BMCs of every rack.
	const oldestFirst = candidates.sort((a, b) => a.at - b.at || a.turn - b.turn);
	const turnSize = Math.max(minTurnSize, Math.ceil(hosts.size / turnsPerRound));
	return new Set(oldestFirst.slice(turnSize).map(({ host }) => host));
}

/** Whether so many BMCs have failed, whose last readings were flawless, that none may rest. */
export const isCommonFailure = (failed: readonly string[], healthy: HealthyBmcs): boolean =>
	failed.filter((host) => healthy[host]).length >= commonFailureCount;

/** Whether a resting BMC answers the question for its identity otherwise than at its last reading. */
export const hasChangedIdentity = (host: string, owners: BmcOwners, healthy: HealthyBmcs) =>
	identityOf(host, owners) !== healthy[host]?.identity;

/** Returns the record after a run. A BMC that was due, and is not `flawless`, leaves it. */
export function nextHealthyBmcs(
	before: HealthyBmcs,
	run: {
		readonly resting: ReadonlySet<string>;
		readonly flawless: readonly string[];
		readonly owners: BmcOwners;
		readonly at: EpochMs;
	},
): HealthyBmcs {
	return Object.fromEntries([
		...Object.entries(before).filter(([host]) => run.resting.has(host)),
		...run.flawless.flatMap((host) => {
			const identity = identityOf(host, run.owners);
			return identity ? [[host, { at: run.at, identity }] as const] : [];
		}),
	]);
}
