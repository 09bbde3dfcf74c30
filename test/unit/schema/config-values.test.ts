/** Tests what follows from a declaration: its value in code, and its part in the digest. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { resolveSection, valuesInDigest } from '#core/schema/files/config-values.ts';
import { duration, pathOf, section, setting } from '#core/settings/setting.ts';

const description = 'An example.';
const declared = section({
	log_file: setting(pathOf('a log'), { default: 'log', description }),
	retry: section({
		first_wait: setting(duration('0s', '1h'), { default: '1m', description }),
		give_up: setting(duration('0s', '1h'), { description }),
	}),
});
const valuesOf = (written: object) => resolveSection(declared, written, '/etc');

test('code gets defaults, absolute paths and milliseconds, and no key for what is not set', () => {
	assert.deepEqual(valuesOf({}), { logFile: '/etc/log', retry: { firstWaitMs: 60_000 } });
	assert.equal(valuesOf({ retry: { give_up: '0s' } }).retry.giveUpMs, 0);
});

test('a new setting or section is in the digest only if it differs from its default', () => {
	const hashed = (retry: object) => valuesInDigest(declared, valuesOf({ retry }));
	assert.deepEqual(hashed({}), {});
	assert.deepEqual(hashed({ first_wait: '60s' }), {});
	assert.deepEqual(hashed({ first_wait: '2s' }), { retry: { firstWaitMs: 2000 } });
});
