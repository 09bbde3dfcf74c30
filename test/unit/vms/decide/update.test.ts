/** The state that readings of Nova give the VMs of a list. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Vm } from '#core/model/openstack.ts';
import type { ListedVm, VmList } from '#core/model/vm-list.ts';
import { withReading } from '#core/vms/decide/update.ts';
import { upInNova } from '#test/support/memory/fencing.ts';

const [at, now] = [1_000_000, 1_200_000];
/** `log` is its last action. */
type Shown = Pick<Vm, 'status' | 'task' | 'power'> & {
	readonly log?: 'stop' | 'reboot' | 'suspend';
};

/** Returns the first VM after readings that are two minutes apart, and all show the same. */
function firstVmAfter(shown: readonly Shown[], state: ListedVm['state'], readings = 1) {
	const onHost = shown.map((vm, i) => ({ ...vm, id: `${i}`, name: `${i}`, fault: null }));
	const logs = new Map(
		onHost.map(({ id, log }) => [
			id,
			log ? [{ name: log, user: log === 'stop' ? null : 'ann' }] : [],
		]),
	);
	const reading = { service: upInNova, onHost, evacuations: [], elsewhere: new Map(), logs };
	const vms = onHost.map(({ id, name }) => ({
		id,
		name,
		state,
		status: 'ACTIVE',
		watched_until: 2 * now,
	}));
	let list: VmList = {
		version: 1,
		name: 'n1',
		at,
		vms,
		...(state !== 'left' && { back_at: at, heard_at: at }),
	};
	for (let i = 0; i < readings; i++)
		list = withReading(list, reading, {
			recovery: 'over',
			lostAt: Infinity,
			isHostOff: () => false,
			mayStillArrive: () => true,
			now: now + i * 120_000,
		});
	return list.vms?.[0] ?? assert.fail();
}

for (const [shown, onFailedHost, onReturnedHost] of [
	[{ status: 'ACTIVE', power: 'running' }, 'left', 'running'],
	[{ status: 'ACTIVE', task: 'image_backup' }, 'left', 'unknown'],
	[{ status: 'MIGRATING', task: 'migrating' }, 'left', 'running'],
	[{ status: 'ACTIVE', power: 'shut-down' }, 'left', 'stopped'],
	[{ status: 'ACTIVE', power: 'no-guest' }, 'left', 'stopped'],
	[{ status: 'VERIFY_RESIZE', power: 'shut-down' }, 'left', 'stopped'],
	[{ status: 'ERROR', task: 'rebooting_hard' }, 'left', 'starting'],
	[{ status: 'ACTIVE', task: 'powering-off' }, 'left', 'unknown'],
	[{ status: 'REBUILD', task: 'rebuild_spawning' }, 'moving', 'moving'],
	[{ status: 'ACTIVE', task: 'deleting' }, 'deleted', 'deleted'],
	[{ status: 'ACTIVE', task: 'shelving' }, 'left', 'stopped-by-owner'],
	[{ status: 'ERROR', log: 'suspend' }, 'stopped-by-owner', 'stopped-by-owner'],
	[{ status: 'ACTIVE', power: 'paused' }, 'unknown', 'unknown'],
	[{ status: 'ACTIVE', task: 'hibernating' }, 'unknown', 'unknown'],
	[{ status: 'HIBERNATED' }, 'unknown', 'unknown'],
] as const) {
	test(`a VM that is ${Object.values(shown)} is ${onFailedHost}, and ${onReturnedHost} once its host is back`, () => {
		assert.equal(firstVmAfter([shown], 'left').state, onFailedHost);
		assert.equal(firstVmAfter([shown], 'unknown').state, onReturnedHost);
	});
}

const [off, on, rebooted] = [
	{ status: 'SHUTOFF', log: 'stop' },
	{ status: 'ACTIVE' },
	{ status: 'ACTIVE', log: 'reboot' },
] as const;

for (const [what, shown, before, readings, expected] of [
	['alone, as its host returns', [off], 'unknown', 1, 'started'],
	['beside one that its owner has rebooted', [off, rebooted], 'unknown', 1, 'stopped'],
	['with all that were not rebooted', [off, off, rebooted], 'unknown', 1, 'started'],
	['late, with all others', [off, off, off], 'running', 1, 'started'],
	['late and alone on its host', [off], 'running', 1, 'stopped'],
	['while Nova may still stop the others', [off, on], 'unknown', 1, 'unknown'],
	['early, beside one that keeps running', [off, on], 'unknown', 2, 'stopped'],
	['late, beside one that keeps running', [off, on], 'running', 2, 'stopped-by-owner'],
	['late, with most others', [off, off, on], 'running', 2, 'stopped'],
] as const) {
	test(`a VM that Nova stops ${what} is ${expected}`, () => {
		const { state, is_stopped_by_nova } = firstVmAfter(shown, before, readings);
		assert.equal(is_stopped_by_nova ? 'started' : state, expected);
	});
}
