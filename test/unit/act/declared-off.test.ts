import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decideFindings } from '../../../handlers/lib/report/pipeline-check.ts';
import { brief } from '../../fixtures/findings.ts';
import { incidentIn, run } from '../../fixtures/memory/effects.ts';
import { createLab, type FenceLab, well } from '../../fixtures/memory/fencing.ts';
import { operate } from '../../fixtures/memory/operator.ts';
import { fencing } from '../../fixtures/memory/world.ts';

/** `n1` and its BMC have been silent for two minutes. */
async function withoutBmc(healths = 'down/down/down', mode: 'off' | 'verify' = 'off') {
	const lab = createLab(healths, { fencing: { ...fencing, mode, forceDown: true } });
	lab.bmcs['n1'] = { power: 'off', error: 'no answer' };
	await lab.cycles(12);
	return lab;
}
const sayOff = (lab: FenceLab) => operate(lab, 'recover', 'n1', '--is-off', '--reason', 'dark');
const told = (lab: FenceLab) => lab.said().filter((one) => /^(Nova|POST)/.test(one));
const found = async (lab: FenceLab) => decideFindings((await run(lab)).planned).map(brief);

for (const mode of ['off', 'verify'] as const) {
	test(`a host that died with its BMC is critical, and the command in its line recovers it: ${mode}`, async () => {
		const lab = await withoutBmc('down/down/down', mode);
		assert.ok(
			(await found(lab)).includes(
				'2 not-reported-yet n1: hostmonitor recover n1 --is-off --reason "TEXT"',
			),
		);
		await sayOff(lab);
		await lab.cycles(2);
		assert.deepEqual(told(lab), ['Nova: n1 down', 'POST n1 NORMAL']);
		assert.equal(incidentIn(lab)?.fencing?.readings, 0);
		lab.hosts = well;
		lab.pass(900);
		await lab.cycles(5);
		assert.equal(lab.kv.read('said-off/n1/'), null);
	});
}

test('--is-off is neither offered nor taken while a network has the host up', async () => {
	const lab = await withoutBmc('up/up/down');
	assert.ok((await found(lab)).includes('2 not-reported-yet n1'));
	await assert.rejects(sayOff(lab), /n1 is not off/);
	assert.equal(lab.kv.read('said-off/n1/'), null);
});

test('--is-off is refused while the BMC says on', async () => {
	await assert.rejects(sayOff(createLab()), /n1 is not off/);
});

const ends: Readonly<Record<string, (lab: FenceLab) => unknown>> = {
	'a network has the host up': (lab) =>
		Object.assign(lab, { hosts: { ...well, n1: 'up/down/down' } }),
	'its BMC says on': (lab) => Object.assign(lab.bmcs, { n1: { power: 'on', isStuck: true } }),
	'15 minutes are over': (lab) => lab.pass(900),
	'recover is said without it': (lab) => operate(lab, 'recover', 'n1', '--reason', 'not sure'),
};
for (const [what, happen] of Object.entries(ends)) {
	test(`--is-off proves nothing once ${what} (I10)`, async () => {
		const lab = await withoutBmc();
		await sayOff(lab);
		await happen(lab);
		await lab.cycles(3);
		lab.bmcs['n1'] = { power: 'on', error: 'no answer' };
		await lab.cycles(6);
		assert.deepEqual(told(lab), []);
	});
}
