/** Tests the list of VMs of a host that is back, with the credentials of 0.5.0: no action log. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decideTriggers } from '#checks/events/decide/event-triggers.ts';
import { decidePipelineFindings } from '#checks/report/findings/pipeline/pipeline-findings.ts';
import { runCheckCycle } from '#core/cycle/cycle.ts';
import {
	createFencingSandbox,
	type FencingSandbox,
	fourHealthyHosts,
} from '#test/support/memory/fencing.ts';
import { runOperatorCommand } from '#test/support/memory/operator.ts';
import { incidentIn, putInKv, runOneCycle, storedIn } from '#test/support/memory/sandbox.ts';

function setVms({ nova }: FencingSandbox, ...statuses: string[]): void {
	const vms = statuses.map((status, i) => ({
		id: `vm-${i}`,
		name: `vm-${i}`,
		status,
		fault: null,
	}));
	nova.vms = { n1: vms };
}

/** Runs cycles for this long, while nova-compute sends heartbeats. */
async function runFor(sandbox: FencingSandbox, seconds: number): Promise<void> {
	for (let elapsed = 0; elapsed < seconds; elapsed += 30) {
		const { nova, open } = sandbox;
		nova.service = nova.service && { ...nova.service, updatedAt: open().clock.now() };
		await sandbox.runCycles(1);
		sandbox.advanceSeconds(20);
	}
}

/** n1 has two running VMs and a stopped one. These hosts are down for some cycles, and return. */
async function afterOutage(down: Readonly<Record<string, string>>, cycles: number) {
	const sandbox = createFencingSandbox();
	setVms(sandbox, 'ACTIVE', 'ACTIVE', 'SHUTOFF');
	sandbox.hosts = { ...fourHealthyHosts, ...down };
	await sandbox.runCycles(cycles);
	sandbox.hosts = fourHealthyHosts;
	await runFor(sandbox, 60);
	assert.deepEqual(sandbox.posts, []);
	return sandbox;
}
const storm = { n1: 'down/down/down', n2: 'down/down/down' };

/** Returns the number of stopped VMs of each critical `vms-stopped`, or `unknown`. */
async function stoppedCounts(sandbox: FencingSandbox) {
	const findings = decidePipelineFindings((await runOneCycle(sandbox)).plan);
	return findings.flatMap(({ code, level, why }) =>
		code === 'vms-stopped' && level === 2 ? [why.stopped ?? 'unknown'] : [],
	);
}

test('VMs that a held host had running are critical until they run again, and no all-clear is sent meanwhile', async () => {
	const sandbox = await afterOutage(storm, 6);
	const events = async () => {
		const { triggers, hosts } = decideTriggers((await runOneCycle(sandbox)).plan);
		const ofHost = triggers.filter(({ host }) => host === 'n1');
		return [
			!hosts?.summaryOf('n1').hasAlarm,
			...ofHost.map(({ level, kind, code }) => `${level} ${kind} ${code}`),
		];
	};
	setVms(sandbox, 'SHUTOFF', 'ERROR', 'SHUTOFF');
	await runFor(sandbox, 1200);
	assert.deepEqual(await stoppedCounts(sandbox), [2]);
	assert.deepEqual(await events(), [false, 'critical host-back vms-stopped']);
	setVms(sandbox, 'ACTIVE', 'ERROR', 'SHUTOFF');
	await runFor(sandbox, 60);
	assert.deepEqual(await stoppedCounts(sandbox), [1]);
	setVms(sandbox, 'SHUTOFF', 'ACTIVE', 'SHUTOFF');
	await runFor(sandbox, 720);
	assert.deepEqual([await stoppedCounts(sandbox), await events()], [[], [true]]);
	await runFor(sandbox, 240);
	assert.deepEqual(Object.keys(storedIn(sandbox).annotations['must-run']), []);
});

const cases = [
	['a host reboots within its grace period', { n1: 'down/down/down' }, 0, 'SHUTOFF', [2]],
	['one VM of two does not start again', storm, 0, 'ACTIVE', [1]],
	['Nova shows all VMs stopped only after ten minutes', storm, 600, 'SHUTOFF', [2]],
	['an owner stops one VM after ten minutes', storm, 600, 'ACTIVE', []],
	['owners stop all VMs after twenty minutes', storm, 1200, 'SHUTOFF', []],
	['a host was shut down cleanly', { n1: 'left/left/left' }, 0, 'SHUTOFF', []],
] as const;
for (const [name, down, delay, secondStatus, expected] of cases) {
	test(`stopped VMs are ${expected.length > 0 ? '' : 'not '}reported if ${name}`, async () => {
		const sandbox = await afterOutage(down, 1);
		await runFor(sandbox, delay);
		setVms(sandbox, 'SHUTOFF', secondStatus, 'SHUTOFF');
		// Beside a VM that runs, Nova gets two minutes to stop that one too.
		await runFor(sandbox, secondStatus === 'ACTIVE' ? 180 : 60);
		assert.deepEqual(await stoppedCounts(sandbox), expected);
	});
}

const outagesInMaintenance = [
	['crashes', ['down/down/down'], [2]],
	['is rebooted', ['left/left/left'], []],
	['loses a network, and is then rebooted', ['up/up/down', 'left/left/down'], []],
] as const;
for (const [what, healths, expected] of outagesInMaintenance) {
	test(`stopped VMs are ${expected.length > 0 ? '' : 'not '}reported if a host in maintenance ${what}`, async () => {
		const sandbox = await afterOutage({}, 0);
		await runOperatorCommand(sandbox, 'maintenance', 'n1', '--reason', 'work');
		for (const n1 of healths) {
			sandbox.hosts = { ...fourHealthyHosts, n1 };
			await sandbox.runCycles(2);
		}
		sandbox.hosts = fourHealthyHosts;
		setVms(sandbox, 'SHUTOFF', 'SHUTOFF', 'SHUTOFF');
		await runFor(sandbox, 60);
		assert.deepEqual(await stoppedCounts(sandbox), expected);
	});
}

test('VMs that a shutdown has stopped are critical after 25 minutes, unless the host is in maintenance', async () => {
	const sandbox = await afterOutage({ n1: 'left/left/left' }, 1);
	setVms(sandbox, 'SHUTOFF', 'SHUTOFF', 'SHUTOFF');
	await runFor(sandbox, 1500);
	assert.deepEqual(await stoppedCounts(sandbox), [2]);
	await runOperatorCommand(sandbox, 'maintenance', 'n1', '--reason', 'work');
	assert.deepEqual(await stoppedCounts(sandbox), []);
});

test('the alert that 0.5.0 has raised stays, under the same key, and ends when its VM runs', async () => {
	const sandbox = await afterOutage({}, 0);
	const at = sandbox.open().clock.now() - 600_000;
	const [running, stopped] = [['vm-0', 'vm-1'], ['vm-0']];
	const watch = { version: 1, name: 'n1', at, running, stopped, checked_at: at + 500_000 };
	putInKv(sandbox, 'vm-watch/n1/', { ...watch, heard_at: at + 100_000 });
	setVms(sandbox, 'SHUTOFF', 'ACTIVE');
	for (const seconds of [0, 60]) {
		await runFor(sandbox, seconds);
		const { triggers } = decideTriggers((await runOneCycle(sandbox)).plan);
		assert.deepEqual(
			triggers.filter(({ host }) => host === 'n1').map(({ about }) => about),
			[['n1', at, 'vms-stopped']],
		);
	}
	setVms(sandbox, 'ACTIVE', 'ACTIVE');
	await runFor(sandbox, 60);
	assert.deepEqual(await stoppedCounts(sandbox), []);
	assert.deepEqual(Object.keys(storedIn(sandbox).annotations['vm-watch']), []);
});

test('a clean reboot soon after an outage raises no alert', async () => {
	const sandbox = await afterOutage(storm, 1);
	await runFor(sandbox, 300);
	sandbox.hosts = { ...fourHealthyHosts, n1: 'left/left/left' };
	await runFor(sandbox, 60);
	sandbox.hosts = fourHealthyHosts;
	setVms(sandbox, 'SHUTOFF', 'SHUTOFF', 'SHUTOFF');
	await runFor(sandbox, 60);
	assert.deepEqual(await stoppedCounts(sandbox), []);
});

test('stopped VMs stay critical through another outage, until an operator acknowledges them', async () => {
	const sandbox = await afterOutage(storm, 1);
	setVms(sandbox, 'SHUTOFF', 'SHUTOFF', 'SHUTOFF');
	await runFor(sandbox, 60);
	sandbox.hosts = { ...fourHealthyHosts, ...storm };
	await sandbox.runCycles(2);
	sandbox.hosts = fourHealthyHosts;
	await runFor(sandbox, 60);
	assert.deepEqual(await stoppedCounts(sandbox), [2]);
	await runOperatorCommand(sandbox, 'acknowledge', 'n1');
	await runFor(sandbox, 60);
	assert.deepEqual(await stoppedCounts(sandbox), []);
});

test('the alert for a host that we powered off ends once its VMs run again', async () => {
	const sandbox = createFencingSandbox();
	setVms(sandbox, 'ACTIVE');
	for (let i = 0; incidentIn(sandbox)?.fencing?.proven_at === undefined; i++) {
		assert.ok(i < 20);
		await sandbox.runCycles(1);
	}
	sandbox.hosts = fourHealthyHosts;
	setVms(sandbox, 'SHUTOFF');
	await runFor(sandbox, 180);
	assert.deepEqual(await stoppedCounts(sandbox), [1]);
	setVms(sandbox, 'ACTIVE');
	await runFor(sandbox, 1200);
	assert.equal(sandbox.kv.read('must-run/n1/'), null);
	assert.deepEqual(await stoppedCounts(sandbox), []);
});

test("a host that Nova does not know by Consul's name is listed under Masakari's", async () => {
	const sandbox = createFencingSandbox();
	sandbox.hosts = { ...fourHealthyHosts, ...storm };
	const { nova, masakari, clock } = sandbox.open();
	const facts = await masakari.readFacts(clock.now);
	assert.ok(nova && facts.ok);
	const hosts = new Map(
		[...facts.hosts].map(([host, each]) => [
			`${host}.example`,
			{ ...each, name: `${host}.example` },
		]),
	);
	const service = sandbox.nova.service ?? assert.fail();
	const readService = async (host: string) =>
		({ ok: true, value: host.endsWith('.example') ? { ...service, host } : null }) as const;
	const context = sandbox.open('c1', {
		nova: { ...nova, readService },
		masakari: { ...masakari, readFacts: async () => ({ ...facts, hosts }) },
	});
	await runCheckCycle(context);
	assert.equal(storedIn(sandbox).annotations['must-run']['n1']?.value.name, 'n1.example');
});
