/** Which hosts may still take the request for an evacuation from their queues. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { VmList } from '#core/model/vm-list.ts';
import { hostsThatMayHold } from '#core/vms/decide/queued-requests.ts';
import { now, worldOf } from '#test/support/memory/world.ts';

const ago = (minutes: number) => now - minutes * 60_000;

for (const [what, changes, mayHold] of [
	['is down', {}, true],
	['has just booted', { back_at: ago(1) }, true],
	['has booted long ago without its nova-compute', { back_at: ago(20) }, true],
	['has sent heartbeats since its boot', { back_at: ago(20), heard_at: ago(19) }, false],
] as const)
	test(`a destination that ${what} ${mayHold ? 'may hold a' : 'holds no'} request`, () => {
		const vms = [{ id: 'vm-1', name: 'vm-1', state: 'unknown', status: 'ACTIVE' }] as const;
		const list: VmList = { version: 1, name: 'n2', at: ago(30), vms, ...changes };
		const world = worldOf({ kv: { vmLists: { n2: list } } });
		assert.equal(hostsThatMayHold(ago(30), 'n1', world).length > 0, mayHold);
	});
