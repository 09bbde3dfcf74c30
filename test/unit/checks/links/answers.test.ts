/** Tests the parser of fping's summary. The suite `links` runs the real `fping`, `ip` and `ss`. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseFpingSummary } from '#checks/links/answers.ts';

test("fping's summary has a round trip or null for each ping, and its warnings are skipped", () => {
	const text = [
		'10.0.0.5 : duplicate for [0], 64 bytes, 0.21 ms',
		'10.0.0.5 : 0.163 - 120',
		'fd00::12 : - - -',
		'fping: cannot bind source address : Cannot assign requested address',
	].join('\n');
	assert.deepEqual(Object.fromEntries(parseFpingSummary(text)), {
		'10.0.0.5': [0.163, null, 120],
		'fd00::12': [null, null, null],
	});
});
