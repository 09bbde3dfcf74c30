/**
 * Tests `recover --is-off`, with which an operator declares a host off whose BMC does not answer.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decideFindings } from '../../../handlers/lib/report/pipeline-check.ts';
import { summarizeFinding } from '../../fixtures/findings.ts';
import {
	createFencingSandbox,
	type FencingSandbox,
	fourHealthyHosts,
} from '../../fixtures/memory/fencing.ts';
import { runOperatorCommand } from '../../fixtures/memory/operator.ts';
import { incidentIn, runOneCycle } from '../../fixtures/memory/sandbox.ts';
import { powerOffFencing } from '../../fixtures/memory/world.ts';

/** `n1` and its BMC have been unreachable for two minutes. */
async function withoutBmc(healths = 'down/down/down', mode: 'off' | 'verify' = 'off') {
	const lab = createFencingSandbox(healths, {
		fencing: { ...powerOffFencing, mode, forceDown: true },
	});
	lab.bmcs['n1'] = { power: 'off', error: 'no answer' };
	await lab.runCycles(12);
	return lab;
}
const declareOff = (lab: FencingSandbox) =>
	runOperatorCommand(lab, 'recover', 'n1', '--is-off', '--reason', 'dark');
const requests = (lab: FencingSandbox) =>
	lab.requests().filter((call) => /^(Nova|POST)/.test(call));
const findings = async (lab: FencingSandbox) =>
	decideFindings((await runOneCycle(lab)).plan).map(summarizeFinding);

for (const mode of ['off', 'verify'] as const) {
	test(`a host that failed with its BMC is critical, and the suggested command recovers it: ${mode}`, async () => {
		const lab = await withoutBmc('down/down/down', mode);
		assert.ok(
			(await findings(lab)).includes(
				'2 not-reported-yet n1: hostmonitor recover n1 --is-off --reason "TEXT"',
			),
		);
		await declareOff(lab);
		await lab.runCycles(2);
		assert.deepEqual(requests(lab), ['Nova: n1 down', 'POST n1 NORMAL']);
		assert.equal(incidentIn(lab)?.fencing?.readings, 0);
		lab.hosts = fourHealthyHosts;
		lab.advanceSeconds(900);
		await lab.runCycles(5);
		assert.equal(lab.kv.read('said-off/n1/'), null);
	});
}

test('--is-off is neither suggested nor accepted while a network has the host up', async () => {
	const lab = await withoutBmc('up/up/down');
	assert.ok((await findings(lab)).includes('2 not-reported-yet n1'));
	await assert.rejects(declareOff(lab), /n1 is not off/);
	assert.equal(lab.kv.read('said-off/n1/'), null);
});

test('--is-off is refused while the BMC reports on', async () => {
	await assert.rejects(declareOff(createFencingSandbox()), /n1 is not off/);
});

const invalidations: Readonly<Record<string, (lab: FencingSandbox) => unknown>> = {
	'a network has the host up': (lab) =>
		Object.assign(lab, { hosts: { ...fourHealthyHosts, n1: 'up/down/down' } }),
	'its BMC reports on': (lab) => Object.assign(lab.bmcs, { n1: { power: 'on', isStuck: true } }),
	'15 minutes have passed': (lab) => lab.advanceSeconds(900),
	'recover is repeated without it': (lab) =>
		runOperatorCommand(lab, 'recover', 'n1', '--reason', 'not sure'),
};
for (const [what, happen] of Object.entries(invalidations)) {
	test(`--is-off is no longer a proof once ${what} (I10)`, async () => {
		const lab = await withoutBmc();
		await declareOff(lab);
		await happen(lab);
		await lab.runCycles(3);
		lab.bmcs['n1'] = { power: 'on', error: 'no answer' };
		await lab.runCycles(6);
		assert.deepEqual(requests(lab), []);
	});
}
