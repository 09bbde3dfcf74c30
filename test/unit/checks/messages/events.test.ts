/** Tests the text of events: the summary of a recovery, the test event, and users' text in them. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decideTriggers } from '#checks/events/decide/event-triggers.ts';
import { queuedEventOf } from '#checks/events/decide/queued-event.ts';
import { failedRecoveryTriggers } from '#checks/events/decide/recovery-triggers.ts';
import { eventInput, eventMessages } from '#checks/messages/events.ts';
import { lineOf } from '#checks/messages/parts.ts';
import { recoveredWording } from '#checks/messages/recovery-summary.ts';
import { finding } from '#checks/report/findings/findings.ts';
import { vmRecoveryText } from '#core/messages/text.ts';
import type { ClosedIncident, Fencing } from '#core/model/incident.ts';
import { healthyExcept, notifiedIncidentOf, now, planAfter } from '#test/support/memory/world.ts';

const stamp = { self: 'c1', now };
const provenOff: Fencing = {
	mode: 'power-off',
	round: 1,
	controller: 'c1',
	offs: 1,
	off_at: 1,
	readings: 3,
	failures: 0,
	next_try: now,
	proven_at: now,
};
const recovered = notifiedIncidentOf('n1', -150, {
	masakari_status: 'finished',
	vector: { management: 'up', tenant: 'down', storage: 'down' },
	failed_at: now - 200_000,
	status_at: now + 10_000,
	vms: { total: 14, running: 14, failed: 0, why: [], last_at: now },
});

function eventOf(kind: string, incident: typeof recovered) {
	const spec = { ...healthyExcept({ n1: 'up/down/down' }), kv: { incidents: { n1: incident } } };
	const trigger = decideTriggers(planAfter(40, spec)).triggers.find((t) => t.kind === kind);
	return queuedEventOf(trigger ?? assert.fail(`no ${kind}`), stamp);
}

test('the verb agrees with a single VM', () => {
	const vms = { total: 1, running: 0, failed: 0, why: [] };
	assert.equal(vmRecoveryText(vms), '0 of 1 VM has recovered');
});

test("a recovery's event has the failure, the power-off, the VMs and the next step", () => {
	const { text, fix } = eventOf('host-recovered', { ...recovered, fencing: provenOff });
	assert.equal(
		text,
		'n1 failed, and has been evacuated: 14 VMs are ACTIVE in Nova. Consul lost n1 at 2026-11-22T11:56:40Z: it was down on the tenant and storage networks. hostmonitor sent it a power-off, and its BMC or PDU confirmed that it is off. It was evacuated 3 min 20 s after the failure. It gets no VMs until it is returned to service. Next: before it boots, delete its queue in RabbitMQ: see docs/openstack-settings.md#delete-a-queue-by-hand. Once it is repaired, run: hostmonitor return n1 --power-on',
	);
	assert.equal(fix, 'hostmonitor return n1 --power-on');
});

const { proven_at: _, ...unproven } = provenOff;
const recover = { who: 'ann', why: 'unplugged', at: now };
const back = { reason: 'returned', closed_at: now } as const;
const rows: readonly (readonly [string, Partial<ClosedIncident>, RegExp])[] = [
	['without fencing', {}, /did not power it off\..* is off before any repair/],
	[
		'without a proof',
		{ fencing: unproven },
		/cannot prove that it is off\..* is off before any repair/,
	],
	[
		'that was off already',
		{ fencing: { ...provenOff, offs: 0 } },
		/Its BMC or PDU reported it off/,
	],
	['declared off', { fencing: { ...provenOff, readings: 0 }, recover }, /An operator declared/],
	[
		'without VMs',
		{ vms: { total: 0, running: 0, failed: 0, why: [] } },
		/no VM that should run\..* Once it is repaired/,
	],
	['that is back', back, /failure\. It gets no VMs .* it is up again\. If it is fit/],
	[
		'that is in service again',
		{ ...back, served_at: now },
		/failure\. It is back in service\. Next: /,
	],
];
for (const [what, changes, expected] of rows) {
	test(`the summary is true of a host ${what}`, () => {
		assert.match(
			lineOf({
				evidence: '',
				details: '',
				more: '',
				...recoveredWording({ ...recovered, ...changes }),
			}),
			expected,
		);
	});
}

test("a finding's event has its summary as the subject, and its parts as lines and in the JSON", () => {
	const vms = { total: 14, running: 13, failed: 1, why: ['db-3 (No valid host was found.)'] };
	const { stdin, env } = eventInput(
		eventOf('recovery-failed', { ...recovered, fencing: provenOff, vms }),
		null,
	);
	const { summary, evidence, outlook, next, details, fix } = JSON.parse(stdin);
	assert.equal(env['HOSTMONITOR_SUBJECT'], `hostmonitor critical: ${summary} [recovery-failed]`);
	assert.deepEqual(env['HOSTMONITOR_MESSAGE']?.split('\n').slice(0, 5), [
		'The evacuation of n1 failed: 1 of 14 VMs is down [recovery-failed]',
		evidence,
		outlook,
		`Next: ${next}`,
		'More: hostmonitor explain n1',
	]);
	assert.match(evidence, /db-3 \(No valid host was found\.\)/);
	assert.ok(details.startsWith('Consul lost n1 at ') && next.endsWith(`, run: ${fix}`), details);
});

for (const code of ['host-blocked', 'block-missing'] as const) {
	test(`${code} after a successful evacuation is a critical event with its own subject`, () => {
		const plan = planAfter(40, {
			...healthyExcept({ n1: 'up/down/down' }),
			kv: { incidents: { n1: recovered } },
		});
		const found = finding(code, 2, { name: 'n1', address: '10.0.0.1' });
		const [trigger = assert.fail()] = failedRecoveryTriggers([found], plan);
		const { env } = eventInput(queuedEventOf(trigger, stamp), null);
		assert.equal(
			env['HOSTMONITOR_SUBJECT'],
			`hostmonitor critical: ${found.summary} [${found.code}]`,
		);
	});
}

test('the test event is no smaller than the alarm for a host with 300 VMs', () => {
	const about = { kind: 'test', about: [], level: 'info', code: null, host: null } as const;
	const sample = eventInput(queuedEventOf({ ...about, ...eventMessages.test('ann') }, stamp), null);
	const vm = { id: 'x'.repeat(36), name: 'web-frontend-100', status: 'ACTIVE', host: 'compute-17' };
	const vms = Array.from({ length: 300 }, () => ({ ...vm, project: 'f'.repeat(32) }));
	assert.ok(
		sample.stdin.length >= eventInput(eventOf('host-recovered', recovered), vms).stdin.length,
	);
	assert.ok(Buffer.byteLength(JSON.parse(sample.stdin).text) > 998);
});

test('no character of a stored text or of a VM changes the direction of an event', () => {
	const { parts: _parts, ...stored } = eventOf('host-recovered', recovered);
	const event = { ...stored, text: 'switch \u202eabc' };
	const vm = { id: 'a', name: 'web\u2067', status: 'ACTIVE', project: null, host: 'n2' };
	const { stdin, env } = eventInput(event, [vm]);
	const { text, vms } = JSON.parse(stdin);
	assert.deepEqual([text, vms[0].name], ['switch \\u202eabc', 'web\\u2067']);
	assert.match(env['HOSTMONITOR_MESSAGE'] ?? '', /^switch \\u202eabc.*VM web\\u2067 /s);
});

test('VMs that have failed for one cause share it', () => {
	const why = ['a (No host.)', 'b (No port (x).)', 'c (No host.)'];
	assert.match(
		vmRecoveryText({ total: 3, running: 0, failed: 3, why }),
		/3 failed: a and c \(No host\.\), b \(No port \(x\)\.\)$/,
	);
});
