import assert from 'node:assert/strict';
import { test } from 'node:test';
import { holdText } from '../../../handlers/lib/messages/holds.ts';
import { reasons } from '../../../handlers/lib/messages/reasons.ts';
import { incidentIn, put, run, viewIn } from '../../fixtures/memory/effects.ts';
import { createLab, type FenceLab, well } from '../../fixtures/memory/fencing.ts';
import { all, fencing, wordOf } from '../../fixtures/memory/world.ts';

const posts = (lab: FenceLab) => lab.said().filter((one) => one.startsWith('POST'));
const offs = (lab: FenceLab) => lab.said().filter((one) => one.startsWith('off'));

/** A lab in which `c1` has seen `n1` dead for long enough: the next cycle fences it. */
async function dying(...given: Parameters<typeof createLab>): Promise<FenceLab> {
	const lab = createLab(...given);
	await lab.cycles(1);
	assert.deepEqual(offs(lab), [], 'not confirmed yet');
	lab.pass(given[0]?.includes('up') ? 51 : 6);
	// What it said so far is the early reading.
	const [{ said }, early] = [lab, lab.said().length];
	return Object.assign(lab, { said: () => said().slice(early) });
}

/** The host is on again, and up if so said. */
function switchOn(lab: FenceLab, healths = 'down/down/down'): void {
	lab.bmcs['n1'] = { power: 'on' };
	lab.hosts = { ...well, n1: healths };
}

test('a dead host is powered off, read three times, and reported once (I2)', async () => {
	const lab = await dying();
	await lab.cycles(5);
	const status = 'status n1';
	assert.deepEqual(lab.said(), ['off n1', status, status, status, status, 'POST n1 NORMAL']);
	const { state, fencing: stored, attempt } = incidentIn(lab) ?? assert.fail('an incident');
	assert.deepEqual([state, stored?.offs, attempt.number], ['notified', 1, 1]);
});

test('a host that gossip still sees up is read once it is down everywhere', async () => {
	const lab = await dying('up/up/down');
	lab.after('fence', () => {
		lab.hosts = { ...well, n1: 'up/up/down' };
	});
	await lab.cycles(2);
	assert.deepEqual(lab.said(), ['off n1']);
	lab.hosts = { ...well, n1: 'down/down/down' };
	await lab.cycles(2);
	assert.deepEqual(posts(lab), ['POST n1 NORMAL']);
});

test('a host whose agent answers keeps its power, whatever gossip says (I1)', async () => {
	const lab = await dying();
	lab.door = 'answered';
	await lab.cycles(5);
	assert.deepEqual(lab.said(), []);
	lab.door = 'silent';
	await lab.cycles(5);
	assert.deepEqual(posts(lab), ['POST n1 NORMAL'], 'until it answers no more');
});

for (const [what, meanwhile] of [
	['is up again', (lab: FenceLab) => switchOn(lab, 'up/up/up')],
	['answers a knock', (lab: FenceLab) => Object.assign(lab, { door: 'answered' })],
	['is in maintenance', (lab: FenceLab) => put(lab, 'maintenance/n1', wordOf())],
] as const) {
	test(`a host that ${what} at the last look keeps its power (I1)`, async () => {
		const lab = await dying();
		lab.after('acquire', () => meanwhile(lab));
		await lab.cycles(1);
		assert.deepEqual([lab.said(), incidentIn(lab)], [[], undefined]);
	});
}

test('an operator who speaks between the last look and the commit is heard', async () => {
	const lab = await dying();
	lab.before('transact', () => put(lab, 'maintenance/n1', wordOf()));
	await lab.cycles(1);
	assert.deepEqual([lab.said(), incidentIn(lab)], [[], undefined]);
});

test('a process that is stopped between the commit and the power-off powers nobody off', async () => {
	const lab = await dying();
	lab.after('transact', () => lab.pass(2.1));
	await lab.cycles(1);
	assert.deepEqual(lab.said(), []);
	await lab.cycles(12);
	assert.deepEqual([offs(lab), posts(lab)], [['off n1'], ['POST n1 NORMAL']]);
});

for (const healths of ['down/down/down', 'up/up/down']) {
	test(`a host that is ${healths}, whose BMC is away, is reported when that is back`, async () => {
		const lab = await dying(healths);
		lab.bmcs['n1'] = { power: 'on', error: 'fence_x exited with 1' };
		await lab.cycles(60);
		assert.deepEqual(posts(lab), []);
		assert.match(incidentIn(lab)?.fencing?.error ?? '', /fence_x exited with 1/);
		assert.ok(lab.said().length < 12, `backs off: ${lab.said().length} agents in 10 min`);
		lab.bmcs['n1'] = { power: 'on' };
		await lab.cycles(60);
		assert.deepEqual(posts(lab), ['POST n1 NORMAL']);
	});
}

test('a host whose power-off does not work is powered off again, and not reported', async () => {
	const lab = await dying();
	lab.bmcs['n1'] = { power: 'on', isStuck: true };
	await lab.cycles(60);
	assert.deepEqual(posts(lab), []);
	assert.ok(offs(lab).length > 1);
});

test('a host that must be off already is reported once it is, and never powered off', async () => {
	const lab = await dying('down/down/down', { fencing: { ...fencing, mode: 'verify' } });
	await lab.cycles(10);
	assert.deepEqual([offs(lab), posts(lab)], [[], []]);
	assert.equal(incidentIn(lab)?.fencing?.error, reasons.bmcOn);
	lab.bmcs['n1'] = { power: 'off' };
	await lab.cycles(60);
	assert.deepEqual([offs(lab), posts(lab)], [[], ['POST n1 NORMAL']]);
});

/** A host that is proven off while Masakari cannot be told. */
async function proven(): Promise<FenceLab> {
	const lab = await dying();
	await lab.cycles(1);
	assert.ok(incidentIn(lab)?.fencing?.proven_at);
	return lab;
}

test('a host that is switched on right before the POST is not reported, and keeps its power (I1)', async () => {
	const lab = await proven();
	switchOn(lab);
	await lab.cycles(20);
	assert.deepEqual([offs(lab), posts(lab)], [['off n1'], []]);
	assert.deepEqual(viewIn(lab)?.hosts['n1']?.held, {
		power: holdText({ kind: 'stored', text: reasons.bmcOnAgain }),
	});
	lab.hosts = { ...well, n1: 'up/up/up' };
	await lab.cycles(10);
	assert.equal(incidentIn(lab), undefined, 'it is back, and its incident is closed');
	assert.deepEqual([offs(lab), posts(lab)], [['off n1'], []]);
});

test('a host that was switched on and stays dead is powered off again if an operator says so', async () => {
	const lab = await proven();
	switchOn(lab);
	await lab.cycles(20);
	put(lab, 'recover/n1', {
		...wordOf(),
		at: lab.open().clock.now(),
		until: lab.open().clock.now() + 900_000,
	});
	await lab.cycles(5);
	assert.deepEqual([offs(lab), posts(lab)], [['off n1', 'off n1'], ['POST n1 NORMAL']]);
});

test('a silent host whose BMC says off three times is reported after 4 s, and not switched off', async () => {
	const lab = createLab();
	lab.bmcs['n1'] = { power: 'off' };
	await run(lab);
	await run(lab);
	assert.deepEqual(lab.said(), ['status n1', 'status n1', 'status n1']);
	lab.pass(1.5);
	await run(lab);
	assert.deepEqual(lab.said().slice(3), ['status n1', 'POST n1 NORMAL']);
});

test('a BMC that says off only once shortens nothing (I10)', async () => {
	const lab = createLab();
	lab.bmcs['n1'] = { power: 'off' };
	lab.after('fence', () => Object.assign(lab.bmcs, { n1: { power: 'off', error: 'silent' } }));
	await lab.cycles(2);
	assert.deepEqual([posts(lab), incidentIn(lab)], [[], undefined]);
});

test('an early reading proves nothing of a host that speaks again (I10)', async () => {
	const lab = createLab();
	lab.bmcs['n1'] = { power: 'off' };
	await lab.cycles(1);
	lab.hosts = { ...well, n1: 'up/up/down' };
	await lab.cycles(1);
	assert.deepEqual(posts(lab), []);
});

test('hosts without power that fell together are reported after five minutes, and nobody is switched off', async () => {
	const lab = createLab();
	lab.hosts = { ...well, ...all(['n1', 'n2'], 'down/down/down') };
	Object.assign(lab.bmcs, { n1: { power: 'off' }, n2: { power: 'off' } });
	await lab.cycles(30);
	assert.deepEqual([offs(lab), posts(lab)], [[], []]);
	await lab.cycles(5);
	assert.deepEqual([offs(lab), posts(lab)], [[], ['POST n1 NORMAL', 'POST n2 NORMAL']]);
});

test('hosts that fell together and are on are held, and nobody is switched off', async () => {
	const lab = createLab();
	lab.hosts = { ...well, ...all(['n1', 'n2'], 'down/down/down') };
	await lab.cycles(60);
	assert.deepEqual([offs(lab), posts(lab)], [[], []]);
});

for (const healths of ['down/down/down', 'up/up/down']) {
	test(`whoever dies after whichever effect, a host that is ${healths} is reported once (I2, I3)`, async () => {
		const whole = await dying(healths);
		const begin = whole.effects.length;
		await whole.cycles(3);
		const count = whole.effects.length - begin;
		assert.ok(count > 40, `${count} effects`);
		for (let effects = 0; effects < count; effects++) {
			const lab = await dying(healths);
			lab.diesAfter = lab.effects.length + effects;
			await lab.cycles(3).catch(() => {});
			lab.diesAfter = Infinity;
			for (const session of lab.kv.sessions()) lab.kv.expire(session);
			for (let i = 0; i < 14 && incidentIn(lab)?.state !== 'notified'; i++) {
				await lab.cycles(1, 'c2');
			}
			const died = `died after ${effects} effects: ${lab.said().join(', ')}`;
			assert.deepEqual(posts(lab), ['POST n1 NORMAL'], died);
			assert.equal(incidentIn(lab)?.state, 'notified', died);
			const proof = ['off n1', 'status n1', 'status n1', 'status n1'].join();
			assert.ok(lab.said().join().includes(proof), died);
		}
	});
}
