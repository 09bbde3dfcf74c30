/** Tests when incidents are closed, what the history records, and the STARTED notification. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
	closedIncident,
	outdatedHistoryKeys,
	withLateOutcome,
	withStartedAnswer,
} from '#core/decide/closing.ts';
import { plan } from '#core/decide/plan.ts';
import { causeText } from '#core/messages/hold-causes.ts';
import {
	healthyExcept,
	healthyHosts,
	incidentOf,
	kvEntries,
	notifiedIncidentOf,
	now,
	overrideOf,
	planAfter,
	planAfterTimeline,
	planFromView,
	plannedClosings,
	viewOf,
	worldOf,
} from '#test/support/memory/world.ts';

const incidents = { n1: notifiedIncidentOf('n1', -600) };
const back = { ...healthyExcept({ n1: 'up/down/up' }), kv: { incidents } };
const dead = healthyExcept({ n1: 'down/down/down' });

test('an incident is closed once the host has been back for 15 s, for this controller and most others', () => {
	assert.deepEqual(plannedClosings(plan(worldOf(back))), []);
	assert.deepEqual(plannedClosings(planAfter(20, back)), ['n1']);
	const [down, up] = [viewOf({ ...dead, kv: { incidents } }), viewOf(back)];
	assert.deepEqual(plannedClosings(planAfter(20, back, { c2: down, c3: down })), []);
	assert.deepEqual(plannedClosings(planAfter(20, back, { c2: up, c3: down })), ['n1']);
	const other = viewOf({ ...back, digest: 'other' });
	assert.deepEqual(plannedClosings(planAfter(20, back, { c2: other, c3: other })), []);
	assert.deepEqual(plannedClosings(planAfter(20, back, { c2: up, c3: other })), ['n1']);
});
test('the 15 s start again if a reported host fails again after a short return', () => {
	const steps = [
		[0, { ...dead, kv: { incidents } }],
		[10, back],
		[20, { ...dead, index: 101, kv: { incidents } }],
		[60, back],
	] as const;
	assert.deepEqual(plannedClosings(planAfterTimeline(steps)), []);
	assert.deepEqual(plannedClosings(planAfterTimeline([...steps, [75, back]])), ['n1']);
});
test('a host whose storage agent never returned is back if a probe reaches it', () => {
	const returned = { ...healthyExcept({ n1: 'up/up/down' }), kv: { incidents } };
	const probes = { 'n1/storage': 'refused' } as const;
	assert.deepEqual(plannedClosings(planAfter(20, { ...returned, probes })), ['n1']);
	assert.deepEqual(plannedClosings(planAfter(20, returned)), []);
});
test('no incident is closed while a look-up is pending', () => {
	const pending = { n1: incidentOf('n1', -25) };
	assert.deepEqual(plannedClosings(planAfter(20, { ...back, kv: { incidents: pending } })), []);
});
test('a forgotten incident is closed once Consul no longer has the host down', () => {
	const forgotten = { n1: notifiedIncidentOf('n1', -600, { forgotten: overrideOf() }) };
	assert.deepEqual(plannedClosings(planAfter(20, { ...dead, kv: { incidents: forgotten } })), []);
	assert.deepEqual(plannedClosings(plan(worldOf({ kv: { incidents: forgotten } }))), ['n1']);
});

const stormView = planAfter(30, healthyExcept({ n1: 'down/down/down', n2: 'down/down/down' })).view;
test('hosts that gates held until they came back are recorded in the history once', () => {
	const { steps } = planFromView({ hosts: healthyHosts }, 10, stormView);
	const outages = steps.flatMap((step) => (step.kind === 'record-held' ? [step.outage] : []));
	assert.deepEqual(
		outages.map(({ name, holds }) => [
			name,
			Object.fromEntries(holds.map(({ gate, text }) => [gate, text])),
		]),
		[
			['n1', { together: causeText({ kind: 'fell-together', others: ['n2'], power: null }) }],
			['n2', { together: causeText({ kind: 'fell-together', others: ['n1'], power: null }) }],
		],
	);
	const held = Object.fromEntries(outages.map((outage) => [outage.name, outage]));
	assert.deepEqual(planFromView({ hosts: healthyHosts, kv: { held } }, 10, stormView).steps, []);
});
test('a host that was down for less than 15 s is not recorded in the history', () => {
	const { view } = plan(worldOf(healthyExcept({ n1: 'down/down/down', n2: 'down/down/down' })));
	assert.deepEqual(planFromView({ hosts: healthyHosts }, 10, view).steps, []);
});

test('STARTED is scheduled only if a notified host came back', () => {
	const reported = notifiedIncidentOf('n1', -600);
	assert.equal(closedIncident(reported, 'returned', now).started?.state, 'pending');
	assert.equal(closedIncident(reported, 'forgotten', now).started, undefined);
	assert.equal(closedIncident(incidentOf('n1', -600), 'returned', now).started, undefined);
});
test('an acceptance that arrives after the closing is recorded, and schedules STARTED once (I2)', () => {
	const closed = closedIncident(incidentOf('n1', -600), 'returned', now);
	const accepted = { kind: 'accepted', uuid: 'u', status: 'new' } as const;
	const late = withLateOutcome(closed, 1, accepted, now + 9000);
	assert.deepEqual([late.state, late.uuid, late.started?.state], ['notified', 'u', 'pending']);
	assert.equal(withLateOutcome(late, 1, accepted, now + 9999), late);
});
test('a duplicate STARTED counts as accepted, and only a definite refusal ends the retries', () => {
	const pending = closedIncident(notifiedIncidentOf('n1', -600), 'returned', now);
	for (const [answer, state] of [
		[{ kind: 'accepted', uuid: 'u', status: 'new' }, 'accepted'],
		[{ kind: 'conflict', because: 'duplicate', error: 'e' }, 'accepted'],
		[{ kind: 'conflict', because: 'maintenance', error: 'e' }, 'refused'],
		[{ kind: 'refused', scope: 'everywhere', isPermanent: true, error: 'e' }, 'refused'],
		[{ kind: 'refused', scope: 'everywhere', isPermanent: false, error: 'e' }, 'pending'],
		[{ kind: 'ambiguous', error: 'e' }, 'pending'],
	] as const) {
		assert.equal(withStartedAnswer(pending, answer).started?.state, state);
	}
});
test('the history keeps 200 incidents, up to 300 for three days, and all that gates need', () => {
	const historyOf = (count: number, hours: number) => {
		const closed = closedIncident(
			notifiedIncidentOf('n1', -600),
			'returned',
			now - hours * 3_600_000,
		);
		const keys = Array.from({ length: count }, (_, i) => [String(i).padStart(5, '0'), closed]);
		return { history: kvEntries<typeof closed>(Object.fromEntries(keys)), heldOutages: {} };
	};
	assert.equal(outdatedHistoryKeys(historyOf(300, 73), now).length, 100);
	assert.deepEqual(outdatedHistoryKeys(historyOf(301, 71), now), ['00000']);
	assert.deepEqual(outdatedHistoryKeys(historyOf(400, 1), now), []);
});

test("a flapping rack does not displace another host's recent outages", () => {
	const heldAt = (name: string, closed_at: number) =>
		({ name, reason: 'held', holds: [], failed_at: closed_at, closed_at }) as const;
	const records = [
		...[60, 50, 40].map((hours) => heldAt('other', now - hours * 3_600_000)),
		...Array.from({ length: 1100 }, (_, i) => heldAt(`n${i % 20}`, now - (1100 - i) * 1000)),
	];
	const keys = records.map((_, i) => String(i).padStart(5, '0'));
	const heldOutages = kvEntries(
		Object.fromEntries(records.map((record, i) => [keys[i] ?? '', record])),
	);
	assert.deepEqual(outdatedHistoryKeys({ history: {}, heldOutages }, now), keys.slice(3, 106));
});
