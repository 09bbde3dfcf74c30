/** Tests when TCP handshakes confirm a loss of pings. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isConfirmedByTcp } from '#checks/report/links/pings.ts';

const fault = {
	kind: 'loss',
	loss_percent: 50,
	mtu: 9000,
	round_trip_ms: 1,
	is_useless: true,
} as const;

for (const [what, handshakes, expected] of [
	['half are lost', [1, null, 1, null], true],
	['none is lost', [1, 1, 1, 1], false],
	['half are seen too late', [1, 1500, 1, 1500], null],
	['enough are lost beside the late ones', [1500, null, 1500, null], true],
] as const) {
	test(`the confirmation is ${expected} if ${what}`, () => {
		assert.equal(isConfirmedByTcp(fault, handshakes), expected);
	});
}
