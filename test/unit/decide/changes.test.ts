/** Tests which changes between two views of a controller are logged in the journal. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decodeHolds } from '#core/codecs/holds.ts';
import { changesBetweenViews } from '#core/decide/changes.ts';
import type { HostState } from '#core/model/view.ts';
import { failedHostState, viewOf, withHosts } from '#test/support/memory/world.ts';

const healthy = viewOf({});
const withN1 = (changes: Partial<HostState>) =>
	withHosts(healthy, { n1: failedHostState(20, changes) });
const failed = withN1({});
const held = withN1({ holds: decodeHolds({ together: 'with n2' }) });
const heldWithNewCause = withN1({ holds: decodeHolds({ together: 'with n2, n3' }) });
const back = withN1({ status: { kind: 'alive', since: 5000 } });
const storageUnreadable = {
	...healthy,
	networkErrors: { ...healthy.networkErrors, storage: 'no leader' },
};

const cases = [
	['none while everything stays healthy', healthy, healthy, []],
	['none if the first view of a controller is healthy', undefined, healthy, []],
	['a host fails', healthy, failed, ['dead']],
	['a host fails and is held', healthy, held, ['dead', 'held']],
	['a gate closes', failed, held, ['held']],
	['none if only the cause of a closed gate changes', held, heldWithNewCause, []],
	['a gate opens', held, failed, ['released']],
	['a host is back', held, back, ['alive']],
	['a host is forgotten', failed, healthy, ['alive']],
	['a network becomes unreadable', healthy, storageUnreadable, ['unreadable']],
	['a network becomes readable again', storageUnreadable, healthy, ['readable']],
] as const;
for (const [what, before, after, expected] of cases) {
	test(`changes between views: ${what}`, () =>
		assert.deepEqual(
			changesBetweenViews(before, after).map(({ kind }) => kind),
			expected,
		));
}
