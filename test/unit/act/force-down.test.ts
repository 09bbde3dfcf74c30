import assert from 'node:assert/strict';
import { test } from 'node:test';
import { holdText } from '../../../handlers/lib/messages/holds.ts';
import { reasons } from '../../../handlers/lib/messages/reasons.ts';
import { incidentIn, put, run, stopHolder, viewIn } from '../../fixtures/memory/effects.ts';
import { createLab, type FenceLab, well } from '../../fixtures/memory/fencing.ts';
import { all, fencing, wordOf } from '../../fixtures/memory/world.ts';

const forceDown = { fencing: { ...fencing, forceDown: true } } as const;
const [down, post] = ['Nova: n1 down', 'POST n1 NORMAL'];
/** What anybody was told, without the BMC's part. */
const told = (lab: FenceLab) => lab.said().filter((one) => [down, post].includes(one));

/** `n1` is dead, and proven off: the next cycle tells Nova. */
async function proven(): Promise<FenceLab> {
	const lab = createLab('down/down/down', forceDown);
	await lab.cycles(1);
	lab.pass(6);
	await lab.cycles(1);
	assert.ok(incidentIn(lab)?.fencing?.proven_at);
	assert.deepEqual(told(lab), []);
	return lab;
}

test('Nova is told between the proof of the power-off and the notification', async () => {
	const lab = await proven();
	await lab.cycles(1);
	assert.deepEqual(told(lab), [down]);
	assert.ok(incidentIn(lab)?.nova?.down_at);
	await lab.cycles(3);
	assert.deepEqual(told(lab), [down, post]);
});

test('the last look before the POST knocks again, unless Nova was told a moment ago (I1)', async () => {
	for (const [seconds, expected] of [
		[1, [down, post]],
		[3, [down]],
	] as const) {
		const lab = await proven();
		await run(lab);
		lab.pass(seconds);
		lab.after('connect', () => Object.assign(lab, { door: 'answered' }));
		await run(lab);
		assert.deepEqual(told(lab), expected);
	}
});

test('Nova is told nothing of a host that is not proven off (I10)', async () => {
	const lab = createLab('down/down/down', forceDown);
	lab.bmcs['n1'] = { power: 'on', isStuck: true };
	await lab.cycles(30);
	assert.ok(incidentIn(lab)?.fencing?.offs, 'its power-off was tried');
	assert.deepEqual(told(lab), []);
});

for (const [what, settings] of [
	['nobody fences', {}],
	['hosts are only observed', { ...forceDown, mode: 'observe' }],
	['Nova shall not be told', { fencing }],
] as const) {
	test(`Nova is told nothing where ${what}`, async () => {
		const lab = createLab('down/down/down', { fencing: { mode: 'none' }, ...settings });
		await lab.cycles(10);
		assert.ok(!told(lab).includes(down));
	});
}

for (const [what, meanwhile] of [
	['is on again, by its BMC', (lab: FenceLab) => Object.assign(lab.bmcs, { n1: { power: 'on' } })],
	['is up again', (lab: FenceLab) => Object.assign(lab, { hosts: well })],
	['is in maintenance', (lab: FenceLab) => put(lab, 'maintenance/n1', wordOf())],
] as const) {
	test(`Nova is told nothing of a host that ${what} at the last look (I10)`, async () => {
		const lab = await proven();
		lab.pass(5);
		lab.after('acquire', () => meanwhile(lab));
		await lab.cycles(1);
		assert.deepEqual(told(lab), []);
	});
}

test('whoever has lost the lock tells Nova nothing', async () => {
	const lab = await proven();
	lab.before('transact', () => stopHolder(lab));
	await lab.cycles(1);
	assert.deepEqual([told(lab), incidentIn(lab)?.nova], [[], undefined]);
});

test('a process that is stopped between the commit and the request tells Nova nothing', async () => {
	const lab = await proven();
	lab.after('transact', () => lab.pass(2.1));
	await lab.cycles(1);
	assert.deepEqual(told(lab), []);
	await lab.cycles(3);
	assert.deepEqual(told(lab), [down, post]);
});

/** Its nova-compute goes on reporting to Nova, every 10 s. */
async function reporting(lab: FenceLab, cycles: number): Promise<void> {
	for (let i = 0; i < cycles; i++) {
		lab.nova.service = lab.nova.service && {
			...lab.nova.service,
			updatedAt: lab.open().clock.now() - 3000,
		};
		await lab.cycles(1);
	}
}

test('a host that lived until its power-off is forced down once Nova has heard nothing for 20 s', async () => {
	const lab = await proven();
	await reporting(lab, 1);
	assert.deepEqual(told(lab), []);
	await lab.cycles(4);
	assert.deepEqual(told(lab), [down, post]);
});

test("a host that reports to Nova after its power-off has another host's BMC: nobody is told (I10)", async () => {
	const lab = await proven();
	await reporting(lab, 60);
	assert.deepEqual(told(lab), []);
	assert.deepEqual(viewIn(lab)?.hosts['n1']?.held, {
		power: holdText({ kind: 'stored', text: reasons.offButHeard }),
	});
});

const refusal = 'Nova: 403 Forbidden';
test('if Nova refuses, Masakari is told as soon as Nova itself has the host down', async () => {
	const lab = await proven();
	lab.nova.refusal = refusal;
	await lab.cycles(4);
	assert.ok(!told(lab).includes(post));
	assert.equal(incidentIn(lab)?.nova?.error, refusal);
	lab.nova.service = lab.nova.service && { ...lab.nova.service, isUp: false };
	await lab.cycles(3);
	assert.equal(told(lab).at(-1), post);
});
test('if Nova never has the host down, Masakari is told after 90 s', async () => {
	const lab = await proven();
	lab.nova.refusal = refusal;
	const { clock } = lab.open();
	const begun = clock.uptime();
	for (let i = 0; i < 20 && !told(lab).includes(post); i++) await lab.cycles(1);
	const waited = clock.uptime() - begun;
	assert.ok(waited > 90 && waited < 125, `${waited} s`);
	assert.equal(told(lab).at(-1), post);
});

test('hosts that fell together and are off are forced down, too', async () => {
	const lab = createLab('up/up/up', forceDown);
	lab.hosts = { ...well, ...all(['n1', 'n2'], 'down/down/down') };
	Object.assign(lab.bmcs, { n1: { power: 'off' }, n2: { power: 'off' } });
	lab.nova.service = null;
	await lab.cycles(40);
	assert.equal(incidentIn(lab)?.nova?.error, 'Nova knows no nova-compute of n1');
	assert.deepEqual(Object.keys(viewIn(lab)?.hosts['n1']?.held ?? {}), []);
	await lab.cycles(30);
	assert.deepEqual(told(lab), [post]);
	assert.deepEqual(incidentIn(lab, 'n2')?.state, 'notified');
	assert.deepEqual(incidentIn(lab, 'n2')?.fencing?.offs, 0);
});

test('whoever dies after whichever effect, Nova is told first, and Masakari once (I2, I3, I10)', async () => {
	const whole = await proven();
	const begin = whole.effects.length;
	await whole.cycles(2);
	const count = whole.effects.length - begin;
	assert.ok(count > 30, `${count} effects`);
	for (let effects = 0; effects < count; effects++) {
		const lab = await proven();
		lab.diesAfter = lab.effects.length + effects;
		await lab.cycles(2).catch(() => {});
		lab.diesAfter = Infinity;
		for (const session of lab.kv.sessions()) lab.kv.expire(session);
		for (let i = 0; i < 14 && incidentIn(lab)?.state !== 'notified'; i++) await lab.cycles(1, 'c2');
		assert.deepEqual([...told(lab)].slice(-2), [down, post], `died after ${effects} effects`);
		assert.equal(told(lab).filter((one) => one === post).length, 1);
	}
});

test("a host that is found off while it reports to Nova has another host's BMC, and nobody is told (I10)", async () => {
	const lab = createLab('down/down/down', forceDown);
	lab.bmcs['n1'] = { power: 'off' };
	for (let look = 0; look < 15; look++) {
		const service = lab.nova.service ?? assert.fail();
		lab.nova.service = { ...service, updatedAt: lab.open().clock.now() - 9000 };
		await lab.cycles(1);
	}
	assert.deepEqual(told(lab), []);
	assert.equal(incidentIn(lab)?.fencing?.doubt, reasons.offButHeard);
});
