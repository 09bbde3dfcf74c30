/** Tests `hostmonitor recover`: what it releases, when it is refused, and what it prints. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { healthText } from '../../../handlers/lib/messages/text.ts';
import { literally } from '../../fixtures/findings.ts';
import {
	createSandbox,
	incidentIn,
	put,
	run,
	type Sandbox,
	storedIn,
} from '../../fixtures/memory/effects.ts';
import { operate } from '../../fixtures/memory/operator.ts';
import { now, quiet, wordOf } from '../../fixtures/memory/world.ts';

const reasonOption = ['--reason', 'no power'];
const dead = 'down/down/down';

/**
 * Returns a sandbox in which two hosts failed at the same time, and the storm gate has held them
 * for a minute.
 */
async function createStormSandbox(): Promise<Sandbox> {
	const sandbox = createSandbox({ ...quiet, n1: dead, n2: dead });
	await run(sandbox);
	sandbox.pass(60);
	await run(sandbox);
	assert.deepEqual(sandbox.posts, []);
	return sandbox;
}

test('recover releases one host of a storm, and the other stays held', async () => {
	const sandbox = await createStormSandbox();
	const output = await operate(sandbox, 'recover', 'N1', ...reasonOption);
	assert.equal(output, 'n1: Masakari is told within 30 s');
	const { who, why: reason, at, until } = storedIn(sandbox).recover['n1']?.value ?? assert.fail();
	assert.match(who, /^ann@./);
	assert.deepEqual([reason, at, until], ['no power', now + 60_000, now + 960_000]);
	await run(sandbox);
	assert.deepEqual(
		sandbox.posts.map(({ hostname }) => hostname),
		['n1'],
	);
	assert.equal(incidentIn(sandbox)?.recover?.why, 'no power');
	await assert.rejects(
		operate(sandbox, 'recover', 'n1', ...reasonOption),
		/n1: Masakari has been told already/,
	);
});

test('a host that was never in Consul is recovered under its name in Masakari', async () => {
	const sandbox = createSandbox(quiet);
	await run(sandbox);
	sandbox.hosts = { ...quiet, N9: 'absent/absent/absent' };
	assert.match(await operate(sandbox, 'recover', 'n9', ...reasonOption), /^N9: Masakari is told/);
	await run(sandbox);
	sandbox.pass(16);
	await run(sandbox);
	assert.equal(sandbox.posts[0]?.hostname, 'N9');
});

const answersProbePattern = literally(healthText({ storage: 'up' }, ['storage']));
const refusals: readonly (readonly [
	what: string,
	healths: string,
	probeResult: Sandbox['door'],
	RegExp,
])[] = [
	['is up on storage', 'down/down/up', 'silent', /^HostmonitorError: n1 lives: .* storage up, /],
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
		const sandbox = createSandbox({ ...quiet, n1: healths, n2: dead });
		sandbox.door = probeResult;
		const before = sandbox.kv.readAll();
		const recovering = operate(sandbox, 'recover', 'n2', 'n1', ...reasonOption);
		await assert.rejects(recovering, expectedError);
		await assert.rejects(recovering, /power it off first\nNothing was changed\.$/);
		assert.deepEqual(sandbox.kv.readAll(), before);
	});
}

test('recover requires --yes for a host that is still up on a network', async () => {
	const sandbox = createSandbox({ ...quiet, n1: 'up/up/down', n2: 'up/up/down' });
	await run(sandbox);
	const risk =
		/^HostmonitorError: n1 is up on management, tenant: .* run twice\. Power it off first\nNothing was changed\./;
	await assert.rejects(operate(sandbox, 'recover', 'n1', ...reasonOption), risk);
	assert.deepEqual(Object.keys(storedIn(sandbox).recover), []);
	assert.match(
		await operate(sandbox, 'recover', 'n1', ...reasonOption, '--yes'),
		/^n1: Masakari is told/,
	);
});

test('I5: recover is refused if this controller cannot read a network on which others see the host up', async () => {
	const sandbox = createSandbox(quiet, { agentProbe: false });
	for (const self of ['c1', 'c2', 'c3']) await run(sandbox, self);
	sandbox.unreadable = ['storage'];
	const recovering = operate(sandbox, 'recover', 'n1', ...reasonOption);
	await assert.rejects(recovering, /n1 lives: other controllers see it up on storage\. /);
});

test('an unknown host is refused, and similar names are suggested', async () => {
	const recovering = operate(createSandbox(quiet), 'recover', 'w01', ...reasonOption);
	await assert.rejects(
		recovering,
		/^HostmonitorError: nobody knows a host w01: did you mean w001,/,
	);
});

const { version, ...pause } = wordOf();
const pauses = { version, pauses: { night: pause } };
for (const [gate, key, value, command] of [
	['paused', 'paused', pauses, 'resume'],
	['maintenance', 'maintenance/n1', wordOf(), 'maintenance --clear n1'],
] as const) {
	test(`recover warns that ${gate} still holds the host, and names the command`, async () => {
		const sandbox = await createStormSandbox();
		put(sandbox, key, value);
		const output = await operate(sandbox, 'recover', 'n1', ...reasonOption);
		assert.match(output, new RegExp(`^Not yet: .*${gate}.*hostmonitor ${command}`));
	});
}

test('a dry run prints the same text and writes nothing', async () => {
	const sandbox = await createStormSandbox();
	const before = sandbox.kv.readAll();
	const output = await operate(sandbox, 'recover', 'n1', ...reasonOption, '--dry-run');
	assert.match(output, /^Nothing was changed\. It would say:\nn1: Masakari is told within 30 s$/);
	assert.deepEqual(sandbox.kv.readAll(), before);
});
