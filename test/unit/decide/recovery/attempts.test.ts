import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import {
	type AttemptOutcome,
	backOffMs,
	beginAttempt,
	decideOutcome,
	isLookUpDue,
	nextAttempt,
	withOutcome,
} from '../../../../handlers/lib/decide/recovery/attempts.ts';
import type { PostAnswer } from '../../../../handlers/lib/decide/recovery/notification.ts';
import type { Incident, Outcome } from '../../../../handlers/lib/model/incident.ts';
import type { NotificationRow } from '../../../../handlers/lib/model/openstack.ts';
import { parseIncident } from '../../../../handlers/lib/schema/kv/stored.ts';
import {
	frozen,
	incidentOf,
	notifiedOf,
	now,
	rowOf,
	timeAt,
} from '../../../fixtures/memory/world.ts';

const host = {
	name: 'N1',
	vector: { management: 'up', tenant: 'unknown', storage: 'down' },
} as const;
const beginning = { controller: 'c2', now, generatedTime: timeAt(0) };

test('the first attempt opens the incident: name, vector and times as they are now', () => {
	assert.deepEqual(beginAttempt(undefined, host, beginning), {
		version: 1,
		...host,
		state: 'notifying',
		opened_at: now,
		generated_times: [timeAt(0)],
		attempt: {
			number: 1,
			controller: 'c2',
			generated_time: timeAt(0),
			committed_at: now,
			look_ups: [],
		},
		next_try: now + 10_000,
	});
});

const outcomes: readonly (Outcome | undefined)[] = ['refused', 'unsent', 'ambiguous', undefined];
for (const outcome of outcomes) {
	const isRenewed = outcome === 'refused';
	test(`after ${outcome ?? 'an unknown end'} the generated time is ${isRenewed ? 'a new one' : 'the same'} (I2)`, () => {
		const attempt = { number: 3, look_ups: [1, 2], error: 'x', ...(outcome && { outcome }) };
		const before = incidentOf('n1', -300, { attempt });
		const next = beginAttempt(frozen(before), host, beginning);
		assert.deepEqual(next.generated_times, isRenewed ? [timeAt(-300), timeAt(0)] : [timeAt(-300)]);
		assert.deepEqual(next.attempt, {
			number: 4,
			controller: 'c2',
			generated_time: timeAt(isRenewed ? 0 : -300),
			committed_at: now,
			look_ups: [],
		});
		assert.deepEqual([next.opened_at, next.name], [before.opened_at, 'n1']);
	});
}

test('back-off doubles from 10 s to 5 min, and is spread over its upper half', () => {
	const full = [1, 2, 3, 4, 5, 6, 1000].map((attempt) => backOffMs(attempt, 1));
	assert.deepEqual(full, [10_000, 20_000, 40_000, 80_000, 160_000, 300_000, 300_000]);
	assert.deepEqual([backOffMs(1, 0), backOffMs(6, 0)], [5000, 150_000]);
});

// --- What an answer comes to

const open = incidentOf('n1', -5);
const own = rowOf('n1', -5);
const foreign: readonly NotificationRow[] = [
	rowOf('n1', -6),
	rowOf('n1', -5, { host_status: 'UNKNOWN' }),
	rowOf('n1', -5, { event: 'STARTED' }),
];
const refused = (changes: Partial<Extract<PostAnswer, { kind: 'refused' }>> = {}): PostAnswer => {
	return { kind: 'refused', error: 'no', scope: 'everywhere', rarely: false, ...changes };
};
const duplicate: PostAnswer = { kind: 'conflict', because: 'duplicate', error: 'no' };
const maintenance: PostAnswer = { kind: 'conflict', because: 'maintenance', error: 'no' };
const found: AttemptOutcome = { kind: 'accepted', uuid: own.uuid, status: 'new' };
const no = (kind: 'refused' | 'unsent' | 'ambiguous', waitMs: number): AttemptOutcome => {
	return { kind, error: 'no', waitMs };
};

const ends: readonly (readonly [
	string,
	PostAnswer,
	readonly NotificationRow[] | null,
	AttemptOutcome,
])[] = [
	['202 is accepted', { kind: 'accepted', uuid: own.uuid, status: 'new' }, null, found],
	[
		'an ambiguous end stays so (I2)',
		{ kind: 'ambiguous', error: 'no' },
		[own],
		no('ambiguous', 10_000),
	],
	[
		'nothing written may be tried at once, by another',
		{ kind: 'unsent', error: 'no' },
		null,
		no('unsent', 0),
	],
	['a duplicate whose row is ours is accepted (I2)', duplicate, [...foreign, own], found],
	['maintenance that our own row has set is accepted (I2)', maintenance, [own], found],
	["a duplicate of somebody else's is refused", duplicate, foreign, no('refused', 10_000)],
	['maintenance that somebody else has set is refused', maintenance, [], no('refused', 10_000)],
	['a conflict without a look-up is ambiguous (I2)', duplicate, null, no('ambiguous', 10_000)],
	['a refusal whose look-up finds our row is accepted (I2)', refused(), [own], found],
	['a refusal without a look-up keeps its time', refused(), null, no('unsent', 10_000)],
	['a busy Masakari is asked again after the back-off', refused(), [], no('refused', 10_000)],
	[
		'what will not heal by itself is tried again rarely',
		refused({ rarely: true }),
		[],
		no('refused', 300_000),
	],
	[
		"what is this controller's own fault does not keep another waiting",
		refused({ scope: 'controller', rarely: true }),
		[],
		no('refused', 0),
	],
];
for (const [name, answer, rows, expected] of ends) {
	test(name, () => assert.deepEqual(decideOutcome(answer, rows, open, 1), expected));
}

// --- What is kept of it

const accepted: Partial<Incident> = {
	state: 'notified',
	notified_at: now,
	uuid: own.uuid,
	masakari_status: 'new',
	attempt: { ...open.attempt, outcome: 'accepted' },
};
const ended = (outcome: Outcome, next_try = open.next_try): Partial<Incident> => {
	return { next_try, attempt: { ...open.attempt, outcome, error: 'no' } };
};
const failed = incidentOf('n1', -5, { attempt: { outcome: 'ambiguous', error: '500' } });
const notified = notifiedOf('n1', -5);
const records: readonly (readonly [
	string,
	Incident,
	AttemptOutcome,
	Partial<Incident>,
	number?,
])[] = [
	['acceptance ends the attempt and clears its error', failed, found, accepted],
	['acceptance of an earlier attempt counts as well (I2)', open, found, accepted, 7],
	['nothing changes what is notified (I2)', notified, no('refused', 9), {}],
	[
		'a second acceptance does not change the first (I2)',
		notified,
		{ ...found, uuid: 'another' },
		{},
	],
	[
		'a refusal is noted with when to try again',
		open,
		no('refused', 20_000),
		ended('refused', now + 20_000),
	],
	['a request that was never written is noted so', open, no('unsent', 0), ended('unsent', now)],
	[
		'an ambiguous end does not shorten what the attempt waits for',
		open,
		no('ambiguous', 0),
		ended('ambiguous'),
	],
	["an earlier attempt's refusal does not matter any more", open, no('refused', 9), {}, 7],
	[
		"an earlier attempt's empty look-up does not count for this one (I2)",
		open,
		{ kind: 'nothing-there', observedAt: now },
		{},
		7,
	],
];
for (const [name, incident, outcome, changes, number = 1] of records) {
	test(name, () => {
		const after = withOutcome(frozen(incident), number, outcome, now);
		assert.deepEqual(after, { ...incident, ...changes });
	});
}

test('two empty look-ups, each 20 s and our clocks’ slack after the last, allow another attempt (I2)', () => {
	let incident = incidentOf('n1', 0, { attempt: { outcome: 'ambiguous' } });
	const lookAt = (seconds: number) => {
		const observedAt = now + seconds * 1000;
		incident = withOutcome(incident, 1, { kind: 'nothing-there', observedAt }, observedAt);
		return incident.attempt.look_ups.length;
	};
	assert.deepEqual([lookAt(29), lookAt(30), lookAt(31), lookAt(59)], [0, 1, 1, 1]);
	assert.deepEqual([isLookUpDue(incident, now + 60_000), nextAttempt(incident)], [true, null]);
	assert.equal(lookAt(60), 2);
	assert.deepEqual(
		[isLookUpDue(incident, now + 90_000), nextAttempt(incident)],
		[false, now + 10_000],
	);
});

const anyOutcome = fc.oneof(
	fc.constantFrom<AttemptOutcome>(
		found,
		{ kind: 'nothing-there', observedAt: now },
		no('ambiguous', 9),
	),
	fc.record({
		kind: fc.constantFrom('refused', 'unsent'),
		error: fc.string(),
		waitMs: fc.nat(600_000),
	}),
);
test('whatever is learnt in whatever order, an accepted incident stays one and parses (I2)', () => {
	const steps = fc.array(fc.tuple(anyOutcome, fc.integer({ min: 1, max: 3 }), fc.boolean()));
	fc.assert(
		fc.property(steps, (all) => {
			let incident = beginAttempt(undefined, host, beginning);
			let [at, isAccepted] = [now, false];
			for (const [outcome, number, isBegun] of all) {
				at += 5000;
				incident = withOutcome(incident, number, outcome, at);
				isAccepted ||= outcome.kind === 'accepted';
				assert.equal(incident.state === 'notified', isAccepted);
				if (isBegun && !isAccepted) {
					incident = beginAttempt(incident, host, {
						...beginning,
						now: at,
						generatedTime: timeAt(5),
					});
				}
				assert.ok(incident.generated_times.includes(incident.attempt.generated_time));
				assert.equal(new Set(incident.generated_times).size, incident.generated_times.length);
				assert.deepEqual(parseIncident(JSON.parse(JSON.stringify(incident)), 'hosts/n1'), incident);
			}
		}),
	);
});
