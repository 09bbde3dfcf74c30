import assert from 'node:assert/strict';
import { test } from 'node:test';
import { plan } from '../../../../handlers/lib/decide/plan.ts';
import { deadWatches } from '../../../../handlers/lib/decide/watches.ts';
import {
	all,
	beside,
	but,
	type Given,
	gatesOf,
	hostNames,
	later,
	masakariOf,
	notified,
	notifiedOf,
	now,
	planAfter,
	play,
	quiet,
	viewOf,
	wordOf,
	worldOf,
} from '../../../fixtures/memory/world.ts';

const well: Given = { hosts: quiet };
const dead = but({ n1: 'down/down/down' });
const down = (...hosts: string[]): Given => but(all(hosts, 'down/down/down'));
const both = down('n1', 'n2');

test('a host is held while another that fell within two minutes of it is down, or back for less than five', () => {
	const steps = [
		[0, down('n2')],
		[110, both],
		[400, both],
		[410, dead],
	] as const;
	assert.deepEqual(gatesOf(play(steps)), ['together']);
	assert.deepEqual(gatesOf(later(dead, 700, play(steps).view)), ['together']);
	assert.deepEqual(notified(later(dead, 710, play(steps).view)), ['n1']);
});
test('a switch that starts twice is no mass evacuation, whatever ports are late (I6)', () => {
	const steps = [
		[0, both],
		[100, dead],
		[140, both],
		[300, both],
	] as const;
	for (const host of ['n1', 'n2']) assert.deepEqual(gatesOf(play(steps), host), ['together']);
	const third = down('n1', 'n2', 'n3');
	assert.deepEqual(gatesOf(play([...steps.slice(0, 2), [140, third], [300, third]]), 'n3'), [
		'together',
	]);
});
test('a host that falls later than that delays nobody', () => {
	const steps = [
		[0, dead],
		[14, dead],
		[121, both],
	] as const;
	assert.deepEqual(notified(play(steps)), ['n1']);
});
test('a host that was reported holds those that fell with it, also when Consul has forgotten it', () => {
	const n2 = notifiedOf('n2', 20, { fell_at: now });
	const both = but({ n1: 'down/down/down', n2: 'absent/absent/absent' });
	assert.deepEqual(gatesOf(planAfter(30, { ...both, kept: { incidents: { n2 } } })), ['together']);
	const incidents = { n2: { ...n2, forgotten: wordOf() } };
	const after = planAfter(30, { ...both, kept: { incidents } });
	assert.deepEqual(notified(after), ['n1']);
});
test('two others that were reported within the hour hold a host', () => {
	const reported = (seconds: number) => ({
		incidents: { n2: notifiedOf('n2', seconds), n3: notifiedOf('n3', -1000) },
	});
	assert.deepEqual(gatesOf(planAfter(30, { ...dead, kept: reported(-3590) })), ['together']);
	assert.deepEqual(notified(planAfter(30, { ...dead, kept: reported(-3601) })), ['n1']);
});
test('planned work is no evidence; a pause and a refusal by Masakari excuse nobody', () => {
	const others = but({ n1: 'down/down/down', n2: 'left/left/left', n3: 'down/down/down' });
	const maintenance = { n3: wordOf() };
	assert.deepEqual(notified(planAfter(30, { ...others, kept: { maintenance } })), ['n1']);
	const masakari = masakariOf(['n1']);
	assert.deepEqual(gatesOf(planAfter(30, { ...both, masakari })), ['together']);
	const pauses = { deploy: wordOf() };
	assert.deepEqual(gatesOf(planAfter(30, { ...both, kept: { pauses } })), ['paused', 'together']);
});
test('who tidies up a dead host has not planned its outage: it still holds the others (I6)', () => {
	const maintained = { ...both, kept: { maintenance: { n2: wordOf() } } };
	const forcedOut = but({ n1: 'down/down/down', n2: 'left/left/left' });
	for (const tidied of [maintained, forcedOut]) {
		const steps = [
			[0, both],
			[30, both],
			[40, tidied],
			[60, tidied],
		] as const;
		assert.deepEqual(gatesOf(play(steps)), ['together']);
	}
});
test('at_once and per_hour let more of them be recovered, one at a time, the first to fall first', () => {
	const storm = { atOnce: 3, perHour: 3 };
	const three = { ...down('n1', 'n2', 'n3'), settings: { storm } };
	assert.deepEqual(notified(planAfter(30, three)), ['n1']);
	const first = play([
		[0, { ...down('n3'), settings: { storm } }],
		[5, three],
	]);
	assert.deepEqual(notified(later(three, 30, first.view)), ['n3']);
	assert.deepEqual(notified(planAfter(30, { ...down(...hostNames(4)), settings: { storm } })), []);
});

// What 0.1.0 got wrong

test('a switch with 2 of 8, 4 of 16 or 10 of 40 hosts is no mass evacuation, also not at its second drop', () => {
	for (const [count, of] of [
		[2, 8],
		[4, 16],
		[10, 40],
	] as const) {
		const rack = {
			hosts: { ...all(hostNames(of), 'up/up/up'), ...all(hostNames(count), 'down/down/down') },
		};
		const calm = { hosts: all(hostNames(of), 'up/up/up') };
		assert.deepEqual(notified(planAfter(600, rack)), []);
		const steps = [0, 20, 150, 170, 400].map((at, i) => [at, i === 1 ? calm : rack] as const);
		for (let i = 1; i <= steps.length; i++) assert.deepEqual(notified(play(steps.slice(0, i))), []);
	}
});
test('a host that flaps beside a dead one in a cloud of four delays it by minutes', () => {
	const four = all(['n1', 'n2', 'n3', 'n4'], 'up/up/up');
	let { view } = plan(worldOf({ hosts: four }));
	for (let at = 0; at <= 600; at += 10) {
		const n2 = at % 50 === 20 ? 'up/up/down' : 'up/up/up';
		const planned = later({ hosts: { ...four, n1: 'down/down/down', n2 } }, at, view);
		if (notified(planned).length > 0) return assert.ok(at <= 480, `${at}`);
		view = planned.view;
	}
	assert.fail('never');
});
test('25 hosts that blink one after another hold a dead one for twelve minutes at most', () => {
	let { view } = plan(worldOf(well));
	for (let at = 0; at <= 900; at += 4) {
		const name = hostNames(34)[10 + (Math.floor(at / 12) % 25)] ?? '';
		const blinking = at % 12 < 8 ? { [name]: 'up/up/down' } : {};
		const hosts = { ...all(hostNames(34), 'up/up/up'), n1: 'down/down/down', ...blinking };
		const planned = later({ hosts }, at, view);
		if (notified(planned).length > 0) return assert.ok(at <= 720, `${at}`);
		view = planned.view;
	}
	assert.fail('never');
});
test('old dead hosts hold nobody: in no segment, reported, or renamed', () => {
	const { view } = planAfter(600, down('n2', 'n3'));
	const given = { ...down('n1', 'n2', 'n3'), masakari: masakariOf(['n1']) };
	assert.deepEqual(notified(later(given, 15, later(given, 0, view).view)), ['n1']);
	const incidents = { n2: notifiedOf('n2', -90_000), n3: notifiedOf('n3', -90_000) };
	assert.deepEqual(notified(planAfter(30, { ...given, kept: { incidents } })), ['n1']);
	const renamed = but({ n1: 'down/down/down', n2: 'suspect/suspect/suspect' });
	assert.deepEqual(notified(planAfter(30, renamed)), ['n1']);
});
test('hosts in maintenance that go down one after another delay nobody', () => {
	const planned = hostNames(60);
	const maintenance = Object.fromEntries(planned.map((host) => [host, wordOf()]));
	const steps = [0, 5, 10, 15].map((at) => {
		return [at, { ...down('n1', ...planned.slice(0, at * 4)), kept: { maintenance } }] as const;
	});
	assert.deepEqual(notified(play(steps)), ['n1']);
});
test('two dead hosts in a cloud of four, one 20 minutes after the other: both are reported', () => {
	const four = all(['n1', 'n2', 'n3', 'n4'], 'up/up/up');
	const first = { hosts: { ...four, n1: 'down/down/down' } };
	const kept = { incidents: { n1: notifiedOf('n1', 15) } };
	const second = { hosts: { ...first.hosts, n2: 'down/down/down' }, kept };
	const begin = [
		[0, first],
		[15, first],
	] as const;
	assert.deepEqual(notified(play(begin)), ['n1']);
	assert.deepEqual(
		notified(
			play([
				[0, first],
				[1200, second],
				[1215, second],
			]),
		),
		['n2'],
	);
});
test('a controller whose clock is a day behind holds only itself', () => {
	const given = { ...both, kept: { incidents: { n2: notifiedOf('n2', -18_000) } } };
	const behind = { ...masakariOf(['n1', 'n2']), offsetMs: -86_400_000 };
	const wrong = planAfter(30, { ...given, masakari: behind });
	assert.ok(gatesOf(wrong).includes('clock'));
	const others = { c2: viewOf(given), c3: wrong.view };
	assert.deepEqual(notified(planAfter(30, given, others)), ['n1']);
});
test("no clock tells hosts apart that fell together: not another controller's, and not one that is set (I6)", () => {
	const hourBehind = (given: Given, at: number) => {
		const world = worldOf({ ...given, at, self: 'c9' });
		return plan({ ...world, now: world.now - 3_600_000 }).view;
	};
	const first = plan(worldOf(dead));
	const views = { c1: first.view, c9: hourBehind(both, 5) };
	const second = plan(beside(worldOf({ ...both, at: 10 }), views));
	assert.deepEqual(gatesOf(later(both, 30, second.view)), ['together']);
	const lost = plan(beside(worldOf(dead), { c2: first.view, c9: hourBehind(dead, 0) }));
	assert.deepEqual(gatesOf(later(both, 30, later(both, 10, lost.view).view)), ['together']);
	const set = (at: number, { view }: typeof first) => {
		const world = beside(worldOf({ ...both, at }), { c1: view });
		return plan({ ...world, now: world.now + 3_600_000 });
	};
	assert.deepEqual(gatesOf(set(30, set(10, first))), ['together']);
});
test('hosts that were found off hold nobody that crashes within the hour', () => {
	const proof = {
		mode: 'off',
		round: 1,
		controller: 'c1',
		readings: 3,
		failures: 0,
		next_try: now,
		proven_at: now,
	} as const;
	const after = (offs: number) => {
		const incidents = Object.fromEntries(
			['n2', 'n3'].map((host) => [host, notifiedOf(host, -1000, { fencing: { ...proof, offs } })]),
		);
		return planAfter(30, { ...dead, kept: { incidents } });
	};
	assert.deepEqual(gatesOf(after(1)), ['together']);
	assert.deepEqual(notified(after(0)), ['n1']);
});

for (const [what, neighbour, seconds, isHeld] of [
	['lost only its storage half a minute before', 'up/up/down', 30, false],
	['lost only its storage in the same moment', 'up/up/down', 10, true],
	['fell silent half a minute before', 'down/down/down', 30, true],
] as const) {
	test(`a silent host is ${isHeld ? '' : 'not '}held by a neighbour that ${what} (I6)`, () => {
		const planned = play([
			[0, but({ n2: neighbour })],
			[seconds, but({ n1: 'down/down/down', n2: neighbour })],
		]);
		assert.deepEqual(gatesOf(planned), isHeld ? ['together'] : []);
	});
}

test('a neighbour whose ports come back one by one has kept no network (I6)', () => {
	const planned = play([
		[0, but({ n2: 'down/down/down' })],
		[30, but({ n1: 'down/down/down', n2: 'up/up/down' })],
	]);
	assert.deepEqual(gatesOf(planned), ['together']);
});

const [silent, noStorage] = ['down/down/down', 'up/up/down'];
/** n2 says that it reaches storage. n1 has these checks that pass, if it has any checks. */
const vouched = (n1: string, ...own: string[][]) => {
	const said = new Map([
		['n2', ['hostmonitor-reaches-storage-1']],
		...own.map((ids): [string, string[]] => ['n1', ids]),
	]);
	return { ...but({ n1, n2: noStorage }), reachChecks: { management: said } };
};

test("a neighbour's word that is some seconds old does not hide their switch (I6)", () => {
	const looks = [
		[0, vouched(silent)],
		[10, vouched(silent)],
	] as const;
	assert.deepEqual(gatesOf(play(looks)), ['together']);
	assert.deepEqual(gatesOf(play([...looks, [20, but({ n1: silent, n2: noStorage })]])), [
		'together',
	]);
	assert.deepEqual(gatesOf(play([...looks, [15, vouched(silent)]])), [], 'only its agent hangs');
});

test('an agent that gossip loses later holds a crash only until 15 s after it, and a look is planned then', () => {
	const looks = [
		[0, but({ n1: silent })],
		[10, vouched(silent)],
	] as const;
	const held = play(looks);
	assert.deepEqual([gatesOf(held), held.next], [['together'], held.world.uptime + 5]);
	assert.deepEqual(notified(play([...looks, [15, vouched(silent)]])), ['n1']);
});

test('a living host without a word yet is held by neighbours that only their word saves (I6)', () => {
	assert.deepEqual(gatesOf(planAfter(60, vouched(noStorage))), ['together']);
	assert.deepEqual(gatesOf(planAfter(60, vouched(noStorage, []))), []);
});

for (const host of ['n1', 'n2']) {
	test(`a switch that dies holds both hosts, although the port of ${host} blinked before (I6)`, () => {
		const planned = play([
			[0, but({ [host]: noStorage })],
			[10, but({})],
			[200, but({ n1: silent, n2: noStorage })],
		]);
		assert.deepEqual(gatesOf(planned), ['together']);
	});
}

const unread = (network: string): Given => ({ ...well, unreadable: [network] });
const late = but({ n1: noStorage });
/** A network cannot be read from 0 until `end`. */
const gap = (end: number, network = 'storage') =>
	[
		[0, unread(network)],
		[end, well],
	] as const;

test('a living host that is down just after a network could not be read waits until that is back for five minutes (I6)', () => {
	const { view } = play([...gap(400), [510, late]]);
	assert.deepEqual(gatesOf(later(late, 699, view)), ['together']);
	assert.deepEqual(notified(later(late, 700, view)), ['n1']);
});

for (const [what, looks] of [
	['a silent host', [...gap(400), [410, dead]]],
	['a host that falls more than two minutes later', [...gap(400), [521, late]]],
	['a host that has that network', [...gap(400, 'tenant'), [410, late]]],
	['anybody if it was only an election', [...gap(25), [30, late]]],
] as const) {
	test(`a network that could not be read does not hold ${what}`, () => {
		assert.deepEqual(gatesOf(play(looks)), []);
	});
}

test('a gap from before a reboot holds nobody', () => {
	const { view } = play(gap(400));
	assert.deepEqual(gatesOf(later(late, 410, { ...view, boot_id: 'boot-0' })), []);
});

test('a gap is not taken for a watch whose handler never ran', () => {
	const { view, world } = play([...gap(400), [500, well]]);
	assert.deepEqual(deadWatches(view.watches, world), []);
});

/** So many hosts have lost storage that nobody knocks at `n1`. */
const crowded: Given = { ...late, probes: { 'n1/storage': 'none' } };

test('a host that is knocked at only once its neighbours are back has not fallen alone (I6)', () => {
	const looks = [
		[0, crowded],
		[400, late],
	] as const;
	assert.deepEqual(gatesOf(play(looks)), ['together']);
});

test('hosts in maintenance that nobody knocks at hold nobody', () => {
	const kept = { maintenance: { n1: wordOf() } };
	const given = { ...crowded, ...but({ n1: noStorage, n2: noStorage }), kept };
	assert.deepEqual(notified(planAfter(60, given)), ['n2']);
});
