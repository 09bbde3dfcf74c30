/** When a gap makes a returned host's VMs wait anew for nova-compute's check. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { evaluateHost } from '#core/decide/host/evaluate.ts';
import type { VmList } from '#core/model/vm-list.ts';
import { currentVmList } from '#core/vms/decide/lifecycle.ts';
import { now, uptime, worldOf } from '#test/support/memory/world.ts';

const ago = (seconds: number) => now - seconds * 1000;

// This controller has been unable to read KV for the last three minutes. Times are in seconds ago.
for (const [what, heard, checked, beginsAnew] of [
	['nobody has read the list since the gap began', 200, 200, true],
	['the list was read only between two outages', 130, 130, true],
	['a peer has gone on reading the list', 200, 20, false],
	['nova-compute had had its minute before the gap', 300, 200, false],
] as const)
	test(`the check of a host's VMs ${beginsAnew ? 'begins anew' : 'stands'} if ${what}`, () => {
		const list: VmList = {
			version: 1,
			name: 'n1',
			at: ago(900),
			back_at: ago(400),
			heard_at: ago(heard),
			checked_at: ago(checked),
			vms: [{ id: 'vm-1', name: 'vm-1', state: 'unknown', status: 'ACTIVE' }],
		};
		const hubOutage = { began: uptime - 180, ended: uptime - 5 };
		const world = worldOf({ hubOutage, kv: { vmLists: { n1: list } } });
		const { heard_at } = currentVmList(evaluateHost('n1', world), world) ?? assert.fail();
		assert.equal(heard_at, beginsAnew ? undefined : list.heard_at);
	});
