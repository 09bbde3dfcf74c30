/** The phase of a host, as it follows from its status. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
	emptyState,
	failedSinceBoot,
	isLastKnownFailed,
	phaseOf,
} from '#core/decide/host/state.ts';
import { timers } from '#core/model/timers.ts';

const uptime = 1000;
const cooldownStart = uptime - timers.stormCooldown;

const cooldownSince = (since: number) =>
	({ kind: 'cooldown', since, failure: { since: 100, starts: null } }) as const;

for (const [what, state, phase] of [
	['has never failed', {}, 'healthy'],
	['is back from a planned outage', { status: { kind: 'alive', since: 990 } }, 'healthy'],
	['has failed', { status: failedSinceBoot }, 'failed'],
	['is back for just under the cooldown', { status: cooldownSince(cooldownStart + 1) }, 'cooldown'],
	['is back for the whole cooldown', { status: cooldownSince(cooldownStart) }, 'healthy'],
	['cannot be evaluated', { status: failedSinceBoot, undecidedSince: 950 }, 'unknown'],
] as const) {
	test(`the phase of a host that ${what} is ${phase}`, () => {
		assert.equal(phaseOf({ ...emptyState, ...state }, uptime), phase);
	});
}

test('a host without a state is healthy', () => {
	assert.equal(phaseOf(undefined, uptime), 'healthy');
});

test('a failed host stays failed while its phase is unknown', () => {
	assert.ok(isLastKnownFailed({ ...emptyState, status: failedSinceBoot, undecidedSince: 950 }));
});
