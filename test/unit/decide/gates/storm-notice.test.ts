/**
 * How long the notice of a rack stands (I20). `simulated/features/rack-notice.test.ts` plays whole
 * recoveries.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { standingNotice } from '#core/decide/gates/storm-notice.ts';
import { kvEntries, worldOf } from '#test/support/memory/world.ts';

function standsAfter(seconds: number): boolean {
	const world = worldOf({});
	const at = world.now - seconds * 1000;
	const notices = { version: 1 as const, hosts: { n1: { at, renewed_at: at } } };
	const annotations = {
		...world.stored.annotations,
		'storm-notices': kvEntries({ [world.settings.hub]: notices }),
	};
	return standingNotice('n1', { ...world, stored: { ...world.stored, annotations } }) !== undefined;
}

test('the notice of a rack lapses if nobody has renewed it for two minutes', () => {
	assert.deepEqual([standsAfter(120), standsAfter(121)], [true, false]);
});
