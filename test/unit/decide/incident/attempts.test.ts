/**
 * Tests the attempts to notify Masakari: their generated time, back-off, outcomes and look-ups
 * (I2).
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
	type AttemptOutcome,
	backOffMs,
	decideAttemptOutcome,
	isLookUpDue,
	nextAttemptAt,
	withNewAttempt,
	withOutcome,
} from '#core/decide/incident/attempts.ts';
import type { Incident, Outcome } from '#core/model/incident.ts';
import type { NotificationRow } from '#core/model/openstack.ts';
import type { PostAnswer } from '#core/protocol/masakari.ts';
import { parseIncident } from '#core/schema/kv/stored.ts';
import { fc } from '#test/support/fast-check.ts';
import {
	deepFreeze,
	incidentOf,
	isoTimeAt,
	notificationRowOf,
	notifiedIncidentOf,
	now,
} from '#test/support/memory/world.ts';

const host = {
	name: 'N1',
	vector: { management: 'up', tenant: 'unknown', storage: 'down' },
} as const;
const start = { controller: 'c2', now, generatedTime: isoTimeAt(0) };

test('the first attempt opens the incident with the current name, vector and time', () => {
	assert.deepEqual(withNewAttempt(undefined, host, start), {
		version: 1,
		...host,
		state: 'notifying',
		opened_at: now,
		generated_times: [isoTimeAt(0)],
		attempt: {
			number: 1,
			controller: 'c2',
			generated_time: isoTimeAt(0),
			committed_at: now,
			look_ups: [],
		},
		next_try: now + 10_000,
	});
});

const outcomes: readonly (Outcome | undefined)[] = ['refused', 'unsent', 'ambiguous', undefined];
for (const outcome of outcomes) {
	const isRenewed = outcome === 'refused';
	test(`after ${outcome ?? 'an unknown outcome'} the generated time is ${isRenewed ? 'a new one' : 'the same'} (I2)`, () => {
		const attempt = { number: 3, look_ups: [1, 2], error: 'x', ...(outcome && { outcome }) };
		const before = incidentOf('n1', -300, { attempt });
		const next = withNewAttempt(deepFreeze(before), host, start);
		assert.deepEqual(
			next.generated_times,
			isRenewed ? [isoTimeAt(-300), isoTimeAt(0)] : [isoTimeAt(-300)],
		);
		assert.deepEqual(next.attempt, {
			number: 4,
			controller: 'c2',
			generated_time: isoTimeAt(isRenewed ? 0 : -300),
			committed_at: now,
			look_ups: [],
		});
		assert.deepEqual([next.opened_at, next.name], [before.opened_at, 'n1']);
	});
}

test('the back-off doubles from 10 s to 5 min, with jitter over its upper half', () => {
	const full = [1, 2, 3, 4, 5, 6, 1000].map((attempt) => backOffMs(attempt, 1));
	assert.deepEqual(full, [10_000, 20_000, 40_000, 80_000, 160_000, 300_000, 300_000]);
	assert.deepEqual([backOffMs(1, 0), backOffMs(6, 0)], [5000, 150_000]);
});

// The outcome of an answer

const openIncident = incidentOf('n1', -5);
const ownRow = notificationRowOf('n1', -5);
const foreignRows: readonly NotificationRow[] = [
	notificationRowOf('n1', -6),
	notificationRowOf('n1', -5, { host_status: 'UNKNOWN' }),
	notificationRowOf('n1', -5, { event: 'STARTED' }),
];
const refused = (changes: Partial<Extract<PostAnswer, { kind: 'refused' }>> = {}): PostAnswer => {
	return { kind: 'refused', error: 'no', scope: 'everywhere', isPermanent: false, ...changes };
};
const duplicate: PostAnswer = { kind: 'conflict', because: 'duplicate', error: 'no' };
const maintenance: PostAnswer = { kind: 'conflict', because: 'maintenance', error: 'no' };
const acceptedOutcome: AttemptOutcome = { kind: 'accepted', uuid: ownRow.uuid, status: 'new' };
const notAccepted = (kind: 'refused' | 'unsent' | 'ambiguous', waitMs: number): AttemptOutcome => {
	return { kind, error: 'no', waitMs };
};

const answerCases: readonly (readonly [
	string,
	PostAnswer,
	readonly NotificationRow[] | null,
	AttemptOutcome,
])[] = [
	[
		'202 is accepted',
		{ kind: 'accepted', uuid: ownRow.uuid, status: 'new' },
		null,
		acceptedOutcome,
	],
	[
		'an ambiguous result stays ambiguous (I2)',
		{ kind: 'ambiguous', error: 'no' },
		[ownRow],
		notAccepted('ambiguous', 10_000),
	],
	[
		'an unsent request may be retried at once by another controller',
		{ kind: 'unsent', error: 'no' },
		null,
		notAccepted('unsent', 0),
	],
	[
		'a duplicate whose row is ours is accepted (I2)',
		duplicate,
		[...foreignRows, ownRow],
		acceptedOutcome,
	],
	[
		'a maintenance conflict caused by our own notification is accepted (I2)',
		maintenance,
		[ownRow],
		acceptedOutcome,
	],
	[
		"a duplicate of another sender's notification is refused",
		duplicate,
		foreignRows,
		notAccepted('refused', 10_000),
	],
	[
		'a maintenance conflict with another cause is refused',
		maintenance,
		[],
		notAccepted('refused', 10_000),
	],
	[
		'a conflict without a look-up is ambiguous (I2)',
		duplicate,
		null,
		notAccepted('ambiguous', 10_000),
	],
	['a refusal whose look-up finds our row is accepted (I2)', refused(), [ownRow], acceptedOutcome],
	[
		'a refusal without a look-up keeps its generated time',
		refused(),
		null,
		notAccepted('unsent', 10_000),
	],
	[
		'a temporary refusal is retried after the back-off',
		refused(),
		[],
		notAccepted('refused', 10_000),
	],
	[
		'a permanent refusal is retried rarely',
		refused({ isPermanent: true }),
		[],
		notAccepted('refused', 300_000),
	],
	[
		'a refusal that is specific to this controller does not delay the others',
		refused({ scope: 'controller', isPermanent: true }),
		[],
		notAccepted('refused', 0),
	],
];
for (const [name, answer, rows, expected] of answerCases) {
	test(name, () => assert.deepEqual(decideAttemptOutcome(answer, rows, openIncident, 1), expected));
}

// How an outcome is stored

const accepted: Partial<Incident> = {
	state: 'notified',
	notified_at: now,
	uuid: ownRow.uuid,
	masakari_status: 'new',
	attempt: { ...openIncident.attempt, outcome: 'accepted' },
};
const withResult = (outcome: Outcome, next_try = openIncident.next_try): Partial<Incident> => {
	return { next_try, attempt: { ...openIncident.attempt, outcome, error: 'no' } };
};
const ambiguousIncident = incidentOf('n1', -5, { attempt: { outcome: 'ambiguous', error: '500' } });
const notified = notifiedIncidentOf('n1', -5);
const storageCases: readonly (readonly [
	string,
	Incident,
	AttemptOutcome,
	Partial<Incident>,
	number?,
])[] = [
	[
		'acceptance ends the attempt and clears its error',
		ambiguousIncident,
		acceptedOutcome,
		accepted,
	],
	[
		'acceptance of an earlier attempt counts as well (I2)',
		openIncident,
		acceptedOutcome,
		accepted,
		7,
	],
	['a notified incident ignores later outcomes (I2)', notified, notAccepted('refused', 9), {}],
	[
		'a second acceptance does not change the first (I2)',
		notified,
		{ ...acceptedOutcome, uuid: 'another' },
		{},
	],
	[
		'a refusal is stored with the time of the retry',
		openIncident,
		notAccepted('refused', 20_000),
		withResult('refused', now + 20_000),
	],
	[
		'a request that was never written is stored as unsent',
		openIncident,
		notAccepted('unsent', 0),
		withResult('unsent', now),
	],
	[
		'an ambiguous result does not bring the next attempt forward',
		openIncident,
		notAccepted('ambiguous', 0),
		withResult('ambiguous'),
	],
	["an earlier attempt's refusal is ignored", openIncident, notAccepted('refused', 9), {}, 7],
	[
		"an earlier attempt's empty look-up does not count for this one (I2)",
		openIncident,
		{ kind: 'nothing-there', observedAt: now },
		{},
		7,
	],
];
for (const [name, incident, outcome, changes, number = 1] of storageCases) {
	test(name, () => {
		const after = withOutcome(deepFreeze(incident), number, outcome, now);
		assert.deepEqual(after, { ...incident, ...changes });
	});
}

test('two empty look-ups, each 20 s plus the clock skew after the last, allow another attempt (I2)', () => {
	let incident = incidentOf('n1', 0, { attempt: { outcome: 'ambiguous' } });
	const lookUpAt = (seconds: number) => {
		const observedAt = now + seconds * 1000;
		incident = withOutcome(incident, 1, { kind: 'nothing-there', observedAt }, observedAt);
		return incident.attempt.look_ups.length;
	};
	assert.deepEqual([lookUpAt(29), lookUpAt(30), lookUpAt(31), lookUpAt(59)], [0, 1, 1, 1]);
	assert.deepEqual([isLookUpDue(incident, now + 60_000), nextAttemptAt(incident)], [true, null]);
	assert.equal(lookUpAt(60), 2);
	assert.deepEqual(
		[isLookUpDue(incident, now + 90_000), nextAttemptAt(incident)],
		[false, now + 10_000],
	);
});

const anyOutcome = fc.oneof(
	fc.constantFrom<AttemptOutcome>(
		acceptedOutcome,
		{ kind: 'nothing-there', observedAt: now },
		notAccepted('ambiguous', 9),
	),
	fc.record({
		kind: fc.constantFrom('refused', 'unsent'),
		error: fc.string(),
		waitMs: fc.nat(600_000),
	}),
);
test('after any sequence of outcomes, an accepted incident stays accepted and is valid (I2)', async () => {
	const steps = fc.array(fc.tuple(anyOutcome, fc.integer({ min: 1, max: 3 }), fc.boolean()));
	await fc.assert(
		fc.property(steps, (sequence) => {
			let incident = withNewAttempt(undefined, host, start);
			let [at, isAccepted] = [now, false];
			for (const [outcome, number, startsAttempt] of sequence) {
				at += 5000;
				incident = withOutcome(incident, number, outcome, at);
				isAccepted ||= outcome.kind === 'accepted';
				assert.equal(incident.state === 'notified', isAccepted);
				if (startsAttempt && !isAccepted) {
					incident = withNewAttempt(incident, host, {
						...start,
						now: at,
						generatedTime: isoTimeAt(5),
					});
				}
				assert.ok(incident.generated_times.includes(incident.attempt.generated_time));
				assert.equal(new Set(incident.generated_times).size, incident.generated_times.length);
				assert.deepEqual(parseIncident(JSON.parse(JSON.stringify(incident)), 'hosts/n1'), incident);
			}
		}),
	);
});
