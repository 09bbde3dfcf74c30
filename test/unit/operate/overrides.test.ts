/**
 * Tests `hostmonitor pause`, `resume` and `maintenance`, and how commands treat a KV value that
 * does not parse.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { nameListText } from '#core/messages/text.ts';
import type { Override } from '#core/model/kv.ts';
import { emptySnapshot } from '#core/model/snapshot.ts';
import { findingLinePattern } from '#test/support/findings.ts';
import { runOperatorCommand } from '#test/support/memory/operator.ts';
import {
	createSandbox,
	putInKv,
	runOneCycle,
	type Sandbox,
	storedIn,
} from '#test/support/memory/sandbox.ts';
import {
	allUpSnapshotsOf,
	healthyHosts,
	networks,
	now,
	overrideOf,
	readsOf,
} from '#test/support/memory/world.ts';

const reasonOption = ['--reason', 'new switch'];
/** Returns a pause that ends `untilSeconds` from now. */
function pauseOf(untilSeconds?: number): Override {
	const { version: _, ...pause } = overrideOf(untilSeconds);
	return pause;
}
const pausesIn = (sandbox: Sandbox) => storedIn(sandbox).paused?.value.pauses ?? {};
const maintenanceIn = (sandbox: Sandbox) => Object.keys(storedIn(sandbox).maintenance);

test('pauses with different names coexist, and are ended one by one', async () => {
	const sandbox = createSandbox(healthyHosts);
	assert.match(
		await runOperatorCommand(sandbox, 'pause', ...reasonOption),
		/hostmonitor resume ann$/,
	);
	const options = ['--name', 'deploy', '--for', '30m'];
	assert.match(
		await runOperatorCommand(sandbox, 'pause', ...reasonOption, ...options),
		/^Also paused: ann, by ann@/m,
	);
	const { ann, deploy } = pausesIn(sandbox);
	assert.deepEqual([ann?.until, deploy?.until], [undefined, now + 1_800_000]);
	await assert.rejects(
		runOperatorCommand(sandbox, 'resume'),
		/more than one pause.*\n {2}ann, by .*\n {2}deploy, by /,
	);
	assert.match(
		await runOperatorCommand(sandbox, 'resume', 'deploy'),
		/^Ended the pause deploy\.\nStill paused: ann/,
	);
	assert.equal(await runOperatorCommand(sandbox, 'resume'), 'Ended the pause ann.');
	assert.equal(sandbox.kv.read('paused'), null);
	assert.equal(await runOperatorCommand(sandbox, 'resume'), 'There is no pause.');
	assert.equal(await runOperatorCommand(sandbox, 'resume', 'deploy'), 'There is no pause deploy.');
});

test('a repeated pause is renewed, and an expired one is dropped', async () => {
	const sandbox = createSandbox(healthyHosts);
	putInKv(sandbox, 'paused', { version: 1, pauses: { old: pauseOf(-60), night: pauseOf(60) } });
	assert.match(
		await runOperatorCommand(sandbox, 'pause', ...reasonOption, '--name', 'night'),
		/^Still paused: /,
	);
	assert.deepEqual(Object.keys(pausesIn(sandbox)), ['night']);
	assert.equal(pausesIn(sandbox)['night']?.why, 'new switch');
});

test('a pause that another operator sets at the same moment is kept', async () => {
	const sandbox = createSandbox(healthyHosts);
	const other = { version: 1, pauses: { bob: pauseOf() } };
	sandbox.before('putCas', () => putInKv(sandbox, 'paused', other));
	await runOperatorCommand(sandbox, 'pause', ...reasonOption);
	assert.deepEqual(Object.keys(pausesIn(sandbox)), ['bob', 'ann']);
});

/** Returns a sandbox in which n1 has been failed for a minute, and is held only by this key. */
async function sandboxWithFailedHostHeldBy(key: string, value: unknown): Promise<Sandbox> {
	const sandbox = createSandbox({ ...healthyHosts, n1: 'down/down/down' });
	putInKv(sandbox, key, value);
	await runOneCycle(sandbox);
	sandbox.advanceSeconds(60);
	await runOneCycle(sandbox);
	return sandbox;
}
const holds = [
	['resume', 'paused', { version: 1, pauses: { night: pauseOf() } }],
	['maintenance --clear n1', 'maintenance/n1', overrideOf()],
] as const;
for (const [command, key, value] of holds) {
	const argv = command.split(' ');
	test(`${command} names the hosts that would be recovered at once, and requires --yes`, async () => {
		const sandbox = await sandboxWithFailedHostHeldBy(key, value);
		const warning = /Failed hosts that are then evacuated at once: n1\./;
		await assert.rejects(runOperatorCommand(sandbox, ...argv), warning);
		assert.match(await runOperatorCommand(sandbox, ...argv, '--dry-run'), warning);
		assert.ok(sandbox.kv.read(key));
		assert.match(await runOperatorCommand(sandbox, ...argv, '--yes'), warning);
		await runOneCycle(sandbox);
		sandbox.advanceSeconds(1);
		await runOneCycle(sandbox);
		assert.equal(sandbox.posts.length, 1);
	});

	test(`${command} needs no --yes for hosts that another gate holds`, async () => {
		const sandbox = await sandboxWithFailedHostHeldBy(key, value);
		sandbox.hosts = { ...sandbox.hosts, n2: 'down/down/down' };
		await runOneCycle(sandbox);
		assert.doesNotMatch(await runOperatorCommand(sandbox, ...argv), /recovered/);
		assert.equal(sandbox.kv.read(key), null);
	});

	test(`${command} warns if this controller cannot predict which hosts would be recovered`, async () => {
		const sandbox = await sandboxWithFailedHostHeldBy(key, value);
		sandbox.unreadable = ['storage'];
		const warning =
			/may then be evacuated at once: n1\. .* storage network cannot be queried \(no leader\)/;
		await assert.rejects(runOperatorCommand(sandbox, ...argv), warning);
	});
}

test('maintenance accepts names and patterns, prints its end once, and can be renewed', async () => {
	const sandbox = createSandbox(healthyHosts);
	putInKv(sandbox, 'maintenance/n1', overrideOf());
	const output = await runOperatorCommand(
		sandbox,
		'maintenance',
		'N1',
		'w00?',
		...reasonOption,
		'--for',
		'2h',
	);
	const [first, scheduling = '', ...rest] = output.split('\n');
	assert.deepEqual(
		[first, ...rest],
		[
			`In maintenance until 2026-11-22T14:00:00Z: ${nameListText(maintenanceIn(sandbox))}.`,
			"To end it, run: hostmonitor maintenance --clear N1 'w00?'",
		],
	);
	assert.match(scheduling, /^Nova may still send VMs to n1, w001/);
	assert.equal(maintenanceIn(sandbox).length, 10);
	assert.equal(storedIn(sandbox).maintenance['n1']?.value.why, 'new switch');
	await runOperatorCommand(sandbox, 'maintenance', '--clear', 'w*');
	assert.deepEqual(maintenanceIn(sandbox), ['n1']);
	assert.equal(
		await runOperatorCommand(sandbox, 'maintenance', '--clear', 'w001'),
		'Not in maintenance: w001.',
	);
});

test('an unknown host is put into maintenance only with --force', async () => {
	const sandbox = createSandbox(healthyHosts);
	await assert.rejects(
		runOperatorCommand(sandbox, 'maintenance', 'new-1', ...reasonOption),
		/unknown host new-1/,
	);
	await assert.rejects(
		runOperatorCommand(sandbox, 'maintenance', 'x*', ...reasonOption),
		/x\* matches no host/,
	);
	await runOperatorCommand(sandbox, 'maintenance', 'new-1', ...reasonOption, '--force');
	assert.deepEqual(maintenanceIn(sandbox), ['new-1']);
});

test("--clear warns if the host is still in Consul's own maintenance", async () => {
	const sandbox = createSandbox(healthyHosts);
	const snapshot = allUpSnapshotsOf(readsOf(healthyHosts))['storage'];
	putInKv(sandbox, 'networks/storage', { ...snapshot, maintenance: ['n1'] });
	const output = await runOperatorCommand(sandbox, 'maintenance', '--clear', 'n1');
	assert.match(
		output,
		/^Still in Consul's maintenance mode: n1\. .* storage .*: consul maint -disable$/m,
	);
});

for (const [argv, key] of [
	[['resume'], 'paused'],
	[['maintenance', '--clear', 'n1'], 'maintenance/n1'],
	[['recover', 'n1', ...reasonOption], 'recover/n1'],
	[['forget', 'n1'], 'hosts/n1'],
	[['acknowledge', 'n1'], 'hosts/n1'],
] as const) {
	test(`I8: ${argv[0]} leaves a value that does not parse untouched, and shows how to view it`, async () => {
		const sandbox = createSandbox({ ...healthyHosts, n1: 'absent/absent/absent' });
		for (const network of networks) {
			putInKv(sandbox, `networks/${network}`, { ...emptySnapshot, vanished: { n1: '' } });
		}
		putInKv(sandbox, key, '{"version":1');
		const before = sandbox.kv.readAll();
		const path = `hostmonitor/${key}`;
		await assert.rejects(runOperatorCommand(sandbox, ...argv), (error: Error) => {
			assert.ok(error.message.startsWith(`the KV key ${path} has an invalid value`), error.message);
			return error.message.endsWith(
				`consul kv get ${path}\nIf it is not needed, run: consul kv delete ${path}`,
			);
		});
		assert.deepEqual(sandbox.kv.readAll(), before);
	});
}

for (const [command, key] of [
	['pause', 'paused'],
	['maintenance n1', 'maintenance/n1'],
] as const) {
	test(`${command} replaces a hold that does not parse, without releasing any host`, async () => {
		const sandbox = await sandboxWithFailedHostHeldBy(key, '{"version":1');
		await runOperatorCommand(sandbox, ...command.split(' '), ...reasonOption);
		assert.deepEqual(storedIn(sandbox).unreadable, []);
		await runOneCycle(sandbox);
		assert.equal(sandbox.posts.length, 0);
		const hold = findingLinePattern(
			key === 'paused' ? 'held-by-paused' : 'held-by-maintenance',
			1,
			'n1',
		);
		assert.match(await runOperatorCommand(sandbox, 'status'), hold);
	});
}
