/** Tests `hostmonitor recover`: what it releases, when it is refused, and what it prints. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { updateBmcFaults } from '#core/kv/store.ts';
import { healthText } from '#core/messages/text.ts';
import { literalPattern } from '#test/support/findings.ts';
import { createFencingSandbox } from '#test/support/memory/fencing.ts';
import { runOperatorCommand } from '#test/support/memory/operator.ts';
import {
	createSandbox,
	incidentIn,
	putInKv,
	runOneCycle,
	type Sandbox,
	storedIn,
} from '#test/support/memory/sandbox.ts';
import { healthyHosts, now, overrideOf, powerOffFencing } from '#test/support/memory/world.ts';

const reasonOption = ['--reason', 'no power'];
const dead = 'down/down/down';

/**
 * Returns a sandbox in which two hosts failed at the same time, and the storm gate has held them
 * for a minute.
 */
async function createStormSandbox(): Promise<Sandbox> {
	const sandbox = createSandbox({ ...healthyHosts, n1: dead, n2: dead });
	await runOneCycle(sandbox);
	sandbox.advanceSeconds(60);
	await runOneCycle(sandbox);
	assert.deepEqual(sandbox.posts, []);
	return sandbox;
}

test('recover releases one host of a storm, and the other stays held', async () => {
	const sandbox = await createStormSandbox();
	const output = await runOperatorCommand(sandbox, 'recover', 'N1', ...reasonOption);
	assert.equal(output, 'n1: Masakari will be notified within 30 s.');
	const { who, why: reason, at, until } = storedIn(sandbox).recover['n1']?.value ?? assert.fail();
	assert.match(who, /^ann@./);
	assert.deepEqual([reason, at, until], ['no power', now + 60_000, now + 960_000]);
	await runOneCycle(sandbox);
	assert.deepEqual(
		sandbox.posts.map(({ hostname }) => hostname),
		['n1'],
	);
	assert.equal(incidentIn(sandbox)?.recover?.why, 'no power');
	await assert.rejects(
		runOperatorCommand(sandbox, 'recover', 'n1', ...reasonOption),
		/Masakari has already been notified of n1/,
	);
});

test('a host that was never in Consul is recovered under its name in Masakari', async () => {
	const sandbox = createSandbox(healthyHosts);
	await runOneCycle(sandbox);
	sandbox.hosts = { ...healthyHosts, N9: 'absent/absent/absent' };
	assert.match(
		await runOperatorCommand(sandbox, 'recover', 'n9', ...reasonOption),
		/^N9: Masakari will be notified/,
	);
	await runOneCycle(sandbox);
	sandbox.advanceSeconds(16);
	await runOneCycle(sandbox);
	assert.equal(sandbox.posts[0]?.hostname, 'N9');
});

const answersProbePattern = literalPattern(healthText({ storage: 'up' }, ['storage']));
const refusals: readonly (readonly [
	what: string,
	healths: string,
	probeResult: Sandbox['probeResult'],
	RegExp,
])[] = [
	[
		'is up on storage',
		'down/down/up',
		'silent',
		/^HostmonitorError: n1 is running: .* storage up\. /,
	],
	['answers a probe on storage', 'up/up/down', 'answered', answersProbePattern],
	[
		'is unknown to Consul but answers a probe',
		'absent/absent/absent',
		'refused',
		answersProbePattern,
	],
];
for (const [what, healths, probeResult, expectedError] of refusals) {
	test(`I1: recover is refused while the host ${what}, and nothing is written for any host`, async () => {
		const sandbox = createSandbox({ ...healthyHosts, n1: healths, n2: dead });
		sandbox.probeResult = probeResult;
		const before = sandbox.kv.readAll();
		const recovering = runOperatorCommand(sandbox, 'recover', 'n2', 'n1', ...reasonOption);
		await assert.rejects(recovering, expectedError);
		await assert.rejects(recovering, /power it off first\.\nNothing was changed\.$/);
		assert.deepEqual(sandbox.kv.readAll(), before);
	});
}

test('recover requires --yes for a host that is still up on a network', async () => {
	const sandbox = createSandbox({ ...healthyHosts, n1: 'up/up/down', n2: 'up/up/down' });
	await runOneCycle(sandbox);
	const risk =
		/^HostmonitorError: n1 is still up on the management and tenant networks.* run twice\. Power it off first\.\nNova may send .* --disable n2 nova-compute --disable-reason 'hostmonitor drain: .*\nNothing was changed\./;
	await assert.rejects(runOperatorCommand(sandbox, 'recover', 'n1', ...reasonOption), risk);
	assert.deepEqual(Object.keys(storedIn(sandbox).recover), []);
	assert.match(
		await runOperatorCommand(sandbox, 'recover', 'n1', ...reasonOption, '--yes'),
		/would run twice.*\nNova .*\nn1: Masakari will be notified/,
	);
});

test('I5: recover is refused if this controller cannot read a network on which others see the host up', async () => {
	const sandbox = createSandbox(healthyHosts, { agentProbe: false });
	for (const self of ['c1', 'c2', 'c3']) await runOneCycle(sandbox, self);
	sandbox.unreadable = ['storage'];
	const recovering = runOperatorCommand(sandbox, 'recover', 'n1', ...reasonOption);
	await assert.rejects(
		recovering,
		/n1 is running: other controllers have it up on the storage network/,
	);
});

test('an unknown host is refused, and similar names are suggested', async () => {
	const recovering = runOperatorCommand(
		createSandbox(healthyHosts),
		'recover',
		'w01',
		...reasonOption,
	);
	await assert.rejects(recovering, /^HostmonitorError: unknown host w01: did you mean w001,/);
});

const { version, ...pause } = overrideOf();
const pauses = { version, pauses: { night: pause } };
for (const [gate, key, value, command] of [
	['paused', 'paused', pauses, 'resume'],
	['maintenance', 'maintenance/n1', overrideOf(), 'maintenance --clear n1'],
] as const) {
	test(`recover warns that ${gate} still holds the host, and names the command`, async () => {
		const sandbox = await createStormSandbox();
		putInKv(sandbox, key, value);
		const output = await runOperatorCommand(sandbox, 'recover', 'n1', ...reasonOption);
		assert.match(
			output,
			new RegExp(`another safety rule applies.*${gate}.*hostmonitor ${command}`),
		);
	});
}

test('a dry run prints the same text and writes nothing', async () => {
	const sandbox = await createStormSandbox();
	const before = sandbox.kv.readAll();
	const output = await runOperatorCommand(sandbox, 'recover', 'n1', ...reasonOption, '--dry-run');
	assert.match(output, /^Dry run: .*\nn1: Masakari will be notified within 30 s\.$/);
	assert.deepEqual(sandbox.kv.readAll(), before);
});

test('a dry run prints all that a real run is refused with, and what --yes would lead to', async () => {
	const sandbox = createSandbox({ ...healthyHosts, n1: 'up/up/down' });
	await runOneCycle(sandbox);
	const argv = ['recover', 'n1*', ...reasonOption];
	const refusal = await runOperatorCommand(sandbox, ...argv).catch((error: Error) => error.message);
	assert.match(refusal, /^The hosts are n1\.\n.*would run twice.*\nNothing was changed.*--yes$/);
	const output = await runOperatorCommand(sandbox, ...argv, '--dry-run');
	assert.ok(output.includes(`${refusal}\nWith --yes it would print:\n`), output);
	assert.deepEqual(Object.keys(storedIn(sandbox).recover), []);
});

test('with fencing, recover promises a time only for the power-off, not for the notification', async () => {
	const fencing = { ...powerOffFencing, forceDown: true } as const;
	const sandbox = createSandbox({ ...healthyHosts, n1: dead, n2: dead }, { fencing });
	await runOneCycle(sandbox);
	assert.match(
		await runOperatorCommand(sandbox, 'recover', 'n1', ...reasonOption),
		/^n1: it will be powered off within \d+ s\. Masakari is notified later, once its BMC .* Nova\.$/,
	);
});

test("recover promises no power-off through a BMC that is known to be another host's", async () => {
	const sandbox = createSandbox({ ...healthyHosts, n1: dead }, { fencing: powerOffFencing });
	await updateBmcFaults(sandbox.open(), () => ({
		faults: { n1: { kind: 'foreign', owner: 'n2' } },
	}));
	await runOneCycle(sandbox);
	assert.match(
		await runOperatorCommand(sandbox, 'recover', 'n1', ...reasonOption),
		/^n1: its entry in fencing.yaml names the BMC of n2\. .* n1 is not evacuated\. .* with --is-off\.$/,
	);
});

test('recover overrides the heartbeats of a host only with --yes, after a warning', async () => {
	const sandbox = createFencingSandbox();
	await runOneCycle(sandbox);
	sandbox.advanceSeconds(100);
	const service = sandbox.nova.service ?? assert.fail();
	sandbox.nova.service = { ...service, isUp: true, updatedAt: sandbox.open().clock.now() - 5000 };
	await runOneCycle(sandbox);
	const argv = ['recover', 'n1', ...reasonOption];
	await assert.rejects(runOperatorCommand(sandbox, ...argv), /n1 seems to be running.*\n.*--yes$/);
	await runOperatorCommand(sandbox, ...argv, '--yes');
	await runOneCycle(sandbox);
	assert.equal(incidentIn(sandbox)?.fencing?.offs, 1);
});
