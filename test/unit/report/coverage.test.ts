/** Who is monitored by nobody, and who else reports hosts. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findOtherMonitor, findUnmonitored } from '../../../handlers/lib/report/coverage.ts';
import {
	masakariOf,
	notifiedOf,
	rowOf,
	settings,
	storedOf,
	worldOf,
} from '../../fixtures/memory/world.ts';

const service = (host: string, isUp = true) => ({
	id: host,
	host,
	isUp,
	isEnabled: isUp,
	isForcedDown: false,
	disabledReason: null,
	updatedAt: null,
});

for (const [what, services, segment, hosts, lacking] of [
	['that only Nova has', [service('gpu-1')], [], {}, 'agents'],
	['of a segment that no pattern includes', [], ['gpu-1'], { include: ['n*'] }, 'include'],
	['that is excluded', [service('gpu-1')], ['gpu-1'], { exclude: ['gpu-*'] }, null],
	['that Nova has by its whole name', [service('N1.example.org')], [], {}, null],
	['that is disabled and down', [service('gpu-1', false)], [], {}, null],
] as const) {
	test(`a host ${what} is ${lacking ? '' : 'not '}named as unmonitored`, () => {
		const seen = {
			...worldOf(),
			settings: { ...settings, hosts: { ...settings.hosts, ...hosts } },
		};
		assert.deepEqual(
			findUnmonitored(seen, masakariOf(segment), services).map(({ why }) => why),
			lacking ? [{ name: 'gpu-1', lacks: lacking }] : [],
		);
	});
}

for (const [what, others, count] of [
	['nobody else has reported', [], 0],
	['somebody else reported just before us', [rowOf('n1', -30)], 1],
	['we alone have reported since', [rowOf('n2', -7200)], 0],
] as const) {
	test(`another monitor is ${count ? '' : 'not '}named if ${what}`, () => {
		const facts = masakariOf(['n1', 'n2'], [rowOf('n1', -10), ...others]);
		assert.equal(
			findOtherMonitor(facts, storedOf({ incidents: { n1: notifiedOf('n1', -10) } })).length,
			count,
		);
	});
}
