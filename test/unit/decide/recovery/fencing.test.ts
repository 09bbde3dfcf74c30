import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import type { Plan } from '../../../../handlers/lib/decide/plan.ts';
import { beginAttempt } from '../../../../handlers/lib/decide/recovery/attempts.ts';
import { closedIncident } from '../../../../handlers/lib/decide/recovery/closing.ts';
import {
	beginRound,
	type FencingOn,
	nextFencing,
	type PowerReading,
	recordOff,
	recordReading,
} from '../../../../handlers/lib/decide/recovery/fencing.ts';
import { bmcsToRead } from '../../../../handlers/lib/decide/recovery/power-loss.ts';
import { holdText } from '../../../../handlers/lib/messages/holds.ts';
import { reasons } from '../../../../handlers/lib/messages/reasons.ts';
import type { Fencing, Incident } from '../../../../handlers/lib/model/incident.ts';
import type { Power, View } from '../../../../handlers/lib/model/kv.ts';
import { timersMs } from '../../../../handlers/lib/model/timers.ts';
import type { HostFacts } from '../../../../handlers/lib/model/world.ts';
import { decideFindings } from '../../../../handlers/lib/report/pipeline-check.ts';
import { parseIncident, parseView } from '../../../../handlers/lib/schema/kv/stored.ts';
import { brief } from '../../../fixtures/findings.ts';
import { fencedOf } from '../../../fixtures/memory/fencing.ts';
import {
	but,
	closed,
	fencing,
	frozen,
	type Given,
	gatesOf,
	masakariOf,
	notified,
	notifiedOf,
	now,
	planAfter,
	play,
	quiet,
	rowOf,
	timeAt,
	settings as usual,
	viewAfter,
	viewOf,
	wordOf,
} from '../../../fixtures/memory/world.ts';

// Hosts that fell together: their BMCs are read, and nobody is switched off.

type Says = Power['says'];
const pair: Given = {
	...but({ n1: 'down/down/down', n2: 'down/down/down' }),
	settings: { fencing },
};
const saying = (n1: Says): Given => ({ ...pair, powers: { n1 } });

for (const [says, seconds, isReported] of [
	['on', 900, false],
	['nothing', 900, false],
	['off', 300, false],
	['off', 320, true],
] as const) {
	const how = isReported ? 'is reported' : 'is held';
	test(`one of two hosts that fell, whose BMC says ${says} for ${seconds} s, ${how}`, () => {
		const planned = planAfter(seconds, saying(says));
		assert.deepEqual(notified(planned), isReported ? ['n1'] : []);
		const together = holdText({ kind: 'fell-together', others: ['n2'], power: says });
		assert.deepEqual(planned.view.hosts['n1']?.held, isReported ? {} : { together });
		assert.ok(
			planned.steps.every(({ kind }) => kind !== 'fence'),
			'nobody is switched off',
		);
	});
}

test('one silence is none; a minute of it begins anew, since the power may have come and gone', () => {
	const every10 = (from: number, to: number, says: Says) =>
		Array.from({ length: (to - from) / 10 }, (_, i) => [from + i * 10, saying(says)] as const);
	const silentFor = (seconds: number, end: number) =>
		play([
			...every10(0, 100, 'off'),
			...every10(100, 100 + seconds, 'nothing'),
			...every10(100 + seconds, end, 'off'),
		]);
	assert.deepEqual(notified(silentFor(30, 330)), ['n1']);
	assert.deepEqual(notified(silentFor(70, 330)), []);
	assert.deepEqual(notified(silentFor(70, 500)), ['n1']);
});

const [isOff, isOn, isMute] = (['off', 'on', 'nothing'] as const).map((says) => {
	const planned = planAfter(320, { self: 'c9', ...saying(says) });
	return viewAfter(planned, saying(says));
}) as [View, View, View];
const seesAlive = viewOf({ settings: { fencing } });
for (const [what, own, others, isReported] of [
	['only another controller reaches its BMC', 'nothing', { c2: isOff, c3: isMute }, true],
	['one reads on, and one does not reach it', 'off', { c2: isOn, c3: isMute }, false],
	['one of three reads on', 'off', { c2: isOff, c3: isOn }, true],
	['one sees the host alive', 'off', { c2: seesAlive, c3: isMute }, false],
] as const) {
	test(`a host that reads off, but ${what}, is ${isReported ? 'reported' : 'held'}`, () => {
		assert.deepEqual(notified(planAfter(320, saying(own), others)), isReported ? ['n1'] : []);
	});
}

test('only BMCs of dead hosts that fell together are read, the one first that was read longest ago', () => {
	const asked = ({ view, world }: Plan) => bmcsToRead(view, world);
	assert.deepEqual(asked(planAfter(30, pair)), ['n1', 'n2']);
	const { view, world } = planAfter(30, pair);
	const read = viewAfter({ ...planAfter(30, pair), world: { ...world, uptime: 9000 } }, pair);
	const n2 = read.hosts['n2'] ?? assert.fail();
	const older = { ...n2, power: { says: 'off', since: 1, read: 1 } as const };
	assert.deepEqual(bmcsToRead({ hosts: { ...read.hosts, n2: older } }, world), ['n2', 'n1']);
	assert.equal(parseView(JSON.parse(JSON.stringify(read)), 'x').hosts['n1']?.power?.read, 9000);
	for (const given of [
		{ ...pair, settings: {} },
		{ ...pair, settings: { fencing, mode: 'observe' } },
		{ ...but({ n1: 'down/down/down' }), settings: { fencing } },
	] as const) {
		assert.deepEqual(asked(planAfter(10, given)), []);
	}
	assert.ok(view.hosts['n1']);
});

// Hosts that fell alone: what comes next, by the whole plan.

const dead = 'down/down/down';
const proof = { readings: 3, power: 'off', read_at: now - 5000, proven_at: now - 5000 } as const;
const verify: FencingOn = { ...fencing, mode: 'verify' };

/** What is done about n1, which has been dead for a minute; `was` is what its incident says of fencing it. */
function stepsOf(
	n1: string,
	was: Partial<Fencing> | null,
	given: Given = {},
	changes: Partial<Incident> = {},
): string[] {
	const { settings, kept, ...others } = given;
	const incidents = was ? { n1: fencedOf('n1', -90, was, changes) } : {};
	const planned = planAfter(60, {
		...but({ n1 }),
		...others,
		settings: { fencing, ...settings },
		kept: { ...kept, incidents },
	});
	return planned.steps.map((step) => (step.kind === 'fence' ? step.next : step.kind));
}

for (const [what, steps, expected] of [
	['is powered off before Masakari is told', stepsOf(dead, null), 'off'],
	['with dead storage alone is powered off, too', stepsOf('up/up/down', null), 'off'],
	[
		'is only read where it must be off already',
		stepsOf(dead, null, { settings: { fencing: verify } }),
		'read',
	],
	['is read after its power-off', stepsOf(dead, {}), 'read'],
	['that is proven off is reported', stepsOf(dead, proof), 'notify'],
	[
		'that is proven off is reported though a network cannot be read',
		stepsOf(dead, proof, { unreadable: ['storage'] }),
		'notify',
	],
	[
		'that is proven off is reported though Consul has forgotten it',
		stepsOf('absent/absent/absent', proof),
		'notify',
	],
	[
		'that left its networks when its power went off is reported',
		stepsOf('left/left/left', proof),
		'notify',
	],
	[
		'whose proof is older than a minute is read anew',
		stepsOf(dead, { ...proof, read_at: now - timersMs.fencingProofLifetime - 1 }),
		'read',
	],
	['whose power-off did not work is powered off again', stepsOf(dead, { power: 'on' }), 'off'],
	[
		'that was off and is on again keeps its power',
		stepsOf(dead, { power: 'on', doubt: 'on again' }),
		'',
	],
	[
		'that an operator calls dead loses it again',
		stepsOf(dead, { power: 'on', doubt: 'on again' }, { kept: { recover: { n1: wordOf(600) } } }),
		'off',
	],
	[
		'that gossip still sees up is left to gossip',
		stepsOf('up/up/down', { off_at: now - 5000 }),
		'',
	],
	[
		'that is up a minute after its power-off is read',
		stepsOf('up/up/down', { off_at: now - timersMs.powerOffDetection }),
		'read',
	],
	['with a round that runs is left to it', stepsOf(dead, { next_try: now + 1 }), ''],
	[
		'that this controller could not read is left to others at first',
		stepsOf(dead, { failures: 1, next_try: now - 14_000 }),
		'',
	],
	[
		'that nobody else reads is tried again',
		stepsOf(dead, { failures: 1, next_try: now - 15_000 }),
		'read',
	],
	['that nobody can prove off waits', stepsOf(dead, { failures: 50 }), 'read'],
	[
		'of which Masakari has our notification is not reported again (I2)',
		stepsOf(
			dead,
			proof,
			{ masakari: masakariOf(Object.keys(quiet), [rowOf('n1', -60)]) },
			{ state: 'notifying', generated_times: [timeAt(-60)] },
		),
		'adopt',
	],
	[
		'goes on by the matrix alone if fencing is switched off',
		stepsOf(dead, {}, { settings: { fencing: { mode: 'none' } } }),
		'notify',
	],
] as const) {
	test(`a dead host ${what}`, () => assert.equal(steps.join(), expected));
}

const held: readonly (readonly [string, Given])[] = [
	['paused', { kept: { pauses: { night: wordOf() } } }],
	['maintenance', { kept: { maintenance: { n1: wordOf() } } }],
	['masakari', { masakari: { ok: false, error: 'away' } }],
	['mode', { settings: { mode: 'observe' } }],
];
for (const [gate, given] of held) {
	test(`a host that ${gate} holds is not powered off, not read, not reported`, () => {
		for (const was of [null, { power: 'on' }, {}, proof] as const) {
			assert.deepEqual(stepsOf(dead, was, given), []);
		}
	});
}
for (const n1 of ['left/left/left', 'up/up/up', 'down/down/up', 'unknown/unknown/unknown']) {
	test(`a host that is ${n1} is never powered off (I4, I5)`, () => {
		assert.deepEqual(stepsOf(n1, null), []);
		assert.ok(!stepsOf(n1, { power: 'on' }).includes('off'));
	});
}

test('a host that we powered off stays dead, whatever the matrix makes of one that is down everywhere', () => {
	const { matrix } = usual;
	const actions = { ...matrix.actions, 'down/down/down': 'none' as const };
	const given = { settings: { fencing, matrix: { ...matrix, actions } } };
	assert.deepEqual(stepsOf('up/up/down', null, given), ['off']);
	assert.deepEqual(stepsOf(dead, null, given), []);
	assert.deepEqual(stepsOf(dead, proof, given), ['notify']);
});

test('an incident with a power-off closes when the host is back, but not while gossip is late', () => {
	const after = (seconds: number) => {
		const incidents = { n1: fencedOf('n1', -seconds, {}) };
		return closed(planAfter(30, { settings: { fencing }, kept: { incidents } }));
	};
	assert.deepEqual([after(50), after(60)], [[], ['n1']]);
});

test('a host that was powered off and came back unreported is critical for a day: its VMs are down', () => {
	const findings = (was: Partial<Fencing>, hours: number) => {
		const closed_at = now - hours * 3_600_000;
		const incident = fencedOf('n1', -90_000, { ...proof, ...was });
		const history = { x: closedIncident(incident, 'returned', closed_at) };
		return decideFindings(planAfter(10, { kept: { history } })).map(brief);
	};
	assert.deepEqual(findings({}, 23), ['2 vms-stopped n1']);
	assert.deepEqual([findings({}, 25), findings({ offs: 0 }, 1)], [[], []]);
});

// What is stored of it.

const host: HostFacts = {
	host: 'n1',
	name: 'N1',
	vector: { management: 'down', tenant: 'unknown', storage: 'down' },
	verdict: 'recovery',
	agentless: [],
	incident: undefined,
	last: undefined,
	left: [],
	maintenance: null,
};
const begin = { controller: 'c2', now, generatedTime: timeAt(-1) };
const outcome = (at = now, goesOn = false, round = 1) => ({ round, goesOn, now: at, random: 1 });
const read = (incident: Incident, reading: PowerReading, at = now, vector = host.vector) =>
	recordReading(frozen(incident), reading, { vector }, outcome(at), fencing);
const [on, off] = [{ kind: 'on' }, { kind: 'off' }] as const;
const error = { kind: 'error', error: 'fence_x exited with 1' } as const;

test('the first round opens the incident, without any attempt, and keeps others out while it runs', () => {
	const opened = beginRound(undefined, host, 'off', fencing, begin);
	assert.deepEqual(opened, {
		version: 1,
		name: 'N1',
		state: 'fencing',
		vector: host.vector,
		opened_at: now,
		generated_times: [],
		attempt: {
			number: 0,
			controller: 'c2',
			generated_time: timeAt(-1),
			committed_at: now,
			outcome: 'unsent',
			look_ups: [],
		},
		next_try: now,
		fencing: {
			mode: 'off',
			round: 1,
			controller: 'c2',
			offs: 1,
			off_at: now,
			readings: 0,
			failures: 0,
			next_try: now + 21_000,
		},
	});
	assert.deepEqual(parseIncident(JSON.parse(JSON.stringify(opened)), 'hosts/n1'), opened);
});

test('the first attempt after a proof has a time of its own, and is number 1', () => {
	const proven = fencedOf('n1', -60, proof);
	const incident = beginAttempt(frozen(proven), host, { ...begin, generatedTime: timeAt(0) });
	const { attempt, generated_times, state } = incident;
	assert.deepEqual([attempt.number, attempt.outcome, state], [1, undefined, 'notifying']);
	assert.deepEqual([attempt.generated_time, generated_times], [timeAt(0), [timeAt(0)]]);
	assert.deepEqual(incident.fencing, proven.fencing, 'the proof stays on record');
});

test('three readings of off in a row are the proof, and one or two are none', () => {
	let incident = fencedOf('n1', -60, { error: 'old', failures: 2 });
	for (const [i, proven_at] of [undefined, undefined, now + 4000].entries()) {
		incident = read(incident, off, now + i * 2000);
		assert.equal(incident.fencing?.readings, i + 1);
		assert.equal(incident.fencing?.proven_at, proven_at);
	}
	assert.deepEqual([incident.fencing?.failures, incident.fencing?.error], [0, undefined]);
});

test('a new power-off forgets what was read before it, and a new reading what is old', () => {
	const before = fencedOf('n1', -60, { ...proof, power: 'on', round: 4, doubt: 'on again' });
	const { fencing: next } = beginRound(before, host, 'off', fencing, begin);
	assert.deepEqual([next?.offs, next?.round, next?.readings], [2, 5, 0]);
	for (const key of ['power', 'read_at', 'proven_at', 'doubt']) assert.ok(!(key in (next ?? {})));
	const readings = (age: number) => {
		const old = fencedOf('n1', -60, { ...proof, read_at: now - age });
		return beginRound(old, host, 'read', fencing, begin).fencing?.readings;
	};
	assert.deepEqual(
		[readings(timersMs.fencingProofLifetime), readings(timersMs.fencingProofLifetime + 1)],
		[3, 0],
	);
});

test('failures are tried again after a back-off that doubles up to 5 min', () => {
	const waits = [0, 1, 2, 5, 100].map((failures) => {
		const next = read(fencedOf('n1', -60, { failures }), error).fencing?.next_try ?? 0;
		return next - now;
	});
	assert.deepEqual(waits, [10_000, 20_000, 40_000, 300_000, 300_000]);
});

test('a power-off that failed may have worked: it is read, not sent again', () => {
	const failed = recordOff(
		frozen(fencedOf('n1', -60)),
		{ ok: false, error: 'off: it hung' },
		outcome(),
		fencing,
	);
	assert.deepEqual([failed.fencing?.error, failed.fencing?.failures], ['off: it hung', 1]);
	assert.equal(nextFencing(host, failed, fencing, now), 'read');
});

const up = { management: 'up', tenant: 'up', storage: 'down' } as const;
for (const [what, was, reading, vector, doubt] of [
	['on that was never off', {}, on, host.vector, undefined],
	['on that was off', { power: 'off' }, on, host.vector, reasons.bmcOnAgain],
	[
		'on that was off before anybody powered it off',
		{ power: 'off', offs: 0 },
		on,
		host.vector,
		undefined,
	],
	['off while networks see it up', {}, off, up, reasons.offButUp(['management', 'tenant'])],
	['off, by somebody else, while networks see it up', { offs: 0 }, off, up, undefined],
	['silent', { power: 'off' }, error, host.vector, undefined],
] as const) {
	test(`a host that reads ${what} is ${doubt ? 'left to an operator' : 'tried again'}`, () => {
		const { fencing: next } = read(
			fencedOf('n1', -60, { ...was, readings: 2 }),
			reading,
			now,
			vector,
		);
		assert.deepEqual([next?.doubt, next?.readings, next?.failures], [doubt, 0, 1]);
		const incidents = { n1: fencedOf('n1', -60, { ...next, next_try: now }) };
		const given = { ...but({ n1: dead }), settings: { fencing }, kept: { incidents } };
		assert.deepEqual(gatesOf(planAfter(60, given)), doubt ? ['power'] : []);
	});
}

test('what is learnt counts only in its own round, and never after Masakari was told', () => {
	const other = fencedOf('n1', -60, { round: 2 });
	assert.equal(read(other, off), other);
	const told = notifiedOf('n1', -60, { fencing: other.fencing ?? assert.fail() });
	assert.equal(recordReading(told, on, host, outcome(now, false, 2), fencing), told);
});

test('whatever a BMC says in whatever order, a proof is the last three readings in a row (property)', () => {
	const event = fc.record({
		reading: fc.constantFrom<PowerReading>(on, off, off, off, error),
		waitMs: fc.constantFrom(
			1000,
			2000,
			30_000,
			timersMs.fencingProofLifetime,
			timersMs.fencingProofLifetime + 1,
		),
	});
	fc.assert(
		fc.property(fc.array(event, { maxLength: 20 }), (events) => {
			let incident = fencedOf('n1', -60);
			let at = now;
			let inRow = 0;
			for (const { reading, waitMs } of events) {
				at += waitMs;
				incident = read(incident, reading, at);
				const isNext = inRow > 0 && waitMs <= timersMs.fencingProofLifetime;
				inRow = reading.kind === 'off' ? (isNext ? inRow + 1 : 1) : 0;
				const next = nextFencing(host, incident, { ...fencing, mode: 'verify' }, at);
				assert.equal(next, inRow >= 3 ? 'notify' : 'read');
				parseIncident(JSON.parse(JSON.stringify(incident)), 'hosts/n1');
			}
		}),
	);
});
