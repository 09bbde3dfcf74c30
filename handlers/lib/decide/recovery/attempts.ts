/** One POST after another: when it is due, and what came of it. */

import type { Attempt, ClosedIncident, Incident } from '../../model/incident.ts';
import type { NotificationRow } from '../../model/openstack.ts';
import { timersMs } from '../../model/timers.ts';
import { type AttemptStart, type HostFacts, unlessFarAhead } from '../../model/world.ts';
import { isOwn, type PostAnswer } from './notification.ts';

/** What one POST or look-up taught us about an incident. */
export type AttemptOutcome =
	| Extract<PostAnswer, { readonly kind: 'accepted' }>
	| {
			readonly kind: 'refused' | 'unsent' | 'ambiguous';
			readonly error: string;
			readonly waitMs: number;
	  }
	/** A look-up that began at `lookedAt` (wall ms) found no row of ours. */
	| { readonly kind: 'nothing-there'; readonly observedAt: number };

/** Exponential, capped, and spread by `random` (0 to 1) so that controllers do not march in step. */
export function backOffMs(attempt: number, random: number): number {
	const full = Math.min(timersMs.maxRetry, timersMs.firstRetry * 2 ** Math.min(attempt - 1, 10));
	return Math.round(full * (0.5 + random / 2));
}

/** What a POST's answer and the look-up after it (null: it failed) come to. */
export function decideOutcome(
	answer: PostAnswer,
	rows: readonly NotificationRow[] | null,
	incident: Incident,
	random: number,
): AttemptOutcome {
	if (answer.kind === 'accepted') return answer;
	if (answer.kind === 'unsent') return { ...answer, waitMs: 0 };
	const waitMs = backOffMs(incident.attempt.number, random);
	const { error } = answer;
	const isUnknown = answer.kind === 'ambiguous' || (rows === null && answer.kind === 'conflict');
	if (isUnknown) return { kind: 'ambiguous', error, waitMs };
	const own = rows?.find((row) => isOwn(row, incident));
	if (own) return { kind: 'accepted', uuid: own.uuid, status: own.status };
	if (answer.kind === 'conflict') return { kind: 'refused', error, waitMs };
	const everywhereMs = answer.rarely ? timersMs.maxRetry : waitMs;
	return {
		// Without a look-up the next attempt keeps its time, as if nothing had been sent.
		kind: rows === null ? 'unsent' : 'refused',
		error,
		waitMs: answer.scope === 'controller' ? 0 : everywhereMs,
	};
}

/**
 * The incident with what was learnt of attempt `number`; unchanged where it has moved on. An acceptance counts, however
 * late it is learnt.
 */
export function withOutcome<T extends Incident | ClosedIncident>(
	incident: T,
	number: number,
	outcome: AttemptOutcome,
	now: number,
): T {
	if (incident.state === 'notified') return incident;
	const { attempt } = incident;
	if (outcome.kind === 'accepted') {
		const { error: _, ...rest } = attempt;
		return {
			...incident,
			state: 'notified',
			attempt: { ...rest, outcome: 'accepted' },
			notified_at: now,
			uuid: outcome.uuid,
			masakari_status: outcome.status,
		};
	}
	if (attempt.number !== number) return incident;
	if (outcome.kind === 'nothing-there') {
		// Two controllers that look at the same moment prove no more than one.
		const { observedAt } = outcome;
		if (!isLookUpDue(incident, observedAt)) return incident;
		return { ...incident, attempt: { ...attempt, look_ups: [...attempt.look_ups, observedAt] } };
	}
	const { kind, error } = outcome;
	const soonest = kind === 'ambiguous' ? incident.next_try : 0;
	const next_try = Math.max(soonest, now + outcome.waitMs);
	return { ...incident, attempt: { ...attempt, outcome: kind, error }, next_try };
}

/** The incident as it is committed before its next POST; the first one opens it. */
export function beginAttempt(
	before: Incident | undefined,
	host: Pick<HostFacts, 'name' | 'vector'>,
	{ controller, now, generatedTime }: AttemptStart,
): Incident {
	// A new time only after a definite refusal: the old row may still turn up under the old one.
	const isFirst = before === undefined || before.attempt.number === 0;
	const isRenewed = isFirst || before.attempt.outcome === 'refused';
	const generated_time = isRenewed ? generatedTime : before.attempt.generated_time;
	const attempt: Attempt = {
		number: (before?.attempt.number ?? 0) + 1,
		controller,
		generated_time,
		committed_at: now,
		look_ups: [],
	};
	const opened = { version: 1 as const, name: host.name, vector: host.vector, opened_at: now };
	return {
		...(before ?? opened),
		state: 'notifying',
		generated_times: [...new Set([...(before?.generated_times ?? []), generated_time])],
		attempt,
		next_try: now + timersMs.firstRetry,
	};
}

/** Whether the last attempt may have reached Masakari without anybody knowing. */
export function isUnresolved({ state, attempt }: Pick<Incident, 'state' | 'attempt'>): boolean {
	const { outcome } = attempt;
	return state === 'notifying' && (outcome === undefined || outcome === 'ambiguous');
}

/** When the next look-up of an unresolved attempt is due (wall ms); null when two were empty. */
export function nextLookUp({ attempt }: Pick<Incident, 'attempt'>): number | null {
	if (attempt.look_ups.length >= 2) return null;
	const from = attempt.look_ups.at(-1) ?? attempt.committed_at;
	return from + timersMs.lookUpDelay + timersMs.clockSkew;
}

/** Whether a look-up that begins now (wall ms) proves something new about the last attempt. */
export function isLookUpDue(incident: Pick<Incident, 'state' | 'attempt'>, now: number): boolean {
	const at = isUnresolved(incident) ? nextLookUp(incident) : null;
	return at !== null && unlessFarAhead(at, now) <= now;
}

/** When a new attempt may begin as far as the incident goes (wall ms); null: not before a look-up. */
export function nextAttempt(incident: Incident | undefined): number | null {
	if (incident === undefined) return 0;
	if (incident.state === 'notified') return null;
	if (!isUnresolved(incident)) return incident.next_try;
	return nextLookUp(incident) === null ? incident.next_try : null;
}
