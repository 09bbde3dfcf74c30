/** Which VMs show that their host has not rebooted while the controllers were away. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Vm } from '#core/model/openstack.ts';
import { listOfUnseenOutage } from '#core/vms/decide/unseen-outages.ts';
import { now, worldOf } from '#test/support/memory/world.ts';

const since = now - 300_000;
const stopped: Vm = { id: 'a', name: 'a', status: 'SHUTOFF', fault: null, updatedAt: now - 60_000 };

for (const [what, shown, isListed] of [
	['is running', { status: 'ACTIVE' }, false],
	['is uploading a snapshot', { status: 'ACTIVE', task: 'image_uploading' }, false],
	['is stuck in a rebuild', { status: 'REBUILD', task: 'rebuilding' }, true],
] as const)
	test(`a stop after a gap ${isListed ? 'gets a' : 'gets no'} list if an unchanged VM ${what}`, () => {
		const unchanged: Vm = { id: 'b', name: 'b', fault: null, updatedAt: since - 1000, ...shown };
		const list = listOfUnseenOutage(
			{ host: 'n1', name: 'n1', since },
			[stopped, unchanged],
			{ version: 1, at: since, stopped_after: since },
			worldOf({}),
		);
		assert.equal(list !== null, isListed);
	});
