/**
 * Tests the body of a notification, the classification of Masakari's answers, and the permission
 * probe.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isPermissionCheckDue } from '#checks/model/permission.ts';
import { reasons } from '#core/messages/reasons.ts';
import type { KnownPermission, NotificationRow } from '#core/model/openstack.ts';
import { generatedTimeAt, isOwnNotification } from '#core/model/openstack.ts';
import type { HttpAnswer, PostAnswer, PostResult } from '#core/protocol/masakari.ts';
import {
	buildNotification,
	classifyPostResult,
	decidePermission,
} from '#core/protocol/masakari.ts';
import { isoTimeAt, notificationRowOf, now } from '#test/support/memory/world.ts';

test('a stopped host is OFFLINE and a started one ONLINE, with exactly the keys that Masakari allows', () => {
	assert.deepEqual(buildNotification('Node-1', 'STOPPED', isoTimeAt(0), 'NORMAL'), {
		notification: {
			type: 'COMPUTE_HOST',
			hostname: 'Node-1',
			generated_time: isoTimeAt(0),
			payload: { event: 'STOPPED', cluster_status: 'OFFLINE', host_status: 'NORMAL' },
		},
	});
	const { payload } = buildNotification('n', 'STARTED', isoTimeAt(0), 'UNKNOWN').notification;
	assert.deepEqual(payload, { event: 'STARTED', cluster_status: 'ONLINE', host_status: 'UNKNOWN' });
});

test('a generated time has whole seconds and is never later than the time itself', () => {
	assert.equal(generatedTimeAt(now + 999), isoTimeAt(0));
	assert.equal(generatedTimeAt(now - 1), isoTimeAt(-1));
});

const rows: readonly (readonly [string, Partial<NotificationRow>, boolean])[] = [
	['with one of our times', {}, true],
	['with another time', { generated_time: isoTimeAt(1) }, false],
	['of another event', { event: 'STARTED' }, false],
	['of another host status', { host_status: 'UNKNOWN' }, false],
	['without host status', { host_status: null }, false],
];
for (const [name, changes, isOurs] of rows) {
	test(`a row ${name} ${isOurs ? 'is' : 'is not'} ours`, () => {
		const generated_times = [isoTimeAt(-200), isoTimeAt(0)];
		assert.equal(
			isOwnNotification(notificationRowOf('n1', 0, changes), { generated_times }),
			isOurs,
		);
	});
}

type AnsweredResult = Extract<PostResult, { kind: 'answered' }>;

/** An answer of Masakari with the fault message `because.`, unless `changes` replaces it. */
const answered = (status: number, changes: Partial<AnsweredResult> = {}): PostResult => ({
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
const underMaintenance =
	'from host is-duplicate is ignored as the host is already under maintenance.';
const requestId = 'req-0a1b2c3d-0a1b-0a1b-0a1b-0a1b2c3d4e5f';

const refusals: readonly (readonly [string, 'everywhere' | 'controller', boolean, number[]])[] = [
	['is a permanent refusal for all controllers', 'everywhere', true, [400, 413]],
	[
		'is a permanent refusal, but another controller may succeed',
		'controller',
		true,
		[403, 404, 406],
	],
	['may succeed with a new token, or on another controller', 'controller', false, [401]],
	['is a temporary refusal', 'everywhere', false, [429, 503]],
];
const answers: readonly (readonly [string, PostResult, PostAnswer])[] = [
	[
		'202 with a notification is acceptance',
		answered(202, { notification: accepted, json: {} }),
		{ kind: 'accepted', ...accepted },
	],
	[
		'202 with an invalid body proves nothing',
		answered(202, { json: [], statusText: 'Accepted' }),
		{ kind: 'ambiguous', error: reasons.noNotification('202 Accepted') },
	],
	[
		'200 with a notification proves nothing',
		answered(200, { notification: accepted, json: {}, statusText: 'OK' }),
		{ kind: 'ambiguous', error: '200 OK' },
	],
	[
		'409 for a duplicate is recognised, whatever the host is called',
		conflict(duplicate),
		{ kind: 'conflict', because: 'duplicate', error: `409 ${duplicate}` },
	],
	[
		'409 for a host on maintenance is recognised, whatever the host is called',
		conflict(underMaintenance),
		{ kind: 'conflict', because: 'maintenance', error: `409 ${underMaintenance}` },
	],
	[
		'409 with an unknown message proves nothing',
		answered(409),
		{ kind: 'ambiguous', error: '409 because.' },
	],
	...refusals.flatMap(([name, scope, isPermanent, statuses]) =>
		statuses.map((status): [string, PostResult, PostAnswer] => [
			`${status} ${name}`,
			answered(status),
			{ kind: 'refused', scope, isPermanent, error: `${status} because.` },
		]),
	),
	...[500, 501, 408, 301, 101].map((status): [string, PostResult, PostAnswer] => [
		`${status} may come after the request was accepted, and proves nothing`,
		answered(status),
		{ kind: 'ambiguous', error: `${status} because.` },
	]),
	...[502, 504].map((status): [string, PostResult, PostAnswer] => [
		`${status} proves nothing either, and another controller may reach another proxy`,
		answered(status),
		{ kind: 'ambiguous', scope: 'controller', error: `${status} because.` },
	]),
	[
		'of an HTML page only the status line and a valid request id are kept',
		answered(503, { json: undefined, statusText: 'Service Unavailable', requestId }),
		{
			kind: 'refused',
			scope: 'everywhere',
			isPermanent: false,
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
	test(name, () => assert.deepEqual(classifyPostResult(given), expected));
}

test('an error is one line of at most 300 characters, without control characters', () => {
	const long = `a\r\n\tb\u001b[31m${'c'.repeat(9000)}`;
	const results: PostResult[] = [
		answered(400, { json: { f: { message: long } }, requestId }),
		answered(202, { json: undefined, statusText: long }),
		{ kind: 'failed', phase: 'written', error: long },
	];
	for (const result of results) {
		const answer = classifyPostResult(result);
		const error = 'error' in answer ? answer.error : '';
		assert.match(error, /a b \[31mccc.*…/);
		assert.doesNotMatch(error, /\p{Cc}/u);
		assert.ok(error.length <= 300);
	}
});

const noHost = 'Host with name -.hostmonitor-check.- could not be found.';
const proofs: readonly (readonly [string, number, string, boolean])[] = [
	['a 400 about the nonexistent host', 400, noHost, true],
	['another 400', 400, 'Not a payload.', false],
	['a 400 about another host', 400, 'Host with name n1 could not be found.', false],
	['the same message with another status', 500, noHost, false],
	['a duplicate', 409, 'Notification is duplicate.', false],
	['an acceptance', 202, '', false],
];
for (const [name, status, message, isProof] of proofs) {
	test(`${name} ${isProof ? 'proves' : 'does not prove'} the permission to notify`, () => {
		const answer: HttpAnswer = { status, statusText: '', json: { fault: { message } } };
		assert.equal(decidePermission(answer).ok, isProof);
	});
}

const minute = 60_000;
const day = 1440 * minute;
const granted: KnownPermission = { asked_at: now, refusal: null, ends_at: null };
const refused = (status?: number): KnownPermission => {
	return { ...granted, refusal: { error: 'x', ...(status && { status }) } };
};
const { refusal: _, ...inProgress } = granted;
const cacheCases: readonly (readonly [string, KnownPermission, number])[] = [
	['a granted permission is cached for a day', granted, day],
	[
		'a result with credentials that expire in 20 days is cached for a day',
		{ ...granted, ends_at: now + 20 * day },
		day,
	],
	[
		'a result with credentials that expire in 13 days is cached for 10 minutes',
		{ ...granted, ends_at: now + 13 * day },
		10 * minute,
	],
	['a refusal is cached for 10 minutes', refused(403), 10 * minute],
	['a 500 is cached for a minute', refused(500), minute],
	['a failure to get an answer is cached for a minute', refused(), minute],
	['a check that is still in progress is cached for a minute', inProgress, minute],
];
for (const [name, cached, lifetimeMs] of cacheCases) {
	test(`${name}`, () => {
		assert.deepEqual(
			[
				isPermissionCheckDue(cached, now + lifetimeMs - 1),
				isPermissionCheckDue(cached, now + lifetimeMs),
			],
			[false, true],
		);
	});
}

test('a result dated by a clock that was a year ahead is not cached for a year', () => {
	assert.equal(isPermissionCheckDue({ ...granted, asked_at: now + 365 * day }, now), true);
});
