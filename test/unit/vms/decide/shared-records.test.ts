/** Which events of a record that two attempts have shared show a stray guest. The VM has arrived on n2. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Evacuation, Vm } from '#core/model/openstack.ts';
import { withHiddenFailure } from '#core/vms/decide/shared-records.ts';

const open: Evacuation = { id: 3, vm: 'vm-1', status: 'accepted', to: null };
const records = [
	open,
	{ ...open, id: 2, status: 'done', to: 'n2' },
	{ ...open, id: 1, status: 'failed', to: 'n4' },
];
const vm = { id: 'vm-1', host: 'n2', status: 'ERROR' } as Vm;

const rows = [
	['has failed on another host', 'n3', 'Conflict updating instance', 'n3'],
	["has failed on the VM's own host", 'n2', 'Conflict updating instance', null],
	['has a record of its own', 'n4', 'Conflict updating instance', null],
	['was refused', 'n3', 'Anti-affinity instance group policy was violated', null],
	['has no error', 'n3', null, null],
] as const;

for (const [what, host, error, expected] of rows)
	test(`a rebuild that ${what} is ${expected ? 'a' : 'no'} hidden failure`, () => {
		const events = [{ name: 'compute_rebuild_instance', host, error, hasEnded: true }];
		assert.equal(withHiddenFailure(open, events, records, vm).to, expected);
	});
