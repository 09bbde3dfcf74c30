/** Tests how long a recovery is followed, and when it has a problem. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { needsFollowUp } from '#core/decide/follow-up.ts';
import type { VmCount } from '#core/model/incident.ts';
import { wasRunning } from '#core/model/vm-condition.ts';
import { parseVms } from '#core/schema/answers/nova-answers.ts';
import { hasMasakariWaitedNeedlessly, recoveryProblem } from '#core/vms/decide/problems.ts';
import { notifiedIncidentOf, now } from '#test/support/memory/world.ts';

const incomplete: VmCount = { total: 3, running: 1, failed: 1, why: ['x'] };
for (const [name, expected, changes] of [
	['while Masakari works on it', true, { masakari_status: 'running' }],
	['while VMs are missing', true, { masakari_status: 'finished', vms: incomplete }],
	[
		'while one that failed is moved by hand',
		true,
		{ masakari_status: 'failed', vms: { ...incomplete, total: 2 } },
	],
	['once all VMs run', false, { masakari_status: 'failed', vms: { ...incomplete, total: 1 } }],
	['if Nova gave no count', false, { masakari_status: 'finished' }],
	[
		'after two hours',
		false,
		{ masakari_status: 'finished', vms: incomplete, notified_at: now - 7_200_000 },
	],
] as const) {
	test(`a recovery is ${expected ? '' : 'not '}followed ${name}`, () => {
		assert.equal(needsFollowUp(notifiedIncidentOf('n1', -60, changes), now), expected);
	});
}

for (const [name, seconds, nova, expected] of [
	['was short', 20, undefined, false],
	['was short, and the VMs started slowly', 80, { since: now, down_at: now }, false],
	['took most of the time, but the host was not forced down', 240, undefined, false],
	[
		'took most of the time although the host was forced down',
		187,
		{ since: now, down_at: now },
		true,
	],
] as const) {
	test(`a shorter wait in Masakari is ${expected ? '' : 'not '}suggested if the wait ${name}`, () => {
		const vms = { ...incomplete, first_at: now - 60_000 + seconds * 1000 };
		const advice = hasMasakariWaitedNeedlessly(
			notifiedIncidentOf('n1', -60, { failed_at: now - 85_000, vms, ...(nova && { nova }) }),
		);
		assert.equal(advice, expected);
	});
}

const missing = { total: 3, running: 1, failed: 0, why: [] };
for (const [masakari_status, seconds, vms, expected] of [
	['new', 299, missing, null],
	['new', 300, missing, 'stalled'],
	['running', 899, missing, null],
	['running', 900, missing, 'stalled'],
	['running', 3000, { ...missing, last_at: now - 60_000 }, null],
	['error', 900, missing, 'stalled'],
	// All clocks have since been set back by a day.
	['new', -86_400, missing, 'stalled'],
	['finished', -86_400, missing, 'failed'],
	['finished', 59, missing, null],
	['finished', 60, missing, 'failed'],
	['finished', 3000, { ...missing, running: 3 }, null],
	// An operator has moved the VMs that a restarted engine has lost.
	['running', 3000, { ...missing, running: 3 }, null],
	['failed', 3000, { ...missing, running: 3, stayed: 3 }, null],
] as const) {
	test(`the problem of a recovery that is ${masakari_status} after ${seconds} s is ${expected}`, () => {
		assert.equal(
			recoveryProblem(notifiedIncidentOf('n1', -seconds, { masakari_status, vms }), now),
			expected,
		);
	});
}

for (const [status, powerState, expected] of [
	['VERIFY_RESIZE', 1, true],
	['VERIFY_RESIZE', 4, false],
	['RESIZE', 1, true],
	['RESCUE', 1, false],
] as const) {
	test(`a VM in ${status} with the power state ${powerState} ${expected ? 'must' : 'need not'} run again`, () => {
		const server = {
			id: '00000000-0000-4000-8000-000000000001',
			status,
			'OS-EXT-STS:power_state': powerState,
		};
		assert.deepEqual(parseVms({ servers: [server] }, 'Nova').map(wasRunning), [expected]);
	});
}
