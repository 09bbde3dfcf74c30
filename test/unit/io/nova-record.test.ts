/** The file in which a controller records that Nova has answered. */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { openNovaRecord } from '#core/io/openstack/nova-record.ts';

test('later processes find that Nova has answered, and a missing directory is no error', (t) => {
	const directory = mkdtempSync(join(tmpdir(), 'nova-record-'));
	t.after(() => rmSync(directory, { recursive: true }));
	const existsAfter = (answers: number, path = directory) => {
		for (let i = 0; i < answers; i++) openNovaRecord(path).create();
		return openNovaRecord(path).exists();
	};
	assert.deepEqual(
		[existsAfter(0), existsAfter(2), existsAfter(1, join(directory, 'missing'))],
		[false, true, false],
	);
});
