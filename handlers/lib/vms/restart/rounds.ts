/** `evacuate_vms: auto`: decides which steps a round takes, and when the next round follows. */

import type { EpochMs } from '../../base/time.ts';
import { evaluateHost } from '../../decide/host/evaluate.ts';
import { isProvenOff } from '../../decide/host/fencing-status.ts';
import { hasReachedDestination } from '../../decide/incident/evacuations.ts';
import { shorten } from '../../messages/text.ts';
import type { AutoEvacuation } from '../../model/incident.ts';
import type { Evacuation } from '../../model/openstack.ts';
import { timersMs } from '../../model/timers.ts';
import { strayGuestsOf } from '../../model/vm-list.ts';
import type { World } from '../../model/world.ts';
import { maxPauseMs, minPauseMs } from '../decide/auto-evacuation.ts';
import { hasHadStrayGuest } from '../decide/auto-start.ts';
import { hostsThatMayHold } from '../decide/queued-requests.ts';
import type { Obstacle } from '../decide/restart.ts';
import type { HostPlan, Step } from './plan.ts';
import type { DownCause, Outcome } from './request.ts';

/** A VM whose rebuild has failed on this many hosts may be the cause, and would crash a further one. */
const maxFailedDestinations = 2;
/** Each attempt leaves a record in Nova, and every reading lists all records of the host. */
const maxRecordsForAllVms = 500;
/** An obstacle that should pass by itself is left to an operator if no request was possible for this long. */
const maxWaitMs = 1_200_000;
const passingObstacles: readonly Obstacle[] = [
	'unknown',
	'moving',
	'busy',
	'masakari-works',
	'dead-destination',
];

/** Returns the VM's evacuations of this outage, newest first. */
const attemptsOf = ({ vm, of }: Step): Evacuation[] =>
	of.reading?.evacuations.filter((record) => record.vm === vm.id) ?? [];

/**
 * Whether a destination has failed to rebuild a VM since our first request, and no operator has looked yet.
 * The cause may lie in our request, such as a token that Cinder refuses, and would then spoil every VM.
 */
function hasSpoiledVm({ facts, list, reading }: HostPlan['of']): boolean {
	const since =
		(facts.incident?.auto_evacuation?.first_request_at ?? Infinity) - timersMs.clockSkew;
	const suspects = strayGuestsOf(list).flatMap(({ records = [], is_replayed }) =>
		is_replayed ? [] : records,
	);
	return !!reading?.evacuations.some(
		({ id, updatedAt = Infinity }) => suspects.includes(id) && updatedAt > since,
	);
}

/** Whether a host may take an earlier request for this VM during a new rebuild, which gives it two guests. */
function mayMeetReplay({ vm, of: { facts, list } }: Step, world: World): boolean {
	const queued = list.queued_requests?.find(({ id }) => id === vm.id);
	const holders = queued ? hostsThatMayHold(queued.at, facts.host, world) : [];
	return holders.some(([host]) => !isProvenOff(evaluateHost(host, world), world));
}

/** Returns the steps of the plan of `restart-vms` that may be taken without an operator. */
export function automaticSteps({ of, world, steps }: HostPlan): Step[] {
	const { masakari } = world;
	// An operator disables a segment so that none of its VMs is evacuated.
	const isDisabled = masakari?.ok && masakari.hosts.get(of.facts.host)?.segment_enabled === false;
	if (isDisabled || hasSpoiledVm(of)) return [];
	return steps.filter(
		(step) =>
			step.decision.kind === 'evacuate' &&
			!step.vm.ran_in_error &&
			!hasHadStrayGuest(step.vm.id, of.list) &&
			!mayMeetReplay(step, world) &&
			attemptsOf(step).filter(hasReachedDestination).length < maxFailedDestinations,
	);
}

const lastAttemptIdOf = (step: Step): number => attemptsOf(step)[0]?.id ?? 0;

/** Whether Nova had no room for the VM at its last attempt, and has found none for any VM since. */
function waitsForRoom(step: Step): boolean {
	const lastPlaced = step.of.reading?.evacuations.find(hasReachedDestination)?.id ?? 0;
	const [last] = attemptsOf(step);
	return !!last && (last.status === 'error' || !!last.isRefused) && last.id > lastPlaced;
}

/**
 * Returns the steps that a round has yet to take, in their order. It tries each VM, because a server group
 * can keep one from room that another could use. But once the outage has left many records in Nova, the
 * VMs that wait for room take turns, one of each flavor.
 */
export function remainingSteps(
	steps: readonly Step[],
	hasHadTurn: (step: Step) => boolean,
	isPreferred: (step: Step) => boolean,
): Step[] {
	const inOrder = steps.toSorted(
		(a, b) =>
			Number(isPreferred(b)) - Number(isPreferred(a)) || lastAttemptIdOf(a) - lastAttemptIdOf(b),
	);
	const recordCount = steps[0]?.of.reading?.evacuations.length ?? 0;
	const waiting = recordCount < maxRecordsForAllVms ? [] : inOrder.filter(waitsForRoom);
	return inOrder.filter((step) => {
		if (!waiting.includes(step)) return !hasHadTurn(step);
		const alike = waiting.filter(
			(other) =>
				other.inNova?.flavor === step.inNova?.flavor && isPreferred(other) === isPreferred(step),
		);
		return alike[0] === step && !alike.some(hasHadTurn);
	});
}

/** Returns the record to store before a request. A process that dies then leaves a pause behind. */
export const withRequest = (last: AutoEvacuation, now: EpochMs): AutoEvacuation => ({
	...last,
	requests: last.requests + 1,
	first_request_at: last.first_request_at ?? now,
	last_request_at: now,
	next_try: now + minPauseMs,
});

/** Returns why Nova has not brought a VM back, or null if Nova is not the cause. */
export function errorOf(cause: DownCause): string | null {
	if ('failure' in cause) return cause.failure.error;
	if ('fault' in cause) return cause.fault;
	if ('host' in cause) return `its destination ${cause.host} is down`;
	const isWithoutResult = ['not-moved', 'not-started', 'timed-out'].includes(cause.kind);
	return isWithoutResult ? 'Nova shows no result' : null;
}

/** Whether Nova has refused the request itself, as it does if the credential lacks the right. */
const isRefusal = (cause: DownCause): boolean =>
	'failure' in cause && (cause.failure.status ?? 500) < 500;

export interface Round {
	/** The steps of the plan that the round did not take. */
	readonly untaken: readonly Step[];
	readonly outcomes: readonly Outcome[];
}

/** Returns the record after a round. The pause doubles with each round in which Nova has failed. */
export function afterRound(
	{ error: _error, needs_operator: _needsOperator, ...last }: AutoEvacuation,
	{ untaken, outcomes }: Round,
	now: EpochMs,
): AutoEvacuation {
	const causes = outcomes.flatMap((outcome) => (outcome.kind === 'down' ? outcome.cause : []));
	const [error] = causes.flatMap((cause) => errorOf(cause) ?? []);
	const hasWaitedTooLong = now - (last.last_request_at ?? last.began_at) >= maxWaitMs;
	const isLasting = ({ decision }: Step) =>
		decision.kind !== 'leave' || !passingObstacles.includes(decision.obstacle);
	const needsOperator =
		untaken.some(isLasting) ||
		causes.some(isRefusal) ||
		(hasWaitedTooLong && untaken.length + causes.length > 0);
	const pauseMs = error ? Math.min(minPauseMs * 2 ** last.failed_rounds, maxPauseMs) : minPauseMs;
	return {
		...last,
		next_try: now + pauseMs,
		recovered: last.recovered + outcomes.filter(({ kind }) => kind === 'running').length,
		...(error && { failed_rounds: last.failed_rounds + 1, error: shorten(error, 200) }),
		...(needsOperator && { needs_operator: true }),
	};
}
