/**
 * Tests following a recovery in whole cycles: Masakari's status, the count of VMs, and the
 * heartbeat after a force-down.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decidePipelineFindings } from '#checks/report/findings/pipeline/pipeline-findings.ts';
import { earlyReturnFindings } from '#checks/report/findings/recovery/incident-findings.ts';
import { decideMetrics } from '#checks/report/metrics/metrics.ts';
import { newEarlyReturn } from '#core/decide/fencing/early-return.ts';
import { reasons } from '#core/messages/reasons.ts';
import type { NotificationStatus } from '#core/model/incident.ts';
import { summarizeFinding } from '#test/support/findings.ts';
import { createFencingSandbox, fourHealthyHosts } from '#test/support/memory/fencing.ts';
import { runOperatorCommand } from '#test/support/memory/operator.ts';
import { incidentIn, putInKv, runOneCycle, storedIn } from '#test/support/memory/sandbox.ts';
import { powerOffFencing } from '#test/support/memory/world.ts';

const vm = (id: string, status: string, fault: string | null = null) => {
	return { id, name: id, status, fault };
};

test('a recovery that Masakari has finished is followed until each VM runs or has failed', async () => {
	const sandbox = createFencingSandbox();
	sandbox.nova.vms = { n1: [vm('a', 'ACTIVE'), vm('b', 'ACTIVE')] };
	for (let i = 0; !incidentIn(sandbox)?.vms; i++) {
		assert.ok(i < 20);
		await sandbox.runCycles(1);
	}
	const vmCount = () => {
		const { running, total, why } = incidentIn(sandbox)?.vms ?? assert.fail('a count');
		return [running, total, ...why];
	};
	assert.deepEqual(
		[incidentIn(sandbox)?.masakari_status, vmCount()],
		['finished', [0, 2, ...['a', 'b'].map(reasons.vmSkipped)]],
	);
	sandbox.nova.evacuations = [{ vm: 'a', status: 'done', to: 'n2' }];
	sandbox.nova.vms = {
		n1: [vm('b', 'ERROR', 'No valid host was found.')],
		n2: [vm('a', 'ACTIVE')],
	};
	await sandbox.runCycles(1);
	const last = [1, 2, reasons.vmFailed('b', 'No valid host was found.')];
	assert.deepEqual(vmCount(), last);
	sandbox.nova.vms = {};
	sandbox.nova.evacuations = [];
	sandbox.nova.service = null;
	await sandbox.runCycles(1);
	assert.deepEqual(vmCount(), last, 'an unreachable cell does not change the count');
});

/**
 * Forces `n1` down and notifies Masakari. Then its service is updated `times` times. Returns the
 * findings.
 */
async function findingsAfterHeartbeats(times: number) {
	const sandbox = createFencingSandbox('down/down/down', {
		fencing: { ...powerOffFencing, forceDown: true },
	});
	for (let i = 0; incidentIn(sandbox)?.state !== 'notified'; i++) {
		assert.ok(i < 20);
		await sandbox.runCycles(1);
	}
	for (let i = 0; i < 10; i++) {
		const updatedAt = sandbox.open().clock.now();
		if (i > 0 && i <= times)
			sandbox.nova.service = sandbox.nova.service && { ...sandbox.nova.service, updatedAt };
		await sandbox.runCycles(1);
	}
	const { plan: cyclePlan } = await runOneCycle(sandbox);
	return decidePipelineFindings(cyclePlan).map(summarizeFinding);
}
test('a host that sends two heartbeats after it was forced down is critical (I10)', async () => {
	const [findings] = await findingsAfterHeartbeats(2);
	assert.equal(findings, '2 vms-run-twice n1: hostmonitor acknowledge n1');
});
test('a single heartbeat may be from before the power-off', async () => {
	const [findings] = await findingsAfterHeartbeats(1);
	assert.equal(findings, '1 host-reported n1');
});

test('the status in Masakari is followed even if Nova refuses all requests', async () => {
	const sandbox = createFencingSandbox();
	sandbox.nova.refusal = 'Nova: 403';
	(sandbox.open().nova ?? assert.fail()).readVms = async () => ({
		ok: false,
		error: '',
		status: 403,
	});
	await sandbox.runCycles(12);
	const { masakari_status, vms } = incidentIn(sandbox) ?? assert.fail('an incident');
	assert.deepEqual([masakari_status, vms], ['finished', undefined]);
});

test('only VMs that ran before, and still exist, have to run again', async () => {
	const sandbox = createFencingSandbox('down/down/down', { fencing: { mode: 'none' } });
	const originalVms = [
		vm('a', 'ACTIVE'),
		vm('deleted', 'ACTIVE'),
		vm('b', 'ERROR'),
		vm('c', 'PAUSED'),
	];
	sandbox.nova.vms = { n1: originalVms };
	await sandbox.runCycles(5);
	// Nova lists no evacuation of a deleted VM.
	sandbox.nova.evacuations = ['a', 'b', 'c'].map((id) => ({ vm: id, status: 'done', to: 'n2' }));
	sandbox.nova.vms = { n2: [vm('a', 'ACTIVE'), vm('b', 'ERROR'), vm('c', 'SHUTOFF')] };
	await sandbox.runCycles(1);
	const { total, running, failed } = incidentIn(sandbox)?.vms ?? assert.fail('a count');
	assert.deepEqual([total, running, failed], [1, 1, 0]);
});

test('the alert of a failed evacuation ends once an operator has moved the last VM', async () => {
	const sandbox = createFencingSandbox('down/down/down', { fencing: { mode: 'none' } });
	sandbox.open().masakari.readNotificationStatus = async () => ({ ok: true, status: 'failed' });
	const [a, b] = [vm('a', 'ACTIVE'), vm('b', 'ACTIVE')];
	sandbox.nova.vms = { n1: [a, b] };
	await sandbox.runCycles(6);
	const afterMoving = async (...moved: (typeof a)[]) => {
		sandbox.nova.evacuations = moved.map(({ id }) => ({ vm: id, status: 'done', to: 'n2' }));
		sandbox.nova.vms = { n1: [a, b].filter((one) => !moved.includes(one)), n2: moved };
		await sandbox.runCycles(1);
		const { plan } = await runOneCycle(sandbox);
		const samples = decideMetrics(plan, '').flatMap((metric) => metric.samples);
		return [
			decidePipelineFindings(plan).find(({ host }) => host === 'n1')?.code,
			samples.some(({ labels }) => labels?.['state'] === 'failed'),
		];
	};
	assert.deepEqual(await afterMoving(a), ['recovery-failed', true]);
	assert.deepEqual(await afterMoving(a, b), ['host-reported', false]);
	// Scripts that acknowledge it afterwards keep working.
	await runOperatorCommand(sandbox, 'acknowledge', 'n1');
	assert.ok(incidentIn(sandbox)?.acknowledged);
});

test('a recovery that fails after its host is back is critical until it is acknowledged, if Nova counts no VMs', async () => {
	const sandbox = createFencingSandbox('down/down/down', { fencing: { mode: 'none' } });
	Object.assign(sandbox.open().nova ?? {}, {
		readVms: async () => ({ ok: false, error: 'Nova: 403', status: 403 }),
	});
	const { masakari } = sandbox.open();
	masakari.readNotificationStatus = async () => ({ ok: true, status: 'running' });
	await sandbox.runCycles(6);
	sandbox.hosts = fourHealthyHosts;
	await sandbox.runCycles(5);
	assert.equal(incidentIn(sandbox), undefined);
	masakari.readNotificationStatus = async () => ({ ok: true, status: 'failed' });
	await sandbox.runCycles(1);
	const critical = async () =>
		decidePipelineFindings((await runOneCycle(sandbox)).plan)
			.filter(({ level }) => level === 2)
			.map(summarizeFinding);
	assert.deepEqual(await critical(), ['2 recovery-failed n1: hostmonitor restart-vms n1']);
	const samples = decideMetrics((await runOneCycle(sandbox)).plan, '').flatMap(
		(metric) => metric.samples,
	);
	assert.ok(samples.some(({ labels }) => labels?.['state'] === 'failed'));
	await runOperatorCommand(sandbox, 'acknowledge', 'n1');
	assert.deepEqual(await critical(), []);
});

test('the baseline of a host without power is read before anything is sent to Masakari', async () => {
	const sandbox = createFencingSandbox(undefined, {
		fencing: { ...powerOffFencing, forceDown: true },
	});
	sandbox.bmcs['n1'] = { power: 'off' };
	sandbox.nova.vms = { n1: [vm('a', 'ACTIVE')] };
	await sandbox.runCycles(2);
	assert.deepEqual([sandbox.requests().at(-1), sandbox.posts], ['Nova: n1 down', []]);
	assert.deepEqual(storedIn(sandbox).annotations.before['n1']?.value.running, ['a']);
});

test('a host that an operator had disabled is not returned, even if Masakari overwrote the reason', async () => {
	const sandbox = createFencingSandbox();
	const service = { ...(sandbox.nova.service ?? assert.fail()), isEnabled: false };
	sandbox.nova.service = { ...service, disabledReason: 'bad DIMM' };
	sandbox.nova.vms = { n1: [vm('a', 'ACTIVE')] };
	await sandbox.runCycles(6);
	sandbox.nova.vms = { n1: [] };
	sandbox.nova.service = { ...service, disabledReason: 'Masakari detected host failed.' };
	sandbox.hosts = fourHealthyHosts;
	sandbox.advanceSeconds(2 * 86_400);
	await sandbox.runCycles(5);
	await assert.rejects(runOperatorCommand(sandbox, 'return', 'n1'), /bad DIMM/);
	sandbox.nova.service = { ...service, isEnabled: true };
	await runOperatorCommand(sandbox, 'return', 'n1');
	await sandbox.runCycles(1);
	assert.equal(sandbox.kv.read('before/n1/'), null);
});

/**
 * n1 has failed with one running VM, and Masakari is notified. `masakari.status` sets the status
 * that it returns.
 */
async function sandboxAfterNotification(status: NotificationStatus, refusal: string | null = null) {
	const sandbox = createFencingSandbox('down/down/down', { fencing: { mode: 'none' } });
	const masakari = { status };
	sandbox.open().masakari.readNotificationStatus = async () => ({ ok: true, ...masakari });
	sandbox.nova.vms = { n1: [vm('a', 'ACTIVE')] };
	sandbox.nova.refusal = refusal;
	await sandbox.runCycles(5);
	const findings = async () =>
		decidePipelineFindings((await runOneCycle(sandbox)).plan)
			.filter(({ host }) => host === 'n1')
			.map(summarizeFinding);
	return { sandbox, masakari, findings };
}
const failedFinding = '2 recovery-failed n1: hostmonitor restart-vms n1 --is-off';

test('a recovery that 0.5.0 began is counted by its baseline', async () => {
	const { sandbox, masakari } = await sandboxAfterNotification('running');
	for (const key of ['must-run/n1/', 'vm-watch/n1/'])
		sandbox.kv.deleteCas(key, sandbox.kv.read(key)?.ModifyIndex ?? 0);
	const { at } = storedIn(sandbox).annotations.before['n1']?.value ?? assert.fail();
	putInKv(sandbox, 'before/n1/', { version: 1, at, running: ['a', 'b'] });
	sandbox.nova.evacuations = ['a', 'b', 'c'].map((id) => ({ vm: id, status: 'done', to: 'n2' }));
	sandbox.nova.vms = { n2: [vm('a', 'ACTIVE'), vm('b', 'SHUTOFF'), vm('c', 'ERROR')] };
	masakari.status = 'finished';
	await sandbox.runCycles(1);
	const { total, running, failed } = incidentIn(sandbox)?.vms ?? assert.fail('a count');
	assert.deepEqual([total, running, failed], [2, 1, 0]);
});

test('VMs are counted later if Nova was unavailable until Masakari had finished', async () => {
	const { sandbox, findings } = await sandboxAfterNotification('finished', 'Nova: 503');
	sandbox.nova.refusal = null;
	await sandbox.runCycles(7);
	assert.deepEqual(await findings(), [failedFinding]);
});

test('VMs are still counted after a recovery that has taken hours', async () => {
	const { sandbox, masakari, findings } = await sandboxAfterNotification('new');
	sandbox.advanceSeconds(3 * 3600);
	masakari.status = 'finished';
	await sandbox.runCycles(1);
	sandbox.nova.evacuations = [{ vm: 'a', status: 'done', to: 'n2' }];
	sandbox.nova.vms = { n2: [vm('a', 'ACTIVE')] };
	await sandbox.runCycles(7);
	assert.deepEqual(await findings(), ['1 host-reported n1']);
});

test('a cell that becomes unreachable between two requests does not change the count', async () => {
	const { sandbox, findings } = await sandboxAfterNotification('finished');
	const evacuations = [{ vm: 'a', status: 'done', to: 'n2' }];
	const moved = { service: sandbox.nova.service, evacuations, vms: { n2: [vm('a', 'ERROR')] } };
	Object.assign(sandbox.nova, moved);
	sandbox.after('nova', () =>
		Object.assign(sandbox.nova, { service: null, evacuations: [], vms: {} }),
	);
	await sandbox.runCycles(1);
	Object.assign(sandbox.nova, moved);
	await sandbox.runCycles(1);
	assert.deepEqual(await findings(), [failedFinding]);
});

test('a VM is not taken for evacuated if its cell comes back between two requests', async () => {
	const { sandbox, findings } = await sandboxAfterNotification('failed');
	const nova = sandbox.open().nova ?? assert.fail();
	nova.readVms = async () => ({ ok: true, value: [] });
	await sandbox.runCycles(7);
	assert.deepEqual(await findings(), [failedFinding]);
});

for (const [where, hosts, expected] of [
	['down', { ...fourHealthyHosts, n1: 'down/down/down' }, failedFinding],
	['back', fourHealthyHosts, '2 vms-stopped n1: hostmonitor restart-vms n1'],
] as const) {
	test(`a failed recovery is critical although its stall was acknowledged, while the host is ${where}`, async () => {
		const { sandbox, masakari, findings } = await sandboxAfterNotification('new');
		sandbox.hosts = hosts;
		sandbox.advanceSeconds(300);
		await sandbox.runCycles(5);
		await runOperatorCommand(sandbox, 'acknowledge', 'n1');
		const warning = "1 host-reported n1: hostmonitor restart-vms n1 --vm '*'";
		assert.deepEqual(await findings(), where === 'down' ? [warning] : []);
		masakari.status = 'failed';
		sandbox.nova.vms = { n1: [vm('a', 'SHUTOFF')] };
		await sandbox.runCycles(1);
		assert.deepEqual(await findings(), [expected]);
	});
}

test('a record that was abandoned long ago does not keep a failed recovery running', async () => {
	const { sandbox, masakari, findings } = await sandboxAfterNotification('running');
	sandbox.nova.evacuations = [{ vm: 'old', status: 'accepted', to: null }];
	masakari.status = 'failed';
	await sandbox.runCycles(1);
	assert.deepEqual(await findings(), [failedFinding]);
});

test("VMs are counted although an earlier outage's destination is retired", async () => {
	const { sandbox } = await sandboxAfterNotification('finished');
	const nova = sandbox.open().nova ?? assert.fail();
	const { readService } = nova;
	nova.readService = async (host) =>
		host === 'retired' ? { ok: true, value: null } : readService(host);
	sandbox.nova.evacuations = [{ vm: 'a', status: 'completed', to: 'retired' }];
	sandbox.nova.vms = { n1: [vm('a', 'ERROR')] };
	await sandbox.runCycles(1);
	assert.equal(incidentIn(sandbox)?.vms?.failed, 1);
});

/** Returns what the finding says of an unfenced host whose old copies were found this long ago. */
async function stateWithOldCopies(health: string, seconds: number) {
	const { sandbox } = await sandboxAfterNotification('finished');
	const incident = incidentIn(sandbox) ?? assert.fail();
	putInKv(sandbox, 'early-return/n1/', newEarlyReturn(incident, sandbox.open().clock.now()));
	sandbox.hosts = { ...fourHealthyHosts, n1: health };
	sandbox.advanceSeconds(seconds);
	const [found] = earlyReturnFindings((await runOneCycle(sandbox)).plan);
	return found?.code === 'vms-run-twice' && found.why.returned?.state;
}

for (const [health, seconds, state] of [
	['up/up/up', 60, 'left-on'],
	['down/down/up', 60, 'left-on'],
	['down/down/down', 0, 'left-on'],
	['down/down/down', 60, 'down'],
] as const) {
	test(`without a proof, a host that is ${health} ${seconds} s after its old copies were found is ${state}`, async () => {
		assert.equal(await stateWithOldCopies(health, seconds), state);
	});
}

test('a VM that Masakari has left on the dead host is named, and one that arrived stopped is not', async () => {
	const { sandbox } = await sandboxAfterNotification('finished');
	await sandbox.runCycles(1);
	assert.deepEqual(incidentIn(sandbox)?.vms?.why, [reasons.vmSkipped('a')]);
	sandbox.nova.evacuations = [{ vm: 'a', status: 'done', to: 'n2' }];
	sandbox.nova.vms = { n2: [vm('a', 'SHUTOFF')] };
	await sandbox.runCycles(1);
	assert.deepEqual(incidentIn(sandbox)?.vms?.why, []);
});

for (const [condition, fencing, refusal, expected] of [
	['the host is fenced', powerOffFencing, null, 'host-reported'],
	['the host is not fenced', { mode: 'none' }, null, 'host-reported'],
	['Nova cannot confirm that afterwards', powerOffFencing, 'Nova: 503', 'recovery-failed'],
] as const) {
	test(`a retry that has moved all VMs and ends as failed is ${expected} if ${condition}`, async () => {
		const sandbox = createFencingSandbox('down/down/down', { fencing });
		const { masakari } = sandbox.open();
		masakari.readNotificationStatus = async () => ({ ok: true, status: 'running' });
		sandbox.nova.vms = { n1: [vm('a', 'ACTIVE')] };
		await sandbox.runCycles(12);
		sandbox.nova.evacuations = [{ vm: 'a', status: 'done', to: 'n2' }];
		sandbox.nova.vms = { n2: [vm('a', 'ACTIVE')] };
		await sandbox.runCycles(1);
		masakari.readNotificationStatus = async () => ({ ok: true, status: 'failed' });
		sandbox.nova.refusal = refusal;
		await sandbox.runCycles(1);
		const findings = decidePipelineFindings((await runOneCycle(sandbox)).plan);
		assert.equal(findings.find(({ host }) => host === 'n1')?.code, expected);
	});
}
