import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { PostAnswer } from '../../../handlers/lib/decide/recovery/notification.ts';
import { reasons } from '../../../handlers/lib/messages/reasons.ts';
import type { Incident } from '../../../handlers/lib/model/incident.ts';
import { timers } from '../../../handlers/lib/model/timers.ts';
import { literally } from '../../fixtures/findings.ts';
import {
	confirmed,
	holderOf,
	incidentIn,
	noAnswer,
	publish,
	put,
	run,
	type Sandbox,
	stopHolder,
	viewIn,
} from '../../fixtures/memory/effects.ts';
import { all, quiet, timeAt, viewOf, wordOf } from '../../fixtures/memory/world.ts';

/** Cycles every 5 s, each in a new process, until this many POSTs were written. */
async function untilPosts(scene: Sandbox, count: number): Promise<void> {
	for (let cycles = 0; scene.posts.length < count; cycles++) {
		assert.ok(cycles < 60, `${scene.posts.length} POSTs within 300 s`);
		scene.pass(5);
		await run(scene);
	}
}

function isUntouched(scene: Sandbox): void {
	assert.equal(scene.posts.length, 0, 'nothing is written');
	assert.equal(incidentIn(scene), undefined, 'nothing is committed to');
}

// The last look. It is taken under the lock, once the connection stands.

const yes = viewOf({ hosts: { ...quiet, n1: 'up/up/down' } });

const hurt = (n1: string) => (scene: Sandbox) => {
	scene.hosts = { ...quiet, n1 };
};
const meanwhile: readonly {
	readonly name: string;
	readonly change: (scene: Sandbox) => void;
	/** Why the controller leaves it to others; none: they see the same. */
	readonly standsBack?: RegExp;
}[] = [
	{ name: 'is up again', change: hurt('up/up/up') },
	{ name: 'has left a network (I4)', change: hurt('left/up/down') },
	{
		name: 'is undecided (I5)',
		change: hurt('up/up/unknown'),
		standsBack: literally(reasons.noLongerDue('n1', [])),
	},
	{
		name: 'is on a network that cannot be read (I5)',
		change: (scene) => {
			scene.unreadable = ['storage'];
		},
		standsBack: literally(reasons.noLongerDue('n1', [{ network: 'storage', error: 'no leader' }])),
	},
	{
		name: 'answers a knock (I1)',
		change: (scene) => {
			scene.door = 'answered';
		},
	},
	{
		name: 'is not the only one that fell (I6)',
		change: (scene) => {
			scene.hosts = { ...quiet, ...all(['n1', 'n2'], 'up/up/down') };
		},
	},
	{
		name: 'is in maintenance (I4)',
		change: (scene) => put(scene, 'maintenance/n1', wordOf()),
	},
	{
		name: 'is alive for most other controllers (I1)',
		change: (scene) => {
			for (const self of ['c3', 'c4']) publish(scene, self, viewOf({ hosts: quiet }));
		},
	},
];
for (const { name, change, standsBack } of meanwhile) {
	test(`a host that ${name} at the last look is not reported`, async () => {
		const scene = await confirmed();
		publish(scene, 'c2', yes);
		scene.after('connect', () => change(scene));
		const { done } = await run(scene);
		isUntouched(scene);
		assert.equal(holderOf(scene), undefined, 'the lock is free');
		const reason = viewIn(scene)?.stands_back?.reason;
		if (standsBack) assert.match(reason ?? '', standsBack);
		else assert.equal(reason, undefined);
		assert.deepEqual(done.failures, standsBack ? [reason] : [], 'the run says the same');
	});
}

test('a host that was alive at the last look is confirmed anew (I1)', async () => {
	const scene = await confirmed();
	scene.after('connect', () => {
		scene.door = 'answered';
	});
	await run(scene);
	scene.door = 'silent';
	scene.pass(1);
	await run(scene);
	scene.pass(14);
	await run(scene);
	isUntouched(scene);
	scene.pass(1);
	await run(scene);
	assert.equal(scene.posts.length, 1);
});

/** A cycle of c1 that cannot connect to Masakari. */
async function runWithoutMasakari(scene: Sandbox): Promise<void> {
	const { masakari } = scene.open();
	const connect = async () => ({ ok: false as const, error: 'connection refused' });
	const { done } = await run(scene, 'c1', { masakari: { ...masakari, connect } });
	assert.deepEqual(done.failures, ['connection refused']);
	isUntouched(scene);
}
test('a controller that cannot connect leaves the host to another, and tries again after 45 s', async () => {
	const scene = await confirmed();
	publish(scene, 'c2', yes);
	await runWithoutMasakari(scene);
	assert.equal(viewIn(scene)?.stands_back?.reason, 'connection refused');
	scene.pass(44);
	await run(scene);
	isUntouched(scene);
	scene.pass(2);
	await run(scene);
	assert.equal(scene.posts.length, 1);
});
test('a controller that cannot connect tries again at once if no other could', async () => {
	for (const others of [{}, { c2: { ...yes, stands_back: { until: 1e9, reason: 'the same' } } }]) {
		const scene = await confirmed();
		for (const [self, view] of Object.entries(others)) publish(scene, self, view);
		await runWithoutMasakari(scene);
		await run(scene);
		assert.equal(scene.posts.length, 1);
	}
});
test('of two controllers that run at once, one reports the host (I2)', async () => {
	const scene = await confirmed();
	await run(scene, 'c2');
	scene.pass(16);
	const cycles = await Promise.all(['c1', 'c2'].map((self) => run(scene, self)));
	assert.equal(scene.posts.length, 1);
	assert.deepEqual(cycles.map(({ done }) => done.elsewhere).sort(), [false, true]);
});

// The commit

test('an attempt is in KV, with its time, before its request is written (I2)', async () => {
	const scene = await confirmed();
	const kept: (Incident | undefined)[] = [];
	scene.before('post', () => void kept.push(incidentIn(scene)));
	await run(scene);
	assert.deepEqual(
		kept.map((incident) => [incident?.state, incident?.attempt.generated_time]),
		[['notifying', scene.posts[0]?.generated_time]],
	);
});

const between: readonly (readonly [name: string, change: (scene: Sandbox) => void])[] = [
	['the lock was lost (I2)', stopHolder],
	['another controller has begun the incident (I2)', (scene) => put(scene, 'hosts/n1', '{}')],
	['somebody pauses (I4)', (scene) => put(scene, 'paused', { version: 1, pauses: {} })],
	['somebody begins maintenance (I4)', (scene) => put(scene, 'maintenance/n1', wordOf())],
	['somebody says recover', (scene) => put(scene, 'recover/n1', wordOf(900))],
];
for (const [name, change] of between) {
	test(`nothing is written if ${name} between the last look and the commit`, async () => {
		const scene = await confirmed();
		scene.before('transact', () => change(scene));
		const { done } = await run(scene);
		assert.equal(scene.posts.length, 0);
		assert.match(done.failures.join(), /^n1: not committed: /, 'and the run says so');
	});
}
test('an operator who says something anew stops the POST, too (I4)', async () => {
	for (const key of ['maintenance/n1', 'recover/n1']) {
		const scene = await confirmed();
		put(scene, key, wordOf(-3600));
		scene.before('transact', () => put(scene, key, wordOf(900)));
		await run(scene);
		isUntouched(scene);
	}
});
test('a commit whose answer is lost is an attempt of unknown end: nothing is written (I2)', async () => {
	const scene = await confirmed();
	scene.after('transact', noAnswer);
	await assert.rejects(run(scene));
	assert.equal(scene.posts.length, 0);
	assert.deepEqual(
		[incidentIn(scene)?.attempt.number, incidentIn(scene)?.attempt.outcome],
		[1, undefined],
	);
});
test("the commit uses an operator's recover up, and keeps who said it", async () => {
	const scene = await confirmed();
	put(scene, 'recover/n1', wordOf(900, 'its rack burns'));
	await run(scene);
	assert.equal(scene.posts.length, 1);
	assert.equal(scene.kv.read('recover/n1'), null);
	assert.deepEqual(incidentIn(scene)?.recover, {
		who: 'ann',
		why: 'its rack burns',
		at: wordOf().at,
	});
});

// Time

test(`reads that are older than ${timers.observationLifetime} s authorise no commit (I1)`, async () => {
	const scene = await confirmed();
	scene.after('connect', () => {
		scene.before('probe', () => scene.pass(timers.observationLifetime + 1));
	});
	const { done } = await run(scene);
	isUntouched(scene);
	assert.deepEqual(done.failures, ['n1: the reads that authorise it are old']);
});
test(`a process that is stopped for more than ${timers.commitLifetime} s after the commit writes nothing (I1)`, async () => {
	const scene = await confirmed();
	scene.after('transact', () => scene.pass(timers.commitLifetime + 1));
	await run(scene);
	assert.equal(scene.posts.length, 0);
	assert.equal(incidentIn(scene)?.attempt.outcome, 'unsent', 'everybody can know');
	const { generated_times } = incidentIn(scene) ?? assert.fail('an incident');
	await untilPosts(scene, 1);
	assert.deepEqual([scene.posts[0]?.generated_time], generated_times, 'sent with the same time');
});
test('a run out of time reports nobody, and does not even look', async () => {
	const scene = await confirmed();
	const { clock } = scene.open();
	const { done } = await run(scene, 'c1', { postUntil: clock.uptime() - 1 });
	isUntouched(scene);
	assert.ok(!scene.effects.includes('connect'));
	assert.deepEqual(done.failures, ['n1: no time is left in this run for a POST']);
});
test('a POST is not written if the commit took the rest of the time', async () => {
	const scene = await confirmed();
	const postUntil = scene.open().clock.uptime() + 1;
	scene.after('transact', () => scene.pass(1.5));
	await run(scene, 'c1', { postUntil });
	assert.equal(scene.posts.length, 0);
	assert.equal(incidentIn(scene)?.attempt.outcome, 'unsent');
});
test("a notification is dated no later than Masakari's clock", async () => {
	const scene = await confirmed();
	const { masakari } = scene.open();
	const readFacts: typeof masakari.readFacts = async (now) => {
		const facts = await masakari.readFacts(now);
		return facts.ok ? { ...facts, date: facts.date - 4000 } : facts;
	};
	await run(scene, 'c1', { masakari: { ...masakari, readFacts } });
	assert.equal(scene.posts[0]?.generated_time, timeAt(16 - 4));
});

// The answer

test('after an ambiguous end nothing is sent before two empty look-ups, 20 s apart (I2)', async () => {
	const scene = await confirmed();
	scene.answers.push({ kind: 'ambiguous', error: '500' });
	await run(scene);
	const { attempt } = incidentIn(scene) ?? assert.fail('an incident');
	let lookUps: readonly number[] = [];
	scene.before('transact', () => {
		lookUps = incidentIn(scene)?.attempt.look_ups ?? [];
	});
	await untilPosts(scene, 2);
	const [first = 0, second = 0] = lookUps;
	assert.equal(lookUps.length, 2);
	assert.ok(first - attempt.committed_at >= 20_000 && second - first >= 20_000);
	assert.equal(scene.posts[1]?.generated_time, attempt.generated_time, 'the same notification');
});
test('a look-up that fails proves nothing, however often it does (I2)', async () => {
	const scene = await confirmed();
	scene.answers.push({ kind: 'ambiguous', error: '500' });
	await run(scene);
	const { masakari } = scene.open();
	const lookUp = async () => ({ ok: false as const, error: '500' });
	for (let seconds = 0; seconds < 120; seconds += 10) {
		scene.pass(10);
		await run(scene, 'c1', { masakari: { ...masakari, lookUp } });
	}
	assert.deepEqual(incidentIn(scene)?.attempt.look_ups, []);
	assert.equal(scene.posts.length, 1);
});
for (const because of ['duplicate', 'maintenance'] as const) {
	test(`a 409 (${because}) without a row of ours is no delivery (I2)`, async () => {
		const scene = await confirmed();
		scene.answers.push({ kind: 'conflict', because, error: '409' });
		await run(scene);
		assert.equal(incidentIn(scene)?.attempt.outcome, 'refused');
		await untilPosts(scene, 2);
		assert.equal(incidentIn(scene)?.state, 'notified');
		assert.equal(incidentIn(scene)?.generated_times.length, 2, 'told anew, with its own time');
	});
}
const refusals: readonly (readonly [answer: PostAnswer, standsBack: boolean])[] = [
	[{ kind: 'refused', scope: 'controller', rarely: false, error: '401' }, true],
	[{ kind: 'refused', scope: 'everywhere', rarely: false, error: '503' }, false],
	[{ kind: 'unsent', error: 'reset' }, true],
];
for (const [answer, standsBack] of refusals) {
	test(`after ${JSON.stringify(answer)} the controller ${standsBack ? 'leaves it to another' : 'goes on'}`, async () => {
		const scene = await confirmed();
		scene.answers.push(answer);
		const { done } = await run(scene);
		const isBack = viewIn(scene)?.stands_back != null;
		assert.deepEqual([isBack, done.failures.length], [standsBack, standsBack ? 1 : 0]);
	});
}
test('an acceptance is recorded although the lock is lost and the run is being ended (I2)', async () => {
	const scene = await confirmed();
	scene.after('post', () => {
		stopHolder(scene);
		scene.isEnding = true;
	});
	await run(scene).catch(() => {});
	assert.equal(incidentIn(scene)?.state, 'notified');
});
