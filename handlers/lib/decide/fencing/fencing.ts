/**
 * Decides how a failed host is fenced through its BMC, so that none of its VMs can run twice (I10).
 * In fencing mode `power-off` the host is powered off first. In fencing mode `verify` its BMC is
 * only read. In both modes, the host is proven off by `fencing.readings` consecutive readings of
 * `off`. `proof.ts` lists the other proofs.
 *
 * Fencing proceeds in rounds. A round is first committed to the host's incident in KV, and then one
 * controller runs the fence agent. While the agent runs, the round keeps `next_try` in the future.
 * That is its "lease", which stops other controllers from beginning a round.
 *
 * Hosts that are held because they failed together are not powered off. `power-loss.ts` decides
 * what the readings of their BMCs prove.
 */

import type { EpochMs } from '../../base/time.ts';
import { reasons } from '../../messages/reasons.ts';
import type { FenceAction } from '../../model/fencing-job.ts';
import {
	type Fencing,
	type Incident,
	lastReadingAt,
	wasPowerOffSent,
} from '../../model/incident.ts';
import type { PowerOffResult, PowerReading } from '../../model/power.ts';
import type { EnabledFencing, FencingSettings } from '../../model/settings.ts';
import { timersMs } from '../../model/timers.ts';
import {
	type AttemptStart,
	type HostFacts,
	type Stored,
	type World,
	zeroIfFarAhead,
} from '../../model/world.ts';
import { offReadingsInRounds, provesPowerOff } from '../host/power.ts';
import { isDeclaredOff } from '../host/recover-override.ts';
import { backOffMs } from '../incident/attempts.ts';

const maxErrorLength = 300;

/** The fencing state before the first round. `offs` counts the committed power-offs. */
export const initialFencing: Pick<Fencing, 'round' | 'offs' | 'readings' | 'failures'> &
	Partial<Fencing> = {
	round: 0,
	offs: 0,
	readings: 0,
	failures: 0,
};

const hasRecentReading = (fencing: Pick<Fencing, 'last_result'>, now: EpochMs): boolean =>
	Math.abs(now - (lastReadingAt(fencing) ?? -Infinity)) <= timersMs.fencingProofLifetime;

/**
 * Returns the fencing state without a `last_result` that is not a reading of the BMC. Such a result
 * is `unanswered`, if the BMC did not answer, or a `proof` by a crash kernel or by a block in Ceph.
 * With a `proof`, `proven_at` is removed too.
 */
function withoutNonReadingResult(fencing: Fencing | undefined): typeof initialFencing {
	if (fencing === undefined) return initialFencing;
	const { last_result, ...withoutResult } = fencing;
	if (last_result?.kind === 'unanswered') return withoutResult;
	const { proven_at: _, ...unproven } = withoutResult;
	return last_result?.kind === 'proof' ? unproven : fencing;
}

const networksUp = ({ vector }: Pick<HostFacts, 'vector'>): string[] =>
	Object.keys(vector).filter((network) => vector[network] === 'up');

/**
 * Whether any host is being fenced, or is proven off and Masakari has yet to be notified. A host
 * whose last round failed does not count, because it is backing off.
 */
export function isFencingInProgress({ incidents }: Pick<Stored, 'incidents'>): boolean {
	return Object.values(incidents).some(
		({ value }) => value.fencing?.failures === 0 && value.state !== 'notified',
	);
}

/**
 * Returns the next step for a host that has to be proven off, or null if it has to wait for the
 * networks to detect the power-off. In fencing mode `power-off` the host is powered off first, and
 * again if its BMC still reports on. Readings are no proof while any network has the host up, or
 * once they are older than `timers.fencingProofLifetime`.
 *
 * `mayBeOutdated` tells whether a network's "up" may be stale, because this controller could not
 * observe that network until a moment ago.
 */
export function nextFencingStep(
	host: Pick<HostFacts, 'vector'>,
	incident: Incident | undefined,
	fencingSettings: EnabledFencing,
	now: EpochMs,
	mayBeOutdated: (network: string) => boolean = () => false,
): 'power-off' | 'read' | 'proven' | null {
	const { fencing } = incident ?? {};
	const needsPowerOff = !fencing?.offs || fencing.power === 'on';
	if (fencingSettings.mode === 'power-off' && needsPowerOff) return 'power-off';
	if (networksUp(host).length > 0) {
		const isDetectionOver =
			now - zeroIfFarAhead(fencing?.off_at ?? 0, now) >= timersMs.powerOffDetection;
		// If the BMC reports off while a network has the host up, it is taken for another host's BMC,
		// and only an operator can continue. So the BMC is not read until the networks have had time to
		// detect the power-off, and at least one "up" is known to be current (I15).
		return isDetectionOver && !networksUp(host).every(mayBeOutdated) ? 'read' : null;
	}
	const isProven = provesPowerOff(
		'round',
		offReadingsInRounds(fencing, now),
		fencingSettings.readings,
	);
	return isProven ? 'proven' : 'read';
}

/**
 * Returns a new incident that begins with fencing. Attempt number 0 means that nothing has been
 * sent to Masakari.
 */
export function newFencingIncident(
	{ name, vector }: HostFacts,
	{ controller, now, generatedTime }: AttemptStart,
): Omit<Incident, 'state'> {
	return {
		version: 1,
		name,
		vector,
		opened_at: now,
		generated_times: [],
		attempt: {
			number: 0,
			controller,
			generated_time: generatedTime,
			committed_at: now,
			outcome: 'unsent',
			look_ups: [],
		},
		next_try: now,
	};
}

/**
 * Returns the incident to commit before a fence agent runs. Opens an incident if the host has none.
 * `isInStorm` records that the timed end of a storm's hold has allowed this round.
 */
export function withNewRound(
	previous: Incident | undefined,
	host: HostFacts,
	action: FenceAction,
	fencingSettings: EnabledFencing,
	start: AttemptStart,
	{ isInStorm = false } = {},
): Incident {
	const { controller, now } = start;
	// A new round clears `doubt`, the stored contradiction that left the host to an operator.
	const { doubt: _, ...lastFencing } = withoutNonReadingResult(previous?.fencing);
	// A new power-off invalidates the earlier readings and any proof that rests on them.
	const { power: __, last_result: ___, proven_at: ____, ...withoutReading } = lastFencing;
	// The failures of the mode `verify` are mostly readings of "on", and say nothing about a power-off.
	const { error: _____, ...unfailed } = { ...withoutReading, failures: 0 };
	const beforePowerOff = lastFencing.mode === 'verify' ? unfailed : withoutReading;
	const carriedOver = {
		'power-off': { ...beforePowerOff, offs: lastFencing.offs + 1 },
		read: lastFencing,
		block: lastFencing,
	};
	const fencing: Fencing = {
		...carriedOver[action],
		...(isInStorm && { in_storm: true }),
		mode: fencingSettings.mode,
		round: lastFencing.round + 1,
		controller,
		readings: action === 'read' && hasRecentReading(lastFencing, now) ? lastFencing.readings : 0,
		next_try: now + timersMs.fencingLease,
	};
	return { ...(previous ?? newFencingIncident(host, start)), state: 'fencing', fencing };
}

/**
 * Returns the completed fencing state of a host that lost its power by itself, and was proven off
 * without a power-off (see `power-loss.ts`).
 */
export function powerLossProof(
	{ mode, readings }: EnabledFencing,
	{ controller, now }: AttemptStart,
): Fencing {
	return {
		mode,
		round: 1,
		controller,
		offs: 0,
		readings,
		last_result: { kind: 'reading', at: now },
		power: 'off',
		failures: 0,
		next_try: now,
		proven_at: now,
	};
}

/**
 * If an operator has declared the host off (`recover --is-off`), returns the incident marked as
 * proven without a reading. Otherwise returns it unchanged.
 */
export function withDeclaredOff(incident: Incident, host: HostFacts, world: World): Incident {
	const { settings, self: controller, now } = world;
	const { mode } = settings.fencing;
	if (mode === 'none' || !isDeclaredOff(host, world)) return incident;
	const { error: _, ...lastFencing } = withoutNonReadingResult(incident.fencing);
	const fencing = { mode, controller, proven_at: now, ...lastFencing, failures: 0, next_try: now };
	return { ...incident, fencing };
}

/**
 * Whether no network has the host up, and fencing has failed without a recent reading of its BMC.
 * The proof may then have to come from an operator, or from a block in Ceph.
 */
export function isDownWithBmcUnanswered(
	host: HostFacts,
	{ fencing }: Incident,
	now: EpochMs,
): boolean {
	return !!fencing?.failures && !hasRecentReading(fencing, now) && networksUp(host).length === 0;
}

/**
 * The state of a round when it records a result. If `continues` is true, the round renews its lease
 * and runs the agent again. Otherwise any controller may begin the next round.
 */
export interface RoundProgress {
	readonly round: number;
	readonly continues: boolean;
	readonly now: EpochMs;
	readonly random: number;
}

/**
 * Applies `update` to the incident's fencing state. Does nothing if another round has begun or
 * Masakari has been notified meanwhile.
 */
function updateRound(
	incident: Incident,
	{ round, continues, now }: RoundProgress,
	update: (fencing: Fencing) => Fencing,
): Incident {
	const { fencing, state } = incident;
	if (fencing?.round !== round || state === 'notified') return incident;
	const next_try = continues ? now + timersMs.fencingLease : now;
	return { ...incident, fencing: update({ ...fencing, next_try }) };
}

/** Whether this round is the last that was committed for this incident, and is still needed. */
export const isCurrentRound = (
	incident: Incident | undefined,
	{ openedAt, round }: { readonly openedAt: EpochMs; readonly round: number },
): boolean =>
	incident?.opened_at === openedAt &&
	incident.fencing?.round === round &&
	incident.state !== 'notified';

/**
 * Returns the incident with a renewed lease, which keeps other controllers from beginning a round.
 */
export const withRenewedLease = (incident: Incident, progress: RoundProgress): Incident =>
	updateRound(incident, progress, (fencing) => fencing);

/**
 * Renews the lease of a round whose agent is switching the power off, and moves `off_at` to now.
 * The power may be cut at any moment while the agent runs, so only heartbeats after that contradict
 * the power-off.
 */
export const withPowerOffUnderWay = (incident: Incident, progress: RoundProgress): Incident =>
	updateRound(incident, progress, (fencing) => {
		// The first power-off of a host in a storm clears its earlier failures. Most of those are no
		// failures of the BMC, but rounds that were given up because Ceph's answer forbade the
		// power-off.
		const { error: _, ...unfailed } = { ...fencing, failures: 0 };
		const isFirstInStorm = fencing.in_storm && fencing.off_at === undefined;
		return { ...(isFirstInStorm ? unfailed : fencing), off_at: progress.now };
	});

const maxVerifyPauseMs = 60_000;

/**
 * Counts another consecutive failure, discards the readings, and delays the next round by a
 * back-off.
 */
function withFailure(fencing: Fencing, error: string, { now, random }: RoundProgress): Fencing {
	const failures = fencing.failures + 1;
	// In fencing mode `verify`, a BMC that reports on is working, and an operator who has been paged
	// may cut the power at any moment. So the pause is kept short, to notice that soon.
	const awaitsOperator = fencing.mode === 'verify' && error === reasons.bmcOn;
	return {
		...fencing,
		readings: 0,
		failures,
		error: error.slice(0, maxErrorLength),
		next_try:
			now + Math.min(backOffMs(failures, random), awaitsOperator ? maxVerifyPauseMs : Infinity),
	};
}

/**
 * Returns the incident with the result of a power-off, or with the failure of a block. A command
 * that failed may still have worked: the next reading will show that.
 */
export function withRoundResult(
	incident: Incident,
	result: PowerOffResult,
	progress: RoundProgress,
): Incident {
	return updateRound(incident, progress, (fencing) =>
		result.ok ? fencing : withFailure(fencing, result.error, progress),
	);
}

/** Restores the `off_at` from before this round, because this round's power-off was never sent. */
export const withPowerOffUnsent = (
	incident: Incident,
	earlierOffAt: EpochMs | undefined,
	progress: RoundProgress,
): Incident =>
	updateRound(incident, progress, ({ off_at: _, ...fencing }) =>
		earlierOffAt === undefined ? fencing : { ...fencing, off_at: earlierOffAt },
	);

/**
 * Records that the BMC answered no reading in this round, which is what allows a block in Ceph.
 * Records nothing without `fencing.block`, or if the BMC has answered a reading within
 * `timers.fencingProofLifetime`.
 */
export function withUnansweredBmc(
	incident: Incident,
	{ round, now }: RoundProgress,
	{ block }: Pick<FencingSettings, 'block'>,
): Incident {
	const { fencing, state } = incident;
	if (block === undefined || fencing?.round !== round || state === 'notified') return incident;
	if (hasRecentReading(fencing, now)) return incident;
	return { ...incident, fencing: { ...fencing, last_result: { kind: 'unanswered' } } };
}

/**
 * Withdraws the proof, because the last reading just before the notification has found the host on.
 * This counts as a failure, but `power: 'on'` is not stored: that quick reading may have come from
 * a fallback PDU, whose outlet stays on while the host is off. The next round reads the BMC again.
 * In fencing mode `power-off` it powers the host off instead, if that has not been done yet.
 */
export const withProofWithdrawn = (incident: Incident, progress: RoundProgress): Incident =>
	updateRound(incident, progress, ({ proven_at: _, ...fencing }) =>
		withFailure(fencing, reasons.bmcOn, progress),
	);

/**
 * Returns why a BMC reading cannot be trusted, or null if it can. If the BMC reports off while a
 * network has the host up, it may be another host's BMC. If it reports on after it has reported
 * off, someone has switched the host on, or again the BMC is another host's. If we have sent a
 * power-off, the caller stores the contradiction as `doubt`, and only an operator's `recover`
 * allows another.
 */
function contradictionOf(
	previous: Fencing,
	power: 'on' | 'off',
	upNetworks: readonly string[],
): string | null {
	if (power === 'off') {
		return upNetworks.length > 0 ? reasons.offButUp(upNetworks) : null;
	}
	return previous.power === 'off' ? reasons.bmcOnAgain : null;
}

/**
 * Returns the incident with a BMC reading. Enough consecutive readings of `off` prove the host off,
 * and any other reading resets the count.
 */
export function withBmcReading(
	incident: Incident,
	reading: PowerReading,
	host: Pick<HostFacts, 'vector'>,
	progress: RoundProgress,
	fencingSettings: EnabledFencing,
): Incident {
	const updated = updateRound(incident, progress, (fencing) => {
		if (reading.kind === 'error') return withFailure(fencing, reading.error, progress);
		const { now } = progress;
		const last_result = { kind: 'reading', at: now } as const;
		const { error: _, ...afterReading } = { ...fencing, power: reading.kind, last_result };
		const contradiction = contradictionOf(fencing, reading.kind, networksUp(host));
		if (contradiction !== null || reading.kind === 'on') {
			const failed = withFailure(afterReading, contradiction ?? reasons.bmcOn, progress);
			return contradiction !== null && wasPowerOffSent({ fencing })
				? { ...failed, doubt: contradiction }
				: failed;
		}
		const readings = hasRecentReading(fencing, now) ? fencing.readings + 1 : 1;
		if (readings < fencingSettings.readings) return { ...afterReading, readings };
		return { ...afterReading, readings, failures: 0, proven_at: fencing.proven_at ?? now };
	});
	// A device that was busy with another login has not failed, so that error allows no block in
	// Ceph.
	const isUnanswered = reading.kind === 'error' && !reading.isDeviceBusy;
	return isUnanswered ? withUnansweredBmc(updated, progress, fencingSettings) : updated;
}
