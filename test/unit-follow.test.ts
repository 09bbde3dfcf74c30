import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decideFindings } from '../handlers/lib/decide/pipeline-check.ts';
import { reasons } from '../handlers/lib/words/reasons.ts';
import { incidentIn, run } from './fixtures/effects.ts';
import { createLab } from './fixtures/fencing.ts';
import { brief } from './fixtures/findings.ts';
import { fencing } from './fixtures/world.ts';

const vm = (id: string, status: string, fault: string | null = null) => {
	return { id, name: id, status, fault };
};

test('a recovery that Masakari calls finished is followed until each VM runs, or has failed', async () => {
	const lab = createLab();
	lab.nova.vms = { n1: [vm('a', 'ACTIVE'), vm('b', 'ACTIVE')] };
	for (let i = 0; !incidentIn(lab)?.vms; i++) {
		assert.ok(i < 20);
		await lab.cycles(1);
	}
	const counted = () => {
		const { running, total, why } = incidentIn(lab)?.vms ?? assert.fail('a count');
		return [running, total, ...why];
	};
	assert.deepEqual([incidentIn(lab)?.masakari_status, counted()], ['finished', [0, 2]]);
	lab.nova.evacuations = [{ vm: 'a', status: 'done', to: 'n2' }];
	lab.nova.vms = { n1: [vm('b', 'ERROR', 'No valid host was found.')], n2: [vm('a', 'ACTIVE')] };
	await lab.cycles(1);
	const last = [1, 2, reasons.vmFailed('b', 'No valid host was found.')];
	assert.deepEqual(counted(), last);
	lab.nova.vms = {};
	await lab.cycles(1);
	assert.deepEqual(counted(), last, 'nobody asks any more');
});

/** The host is forced down, and Masakari knows; then its nova-compute is heard so often. */
async function heard(times: number) {
	const lab = createLab('down/down/down', { fencing: { ...fencing, forceDown: true } });
	for (let i = 0; incidentIn(lab)?.state !== 'notified'; i++) {
		assert.ok(i < 20);
		await lab.cycles(1);
	}
	for (let i = 0; i < 10; i++) {
		const updatedAt = lab.open().clock.now();
		if (i <= times) lab.nova.service = lab.nova.service && { ...lab.nova.service, updatedAt };
		await lab.cycles(1);
	}
	const { planned } = await run(lab);
	return decideFindings(planned).map(brief);
}
test('a host that reports to Nova twice after it was forced down is critical (I10)', async () => {
	const [found] = await heard(2);
	assert.equal(found, '2 vms-run-twice n1: hostmonitor acknowledge n1');
});
test("Masakari's own change of the service is no report", async () => {
	const [found] = await heard(1);
	assert.equal(found, '1 host-reported n1');
});

test('a Nova that says nothing keeps nobody from following Masakari', async () => {
	const lab = createLab();
	lab.nova.refusal = 'Nova: 403';
	await lab.cycles(12);
	const { masakari_status, vms } = incidentIn(lab) ?? assert.fail('an incident');
	assert.deepEqual([masakari_status, vms], ['finished', undefined]);
});
