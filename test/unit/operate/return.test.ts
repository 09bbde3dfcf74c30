/**
 * Tests the return of a recovered host to service, by `hostmonitor return` and by
 * `return_to_service: auto`.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { autoReturnHosts, returnToService } from '../../../handlers/lib/act/return-host.ts';
import { reasons } from '../../../handlers/lib/messages/reasons.ts';
import { finding } from '../../../handlers/lib/report/findings.ts';
import { literalPattern } from '../../fixtures/findings.ts';
import {
	createFencingSandbox,
	type FencingSandbox,
	fourHealthyHosts,
} from '../../fixtures/memory/fencing.ts';
import { runOperatorCommand } from '../../fixtures/memory/operator.ts';
import { incidentIn, putInKv, storedIn } from '../../fixtures/memory/sandbox.ts';
import { now, powerOffFencing } from '../../fixtures/memory/world.ts';

/**
 * Returns a lab in which n1 failed, was powered off and recovered, and is up again. Masakari still
 * has it out of service.
 */
async function createRecoveredHost(): Promise<FencingSandbox> {
	const lab = createFencingSandbox('down/down/down', {
		fencing: { ...powerOffFencing, forceDown: true },
	});
	for (let i = 0; incidentIn(lab)?.state !== 'notified'; i++) {
		assert.ok(i < 20);
		await lab.runCycles(1);
	}
	const disabledReason = 'Masakari detected host failed.';
	lab.nova.service = lab.nova.service && { ...lab.nova.service, isEnabled: false, disabledReason };
	lab.onMaintenance.add('n1');
	lab.hosts = fourHealthyHosts;
	for (let i = 0; incidentIn(lab); i++) {
		assert.ok(i < 20);
		await lab.runCycles(1);
	}
	return lab;
}

/** Simulates a heartbeat from the host's nova-compute. */
function sendHeartbeat({ nova, open }: FencingSandbox): void {
	nova.service = nova.service && { ...nova.service, updatedAt: open().clock.now() };
}

test('a host that is back is returned to service, in Nova first, once the old copies of its VMs are gone', async () => {
	const lab = await createRecoveredHost();
	lab.nova.evacuations = [{ vm: 'vm-1', status: 'done', to: 'n2' }];
	lab.after('readFacts', () => {
		sendHeartbeat(lab);
		lab.after('readFacts', () => {
			assert.ok(
				!lab.requests().includes('Nova: n1 back'),
				'the host is not enabled before its old copies are gone',
			);
			lab.nova.evacuations = [{ vm: 'vm-1', status: 'completed', to: 'n2' }];
		});
	});
	const output = await runOperatorCommand(lab, 'return', 'N1');
	assert.equal(output, 'n1 is in service: it gets VMs, and is recovered.');
	assert.deepEqual([lab.requests().at(-1), lab.onMaintenance.size], ['Nova: n1 back', 0]);
	const { isEnabled, isForcedDown } = lab.nova.service ?? assert.fail();
	assert.deepEqual([isEnabled, isForcedDown], [true, false]);
	const [closed] = Object.values(storedIn(lab).history);
	assert.ok(closed?.value.served_at);
	const before = lab.requests().length;
	assert.equal(await runOperatorCommand(lab, 'return', 'n1'), output, 'and again, without harm');
	assert.equal(lab.requests().length, before);
});

test('a host that is down is not returned, nor one that an operator has disabled', async () => {
	const lab = await createRecoveredHost();
	lab.nova.service = lab.nova.service && { ...lab.nova.service, disabledReason: 'bad memory' };
	await assert.rejects(
		runOperatorCommand(lab, 'return', 'n1'),
		/n1 is not returned .* \(bad memory\)/,
	);
	lab.hosts = { ...fourHealthyHosts, n1: 'up/up/down' };
	await assert.rejects(
		runOperatorCommand(lab, 'return', 'n1'),
		/n1 is not back: .* Start it first/,
	);
	assert.deepEqual([lab.onMaintenance.size, lab.requests().includes('Nova: n1 back')], [1, false]);
});

test('return fails at once if Nova is not in the catalog', async () => {
	const lab = await createRecoveredHost();
	const context = lab.open();
	const error = 'the catalog does not say where Nova is';
	const readService = async () => ({ ok: false, error, status: 0 }) as const;
	const nova = context.nova && { ...context.nova, readService };
	Object.assign(lab, { open: () => ({ ...context, nova }) });
	await assert.rejects(
		runOperatorCommand(lab, 'return', 'n1'),
		/n1 is not returned .*does not say where/,
	);
});

test('a host whose nova-compute sends no heartbeat is not returned, and the command finally reports why', async () => {
	const lab = await createRecoveredHost();
	lab.advanceSeconds(120);
	await assert.rejects(
		runOperatorCommand(lab, 'return', 'n1'),
		literalPattern(`not in service yet: ${reasons.noComputeHeartbeat}`),
	);
	assert.equal(lab.onMaintenance.size, 1);
});

test('with return_to_service: auto a host is returned after ten healthy minutes, or the check reports why not', async () => {
	const lab = await createRecoveredHost();
	const hosts = async () => {
		const facts = await lab.open().masakari.readFacts(lab.open().clock.now);
		return facts.ok ? [...facts.hosts.values()] : assert.fail();
	};
	const check = async () => {
		sendHeartbeat(lab);
		return await autoReturnHosts(await hosts(), storedIn(lab), lab.open());
	};
	await lab.runCycles(30);
	assert.deepEqual([await check(), lab.onMaintenance.size], [[], 1]);
	await lab.runCycles(35);
	lab.nova.evacuations = [{ vm: 'vm-1', status: 'done', to: 'n2' }];
	const [found] = await check();
	assert.deepEqual(found, finding('return-waits', 1, { name: 'n1', error: reasons.oldCopies(1) }));
	lab.nova.evacuations = [];
	assert.deepEqual([await check(), lab.onMaintenance.size], [[], 0]);
	lab.onMaintenance.add('n1');
	assert.deepEqual(
		[await check(), lab.onMaintenance.size],
		[[], 1],
		'a maintenance set by an operator is kept',
	);
});

for (const baseline of ['missing', 'from an earlier outage']) {
	test(`only an operator can return a host whose baseline is ${baseline}, and gets a warning`, async () => {
		const lab = await createRecoveredHost();
		await lab.runCycles(65);
		sendHeartbeat(lab);
		putInKv(lab, 'before/n1/', { version: 1, at: now - 3_600_000 });
		const current = storedIn(lab);
		const stored =
			baseline === 'missing'
				? { ...current, annotations: { ...current.annotations, before: {} } }
				: current;
		const host = {
			uuid: 'u',
			name: 'n1',
			on_maintenance: true,
			segment: 's',
			segment_enabled: true,
		};
		assert.deepEqual(await autoReturnHosts([host], stored, lab.open()), [
			finding('return-waits', 1, { name: 'n1', error: reasons.baselineUnknown('n1') }),
		]);
		assert.equal(lab.nova.service?.isEnabled, false);
		const messages: string[] = [];
		await returnToService(host, stored, lab.open(), (text) => messages.push(text), 'person');
		assert.equal(lab.nova.service?.isEnabled, true);
		assert.ok(messages.includes(reasons.enabledWithoutBaseline('n1')), messages.join());
	});
}

test('with a custom service_disable_reason, the refusal names that setting and the commands that return the host', async () => {
	const lab = await createRecoveredHost();
	lab.nova.service = lab.nova.service && { ...lab.nova.service, disabledReason: 'HA: host failed' };
	const advice = /service_disable_reason.* --enable n1 nova-compute, and hostmonitor return n1$/;
	await assert.rejects(runOperatorCommand(lab, 'return', 'n1'), advice);
	lab.nova.service = lab.nova.service && { ...lab.nova.service, isEnabled: true };
	sendHeartbeat(lab);
	await runOperatorCommand(lab, 'return', 'n1');
	assert.deepEqual([lab.nova.service?.isForcedDown, lab.onMaintenance.size], [false, 0]);
});
