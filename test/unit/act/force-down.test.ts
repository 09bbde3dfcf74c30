/**
 * Tests in whole cycles that a host is forced down in Nova only after it is proven off (I10), and
 * before Masakari is notified.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { holdText } from '../../../handlers/lib/messages/holds.ts';
import { reasons } from '../../../handlers/lib/messages/reasons.ts';
import {
	createFencingSandbox,
	type FencingSandbox,
	fourHealthyHosts,
} from '../../fixtures/memory/fencing.ts';
import {
	incidentIn,
	loseLockToPeer,
	putInKv,
	runOneCycle,
	viewIn,
} from '../../fixtures/memory/sandbox.ts';
import { overrideOf, powerOffFencing, withSameHealth } from '../../fixtures/memory/world.ts';

const forceDown = { fencing: { ...powerOffFencing, forceDown: true } } as const;
const [down, post] = ['Nova: n1 down', 'POST n1 NORMAL'];
/** The requests to Nova and Masakari, without the calls to the BMC. */
const requests = (lab: FencingSandbox) =>
	lab.requests().filter((call) => [down, post].includes(call));

/** `n1` has failed and is proven off. The next cycle forces it down. */
async function provenOff(): Promise<FencingSandbox> {
	const lab = createFencingSandbox('down/down/down', forceDown);
	await lab.runCycles(1);
	lab.advanceSeconds(6);
	await lab.runCycles(1);
	assert.ok(incidentIn(lab)?.fencing?.proven_at);
	assert.deepEqual(requests(lab), []);
	return lab;
}

test('a host is forced down between the proof of its power-off and the notification', async () => {
	const lab = await provenOff();
	await lab.runCycles(1);
	assert.deepEqual(requests(lab), [down]);
	assert.ok(incidentIn(lab)?.nova?.down_at);
	await lab.runCycles(3);
	assert.deepEqual(requests(lab), [down, post]);
});

test('the revalidation before the POST probes again, unless the host was just forced down (I1)', async () => {
	for (const [seconds, expected] of [
		[1, [down, post]],
		[3, [down]],
	] as const) {
		const lab = await provenOff();
		await runOneCycle(lab);
		lab.advanceSeconds(seconds);
		lab.after('connect', () => Object.assign(lab, { probeResult: 'answered' }));
		await runOneCycle(lab);
		assert.deepEqual(requests(lab), expected);
	}
});

test('a host that is not proven off is not forced down (I10)', async () => {
	const lab = createFencingSandbox('down/down/down', forceDown);
	lab.bmcs['n1'] = { power: 'on', isStuck: true };
	await lab.runCycles(30);
	assert.ok(incidentIn(lab)?.fencing?.offs, 'its power-off was tried');
	assert.deepEqual(requests(lab), []);
});

for (const [what, settings] of [
	['fencing is disabled', {}],
	['the mode is observe', { ...forceDown, mode: 'observe' }],
	['force-down is disabled', { fencing: powerOffFencing }],
] as const) {
	test(`no host is forced down if ${what}`, async () => {
		const lab = createFencingSandbox('down/down/down', { fencing: { mode: 'none' }, ...settings });
		await lab.runCycles(10);
		assert.ok(!requests(lab).includes(down));
	});
}

for (const [what, meanwhile] of [
	[
		'is on again according to its BMC',
		(lab: FencingSandbox) => Object.assign(lab.bmcs, { n1: { power: 'on' } }),
	],
	['is up again', (lab: FencingSandbox) => Object.assign(lab, { hosts: fourHealthyHosts })],
	['is in maintenance', (lab: FencingSandbox) => putInKv(lab, 'maintenance/n1', overrideOf())],
] as const) {
	test(`a host that ${what} at the revalidation is not forced down (I10)`, async () => {
		const lab = await provenOff();
		lab.advanceSeconds(5);
		lab.after('acquire', () => meanwhile(lab));
		await lab.runCycles(1);
		assert.deepEqual(requests(lab), []);
	});
}

test('a process that has lost the lock forces no host down', async () => {
	const lab = await provenOff();
	lab.before('transact', () => loseLockToPeer(lab));
	await lab.runCycles(1);
	assert.deepEqual([requests(lab), incidentIn(lab)?.nova], [[], undefined]);
});

test('a process that is paused between the commit and the request forces no host down', async () => {
	const lab = await provenOff();
	lab.after('transact', () => lab.advanceSeconds(2.1));
	await lab.runCycles(1);
	assert.deepEqual(requests(lab), []);
	await lab.runCycles(3);
	assert.deepEqual(requests(lab), [down, post]);
});

/** Runs cycles while the host's nova-compute keeps sending a heartbeat every 10 s. */
async function runWithHeartbeats(lab: FencingSandbox, cycles: number): Promise<void> {
	for (let i = 0; i < cycles; i++) {
		lab.nova.service = lab.nova.service && {
			...lab.nova.service,
			updatedAt: lab.open().clock.now() - 3000,
		};
		await lab.runCycles(1);
	}
}

test('a host that ran until its power-off is forced down after 20 s without a heartbeat', async () => {
	const lab = await provenOff();
	await runWithHeartbeats(lab, 1);
	assert.deepEqual(requests(lab), []);
	await lab.runCycles(4);
	assert.deepEqual(requests(lab), [down, post]);
});

test('a host with heartbeats after its power-off has the wrong BMC, and is not recovered (I10)', async () => {
	const lab = await provenOff();
	await runWithHeartbeats(lab, 60);
	assert.deepEqual(requests(lab), []);
	assert.deepEqual(viewIn(lab)?.hosts['n1']?.held, {
		power: holdText({ kind: 'stored', text: reasons.offButSendsHeartbeats }),
	});
});

const refusal = 'Nova: 403 Forbidden';
test('if Nova refuses the force-down, Masakari is notified as soon as Nova itself has the host down', async () => {
	const lab = await provenOff();
	lab.nova.refusal = refusal;
	await lab.runCycles(4);
	assert.ok(!requests(lab).includes(post));
	assert.equal(incidentIn(lab)?.nova?.error, refusal);
	lab.nova.service = lab.nova.service && { ...lab.nova.service, isUp: false };
	await lab.runCycles(3);
	assert.equal(requests(lab).at(-1), post);
});
test('if Nova never has the host down, Masakari is notified after 90 s', async () => {
	const lab = await provenOff();
	lab.nova.refusal = refusal;
	const { clock } = lab.open();
	const startedAt = clock.uptime();
	for (let i = 0; i < 20 && !requests(lab).includes(post); i++) await lab.runCycles(1);
	const waitedSeconds = clock.uptime() - startedAt;
	assert.ok(waitedSeconds > 90 && waitedSeconds < 125, `${waitedSeconds} s`);
	assert.equal(requests(lab).at(-1), post);
});

test('hosts that lost power in a storm are forced down too', async () => {
	const lab = createFencingSandbox('up/up/up', forceDown);
	lab.hosts = { ...fourHealthyHosts, ...withSameHealth(['n1', 'n2'], 'down/down/down') };
	Object.assign(lab.bmcs, { n1: { power: 'off' }, n2: { power: 'off' } });
	lab.nova.service = null;
	await lab.runCycles(40);
	assert.equal(incidentIn(lab)?.nova?.error, 'Nova knows no nova-compute of n1');
	assert.deepEqual(Object.keys(viewIn(lab)?.hosts['n1']?.held ?? {}), []);
	await lab.runCycles(30);
	assert.deepEqual(requests(lab), [post]);
	assert.deepEqual(incidentIn(lab, 'n2')?.state, 'notified');
	assert.deepEqual(incidentIn(lab, 'n2')?.fencing?.offs, 0);
});

test('the force-down comes first and Masakari is notified once, whichever effect the process dies after (I2, I3, I10)', async () => {
	const completeRun = await provenOff();
	const firstEffect = completeRun.effects.length;
	await completeRun.runCycles(2);
	const count = completeRun.effects.length - firstEffect;
	assert.ok(count > 30, `${count} effects`);
	for (let effects = 0; effects < count; effects++) {
		const lab = await provenOff();
		lab.crashAfterEffects = lab.effects.length + effects;
		await lab.runCycles(2).catch(() => {});
		lab.crashAfterEffects = Infinity;
		for (const session of lab.kv.sessions()) lab.kv.expire(session);
		for (let i = 0; i < 14 && incidentIn(lab)?.state !== 'notified'; i++)
			await lab.runCycles(1, 'c2');
		assert.deepEqual([...requests(lab)].slice(-2), [down, post], `died after ${effects} effects`);
		assert.equal(requests(lab).filter((call) => call === post).length, 1);
	}
});

test('a host with heartbeats whose BMC reports off has the wrong BMC, and is not recovered (I10)', async () => {
	const lab = createFencingSandbox('down/down/down', forceDown);
	lab.bmcs['n1'] = { power: 'off' };
	for (let cycle = 0; cycle < 15; cycle++) {
		const service = lab.nova.service ?? assert.fail();
		lab.nova.service = { ...service, updatedAt: lab.open().clock.now() - 9000 };
		await lab.runCycles(1);
	}
	assert.deepEqual(requests(lab), []);
	assert.equal(incidentIn(lab)?.fencing?.doubt, reasons.offButSendsHeartbeats);
});
