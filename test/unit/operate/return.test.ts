import assert from 'node:assert/strict';
import { test } from 'node:test';
import { returnQuietHosts, returnToService } from '../../../handlers/lib/act/return-host.ts';
import { reasons } from '../../../handlers/lib/messages/reasons.ts';
import { finding } from '../../../handlers/lib/report/findings.ts';
import { literally } from '../../fixtures/findings.ts';
import { incidentIn, put, storedIn } from '../../fixtures/memory/effects.ts';
import { createLab, type FenceLab, well } from '../../fixtures/memory/fencing.ts';
import { operate } from '../../fixtures/memory/operator.ts';
import { fencing, now } from '../../fixtures/memory/world.ts';

/** `n1` died, was powered off and recovered, and is back: Masakari has it out of service. */
async function back(): Promise<FenceLab> {
	const lab = createLab('down/down/down', { fencing: { ...fencing, forceDown: true } });
	for (let i = 0; incidentIn(lab)?.state !== 'notified'; i++) {
		assert.ok(i < 20);
		await lab.cycles(1);
	}
	const disabledReason = 'Masakari detected host failed.';
	lab.nova.service = lab.nova.service && { ...lab.nova.service, isEnabled: false, disabledReason };
	lab.maintained.add('n1');
	lab.hosts = well;
	for (let i = 0; incidentIn(lab); i++) {
		assert.ok(i < 20);
		await lab.cycles(1);
	}
	return lab;
}

/** Its nova-compute reports to Nova. */
function report({ nova, open }: FenceLab): void {
	nova.service = nova.service && { ...nova.service, updatedAt: open().clock.now() };
}

test('a host that is back is returned to service: Nova first, once its old copies are gone', async () => {
	const lab = await back();
	lab.nova.evacuations = [{ vm: 'vm-1', status: 'done', to: 'n2' }];
	lab.after('readFacts', () => {
		report(lab);
		lab.after('readFacts', () => {
			assert.ok(!lab.said().includes('Nova: n1 back'), 'not before its old copies are gone');
			lab.nova.evacuations = [{ vm: 'vm-1', status: 'completed', to: 'n2' }];
		});
	});
	const said = await operate(lab, 'return', 'N1');
	assert.equal(said, 'n1 is in service: it gets VMs, and is recovered.');
	assert.deepEqual([lab.said().at(-1), lab.maintained.size], ['Nova: n1 back', 0]);
	const { isEnabled, isForcedDown } = lab.nova.service ?? assert.fail();
	assert.deepEqual([isEnabled, isForcedDown], [true, false]);
	const [closed] = Object.values(storedIn(lab).history);
	assert.ok(closed?.value.served_at);
	const before = lab.said().length;
	assert.equal(await operate(lab, 'return', 'n1'), said, 'and again, without harm');
	assert.equal(lab.said().length, before);
});

test('a host that is down is not returned, nor one that an operator has disabled', async () => {
	const lab = await back();
	lab.nova.service = lab.nova.service && { ...lab.nova.service, disabledReason: 'bad memory' };
	await assert.rejects(operate(lab, 'return', 'n1'), /n1 is not returned .* \(bad memory\)/);
	lab.hosts = { ...well, n1: 'up/up/down' };
	await assert.rejects(operate(lab, 'return', 'n1'), /n1 is not back: .* Start it first/);
	assert.deepEqual([lab.maintained.size, lab.said().includes('Nova: n1 back')], [1, false]);
});

test('nobody waits for a Nova that no catalog names', async () => {
	const lab = await back();
	const context = lab.open();
	const error = 'the catalog does not say where Nova is';
	const readService = async () => ({ ok: false, error, status: 0 }) as const;
	const nova = context.nova && { ...context.nova, readService };
	Object.assign(lab, { open: () => ({ ...context, nova }) });
	await assert.rejects(operate(lab, 'return', 'n1'), /n1 is not returned .*does not say where/);
});

test('a host whose nova-compute stays away is not returned, and the command says so in the end', async () => {
	const lab = await back();
	lab.pass(120);
	await assert.rejects(
		operate(lab, 'return', 'n1'),
		literally(`not in service yet: ${reasons.computeSilent}`),
	);
	assert.equal(lab.maintained.size, 1);
});

test('with return_to_service: auto it returns by itself after ten quiet minutes, or the check says why not', async () => {
	const lab = await back();
	const hosts = async () => {
		const facts = await lab.open().masakari.readFacts(lab.open().clock.now);
		return facts.ok ? [...facts.hosts.values()] : assert.fail();
	};
	const check = async () => {
		report(lab);
		return await returnQuietHosts(await hosts(), storedIn(lab), lab.open());
	};
	await lab.cycles(30);
	assert.deepEqual([await check(), lab.maintained.size], [[], 1]);
	await lab.cycles(35);
	lab.nova.evacuations = [{ vm: 'vm-1', status: 'done', to: 'n2' }];
	const [found] = await check();
	assert.deepEqual(found, finding('return-waits', 1, { name: 'n1', error: reasons.oldCopies(1) }));
	lab.nova.evacuations = [];
	assert.deepEqual([await check(), lab.maintained.size], [[], 0]);
	lab.maintained.add('n1');
	assert.deepEqual([await check(), lab.maintained.size], [[], 1], 'an operator did that');
});

for (const note of ['missing', 'of an earlier outage']) {
	test(`only a person returns a host whose note of Nova's word is ${note}, and is told so`, async () => {
		const lab = await back();
		await lab.cycles(65);
		report(lab);
		put(lab, 'before/n1/', { version: 1, at: now - 3_600_000 });
		const kept = storedIn(lab);
		const stored =
			note === 'missing' ? { ...kept, annotations: { ...kept.annotations, before: {} } } : kept;
		const host = {
			uuid: 'u',
			name: 'n1',
			on_maintenance: true,
			segment: 's',
			segment_enabled: true,
		};
		assert.deepEqual(await returnQuietHosts([host], stored, lab.open()), [
			finding('return-waits', 1, { name: 'n1', error: reasons.beforeUnknown('n1') }),
		]);
		assert.equal(lab.nova.service?.isEnabled, false);
		const told: string[] = [];
		await returnToService(host, stored, lab.open(), (text) => told.push(text), 'person');
		assert.equal(lab.nova.service?.isEnabled, true);
		assert.ok(told.includes(reasons.enabledBlindly('n1')), told.join());
	});
}

test('with an own service_disable_reason, the refusal names it, and all that returns the host', async () => {
	const lab = await back();
	lab.nova.service = lab.nova.service && { ...lab.nova.service, disabledReason: 'HA: host failed' };
	const advice = /service_disable_reason.* --enable n1 nova-compute, and hostmonitor return n1$/;
	await assert.rejects(operate(lab, 'return', 'n1'), advice);
	lab.nova.service = lab.nova.service && { ...lab.nova.service, isEnabled: true };
	report(lab);
	await operate(lab, 'return', 'n1');
	assert.deepEqual([lab.nova.service?.isForcedDown, lab.maintained.size], [false, 0]);
});
