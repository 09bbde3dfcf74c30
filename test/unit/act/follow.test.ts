/**
 * Tests following a recovery in whole cycles: Masakari's status, the count of VMs, and the
 * heartbeat after a force-down.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { reasons } from '../../../handlers/lib/messages/reasons.ts';
import type { NotificationStatus } from '../../../handlers/lib/model/incident.ts';
import { decideMetrics } from '../../../handlers/lib/report/metrics.ts';
import { decideFindings } from '../../../handlers/lib/report/pipeline-check.ts';
import { summarizeFinding } from '../../fixtures/findings.ts';
import { createFencingSandbox, fourHealthyHosts } from '../../fixtures/memory/fencing.ts';
import { runOperatorCommand } from '../../fixtures/memory/operator.ts';
import { incidentIn, runOneCycle, storedIn } from '../../fixtures/memory/sandbox.ts';
import { powerOffFencing } from '../../fixtures/memory/world.ts';

const vm = (id: string, status: string, fault: string | null = null) => {
	return { id, name: id, status, fault };
};

test('a recovery that Masakari has finished is followed until each VM runs or has failed', async () => {
	const lab = createFencingSandbox();
	lab.nova.vms = { n1: [vm('a', 'ACTIVE'), vm('b', 'ACTIVE')] };
	for (let i = 0; !incidentIn(lab)?.vms; i++) {
		assert.ok(i < 20);
		await lab.runCycles(1);
	}
	const vmCount = () => {
		const { running, total, why } = incidentIn(lab)?.vms ?? assert.fail('a count');
		return [running, total, ...why];
	};
	assert.deepEqual([incidentIn(lab)?.masakari_status, vmCount()], ['finished', [0, 2]]);
	lab.nova.evacuations = [{ vm: 'a', status: 'done', to: 'n2' }];
	lab.nova.vms = { n1: [vm('b', 'ERROR', 'No valid host was found.')], n2: [vm('a', 'ACTIVE')] };
	await lab.runCycles(1);
	const last = [1, 2, reasons.vmFailed('b', 'No valid host was found.')];
	assert.deepEqual(vmCount(), last);
	lab.nova.vms = {};
	lab.nova.service = null;
	await lab.runCycles(1);
	assert.deepEqual(vmCount(), last, 'an unreachable cell does not change the count');
});

/**
 * Forces `n1` down and notifies Masakari. Then its service is updated `times` times. Returns the
 * findings.
 */
async function findingsAfterHeartbeats(times: number) {
	const lab = createFencingSandbox('down/down/down', {
		fencing: { ...powerOffFencing, forceDown: true },
	});
	for (let i = 0; incidentIn(lab)?.state !== 'notified'; i++) {
		assert.ok(i < 20);
		await lab.runCycles(1);
	}
	for (let i = 0; i < 10; i++) {
		const updatedAt = lab.open().clock.now();
		if (i <= times) lab.nova.service = lab.nova.service && { ...lab.nova.service, updatedAt };
		await lab.runCycles(1);
	}
	const { plan: cyclePlan } = await runOneCycle(lab);
	return decideFindings(cyclePlan).map(summarizeFinding);
}
test('a host that sends two heartbeats after it was forced down is critical (I10)', async () => {
	const [findings] = await findingsAfterHeartbeats(2);
	assert.equal(findings, '2 vms-run-twice n1: hostmonitor acknowledge n1');
});
test("Masakari's own change of the service is not taken for a heartbeat", async () => {
	const [findings] = await findingsAfterHeartbeats(1);
	assert.equal(findings, '1 host-reported n1');
});

test('the status in Masakari is followed even if Nova refuses all requests', async () => {
	const lab = createFencingSandbox();
	lab.nova.refusal = 'Nova: 403';
	await lab.runCycles(12);
	const { masakari_status, vms } = incidentIn(lab) ?? assert.fail('an incident');
	assert.deepEqual([masakari_status, vms], ['finished', undefined]);
});

test('only VMs that ran before, and still exist, have to run again', async () => {
	const lab = createFencingSandbox('down/down/down', { fencing: { mode: 'none' } });
	const originalVms = [
		vm('a', 'ACTIVE'),
		vm('deleted', 'ACTIVE'),
		vm('b', 'ERROR'),
		vm('c', 'PAUSED'),
	];
	lab.nova.vms = { n1: originalVms };
	await lab.runCycles(5);
	lab.nova.evacuations = originalVms.map(({ id }) => ({ vm: id, status: 'done', to: 'n2' }));
	lab.nova.vms = { n2: [vm('a', 'ACTIVE'), vm('b', 'ERROR'), vm('c', 'SHUTOFF')] };
	await lab.runCycles(1);
	const { total, running, failed: failedFinding } = incidentIn(lab)?.vms ?? assert.fail('a count');
	assert.deepEqual([total, running, failedFinding], [1, 1, 0]);
});

test('a recovery that fails after its host is back is critical until it is acknowledged', async () => {
	const lab = createFencingSandbox();
	const { masakari } = lab.open();
	masakari.readStatus = async () => ({ ok: true, status: 'running' });
	await lab.runCycles(6);
	lab.hosts = fourHealthyHosts;
	await lab.runCycles(5);
	assert.equal(incidentIn(lab), undefined);
	masakari.readStatus = async () => ({ ok: true, status: 'failed' });
	await lab.runCycles(1);
	const critical = async () =>
		decideFindings((await runOneCycle(lab)).plan)
			.filter(({ level }) => level === 2)
			.map(summarizeFinding);
	assert.deepEqual(await critical(), ['2 recovery-failed n1: hostmonitor acknowledge n1']);
	const samples = decideMetrics((await runOneCycle(lab)).plan, '').flatMap(
		(metric) => metric.samples,
	);
	assert.ok(samples.some(({ labels }) => labels?.['state'] === 'failed'));
	await runOperatorCommand(lab, 'acknowledge', 'n1');
	assert.deepEqual(await critical(), []);
});

test('the baseline of a host without power is read before anything is sent to Masakari', async () => {
	const lab = createFencingSandbox(undefined, { fencing: { ...powerOffFencing, forceDown: true } });
	lab.bmcs['n1'] = { power: 'off' };
	lab.nova.vms = { n1: [vm('a', 'ACTIVE')] };
	await lab.runCycles(2);
	assert.deepEqual([lab.requests().at(-1), lab.posts], ['Nova: n1 down', []]);
	assert.deepEqual(storedIn(lab).annotations.before['n1']?.value.running, ['a']);
});

test('a host that an operator had disabled is not returned, even if Masakari overwrote the reason', async () => {
	const lab = createFencingSandbox();
	const service = { ...(lab.nova.service ?? assert.fail()), isEnabled: false };
	lab.nova.service = { ...service, disabledReason: 'bad DIMM' };
	await lab.runCycles(6);
	lab.nova.service = { ...service, disabledReason: 'Masakari detected host failed.' };
	lab.hosts = fourHealthyHosts;
	lab.advanceSeconds(2 * 86_400);
	await lab.runCycles(5);
	await assert.rejects(runOperatorCommand(lab, 'return', 'n1'), /bad DIMM/);
	lab.nova.service = { ...service, isEnabled: true };
	await runOperatorCommand(lab, 'return', 'n1');
	await lab.runCycles(1);
	assert.equal(lab.kv.read('before/n1/'), null);
});

/**
 * n1 has failed with one running VM, and Masakari is notified. `masakari.status` sets the status
 * that it returns.
 */
async function reported(status: NotificationStatus, refusal: string | null = null) {
	const lab = createFencingSandbox('down/down/down', { fencing: { mode: 'none' } });
	const masakari = { status };
	lab.open().masakari.readStatus = async () => ({ ok: true, ...masakari });
	lab.nova.vms = { n1: [vm('a', 'ACTIVE')] };
	lab.nova.refusal = refusal;
	await lab.runCycles(5);
	const findings = async () =>
		decideFindings((await runOneCycle(lab)).plan)
			.filter(({ host }) => host === 'n1')
			.map(summarizeFinding);
	return { lab, masakari, found: findings };
}
const failedFinding = '2 recovery-failed n1: hostmonitor acknowledge n1';

test('VMs are counted later if Nova was unavailable until Masakari had finished', async () => {
	const { lab, found: findings } = await reported('finished', 'Nova: 503');
	lab.nova.refusal = null;
	await lab.runCycles(7);
	assert.deepEqual(await findings(), [failedFinding]);
});

test('VMs are still counted after a recovery that has taken hours', async () => {
	const { lab, masakari, found: findings } = await reported('new');
	lab.advanceSeconds(3 * 3600);
	masakari.status = 'finished';
	await lab.runCycles(1);
	lab.nova.evacuations = [{ vm: 'a', status: 'done', to: 'n2' }];
	lab.nova.vms = { n2: [vm('a', 'ACTIVE')] };
	await lab.runCycles(7);
	assert.deepEqual(await findings(), ['1 host-reported n1']);
});

test('a cell that becomes unreachable between two requests does not change the count', async () => {
	const { lab, found: findings } = await reported('finished');
	const evacuations = [{ vm: 'a', status: 'done', to: 'n2' }];
	const moved = { service: lab.nova.service, evacuations, vms: { n2: [vm('a', 'ERROR')] } };
	Object.assign(lab.nova, moved);
	lab.after('nova', () => Object.assign(lab.nova, { service: null, evacuations: [], vms: {} }));
	await lab.runCycles(1);
	Object.assign(lab.nova, moved);
	await lab.runCycles(1);
	assert.deepEqual(await findings(), [failedFinding]);
});

for (const [where, hosts] of [
	['down', { ...fourHealthyHosts, n1: 'down/down/down' }],
	['back', fourHealthyHosts],
] as const) {
	test(`a failed recovery is critical although its stall was acknowledged, while the host is ${where}`, async () => {
		const { lab, masakari, found: findings } = await reported('new');
		lab.hosts = hosts;
		lab.advanceSeconds(300);
		await lab.runCycles(5);
		await runOperatorCommand(lab, 'acknowledge', 'n1');
		assert.deepEqual(await findings(), where === 'down' ? ['1 host-reported n1'] : []);
		masakari.status = 'failed';
		await lab.runCycles(1);
		assert.deepEqual(await findings(), [failedFinding]);
	});
}
