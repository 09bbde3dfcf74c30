import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parse } from 'yaml';
import { timers } from '#core/model/timers.ts';
import { setupFor } from '#test/simulated/search/pairs/singles.ts';
import { loadConfigFor } from '#test/simulated/search/world/setup.ts';
import { readRecommended, type Storage, storages } from '#test/support/recommended.ts';

const load = (storage: Storage) =>
	loadConfigFor({ fencing: 'none', features: [] }, parse(readRecommended(storage).yaml));

for (const storage of storages) {
	test(`the recommended configuration for ${storage} storage loads, and agrees with Masakari's`, async () => {
		const { masakari, waitSeconds } = readRecommended(storage);
		assert.equal((await load(storage)).settings.masakariWaitMs, waitSeconds * 1000);
		assert.ok((masakari.get('wait_period_after_evacuation') ?? 0) > timers.rebuild);
	});
}

test('the pairs of faults are played with the configuration that is recommended for Ceph', async () => {
	const played = await loadConfigFor(setupFor('recommended', []));
	assert.equal(played.digest, (await load('ceph')).digest);
});
