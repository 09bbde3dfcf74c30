/**
 * Tests `recover --is-off`, with which an operator declares a host off whose BMC does not answer.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decidePipelineFindings } from '#checks/report/findings/pipeline/pipeline-findings.ts';
import type { FencingMode } from '#core/model/settings.ts';
import { summarizeFinding } from '#test/support/findings.ts';
import {
	createFencingSandbox,
	type FencingSandbox,
	fourHealthyHosts,
} from '#test/support/memory/fencing.ts';
import { runOperatorCommand } from '#test/support/memory/operator.ts';
import { incidentIn, runOneCycle } from '#test/support/memory/sandbox.ts';
import { powerOffFencing } from '#test/support/memory/world.ts';

/** `n1` and its BMC have been unreachable for two minutes. */
async function sandboxWithDeadBmc(healths = 'down/down/down', mode: FencingMode = 'power-off') {
	const sandbox = createFencingSandbox(healths, {
		fencing: { ...powerOffFencing, mode, forceDown: true },
	});
	sandbox.nova.vms = { n1: [{ id: 'a', name: 'a', status: 'ACTIVE', fault: null }] };
	sandbox.bmcs['n1'] = { power: 'off', error: 'no answer' };
	await sandbox.runCycles(12);
	return sandbox;
}
const declareOff = (sandbox: FencingSandbox) =>
	runOperatorCommand(sandbox, 'recover', 'n1', '--is-off', '--reason', 'dark');
const requests = (sandbox: FencingSandbox) =>
	sandbox.requests().filter((call) => /^(Nova|POST)/.test(call));
const findings = async (sandbox: FencingSandbox) =>
	decidePipelineFindings((await runOneCycle(sandbox)).plan).map(summarizeFinding);

for (const mode of ['power-off', 'verify'] as const) {
	test(`a host that failed with its BMC is critical, and the suggested command recovers it: ${mode}`, async () => {
		const sandbox = await sandboxWithDeadBmc('down/down/down', mode);
		assert.ok(
			(await findings(sandbox)).includes(
				'2 not-reported-yet n1: hostmonitor recover n1 --is-off --reason "TEXT"',
			),
		);
		await declareOff(sandbox);
		await sandbox.runCycles(2);
		assert.deepEqual(requests(sandbox), ['Nova: n1 down', 'POST n1 NORMAL']);
		assert.equal(incidentIn(sandbox)?.fencing?.readings, 0);
		sandbox.hosts = fourHealthyHosts;
		sandbox.advanceSeconds(900);
		await sandbox.runCycles(5);
		assert.equal(sandbox.kv.read('said-off/n1/'), null);
	});
}

test('--is-off is refused while a network has the host up', async () => {
	const sandbox = await sandboxWithDeadBmc('up/up/down');
	await assert.rejects(declareOff(sandbox), /n1 is not off/);
	assert.equal(sandbox.kv.read('said-off/n1/'), null);
});

test('--is-off is refused while the BMC reports on', async () => {
	await assert.rejects(declareOff(createFencingSandbox()), /n1 is not off/);
});

const invalidations: Readonly<Record<string, (sandbox: FencingSandbox) => unknown>> = {
	'a network has the host up': (sandbox) =>
		Object.assign(sandbox, { hosts: { ...fourHealthyHosts, n1: 'up/down/down' } }),
	'its BMC reports on': (sandbox) =>
		Object.assign(sandbox.bmcs, { n1: { power: 'on', isStuck: true } }),
	'15 minutes have passed': (sandbox) => sandbox.advanceSeconds(900),
	'recover is repeated without it': (sandbox) =>
		runOperatorCommand(sandbox, 'recover', 'n1', '--reason', 'not sure'),
};
for (const [what, happen] of Object.entries(invalidations)) {
	test(`--is-off is no longer a proof once ${what} (I10)`, async () => {
		const sandbox = await sandboxWithDeadBmc();
		await declareOff(sandbox);
		await happen(sandbox);
		await sandbox.runCycles(3);
		sandbox.bmcs['n1'] = { power: 'on', error: 'no answer' };
		await sandbox.runCycles(6);
		assert.deepEqual(requests(sandbox), []);
	});
}
