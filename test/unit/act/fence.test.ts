/** Tests fencing in whole cycles, with simulated BMCs: the power-off, its proof, and power loss. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { holdText } from '../../../handlers/lib/messages/holds.ts';
import { reasons } from '../../../handlers/lib/messages/reasons.ts';
import {
	createFencingSandbox,
	type FencingSandbox,
	fourHealthyHosts,
} from '../../fixtures/memory/fencing.ts';
import { incidentIn, putInKv, runOneCycle, viewIn } from '../../fixtures/memory/sandbox.ts';
import { overrideOf, powerOffFencing, withSameHealth } from '../../fixtures/memory/world.ts';

const posts = (lab: FencingSandbox) => lab.requests().filter((call) => call.startsWith('POST'));
const powerOffs = (lab: FencingSandbox) => lab.requests().filter((call) => call.startsWith('off'));

/** Returns a lab in which the grace period of `n1` is over on `c1`. The next cycle fences it. */
async function readyToFence(
	...args: Parameters<typeof createFencingSandbox>
): Promise<FencingSandbox> {
	const lab = createFencingSandbox(...args);
	await lab.runCycles(1);
	assert.deepEqual(powerOffs(lab), [], 'the grace period is not over yet');
	lab.advanceSeconds(args[0]?.includes('up') ? 51 : 6);
	// Hide the calls so far, which are the early BMC reading.
	const [{ requests }, earlyCalls] = [lab, lab.requests().length];
	return Object.assign(lab, { requests: () => requests().slice(earlyCalls) });
}

/** Switches `n1` on again, with this health on the networks. */
function switchOn(lab: FencingSandbox, healths = 'down/down/down'): void {
	lab.bmcs['n1'] = { power: 'on' };
	lab.hosts = { ...fourHealthyHosts, n1: healths };
}

test('a failed host is powered off, read three times, and reported once (I2)', async () => {
	const lab = await readyToFence();
	await lab.runCycles(5);
	const status = 'status n1';
	assert.deepEqual(lab.requests(), ['off n1', status, status, status, status, 'POST n1 NORMAL']);
	const { state, fencing: stored, attempt } = incidentIn(lab) ?? assert.fail('an incident');
	assert.deepEqual([state, stored?.offs, attempt.number], ['notified', 1, 1]);
});

test('after a power-off, the BMC is read only once all networks have the host down', async () => {
	const lab = await readyToFence('up/up/down');
	lab.after('fence', () => {
		lab.hosts = { ...fourHealthyHosts, n1: 'up/up/down' };
	});
	await lab.runCycles(2);
	assert.deepEqual(lab.requests(), ['off n1']);
	lab.hosts = { ...fourHealthyHosts, n1: 'down/down/down' };
	await lab.runCycles(2);
	assert.deepEqual(posts(lab), ['POST n1 NORMAL']);
});

test('a host whose agent answers probes is not powered off, even if gossip has it down (I1)', async () => {
	const lab = await readyToFence();
	lab.probeResult = 'answered';
	await lab.runCycles(5);
	assert.deepEqual(lab.requests(), []);
	lab.probeResult = 'silent';
	await lab.runCycles(5);
	assert.deepEqual(posts(lab), ['POST n1 NORMAL'], 'it is reported once it stops answering');
});

for (const [what, meanwhile] of [
	['is up again', (lab: FencingSandbox) => switchOn(lab, 'up/up/up')],
	['answers a probe', (lab: FencingSandbox) => Object.assign(lab, { probeResult: 'answered' })],
	['is in maintenance', (lab: FencingSandbox) => putInKv(lab, 'maintenance/n1', overrideOf())],
] as const) {
	test(`a host that ${what} at the revalidation is not powered off (I1)`, async () => {
		const lab = await readyToFence();
		lab.after('acquire', () => meanwhile(lab));
		await lab.runCycles(1);
		assert.deepEqual([lab.requests(), incidentIn(lab)], [[], undefined]);
	});
}

test('a maintenance set between the revalidation and the commit prevents the power-off', async () => {
	const lab = await readyToFence();
	lab.before('transact', () => putInKv(lab, 'maintenance/n1', overrideOf()));
	await lab.runCycles(1);
	assert.deepEqual([lab.requests(), incidentIn(lab)], [[], undefined]);
});

test('a process that is paused between the commit and the power-off does not power the host off', async () => {
	const lab = await readyToFence();
	lab.after('transact', () => lab.advanceSeconds(2.1));
	await lab.runCycles(1);
	assert.deepEqual(lab.requests(), []);
	await lab.runCycles(12);
	assert.deepEqual([powerOffs(lab), posts(lab)], [['off n1'], ['POST n1 NORMAL']]);
});

for (const healths of ['down/down/down', 'up/up/down']) {
	test(`a host that is ${healths} with an unreachable BMC is reported once the BMC is back`, async () => {
		const lab = await readyToFence(healths);
		lab.bmcs['n1'] = { power: 'on', error: 'fence_x exited with 1' };
		await lab.runCycles(60);
		assert.deepEqual(posts(lab), []);
		assert.match(incidentIn(lab)?.fencing?.error ?? '', /fence_x exited with 1/);
		assert.ok(lab.requests().length < 12, `backs off: ${lab.requests().length} agents in 10 min`);
		lab.bmcs['n1'] = { power: 'on' };
		await lab.runCycles(60);
		assert.deepEqual(posts(lab), ['POST n1 NORMAL']);
	});
}

test('a host whose power-off does not work is powered off again, and not reported', async () => {
	const lab = await readyToFence();
	lab.bmcs['n1'] = { power: 'on', isStuck: true };
	await lab.runCycles(60);
	assert.deepEqual(posts(lab), []);
	assert.ok(powerOffs(lab).length > 1);
});

test('in mode verify a host is reported once it is off, and is never powered off', async () => {
	const lab = await readyToFence('down/down/down', {
		fencing: { ...powerOffFencing, mode: 'verify' },
	});
	await lab.runCycles(10);
	assert.deepEqual([powerOffs(lab), posts(lab)], [[], []]);
	assert.equal(incidentIn(lab)?.fencing?.error, reasons.bmcOn);
	lab.bmcs['n1'] = { power: 'off' };
	await lab.runCycles(60);
	assert.deepEqual([powerOffs(lab), posts(lab)], [[], ['POST n1 NORMAL']]);
});

/** Returns a lab in which `n1` is proven off, and Masakari is not notified yet. */
async function provenOff(): Promise<FencingSandbox> {
	const lab = await readyToFence();
	await lab.runCycles(1);
	assert.ok(incidentIn(lab)?.fencing?.proven_at);
	return lab;
}

test('a host that is switched on just before the POST is neither reported nor powered off again (I1)', async () => {
	const lab = await provenOff();
	switchOn(lab);
	await lab.runCycles(20);
	assert.deepEqual([powerOffs(lab), posts(lab)], [['off n1'], []]);
	assert.deepEqual(viewIn(lab)?.hosts['n1']?.held, {
		power: holdText({ kind: 'stored', text: reasons.bmcOnAgain }),
	});
	lab.hosts = { ...fourHealthyHosts, n1: 'up/up/up' };
	await lab.runCycles(10);
	assert.equal(incidentIn(lab), undefined, 'it is back, and its incident is closed');
	assert.deepEqual([powerOffs(lab), posts(lab)], [['off n1'], []]);
});

test('a host that was switched on and stays down is powered off again after a recover override', async () => {
	const lab = await provenOff();
	switchOn(lab);
	await lab.runCycles(20);
	putInKv(lab, 'recover/n1', {
		...overrideOf(),
		at: lab.open().clock.now(),
		until: lab.open().clock.now() + 900_000,
	});
	await lab.runCycles(5);
	assert.deepEqual([powerOffs(lab), posts(lab)], [['off n1', 'off n1'], ['POST n1 NORMAL']]);
});

test('an unreachable host whose BMC reports off three times is reported after 4 s, without a power-off', async () => {
	const lab = createFencingSandbox();
	lab.bmcs['n1'] = { power: 'off' };
	await runOneCycle(lab);
	await runOneCycle(lab);
	assert.deepEqual(lab.requests(), ['status n1', 'status n1', 'status n1']);
	lab.advanceSeconds(1.5);
	await runOneCycle(lab);
	assert.deepEqual(lab.requests().slice(3), ['status n1', 'POST n1 NORMAL']);
});

test('a single reading of off does not shorten the grace period (I10)', async () => {
	const lab = createFencingSandbox();
	lab.bmcs['n1'] = { power: 'off' };
	lab.after('fence', () => Object.assign(lab.bmcs, { n1: { power: 'off', error: 'silent' } }));
	await lab.runCycles(2);
	assert.deepEqual([posts(lab), incidentIn(lab)], [[], undefined]);
});

test('an early reading is no proof for a host that is reachable again (I10)', async () => {
	const lab = createFencingSandbox();
	lab.bmcs['n1'] = { power: 'off' };
	await lab.runCycles(1);
	lab.hosts = { ...fourHealthyHosts, n1: 'up/up/down' };
	await lab.runCycles(1);
	assert.deepEqual(posts(lab), []);
});

test('hosts that lost power in a storm are reported after five minutes, without a power-off', async () => {
	const lab = createFencingSandbox();
	lab.hosts = { ...fourHealthyHosts, ...withSameHealth(['n1', 'n2'], 'down/down/down') };
	Object.assign(lab.bmcs, { n1: { power: 'off' }, n2: { power: 'off' } });
	await lab.runCycles(30);
	assert.deepEqual([powerOffs(lab), posts(lab)], [[], []]);
	await lab.runCycles(5);
	assert.deepEqual([powerOffs(lab), posts(lab)], [[], ['POST n1 NORMAL', 'POST n2 NORMAL']]);
});

test('hosts that failed in a storm and have power are held, and not powered off', async () => {
	const lab = createFencingSandbox();
	lab.hosts = { ...fourHealthyHosts, ...withSameHealth(['n1', 'n2'], 'down/down/down') };
	await lab.runCycles(60);
	assert.deepEqual([powerOffs(lab), posts(lab)], [[], []]);
});

for (const healths of ['down/down/down', 'up/up/down']) {
	test(`a host that is ${healths} is reported once, whichever effect the process dies after (I2, I3)`, async () => {
		const completeRun = await readyToFence(healths);
		const firstEffect = completeRun.effects.length;
		await completeRun.runCycles(3);
		const count = completeRun.effects.length - firstEffect;
		assert.ok(count > 40, `${count} effects`);
		for (let effects = 0; effects < count; effects++) {
			const lab = await readyToFence(healths);
			lab.crashAfterEffects = lab.effects.length + effects;
			await lab.runCycles(3).catch(() => {});
			lab.crashAfterEffects = Infinity;
			for (const session of lab.kv.sessions()) lab.kv.expire(session);
			for (let i = 0; i < 14 && incidentIn(lab)?.state !== 'notified'; i++) {
				await lab.runCycles(1, 'c2');
			}
			const diagnosis = `died after ${effects} effects: ${lab.requests().join(', ')}`;
			assert.deepEqual(posts(lab), ['POST n1 NORMAL'], diagnosis);
			assert.equal(incidentIn(lab)?.state, 'notified', diagnosis);
			const proof = ['off n1', 'status n1', 'status n1', 'status n1'].join();
			assert.ok(lab.requests().join().includes(proof), diagnosis);
		}
	});
}
