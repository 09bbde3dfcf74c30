/** The file in which a controller records that it could not read the hub. */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { openHubOutageRecord } from '#core/io/consul/hub-outage.ts';

test('an outage is read by later processes of the same controller and boot, also once it is stored', (t) => {
	const directory = mkdtempSync(join(tmpdir(), 'hub-outage-'));
	t.after(() => rmSync(directory, { recursive: true }));
	const open = (self = 'c1', bootId = 'boot-1') => openHubOutageRecord(directory, self, bootId);
	open().write({ began: 100.5, ended: 130.2 });
	assert.deepEqual(
		[open().read(), open('c2').read(), open('c1', 'boot-2').read()],
		[{ began: 100, ended: 130 }, null, null],
	);
	const stored = { began: 100, ended: 130, isStored: true } as const;
	open().write(stored);
	assert.deepEqual(open().read(), stored);
});

test('without its directory nothing is recorded, and nothing fails', () => {
	const record = openHubOutageRecord('/dev/null/missing', 'c1', 'boot-1');
	record.write({ began: 1, ended: 2 });
	assert.equal(record.read(), null);
});
