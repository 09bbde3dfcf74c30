import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
	type Answered,
	decideAnswer,
	decideNotification,
	decidePermission,
	generatedTimeAt,
	isOwn,
	isPermissionCheckDue,
	type PostAnswer,
	type PostEnd,
} from '../../../../handlers/lib/decide/recovery/notification.ts';
import { reasons } from '../../../../handlers/lib/messages/reasons.ts';
import type { KnownPermission, NotificationRow } from '../../../../handlers/lib/model/openstack.ts';
import { now, rowOf, timeAt } from '../../../fixtures/memory/world.ts';

test('a stopped host is OFFLINE, a started one ONLINE, in exactly the keys that Masakari allows', () => {
	assert.deepEqual(decideNotification('Node-1', 'STOPPED', timeAt(0), 'NORMAL'), {
		notification: {
			type: 'COMPUTE_HOST',
			hostname: 'Node-1',
			generated_time: timeAt(0),
			payload: { event: 'STOPPED', cluster_status: 'OFFLINE', host_status: 'NORMAL' },
		},
	});
	const { payload } = decideNotification('n', 'STARTED', timeAt(0), 'UNKNOWN').notification;
	assert.deepEqual(payload, { event: 'STARTED', cluster_status: 'ONLINE', host_status: 'UNKNOWN' });
});

test('a generated time has whole seconds and is never later than the time itself', () => {
	assert.equal(generatedTimeAt(now + 999), timeAt(0));
	assert.equal(generatedTimeAt(now - 1), timeAt(-1));
});

const rows: readonly (readonly [string, Partial<NotificationRow>, boolean])[] = [
	['with one of our times', {}, true],
	['with another time', { generated_time: timeAt(1) }, false],
	['of another event', { event: 'STARTED' }, false],
	['of another host status', { host_status: 'UNKNOWN' }, false],
	['without host status', { host_status: null }, false],
];
for (const [name, changes, isOurs] of rows) {
	test(`a row ${name} ${isOurs ? 'is' : 'is not'} ours`, () => {
		const generated_times = [timeAt(-200), timeAt(0)];
		assert.equal(isOwn(rowOf('n1', 0, changes), { generated_times }), isOurs);
	});
}

type End = Extract<PostEnd, { kind: 'answered' }>;

/** An answer of Masakari's that says `because.`, unless the case says otherwise. */
const answered = (status: number, changes: Partial<End> = {}): PostEnd => ({
	kind: 'answered',
	status,
	statusText: 'Text',
	json: { someFault: { code: status, message: 'because.' } },
	notification: null,
	...changes,
});
const conflict = (message: string) =>
	answered(409, { json: { conflictingRequest: { code: 409, message } } });
const accepted = { uuid: 'u-1', status: 'new' } as const;
const duplicate = 'from host maintenance of type COMPUTE_HOST is duplicate.';
const maintained = 'from host is-duplicate is ignored as the host is already under maintenance.';
const requestId = 'req-0a1b2c3d-0a1b-0a1b-0a1b-0a1b2c3d4e5f';

const refusals: readonly (readonly [string, 'everywhere' | 'controller', boolean, number[]])[] = [
	['will not heal by itself, wherever it is sent from', 'everywhere', true, [400, 413]],
	[
		'will not heal by itself, but another controller may fare better',
		'controller',
		true,
		[403, 404, 406],
	],
	['may heal with a new token, or on another controller', 'controller', false, [401]],
	['is worth another try', 'everywhere', false, [429, 503]],
];
const answers: readonly (readonly [string, PostEnd, PostAnswer])[] = [
	[
		'202 with a notification is acceptance',
		answered(202, { notification: accepted, json: {} }),
		{ kind: 'accepted', ...accepted },
	],
	[
		'202 with rubbish proves nothing',
		answered(202, { json: [], statusText: 'Accepted' }),
		{ kind: 'ambiguous', error: reasons.noNotification('202 Accepted') },
	],
	[
		'200 with a notification proves nothing',
		answered(200, { notification: accepted, json: {}, statusText: 'OK' }),
		{ kind: 'ambiguous', error: '200 OK' },
	],
	[
		'409 of a duplicate says so, whatever the host is called',
		conflict(duplicate),
		{ kind: 'conflict', because: 'duplicate', error: `409 ${duplicate}` },
	],
	[
		'409 of a host on maintenance says so, whatever the host is called',
		conflict(maintained),
		{ kind: 'conflict', because: 'maintenance', error: `409 ${maintained}` },
	],
	[
		'409 in unknown words proves nothing',
		answered(409),
		{ kind: 'ambiguous', error: '409 because.' },
	],
	...refusals.flatMap(([name, scope, rarely, statuses]) =>
		statuses.map((status): [string, PostEnd, PostAnswer] => [
			`${status} ${name}`,
			answered(status),
			{ kind: 'refused', scope, rarely, error: `${status} because.` },
		]),
	),
	...[500, 501, 408, 301, 101].map((status): [string, PostEnd, PostAnswer] => [
		`${status} may come after the request was taken, and proves nothing`,
		answered(status),
		{ kind: 'ambiguous', error: `${status} because.` },
	]),
	...[502, 504].map((status): [string, PostEnd, PostAnswer] => [
		`${status} proves nothing either, and another controller may meet another proxy`,
		answered(status),
		{ kind: 'ambiguous', scope: 'controller', error: `${status} because.` },
	]),
	[
		'of an HTML page only the status line is kept, and a request id if it is one',
		answered(503, { json: undefined, statusText: 'Service Unavailable', requestId }),
		{
			kind: 'refused',
			scope: 'everywhere',
			rarely: false,
			error: `503 Service Unavailable (${requestId})`,
		},
	],
	[
		'a failure to connect means that nothing was sent',
		{ kind: 'failed', phase: 'connect', error: 'refused' },
		{ kind: 'unsent', error: 'refused' },
	],
	[
		'a failure after writing proves nothing',
		{ kind: 'failed', phase: 'written', error: 'timeout' },
		{ kind: 'ambiguous', error: 'timeout', scope: 'controller' },
	],
];
for (const [name, given, expected] of answers) {
	test(name, () => assert.deepEqual(decideAnswer(given), expected));
}

test('an error is one line of at most 300 characters, without control characters', () => {
	const long = `a\r\n\tb\u001b[31m${'c'.repeat(9000)}`;
	const ends: PostEnd[] = [
		answered(400, { json: { f: { message: long } }, requestId }),
		answered(202, { json: undefined, statusText: long }),
		{ kind: 'failed', phase: 'written', error: long },
	];
	for (const end of ends) {
		const answer = decideAnswer(end);
		const error = 'error' in answer ? answer.error : '';
		assert.match(error, /a b \[31mccc.*…/);
		assert.doesNotMatch(error, /\p{Cc}/u);
		assert.ok(error.length <= 300);
	}
});

const noHost = 'Host with name -.hostmonitor-check.- could not be found.';
const proofs: readonly (readonly [string, number, string, boolean])[] = [
	['the words about the host', 400, noHost, true],
	['another 400', 400, 'Not a payload.', false],
	['another host', 400, 'Host with name n1 could not be found.', false],
	['the same words with another status', 500, noHost, false],
	['a duplicate', 409, 'Notification is duplicate.', false],
	['an acceptance', 202, '', false],
];
for (const [name, status, message, isProof] of proofs) {
	test(`${name} ${isProof ? 'proves' : 'does not prove'} the right to notify`, () => {
		const answer: Answered = { status, statusText: '', json: { fault: { message } } };
		assert.equal(decidePermission(answer).ok, isProof);
	});
}

const minute = 60_000;
const day = 1440 * minute;
const well: KnownPermission = { asked_at: now, refusal: null, ends_at: null };
const refused = (status?: number): KnownPermission => {
	return { ...well, refusal: { error: 'x', ...(status && { status }) } };
};
const { refusal: _, ...asking } = well;
const standing: readonly (readonly [string, KnownPermission, number])[] = [
	['that we may notify stands for a day', well, day],
	['that credentials end in 20 days stands for a day', { ...well, ends_at: now + 20 * day }, day],
	[
		'that they end in 13 days stands for 10 minutes',
		{ ...well, ends_at: now + 13 * day },
		10 * minute,
	],
	['a refusal stands for 10 minutes', refused(403), 10 * minute],
	['a 500 stands for a minute', refused(500), minute],
	['no answer stands for a minute', refused(), minute],
	['a question without an answer stands for a minute', asking, minute],
];
for (const [name, known, ms] of standing) {
	test(`${name}`, () => {
		assert.deepEqual(
			[isPermissionCheckDue(known, now + ms - 1), isPermissionCheckDue(known, now + ms)],
			[false, true],
		);
	});
}

test('an answer by a clock that was a year ahead does not stand for a year', () => {
	assert.equal(isPermissionCheckDue({ ...well, asked_at: now + 365 * day }, now), true);
});
