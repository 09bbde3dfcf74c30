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

const why = ['--reason', 'no power'];
const dead = 'down/down/down';

/** Two hosts fell together, and `together` has held them for a minute. */
async function held(): Promise<Sandbox> {
	const scene = createSandbox({ ...quiet, n1: dead, n2: dead });
	await run(scene);
	scene.pass(60);
	await run(scene);
	assert.deepEqual(scene.posts, []);
	return scene;
}

test('a host that fell together with another is recovered by an operator, and the other one is not', async () => {
	const scene = await held();
	const said = await operate(scene, 'recover', 'N1', ...why);
	assert.equal(said, 'n1: Masakari is told within 30 s');
	const { who, why: reason, at, until } = storedIn(scene).recover['n1']?.value ?? assert.fail();
	assert.match(who, /^ann@./);
	assert.deepEqual([reason, at, until], ['no power', now + 60_000, now + 960_000]);
	await run(scene);
	assert.deepEqual(
		scene.posts.map(({ hostname }) => hostname),
		['n1'],
	);
	assert.equal(incidentIn(scene)?.recover?.why, 'no power');
	await assert.rejects(
		operate(scene, 'recover', 'n1', ...why),
		/n1: Masakari has been told already/,
	);
});

test('a host that Consul has never known is recovered by the name that Masakari has', async () => {
	const scene = createSandbox(quiet);
	await run(scene);
	scene.hosts = { ...quiet, N9: 'absent/absent/absent' };
	assert.match(await operate(scene, 'recover', 'n9', ...why), /^N9: Masakari is told/);
	await run(scene);
	scene.pass(16);
	await run(scene);
	assert.equal(scene.posts[0]?.hostname, 'N9');
});

const knocked = literally(healthText({ storage: 'up' }, ['storage']));
const refusals: readonly (readonly [
	what: string,
	healths: string,
	door: Sandbox['door'],
	RegExp,
])[] = [
	['is up on storage', 'down/down/up', 'silent', /^HostmonitorError: n1 lives: .* storage up, /],
	['answers a knock on storage', 'up/up/down', 'answered', knocked],
	['is lost to Consul, and answers a knock', 'absent/absent/absent', 'refused', knocked],
];
for (const [what, healths, door, because] of refusals) {
	test(`I1: recover is refused while the host ${what}, and nothing is written for any host`, async () => {
		const scene = createSandbox({ ...quiet, n1: healths, n2: dead });
		scene.door = door;
		const before = scene.kv.readAll();
		const recovering = operate(scene, 'recover', 'n2', 'n1', ...why);
		await assert.rejects(recovering, because);
		await assert.rejects(recovering, /power it off first\nNothing was changed\.$/);
		assert.deepEqual(scene.kv.readAll(), before);
	});
}

test('recover wants --yes for a host that is still up on a network', async () => {
	const scene = createSandbox({ ...quiet, n1: 'up/up/down', n2: 'up/up/down' });
	await run(scene);
	const risk =
		/^HostmonitorError: n1 is up on management, tenant: .* run twice\. Power it off first\nNothing was changed\./;
	await assert.rejects(operate(scene, 'recover', 'n1', ...why), risk);
	assert.deepEqual(Object.keys(storedIn(scene).recover), []);
	assert.match(await operate(scene, 'recover', 'n1', ...why, '--yes'), /^n1: Masakari is told/);
});

test('I5: recover is refused where this controller is blind, and others see the host up', async () => {
	const scene = createSandbox(quiet, { agentProbe: false });
	for (const self of ['c1', 'c2', 'c3']) await run(scene, self);
	scene.unreadable = ['storage'];
	const recovering = operate(scene, 'recover', 'n1', ...why);
	await assert.rejects(recovering, /n1 lives: other controllers see it up on storage\. /);
});

test('a host that nobody knows is refused, with the names that it resembles', async () => {
	const recovering = operate(createSandbox(quiet), 'recover', 'w01', ...why);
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
		const scene = await held();
		put(scene, key, value);
		const said = await operate(scene, 'recover', 'n1', ...why);
		assert.match(said, new RegExp(`^Not yet: .*${gate}.*hostmonitor ${command}`));
	});
}

test('a dry run says the same and writes nothing', async () => {
	const scene = await held();
	const before = scene.kv.readAll();
	const said = await operate(scene, 'recover', 'n1', ...why, '--dry-run');
	assert.match(said, /^Nothing was changed\. It would say:\nn1: Masakari is told within 30 s$/);
	assert.deepEqual(scene.kv.readAll(), before);
});
