/** Tests the decisions of `restart-vms`, and what `vms` prints of users' text. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { dispatch } from '#cli/main.ts';
import { selectVms } from '#cli/operate/restart-vms/selection.ts';
import { mapWithLimit } from '#core/model/selection.ts';
import { decideRestart, type VmCase } from '#core/vms/decide/restart.ts';
import { decideFencingProof, type FencingEvidence } from '#core/vms/restart/fencing-proof.ts';
import { createFencingSandbox } from '#test/support/memory/fencing.ts';
import { runOperatorCommand } from '#test/support/memory/operator.ts';

const stopped: VmCase = {
	state: 'stopped',
	vm: { status: 'SHUTOFF' },
	hasMoved: false,
	host: 'healthy',
	evacuations: [],
	mayHaveStrayGuest: false,
	hasLiveOldCopy: false,
	masakari: 'not-notified',
	isWanted: true,
	isFenced: false,
};
const left: VmCase = {
	...stopped,
	state: 'left',
	vm: { status: 'ACTIVE' },
	host: 'failed',
	masakari: 'given-up',
	isFenced: true,
};
const record = (status: string) => ({ evacuations: [{ status }] });
const arrived: VmCase = { ...stopped, hasMoved: true, ...record('done'), isFenced: true };
const inError = { vm: { status: 'ERROR' } };

const vmCases: readonly (readonly [string, VmCase, string])[] = [
	['stopped on a healthy host', stopped, 'start'],
	['in ERROR on a healthy host', { ...stopped, ...inError, ...record('error') }, 'start'],
	['stopped while Masakari waits', { ...stopped, masakari: 'working' }, 'start'],
	['stopped, which Masakari would skip', { ...stopped, isWanted: false }, 'start'],
	['on a blocked or forced-down host', { ...stopped, host: 'out-of-service' }, 'out-of-service'],
	['on a host that is not ready', { ...stopped, host: 'unready' }, 'unready'],
	['that Nova has not checked', { ...stopped, state: 'unknown' }, 'unknown'],
	['that Nova has not shown', { ...left, vm: undefined }, 'unknown'],
	['in a cell that is down', { ...left, vm: { status: 'UNKNOWN' } }, 'unknown'],
	['being started', { ...stopped, state: 'starting' }, 'busy'],
	[
		'with a task on a healthy host',
		{ ...stopped, vm: { status: 'SHUTOFF', task: 'image_backup' } },
		'busy',
	],
	[
		'with a task on a failed host',
		{ ...left, vm: { status: 'ACTIVE', task: 'image_backup' } },
		'evacuate',
	],
	[
		'with a task that we do not know',
		{ ...left, vm: { status: 'ACTIVE', task: 'hibernating' } },
		'unknown',
	],
	[
		'that was being migrated',
		{ ...left, vm: { status: 'MIGRATING', task: 'migrating' } },
		'migrating',
	],
	[
		'that Masakari has moved, and not yet unlocked',
		{ ...arrived, vm: { status: 'SHUTOFF', isLocked: true }, masakari: 'working' },
		'masakari-works',
	],
	['with an old copy on a host that is up', { ...stopped, hasLiveOldCopy: true }, 'old-copy'],
	['whose port is on another host', { ...stopped, mayHaveStrayBindings: true }, 'stray-bindings'],
	['that arrived stopped from a fenced host', arrived, 'start'],
	['that arrived stopped from an unfenced host', { ...arrived, isFenced: false }, 'unfenced'],
	['whose old copy is removed', { ...arrived, ...record('completed'), isFenced: false }, 'start'],
	['that arrived on a host that has failed too', { ...arrived, host: 'failed' }, 'failed'],
	['that Masakari has given up', left, 'evacuate'],
	['that Masakari has lost', { ...left, masakari: 'lost' }, 'evacuate'],
	['on a failed host without a proof', { ...left, isFenced: false }, 'unfenced'],
	['of which Masakari was not notified', { ...left, masakari: 'not-notified' }, 'not-notified'],
	['that Masakari may still move', { ...left, masakari: 'working' }, 'masakari-works'],
	['in ERROR before the retry', { ...left, ...inError, masakari: 'working' }, 'masakari-works'],
	['without which Masakari has finished', { ...left, masakari: 'finished' }, 'skipped'],
	['that Nova failed to move', { ...left, ...record('error'), masakari: 'finished' }, 'evacuate'],
	['without the mark that Masakari requires', { ...left, isWanted: false }, 'skipped'],
	['being moved', { ...left, state: 'moving' }, 'moving'],
	['whose evacuation was lost', { ...left, ...record('accepted') }, 'evacuate'],
];
for (const [title, vmCase, expected] of vmCases) {
	test(`restart-vms decides "${expected}" for a VM ${title}`, () => {
		const decision = decideRestart(vmCase);
		assert.equal(decision.kind === 'leave' ? decision.obstacle : decision.kind, expected);
	});
}

const off: FencingEvidence = {
	signOfLife: null,
	sendsHeartbeats: false,
	isBlocked: false,
	power: { kind: 'off' },
	bmcDoubt: null,
	isDeclaredOff: false,
};
const noAnswer = { power: { kind: 'error', error: 'timeout' } } as const;
const declared = { ...noAnswer, isDeclaredOff: true };

const proofCases: readonly (readonly [string, Partial<FencingEvidence>, string])[] = [
	['whose BMC reports off', {}, 'off'],
	['whose BMC reports on', { power: { kind: 'on' } }, 'running'],
	['whose BMC does not answer', noAnswer, 'unproven'],
	['whose BMC is in doubt', { bmcDoubt: 'foreign' }, 'unproven'],
	['without fencing', { power: null }, 'unproven'],
	['that is up although its BMC reports off', { signOfLife: 'up' }, 'running'],
	['that sends heartbeats although its BMC reports off', { sendsHeartbeats: true }, 'running'],
	['that Nova does not show', { sendsHeartbeats: null }, 'unproven'],
	['that is blocked', { power: null, isBlocked: true, sendsHeartbeats: true }, 'blocked'],
	['that is blocked and up again', { isBlocked: true, signOfLife: 'up' }, 'running'],
	['declared off', declared, 'declared-off'],
	['declared off and up', { ...declared, signOfLife: 'up' }, 'running'],
	['declared off with heartbeats', { ...declared, sendsHeartbeats: true }, 'running'],
	['declared off with power', { ...declared, power: { kind: 'on' } }, 'running'],
];
for (const [title, evidence, expected] of proofCases) {
	test(`a host ${title} counts as "${expected}"`, () => {
		assert.equal(decideFencingProof({ ...off, ...evidence }).kind, expected);
	});
}

for (const [argv, expected] of [
	[[], /HOST is missing/],
	[['--all', 'n1'], /either hosts or --all/],
	[['--all', '--is-off'], /--is-off needs the names/],
] as const) {
	test(`restart-vms refuses the arguments "${argv.join(' ')}"`, async () => {
		const { signal } = new AbortController();
		const call = { argv: ['restart-vms', ...argv], env: {}, signal, log: () => {} };
		await assert.rejects(dispatch(call, assert.fail as never), expected);
	});
}

const candidates = [
	{ id: 'a-1', name: 'web', project: 'abcd' },
	{ id: 'b-2', name: 'web', project: 'ef01' },
	{ id: 'c-3', name: 'db, old', project: 'ef01' },
	{ id: 'd-4', name: 'db-2', project: 'abcd' },
];
for (const [selectors, expected] of [
	[{ vm: ['DB-2, a-1'] }, ['d-4', 'a-1']],
	[{ vm: ['db, old'], project: ['AB-CD'] }, ['c-3', 'a-1', 'd-4']],
	[{ vm: ['db*'], except: ['D-4'] }, ['c-3']],
	[{ except: ['web'] }, ['c-3', 'd-4']],
	[{ vm: ['web'] }, /several VMs .* a-1, b-2/],
	[{ vm: [''] }, /no listed VM/],
	[{ except: ['wbe'] }, /--except wbe: no listed VM/],
	[{ project: ['shop'] }, /no listed VM has a project with this id or name/],
] as const) {
	test(`the selection ${JSON.stringify(selectors)} gives ${expected}`, () => {
		if (expected instanceof RegExp) assert.throws(() => selectVms(selectors, candidates), expected);
		else assert.deepEqual(selectVms(selectors, candidates), expected);
	});
}

test('vms adds the id to a name that is cut, or that two VMs have', async () => {
	const sandbox = createFencingSandbox('down/down/down', { fencing: { mode: 'none' } });
	const vms = [...candidates, { id: 'e-5', name: 'x'.repeat(50) }];
	sandbox.nova.vms = { n1: vms.map((vm) => ({ ...vm, status: 'ACTIVE', fault: null })) };
	await sandbox.runCycles(5);
	assert.deepEqual((await runOperatorCommand(sandbox, 'vms')).match(/\(.-\d\)/g), [
		'(a-1)',
		'(b-2)',
		'(e-5)',
	]);
});

test("vms prints no control character of a VM's name, project or fault", async () => {
	const sandbox = createFencingSandbox('down/down/down', { fencing: { mode: 'none' } });
	const text = 'a\x1b[2J\x9b1m\n\u202eb';
	const vm = { id: 'id-a', name: text, project: text, status: 'ACTIVE', fault: null };
	sandbox.nova.vms = { n1: [vm] };
	await sandbox.runCycles(5);
	sandbox.nova.vms = { n1: [{ ...vm, status: 'ERROR', fault: text }] };
	await sandbox.runCycles(1);
	const output = await runOperatorCommand(sandbox, 'vms');
	assert.match(output, /^"a \[2J 1m \\u202eb" +"a \[2J/m);
	const json = await runOperatorCommand(sandbox, 'vms', '--json');
	assert.equal(JSON.parse(json).vms[0].id, 'id-a');
	assert.doesNotMatch((output + json).replaceAll('\n', ''), /\p{Cc}/u);
});

test('mapWithLimit keeps the order, and no more items in progress than its limit', async () => {
	let [active, most] = [0, 0];
	const results = await mapWithLimit([1, 2, 3, 4, 5], 2, async (item) => {
		most = Math.max(most, ++active);
		await new Promise(setImmediate);
		active--;
		return 2 * item;
	});
	assert.deepEqual({ results, most }, { results: [2, 4, 6, 8, 10], most: 2 });
});
