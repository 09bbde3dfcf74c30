/** Tests fencing in whole cycles, with simulated BMCs: the power-off, its proof, and power loss. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { causeText } from '#core/messages/hold-causes.ts';
import { reasons } from '#core/messages/reasons.ts';
import {
	createFencingSandbox,
	type FencingSandbox,
	fourHealthyHosts,
} from '#test/support/memory/fencing.ts';
import { holdsIn, incidentIn, putInKv, runOneCycle } from '#test/support/memory/sandbox.ts';
import { overrideOf, powerOffFencing, withSameHealth } from '#test/support/memory/world.ts';
import { slow } from '#test/support/suites/slow.ts';

const posts = (sandbox: FencingSandbox) =>
	sandbox.requests().filter((call) => call.startsWith('POST'));
const powerOffs = (sandbox: FencingSandbox) =>
	sandbox.requests().filter((call) => call.startsWith('off'));

/** Returns a sandbox in which `n1`'s grace period is over on `c1`. The next cycle fences it. */
async function sandboxReadyToFence(
	...args: Parameters<typeof createFencingSandbox>
): Promise<FencingSandbox> {
	const sandbox = createFencingSandbox(...args);
	await sandbox.runCycles(1);
	assert.deepEqual(powerOffs(sandbox), [], 'the grace period is not over yet');
	sandbox.advanceSeconds(args[0]?.includes('up') ? 51 : 6);
	// Hide the calls so far, which are the early BMC reading.
	const [{ requests }, earlyCalls] = [sandbox, sandbox.requests().length];
	return Object.assign(sandbox, { requests: () => requests().slice(earlyCalls) });
}

/** Switches `n1` on again, with this health on the networks. */
function switchOn(sandbox: FencingSandbox, healths = 'down/down/down'): void {
	sandbox.bmcs['n1'] = { power: 'on' };
	sandbox.hosts = { ...fourHealthyHosts, n1: healths };
}

test('a failed host is powered off, read three times, and reported once (I2)', async () => {
	const sandbox = await sandboxReadyToFence();
	await sandbox.runCycles(5);
	const status = 'status n1';
	assert.deepEqual(sandbox.requests(), [
		'off n1',
		status,
		status,
		status,
		status,
		'POST n1 NORMAL',
	]);
	const { state, fencing: stored, attempt } = incidentIn(sandbox) ?? assert.fail('an incident');
	assert.deepEqual([state, stored?.offs, attempt.number], ['notified', 1, 1]);
});

test('after a power-off, the BMC is read only once all networks have the host down', async () => {
	const sandbox = await sandboxReadyToFence('up/up/down');
	sandbox.after('fence', () => {
		sandbox.hosts = { ...fourHealthyHosts, n1: 'up/up/down' };
	});
	await sandbox.runCycles(2);
	assert.deepEqual(sandbox.requests(), ['off n1']);
	sandbox.hosts = { ...fourHealthyHosts, n1: 'down/down/down' };
	await sandbox.runCycles(2);
	assert.deepEqual(posts(sandbox), ['POST n1 NORMAL']);
});

test('a host whose agent answers probes is not powered off, even if gossip has it down (I1)', async () => {
	const sandbox = await sandboxReadyToFence();
	sandbox.probeResult = 'answered';
	await sandbox.runCycles(5);
	assert.deepEqual(sandbox.requests(), []);
	sandbox.probeResult = 'silent';
	await sandbox.runCycles(5);
	assert.deepEqual(posts(sandbox), ['POST n1 NORMAL'], 'it is reported once it stops answering');
});

for (const [what, meanwhile] of [
	['is up again', (sandbox: FencingSandbox) => switchOn(sandbox, 'up/up/up')],
	[
		'answers a probe',
		(sandbox: FencingSandbox) => Object.assign(sandbox, { probeResult: 'answered' }),
	],
	[
		'is in maintenance',
		(sandbox: FencingSandbox) => putInKv(sandbox, 'maintenance/n1', overrideOf()),
	],
] as const) {
	test(`a host that ${what} at the revalidation is not powered off (I1)`, async () => {
		const sandbox = await sandboxReadyToFence();
		sandbox.after('acquire', () => meanwhile(sandbox));
		await sandbox.runCycles(1);
		assert.deepEqual([sandbox.requests(), incidentIn(sandbox)], [[], undefined]);
	});
}

test('a maintenance set between the revalidation and the commit prevents the power-off', async () => {
	const sandbox = await sandboxReadyToFence();
	sandbox.before('transact', () => putInKv(sandbox, 'maintenance/n1', overrideOf()));
	await sandbox.runCycles(1);
	assert.deepEqual([sandbox.requests(), incidentIn(sandbox)], [[], undefined]);
});

for (const [what, meanwhile, expected] of [
	['is still down', () => {}, ['off n1']],
	['is up again', (sandbox: FencingSandbox) => switchOn(sandbox, 'up/up/up'), []],
	[
		'is in maintenance',
		(sandbox: FencingSandbox) => putInKv(sandbox, 'maintenance/n1', overrideOf()),
		[],
	],
	[
		'cannot be observed any more',
		(sandbox: FencingSandbox) => Object.assign(sandbox, { unreadable: ['tenant', 'storage'] }),
		[],
	],
	[
		'is one of many that have failed',
		(sandbox: FencingSandbox) => {
			sandbox.hosts = { ...sandbox.hosts, n2: 'down/down/down', n3: 'down/down/down' };
		},
		[],
	],
] as const) {
	test(`a power-off that is delayed after its commit needs a new observation: the host ${what}`, async () => {
		const sandbox = await sandboxReadyToFence();
		sandbox.after('transact', () => {
			sandbox.advanceSeconds(2.1);
			meanwhile(sandbox);
		});
		await sandbox.runCycles(1);
		assert.deepEqual(powerOffs(sandbox), expected);
	});
}

test('a power-off whose record was slow is withdrawn if a storm has begun meanwhile (I6, I19)', async () => {
	const sandbox = await sandboxReadyToFence();
	const onWrite = () => {
		if (incidentIn(sandbox)?.fencing?.off_at === undefined) return sandbox.after('putCas', onWrite);
		sandbox.advanceSeconds(2.1);
		sandbox.hosts = { ...sandbox.hosts, n2: 'down/down/down', n3: 'down/down/down' };
	};
	sandbox.after('putCas', onWrite);
	await sandbox.runCycles(1);
	const { offs, off_at } = incidentIn(sandbox)?.fencing ?? {};
	assert.deepEqual([powerOffs(sandbox), offs, off_at], [[], 1, undefined]);
});

for (const healths of ['down/down/down', 'up/up/down']) {
	test(`a host that is ${healths} with an unreachable BMC is reported once the BMC is back`, async () => {
		const sandbox = await sandboxReadyToFence(healths);
		sandbox.bmcs['n1'] = { power: 'on', error: 'fence_x exited with 1' };
		await sandbox.runCycles(60);
		assert.deepEqual(posts(sandbox), []);
		assert.match(incidentIn(sandbox)?.fencing?.error ?? '', /fence_x exited with 1/);
		assert.ok(
			sandbox.requests().length < 12,
			`backs off: ${sandbox.requests().length} agents in 10 min`,
		);
		sandbox.bmcs['n1'] = { power: 'on' };
		await sandbox.runCycles(60);
		assert.deepEqual(posts(sandbox), ['POST n1 NORMAL']);
	});
}

test('a BMC that reports off in a storm proves nothing while its host is up on a network (I10)', async () => {
	const sandbox = createFencingSandbox('up/up/down');
	sandbox.hosts = { ...sandbox.hosts, n2: 'up/up/down' };
	sandbox.bmcs['n1'] = { power: 'off' };
	await sandbox.runCycles(100);
	assert.deepEqual([posts(sandbox), incidentIn(sandbox)], [[], undefined]);
});

test('a host whose power-off does not work is powered off again, and not reported', async () => {
	const sandbox = await sandboxReadyToFence();
	sandbox.bmcs['n1'] = { power: 'on', isStuck: true };
	await sandbox.runCycles(60);
	assert.deepEqual(posts(sandbox), []);
	assert.ok(powerOffs(sandbox).length > 1);
});

test('in mode verify a host is reported once it is off, and is never powered off', async () => {
	const sandbox = await sandboxReadyToFence('down/down/down', {
		fencing: { ...powerOffFencing, mode: 'verify' },
	});
	await sandbox.runCycles(10);
	assert.deepEqual([powerOffs(sandbox), posts(sandbox)], [[], []]);
	assert.equal(incidentIn(sandbox)?.fencing?.error, reasons.bmcOn);
	sandbox.bmcs['n1'] = { power: 'off' };
	await sandbox.runCycles(60);
	assert.deepEqual([powerOffs(sandbox), posts(sandbox)], [[], ['POST n1 NORMAL']]);
});

/** Returns a sandbox in which `n1` is proven off, and Masakari is not notified yet. */
async function sandboxProvenOff(): Promise<FencingSandbox> {
	const sandbox = await sandboxReadyToFence();
	await sandbox.runCycles(1);
	assert.ok(incidentIn(sandbox)?.fencing?.proven_at);
	return sandbox;
}

test('a host that is switched on just before the POST is neither reported nor powered off again (I1)', async () => {
	const sandbox = await sandboxProvenOff();
	switchOn(sandbox);
	await sandbox.runCycles(20);
	assert.deepEqual([powerOffs(sandbox), posts(sandbox)], [['off n1'], []]);
	assert.deepEqual(holdsIn(sandbox), {
		power: causeText({ kind: 'stored', text: reasons.bmcOnAgain }),
	});
	sandbox.hosts = { ...fourHealthyHosts, n1: 'up/up/up' };
	await sandbox.runCycles(10);
	assert.equal(incidentIn(sandbox), undefined, 'it is back, and its incident is closed');
	assert.deepEqual([powerOffs(sandbox), posts(sandbox)], [['off n1'], []]);
});

test('a reading of on withdraws the proof, even if the BMC misses the next reading (I10)', async () => {
	const sandbox = await sandboxProvenOff();
	switchOn(sandbox);
	await sandbox.runCycles(1);
	sandbox.bmcs['n1'] = { power: 'on', error: 'silent' };
	await sandbox.runCycles(4);
	assert.deepEqual(posts(sandbox), []);
});

test('a reading of on withdraws a proof of power loss, also that of another controller (I10)', async () => {
	const sandbox = createFencingSandbox();
	sandbox.bmcs['n1'] = { power: 'off' };
	for (const self of ['c1', 'c2']) await runOneCycle(sandbox, self);
	switchOn(sandbox);
	await runOneCycle(sandbox, 'c1');
	sandbox.bmcs['n1'] = { power: 'on', error: 'silent' };
	// The grace period of c2 began later.
	sandbox.advanceSeconds(4);
	for (const self of ['c1', 'c2']) await runOneCycle(sandbox, self);
	assert.deepEqual(posts(sandbox), []);
});

test('a host that was switched on and stays down is powered off again after a recover override', async () => {
	const sandbox = await sandboxProvenOff();
	switchOn(sandbox);
	await sandbox.runCycles(20);
	putInKv(sandbox, 'recover/n1', {
		...overrideOf(),
		at: sandbox.open().clock.now(),
		until: sandbox.open().clock.now() + 900_000,
	});
	await sandbox.runCycles(5);
	assert.deepEqual(
		[powerOffs(sandbox), posts(sandbox)],
		[['off n1', 'off n1'], ['POST n1 NORMAL']],
	);
});

test('an unreachable host whose BMC reports off three times is reported after 4 s, without a power-off', async () => {
	const sandbox = createFencingSandbox();
	sandbox.bmcs['n1'] = { power: 'off' };
	await runOneCycle(sandbox);
	await runOneCycle(sandbox);
	assert.deepEqual(sandbox.requests(), ['status n1', 'status n1', 'status n1']);
	sandbox.advanceSeconds(1.5);
	await runOneCycle(sandbox);
	assert.deepEqual(sandbox.requests().slice(3), ['status n1', 'POST n1 NORMAL']);
});

test('a single reading of off does not shorten the grace period (I10)', async () => {
	const sandbox = createFencingSandbox();
	sandbox.bmcs['n1'] = { power: 'off' };
	sandbox.after('fence', () =>
		Object.assign(sandbox.bmcs, { n1: { power: 'off', error: 'silent' } }),
	);
	await sandbox.runCycles(2);
	assert.deepEqual([posts(sandbox), incidentIn(sandbox)], [[], undefined]);
});

test('an early reading is no proof for a host that is reachable again (I10)', async () => {
	const sandbox = createFencingSandbox();
	sandbox.bmcs['n1'] = { power: 'off' };
	await sandbox.runCycles(1);
	sandbox.hosts = { ...fourHealthyHosts, n1: 'up/up/down' };
	await sandbox.runCycles(1);
	assert.deepEqual(posts(sandbox), []);
});

test('hosts that lost power in a storm are reported after five minutes, without a power-off', async () => {
	const sandbox = createFencingSandbox();
	sandbox.hosts = { ...fourHealthyHosts, ...withSameHealth(['n1', 'n2'], 'down/down/down') };
	Object.assign(sandbox.bmcs, { n1: { power: 'off' }, n2: { power: 'off' } });
	await sandbox.runCycles(30);
	assert.deepEqual([powerOffs(sandbox), posts(sandbox)], [[], []]);
	await sandbox.runCycles(5);
	assert.deepEqual(
		[powerOffs(sandbox), posts(sandbox)],
		[[], ['POST n1 NORMAL', 'POST n2 NORMAL']],
	);
});

test('hosts that failed in a storm and have power are held, and not powered off', async () => {
	const sandbox = createFencingSandbox();
	sandbox.hosts = { ...fourHealthyHosts, ...withSameHealth(['n1', 'n2'], 'down/down/down') };
	await sandbox.runCycles(60);
	assert.deepEqual([powerOffs(sandbox), posts(sandbox)], [[], []]);
});

for (const healths of ['down/down/down', 'up/up/down']) {
	test(
		`a host that is ${healths} is reported once, whichever effect the process dies after (I2, I3)`,
		slow,
		async () => {
			const completeRun = await sandboxReadyToFence(healths);
			const firstEffect = completeRun.effects.length;
			await completeRun.runCycles(3);
			const count = completeRun.effects.length - firstEffect;
			assert.ok(count > 40, `${count} effects`);
			for (let effects = 0; effects < count; effects++) {
				const sandbox = await sandboxReadyToFence(healths);
				sandbox.crashAfterEffects = sandbox.effects.length + effects;
				await sandbox.runCycles(3).catch(() => {});
				sandbox.crashAfterEffects = Infinity;
				for (const session of sandbox.kv.sessions()) sandbox.kv.expire(session);
				for (let i = 0; i < 14 && incidentIn(sandbox)?.state !== 'notified'; i++) {
					await sandbox.runCycles(1, 'c2');
				}
				const diagnosis = `died after ${effects} effects: ${sandbox.requests().join(', ')}`;
				assert.deepEqual(posts(sandbox), ['POST n1 NORMAL'], diagnosis);
				assert.equal(incidentIn(sandbox)?.state, 'notified', diagnosis);
				const proof = ['off n1', 'status n1', 'status n1', 'status n1'].join();
				assert.ok(sandbox.requests().join().includes(proof), diagnosis);
			}
		},
	);
}
