/** The hosts on which a VM may have a guest that Nova does not know of. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { evaluateHost } from '#core/decide/host/evaluate.ts';
import { isProvenOff } from '#core/decide/host/fencing-status.ts';
import { withHarmlessMarked } from '#core/decide/incident/evacuations.ts';
import type { Fencing } from '#core/model/incident.ts';
import type { Vm } from '#core/model/openstack.ts';
import { strayGuestsOf, type VmList } from '#core/model/vm-list.ts';
import { harmlessRecords, strayGuestsAfter } from '#core/vms/decide/stray-guests.ts';
import { fencingIncidentOf } from '#test/support/memory/fencing.ts';
import { healthyExcept, worldOf } from '#test/support/memory/world.ts';

/**
 * Returns the hosts that the alert names after some steps. A step is an operator's `acknowledge`, or a
 * reading such as `failed:s1 done:s2`, which has the VM's records oldest first. `off:s1` adds a host that
 * is proven off during that reading.
 */
function suspectHostsAfter(...steps: readonly string[]): string[] {
	let list: VmList = { version: 1, name: 'n1', at: 0 };
	const listed = { id: 'a', name: 'a', state: 'left', status: 'ERROR' } as const;
	let [harmless, hasMoved]: [number[], boolean] = [[], false];
	for (const step of steps) {
		if (step === 'acknowledge') {
			const acknowledged = { who: 'ann@c1', why: '', at: 1 };
			list = { ...list, overlaps: (list.overlaps ?? []).map((one) => ({ ...one, acknowledged })) };
			continue;
		}
		const words = step.split(' ').filter(Boolean);
		const records = words
			.flatMap((word, id) => {
				const [status = '', to = null] = word.split(':');
				return status === 'off'
					? []
					: { id, vm: 'a', status, to, createdAt: 2 * id, updatedAt: 2 * id + 1 };
			})
			.reverse();
		const onHost: Vm[] =
			words.some((word) => word.startsWith('done')) || hasMoved ? [] : [{ ...listed, fault: null }];
		hasMoved = onHost.length === 0;
		harmless = [...harmless, ...harmlessRecords(records, (host) => words.includes(`off:${host}`))];
		list = {
			...list,
			overlaps: strayGuestsAfter(list, [listed], {
				evacuations: withHarmlessMarked(records, harmless),
				onHost,
				logs: new Map(),
				elsewhere: new Map(),
			}),
		};
	}
	return strayGuestsOf(list).flatMap(({ hosts }) => hosts);
}

const histories: readonly (readonly [
	string,
	steps: readonly string[],
	hosts: readonly string[],
])[] = [
	['found no destination', ['error error'], []],
	['is under way', ['error pre-migrating:s1'], []],
	['has failed on its destination', ['failed:s1 error'], ['s1']],
	['has failed, and then worked elsewhere', ['failed:s1 done:s2'], ['s1']],
	[
		'has failed, and then worked there',
		['failed:s1', 'failed:s1 done:s1', 'failed:s1 completed:s1'],
		[],
	],
	['has failed on a host that was off since', ['failed:s1', 'failed:s1 off:s1', 'failed:s1'], []],
	[
		'has failed on two hosts, of which one is off',
		['failed:s1 failed:s2', 'failed:s1 failed:s2 off:s1'],
		['s2'],
	],
	['has failed again on a host that was off', ['failed:s1 off:s1', 'failed:s1 failed:s1'], ['s1']],
	['has failed before its VM was deleted', ['failed:s1', ''], ['s1']],
	['an operator has looked for', ['failed:s1', 'acknowledge', 'failed:s1 done:s2'], []],
	[
		'has failed again since an operator has looked',
		['failed:s1', 'acknowledge', 'failed:s1 failed:s1'],
		['s1'],
	],
	['was open when its failed host booted', ['pre-migrating:s1', 'completed:s1'], ['s1']],
	['has worked before its failed host booted', ['done:s1', 'completed:s1'], []],
	[
		'has ended only after an operator had looked',
		['pre-migrating:s1 done:s2', 'acknowledge', 'failed:s1 done:s2'],
		['s1'],
	],
	['another has overtaken', ['pre-migrating:s1 done:s2'], ['s1', 's2']],
	[
		'has lost its destination, and was repeated',
		['pre-migrating:s1 off:s1', 'pre-migrating:s1 done:s2'],
		[],
	],
];
for (const [what, steps, hosts] of histories) {
	test(`an evacuation that ${what} may have left a guest on ${hosts.join(' and ') || 'no host'}`, () => {
		assert.deepEqual(suspectHostsAfter(...steps), hosts);
	});
}

const blocked: Partial<Fencing> = { proven_at: 1, last_result: { kind: 'proof', source: 'block' } };
for (const [what, healths, fencing, isOff] of [
	['that is proven off', 'down/down/down', { proven_at: 1 }, true],
	['that is being fenced', 'down/down/down', {}, false],
	['that is only blocked in Ceph', 'down/down/down', blocked, false],
	['whose BMC is in doubt', 'down/down/down', { proven_at: 1, doubt: 'on again' }, false],
	['that is up again', 'up/down/down', { proven_at: 1 }, false],
] as const) {
	test(`a destination ${what} ${isOff ? 'has no' : 'may have a'} stray guest`, () => {
		const kv = { incidents: { n1: fencingIncidentOf('n1', -60, fencing) } };
		const world = worldOf({ ...healthyExcept({ n1: healths }), kv });
		assert.equal(isProvenOff(evaluateHost('n1', world), world), isOff);
	});
}
