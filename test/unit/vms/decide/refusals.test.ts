/** Which failures on a destination are refusals. Nova 26 has given the first three errors. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ActionEvent } from '#core/model/openstack.ts';
import { parseActionEvents } from '#core/schema/answers/nova-answers.ts';
import { requestsOf, withReason } from '#core/vms/decide/refusals.ts';
import { now } from '#test/support/memory/world.ts';

const event = (error: string | null, changes: Partial<ActionEvent> = {}): ActionEvent => ({
	name: 'compute_rebuild_instance',
	host: 'n2',
	error,
	hasEnded: true,
	...changes,
});
const shortage = 'Build of instance 7c1e aborted: Insufficient compute resources:';
const claim = event(`${shortage} Claim pci failed.`);
const group = event('Anti-affinity instance group policy was violated');
const conflict = event(
	"Conflict updating instance 7c1e. Expected: {'task_state': ['rebuilding']}.",
);
const unended = event(null, { hasEnded: false });
const record = { id: 1, vm: 'vm-1', status: 'failed', to: 'n2', createdAt: now, updatedAt: now };

const rows: readonly (readonly [string, ActionEvent[] | null, verdict: string, ageMs?: number])[] =
	[
		['its claim has failed', [claim], 'refused'],
		['its server group is violated', [group], 'refused'],
		['it has another error', [conflict], 'suspect'],
		[
			'the driver lacks a vGPU',
			[event(`${shortage} mdev-capable resource is not available.`)],
			'suspect',
		],
		[
			"the driver misses a vGPU's resource provider",
			[event(`${shortage} Resource Provider 0b5e7c1a is missing.`)],
			'suspect',
		],
		['only one of two attempts on that host was refused', [claim, conflict], 'suspect'],
		['another host has refused the VM', [{ ...claim, host: 'n3' }], 'suspect'],
		['Nova hides the error', [event(null)], 'suspect'],
		['Nova shows us no event', [], 'suspect'],
		['its event has not ended yet', [unended], 'under way'],
		['Nova has not answered', null, 'under way'],
		['its event has not ended for a minute', [unended], 'suspect', 60_000],
		['Nova has not answered for a minute', null, 'suspect', 60_000],
	];

for (const [what, events, verdict, ageMs = 0] of rows)
	test(`a failed record is ${verdict} if ${what}`, () => {
		const { isHarmless, status } = withReason(record, events, now + ageMs);
		assert.equal(isHarmless ? 'refused' : status === 'failed' ? 'suspect' : 'under way', verdict);
	});

/** An event as Nova 34 shows it, with these functions in its traceback. */
function failedIn(...functions: string[]): ActionEvent[] {
	const frames = ['rebuild_instance', '_do_rebuild_instance', ...functions].map(
		(name) =>
			`  File "/usr/lib/nova/compute/manager.py", line 4007, in ${name}\n    self._prep_block_device(\n`,
	);
	const raw = {
		event: 'compute_rebuild_instance',
		host: 'n2',
		result: 'Error',
		details: 'any',
		traceback: frames.join(''),
	};
	return parseActionEvents({ instanceAction: { events: [raw] } }, 'the action');
}

for (const [what, events, isHarmless] of [
	[
		'Cinder has refused an attachment',
		failedIn('_rebuild_default_impl', '_prep_block_device'),
		true,
	],
	[
		'Cinder has not removed the old attachment',
		failedIn('detach_block_devices', '_detach_volume'),
		true,
	],
	['Neutron has not bound a port', failedIn('setup_instance_network_on_host'), true],
	['the driver has failed', failedIn('_rebuild_default_impl', 'spawn'), undefined],
	['the destination has a guest already', failedIn('_check_instance_exists'), undefined],
	[
		'another attempt on that host came further',
		[...failedIn('_prep_block_device'), conflict],
		undefined,
	],
] as const)
	test(`a failed record ${isHarmless ? 'has left no guest' : 'is suspect'}, and has moved ports and volumes, if ${what}`, () => {
		const explained = withReason(record, events, now);
		assert.deepEqual([explained.isHarmless, explained.isRefused], [isHarmless, undefined]);
	});

test('only the evacuations from the time of a record can explain it', () => {
	const log = [
		{ name: 'evacuate', user: 'a', request: 'later', at: now + 180_000 },
		{ name: 'evacuate', user: 'a', request: 'own', at: now - 100 },
		{ name: 'lock', user: 'a', request: 'lock', at: now - 900 },
		{ name: 'evacuate', user: 'a', request: 'earlier', at: now - 180_000 },
	];
	assert.deepEqual(requestsOf(record, log), ['own']);
});

const rejection = event('No valid host was found.', { name: 'rebuild_server', host: 'controller' });
const rowsOfError: readonly (readonly [string, ActionEvent[], verdict: string])[] = [
	['the scheduler has rejected the host that was named', [rejection], 'refused'],
	['that host has begun another attempt', [rejection, conflict], 'suspect'],
	['the scheduler has not failed', [{ ...rejection, error: null }], 'suspect'],
	[
		'the scheduler has not ended its event',
		[{ ...rejection, ...unended, name: rejection.name }],
		'under way',
	],
];

for (const [what, events, verdict] of rowsOfError)
	test(`a record with an error and a destination is ${verdict} if ${what}`, () => {
		const { isHarmless, status } = withReason({ ...record, status: 'error' }, events, now);
		assert.equal(isHarmless ? 'refused' : status === 'error' ? 'suspect' : 'under way', verdict);
	});
