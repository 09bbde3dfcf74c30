/**
 * Tests in whole cycles that a host is forced down in Nova only after it is proven off (I10), and
 * before Masakari is notified.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { causeText } from '#core/messages/hold-causes.ts';
import { reasons } from '#core/messages/reasons.ts';
import {
	createFencingSandbox,
	type FencingSandbox,
	fourHealthyHosts,
	makeNovaBusy,
} from '#test/support/memory/fencing.ts';
import {
	gatesIn,
	holdsIn,
	incidentIn,
	loseLockToPeer,
	putInKv,
	runOneCycle,
} from '#test/support/memory/sandbox.ts';
import { overrideOf, powerOffFencing, withSameHealth } from '#test/support/memory/world.ts';
import { slow } from '#test/support/suites/slow.ts';

const forceDownSettings = { fencing: { ...powerOffFencing, forceDown: true } } as const;
const [forceDownRequest, notifyRequest] = ['Nova: n1 down', 'POST n1 NORMAL'];
/** The requests to Nova and Masakari, without the calls to the BMC. */
const requests = (sandbox: FencingSandbox) =>
	sandbox.requests().filter((call) => [forceDownRequest, notifyRequest].includes(call));

/** `n1` has failed and is proven off. The next cycle forces it down. */
async function sandboxProvenOff(): Promise<FencingSandbox> {
	const sandbox = createFencingSandbox('down/down/down', forceDownSettings);
	await sandbox.runCycles(1);
	sandbox.advanceSeconds(6);
	await sandbox.runCycles(1);
	assert.ok(incidentIn(sandbox)?.fencing?.proven_at);
	assert.deepEqual(requests(sandbox), []);
	return sandbox;
}

test('a host is forced down between the proof of its power-off and the notification', async () => {
	const sandbox = await sandboxProvenOff();
	await sandbox.runCycles(1);
	assert.deepEqual(requests(sandbox), [forceDownRequest]);
	assert.ok(incidentIn(sandbox)?.nova?.down_at);
	await sandbox.runCycles(3);
	assert.deepEqual(requests(sandbox), [forceDownRequest, notifyRequest]);
});

test('a busy Nova is awaited outside the cycle, and the notification follows at once', async () => {
	const sandbox = await sandboxProvenOff();
	makeNovaBusy(sandbox);
	await runOneCycle(sandbox);
	await runOneCycle(sandbox);
	assert.deepEqual(requests(sandbox), [forceDownRequest, notifyRequest]);
});

const whileNovaIsAwaited: Readonly<Record<string, (sandbox: FencingSandbox) => void>> = {
	'comes back': (sandbox) => Object.assign(sandbox, { hosts: fourHealthyHosts }),
	'is switched on': ({ bmcs }) => Object.assign(bmcs, { n1: { power: 'on' } }),
	'is put into maintenance': (sandbox) => putInKv(sandbox, 'maintenance/n1', overrideOf()),
};
for (const [name, change] of Object.entries(whileNovaIsAwaited)) {
	test(`a host that ${name} while a busy Nova is awaited is not forced down (I10)`, async () => {
		const sandbox = await sandboxProvenOff();
		makeNovaBusy(sandbox, () => change(sandbox));
		await runOneCycle(sandbox);
		assert.deepEqual(requests(sandbox), []);
	});
}

test('the time that Nova takes to answer does not age a heartbeat (I10)', async () => {
	const sandbox = await sandboxProvenOff();
	const { nova, open } = sandbox;
	nova.service = nova.service && { ...nova.service, updatedAt: open().clock.now() - 9000 };
	makeNovaBusy(sandbox);
	await runOneCycle(sandbox);
	assert.deepEqual(requests(sandbox), []);
});

test('the revalidation before the POST probes again, also right after a force-down (I1)', async () => {
	const sandbox = await sandboxProvenOff();
	await runOneCycle(sandbox);
	sandbox.advanceSeconds(1);
	sandbox.after('connect', () => Object.assign(sandbox, { probeResult: 'answered' }));
	await runOneCycle(sandbox);
	assert.deepEqual(requests(sandbox), [forceDownRequest]);
});

test('a host that is not proven off is not forced down (I10)', async () => {
	const sandbox = createFencingSandbox('down/down/down', forceDownSettings);
	sandbox.bmcs['n1'] = { power: 'on', isStuck: true };
	await sandbox.runCycles(30);
	assert.ok(incidentIn(sandbox)?.fencing?.offs, 'its power-off was tried');
	assert.deepEqual(requests(sandbox), []);
});

for (const [what, settings] of [
	['fencing is disabled', {}],
	['the mode is observe', { ...forceDownSettings, mode: 'observe' }],
	['force-down is disabled', { fencing: powerOffFencing }],
] as const) {
	test(`no host is forced down if ${what}`, async () => {
		const sandbox = createFencingSandbox('down/down/down', {
			fencing: { mode: 'none' },
			...settings,
		});
		await sandbox.runCycles(10);
		assert.ok(!requests(sandbox).includes(forceDownRequest));
	});
}

for (const [what, meanwhile] of [
	[
		'is on again according to its BMC',
		(sandbox: FencingSandbox) => Object.assign(sandbox.bmcs, { n1: { power: 'on' } }),
	],
	['is up again', (sandbox: FencingSandbox) => Object.assign(sandbox, { hosts: fourHealthyHosts })],
	[
		'is in maintenance',
		(sandbox: FencingSandbox) => putInKv(sandbox, 'maintenance/n1', overrideOf()),
	],
] as const) {
	test(`a host that ${what} at the revalidation is not forced down (I10)`, async () => {
		const sandbox = await sandboxProvenOff();
		sandbox.advanceSeconds(5);
		sandbox.after('acquire', () => meanwhile(sandbox));
		await sandbox.runCycles(1);
		assert.deepEqual(requests(sandbox), []);
	});
}

test('a process that has lost the lock forces no host down', async () => {
	const sandbox = await sandboxProvenOff();
	sandbox.before('transact', () => loseLockToPeer(sandbox));
	await sandbox.runCycles(1);
	assert.deepEqual([requests(sandbox), incidentIn(sandbox)?.nova], [[], undefined]);
});

/** Runs cycles while the host's nova-compute keeps sending a heartbeat every 10 s. */
async function runWithHeartbeats(sandbox: FencingSandbox, cycles: number): Promise<void> {
	for (let i = 0; i < cycles; i++) {
		sandbox.nova.service = sandbox.nova.service && {
			...sandbox.nova.service,
			updatedAt: sandbox.open().clock.now() - 3000,
		};
		await sandbox.runCycles(1);
	}
}

test('a host that ran until its power-off is forced down after 20 s without a heartbeat', async () => {
	const sandbox = await sandboxProvenOff();
	await runWithHeartbeats(sandbox, 1);
	assert.deepEqual(requests(sandbox), []);
	await sandbox.runCycles(4);
	assert.deepEqual(requests(sandbox), [forceDownRequest, notifyRequest]);
});

test('a host with heartbeats after its power-off has the wrong BMC, and is not recovered (I10)', async () => {
	const sandbox = await sandboxProvenOff();
	await runWithHeartbeats(sandbox, 60);
	assert.deepEqual(requests(sandbox), []);
	assert.deepEqual(holdsIn(sandbox), {
		power: causeText({ kind: 'stored', text: reasons.offButSendsHeartbeats }),
		heartbeat: causeText({ kind: 'sends-heartbeats' }),
	});
});

const refusal = 'Nova: 403 Forbidden';
test('if Nova refuses the force-down, Masakari is notified as soon as Nova itself has the host down', async () => {
	const sandbox = await sandboxProvenOff();
	sandbox.nova.refusal = refusal;
	await sandbox.runCycles(4);
	assert.ok(!requests(sandbox).includes(notifyRequest));
	assert.equal(incidentIn(sandbox)?.nova?.error, refusal);
	sandbox.nova.service = sandbox.nova.service && { ...sandbox.nova.service, isUp: false };
	await sandbox.runCycles(3);
	assert.equal(requests(sandbox).at(-1), notifyRequest);
});
test('if Nova never has the host down, Masakari is notified after 90 s', async () => {
	const sandbox = await sandboxProvenOff();
	sandbox.nova.refusal = refusal;
	const { clock } = sandbox.open();
	const startedAt = clock.uptime();
	for (let i = 0; i < 20 && !requests(sandbox).includes(notifyRequest); i++)
		await sandbox.runCycles(1);
	const waitedSeconds = clock.uptime() - startedAt;
	assert.ok(waitedSeconds > 90 && waitedSeconds < 125, `${waitedSeconds} s`);
	assert.equal(requests(sandbox).at(-1), notifyRequest);
});

test('hosts that lost power in a storm are forced down too', async () => {
	const sandbox = createFencingSandbox('up/up/up', forceDownSettings);
	sandbox.hosts = { ...fourHealthyHosts, ...withSameHealth(['n1', 'n2'], 'down/down/down') };
	Object.assign(sandbox.bmcs, { n1: { power: 'off' }, n2: { power: 'off' } });
	sandbox.nova.service = null;
	await sandbox.runCycles(40);
	assert.equal(incidentIn(sandbox)?.nova?.error, 'Nova has no nova-compute service on n1');
	assert.deepEqual(gatesIn(sandbox, 'n1'), []);
	await sandbox.runCycles(30);
	assert.deepEqual(requests(sandbox), [notifyRequest]);
	assert.deepEqual(incidentIn(sandbox, 'n2')?.state, 'notified');
	assert.deepEqual(incidentIn(sandbox, 'n2')?.fencing?.offs, 0);
});

test(
	'the force-down comes first and Masakari is notified once, whichever effect the process dies after (I2, I3, I10)',
	slow,
	async () => {
		const completeRun = await sandboxProvenOff();
		const firstEffect = completeRun.effects.length;
		await completeRun.runCycles(2);
		const count = completeRun.effects.length - firstEffect;
		assert.ok(count > 30, `${count} effects`);
		for (let effects = 0; effects < count; effects++) {
			const sandbox = await sandboxProvenOff();
			sandbox.crashAfterEffects = sandbox.effects.length + effects;
			await sandbox.runCycles(2).catch(() => {});
			sandbox.crashAfterEffects = Infinity;
			for (const session of sandbox.kv.sessions()) sandbox.kv.expire(session);
			for (let i = 0; i < 14 && incidentIn(sandbox)?.state !== 'notified'; i++)
				await sandbox.runCycles(1, 'c2');
			assert.deepEqual(
				[...requests(sandbox)].slice(-2),
				[forceDownRequest, notifyRequest],
				`died after ${effects} effects`,
			);
			assert.equal(requests(sandbox).filter((call) => call === notifyRequest).length, 1);
		}
	},
);

test('a host with heartbeats whose BMC reports off has the wrong BMC, and is not recovered (I10)', async () => {
	// The heartbeats travel on a network that is not monitored, so no gate holds the host for them.
	const settings = { ...forceDownSettings, heartbeatNetwork: 'other' };
	const sandbox = createFencingSandbox('down/down/down', settings);
	sandbox.bmcs['n1'] = { power: 'off' };
	for (let cycle = 0; cycle < 15; cycle++) {
		const service = sandbox.nova.service ?? assert.fail();
		sandbox.nova.service = { ...service, updatedAt: sandbox.open().clock.now() - 9000 };
		await sandbox.runCycles(1);
	}
	assert.deepEqual(requests(sandbox), []);
	assert.equal(incidentIn(sandbox)?.fencing?.doubt, reasons.offButSendsHeartbeats);
});
