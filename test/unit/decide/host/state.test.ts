/** The phase of a host, as it is derived from the stored times. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
	emptyState,
	isLastKnownFailed,
	phaseOf,
} from '../../../../handlers/lib/decide/host/state.ts';
import { timers } from '../../../../handlers/lib/model/timers.ts';

const uptime = 1000;
const cooldownStart = uptime - timers.stormCooldown;

for (const [what, times, phase] of [
	['has never failed', {}, 'healthy'],
	['is back from a planned outage', { back: 990 }, 'healthy'],
	['has failed', { fell: 900 }, 'failed'],
	['has failed again after it was back', { fell: 900, back: 800 }, 'failed'],
	['came back in the moment of its failure', { fell: 900, back: 900 }, 'cooldown'],
	['is back for just under the cooldown', { fell: 100, back: cooldownStart + 1 }, 'cooldown'],
	['is back for the whole cooldown', { fell: 100, back: cooldownStart }, 'healthy'],
	['cannot be evaluated', { fell: 900, unsure: 950 }, 'unknown'],
] as const) {
	test(`the phase of a host that ${what} is ${phase}`, () => {
		assert.equal(phaseOf({ ...emptyState, ...times }, uptime), phase);
	});
}

test('a host without a state is healthy', () => {
	assert.equal(phaseOf(undefined, uptime), 'healthy');
});

test('a failed host stays failed while its phase is unknown', () => {
	assert.ok(isLastKnownFailed({ ...emptyState, fell: 900, unsure: 950 }));
});
