/**
 * Tests the fencing decisions: power loss in a storm, the next step for a single host, and the
 * stored proof.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decidePipelineFindings } from '#checks/report/findings/pipeline/pipeline-findings.ts';
import { incidentCodec } from '#core/codecs/incident.ts';
import { closedIncident } from '#core/decide/closing.ts';
import {
	nextFencingStep,
	withBmcReading,
	withNewRound,
	withRoundResult,
} from '#core/decide/fencing/fencing.ts';
import { withHostPower, withStormPowerReading } from '#core/decide/fencing/power-loss.ts';
import { bmcsToReadInStorm } from '#core/decide/fencing/power-polling.ts';
import { withNewAttempt } from '#core/decide/incident/attempts.ts';
import type { Plan } from '#core/decide/plan.ts';
import { reasons } from '#core/messages/reasons.ts';
import type { Fencing, Incident } from '#core/model/incident.ts';
import type { PowerReading } from '#core/model/power.ts';
import type { EnabledFencing } from '#core/model/settings.ts';
import { timersMs } from '#core/model/timers.ts';
import type { BmcAnswer, View } from '#core/model/view.ts';
import type { HostFacts } from '#core/model/world.ts';
import { parseIncident } from '#core/schema/kv/stored.ts';
import { fc } from '#test/support/fast-check.ts';
import { summarizeFinding } from '#test/support/findings.ts';
import { fencingIncidentOf } from '#test/support/memory/fencing.ts';
import {
	closedGatesOf,
	deepFreeze,
	settings as defaultSettings,
	healthyExcept,
	healthyHosts,
	isoTimeAt,
	masakariOf,
	notificationRowOf,
	notifiedIncidentOf,
	now,
	overrideOf,
	planAfter,
	planAfterTimeline,
	planFromView,
	plannedClosings,
	plannedNotifications,
	powerOffFencing,
	viewAfter,
	viewOf,
	type WorldSpec,
} from '#test/support/memory/world.ts';

// Hosts that failed in a storm: their BMCs are read, and none is powered off.

type PowerState = BmcAnswer;
const twoFailedHosts: WorldSpec = {
	...healthyExcept({ n1: 'down/down/down', n2: 'down/down/down' }),
	settings: { fencing: powerOffFencing },
};
const withPowerOf = (n1: PowerState): WorldSpec => ({ ...twoFailedHosts, powers: { n1 } });

for (const [power, seconds, isReported] of [
	['on', 900, false],
	['nothing', 900, false],
	['off', 300, false],
	['off', 320, true],
] as const) {
	const how = isReported ? 'is reported' : 'is held';
	test(`one of two failed hosts, whose BMC reports ${power} for ${seconds} s, ${how}`, () => {
		const plan = planAfter(seconds, withPowerOf(power));
		assert.deepEqual(plannedNotifications(plan), isReported ? ['n1'] : []);
		const hold = { gate: 'together', kind: 'fell-together', others: ['n2'], power };
		assert.deepEqual(plan.view.hosts.get('n1')?.holds, isReported ? [] : [hold]);
		assert.ok(
			plan.steps.every(({ kind }) => kind !== 'fence'),
			'no host is powered off',
		);
	});
}

test('a short BMC outage is ignored, but after a minute the proof restarts: the power may have been on', () => {
	const every10 = (from: number, to: number, power: PowerState) =>
		Array.from(
			{ length: (to - from) / 10 },
			(_, i) => [from + i * 10, withPowerOf(power)] as const,
		);
	const noAnswerFor = (seconds: number, end: number) =>
		planAfterTimeline([
			...every10(0, 100, 'off'),
			...every10(100, 100 + seconds, 'nothing'),
			...every10(100 + seconds, end, 'off'),
		]);
	assert.deepEqual(plannedNotifications(noAnswerFor(30, 330)), ['n1']);
	assert.deepEqual(plannedNotifications(noAnswerFor(70, 330)), []);
	assert.deepEqual(plannedNotifications(noAnswerFor(70, 500)), ['n1']);
});

/** Returns the plan after n1 was read as off for `seconds`, and then not read for `gap` seconds. */
function planAfterGap(seconds: number, gap: number): Plan {
	const view = viewAfter(planAfter(seconds, withPowerOf('off')), withPowerOf('off'));
	return planFromView(twoFailedHosts, gap, view);
}

for (const [hostsOnDevice, readingSeconds, gap, goesOn] of [
	[1, 20, 70, false],
	[8, 1, 70, false],
	[8, 4, 120, true],
	[8, 4, 140, false],
	[8, 12, 170, true],
	[8, 12, 190, false],
] as const) {
	test(`with ${hostsOnDevice} on a device and readings of ${readingSeconds} s, a series ${goesOn ? 'survives' : 'restarts after'} a gap of ${gap} s`, () => {
		const { view, world } = planAfterGap(100, gap);
		const times = { from: world.uptime, to: world.uptime + readingSeconds };
		const state = view.hosts.get('n1') ?? assert.fail();
		const { power } = withStormPowerReading(state, { kind: 'off' }, times, hostsOnDevice);
		assert.equal(power && power.firstAt < times.from, goesOn);
	});
}

for (const [offBy, onBy, answer] of [
	['primary', 'fallback', 'off'],
	['primary', 'primary', 'on'],
	['fallback', 'fallback', 'on'],
	['fallback', 'primary', 'on'],
] as const) {
	test(`after off from the ${offBy} device and on from the ${onBy}, the host counts as ${answer}`, () => {
		const { view, world } = planAfterGap(100, 10);
		const at = (seconds: number) => ({ from: world.uptime + seconds, to: world.uptime + seconds });
		const state = view.hosts.get('n1') ?? assert.fail();
		const off = withStormPowerReading(state, { kind: 'off', source: offBy }, at(0));
		const { power } = withStormPowerReading(off, { kind: 'on', source: onBy }, at(10));
		assert.deepEqual([power?.answer, power?.lastAt], [answer, at(answer === 'on' ? 10 : 0).from]);
	});
}

test('five minutes of off are a proof only while the last reading is at most a minute old', () => {
	assert.deepEqual(plannedNotifications(planAfterGap(320, 50)), ['n1']);
	assert.deepEqual(plannedNotifications(planAfterGap(320, 70)), []);
});

const [viewOff, viewOn, viewNoAnswer] = (['off', 'on', 'nothing'] as const).map((power) => {
	const plan = planAfter(320, { self: 'c9', ...withPowerOf(power) });
	return viewAfter(plan, withPowerOf(power));
}) as [View, View, View];
const viewAlive = viewOf({ settings: { fencing: powerOffFencing } });
for (const [what, ownPower, others, isReported] of [
	['only another controller reaches its BMC', 'nothing', { c2: viewOff, c3: viewNoAnswer }, true],
	[
		'one controller reads on, and one cannot reach the BMC',
		'off',
		{ c2: viewOn, c3: viewNoAnswer },
		false,
	],
	['one of three controllers reads on', 'off', { c2: viewOff, c3: viewOn }, true],
	['one controller has the host alive', 'off', { c2: viewAlive, c3: viewNoAnswer }, false],
] as const) {
	test(`a host whose BMC reports off is ${isReported ? 'reported' : 'held'} if ${what}`, () => {
		assert.deepEqual(
			plannedNotifications(planAfter(320, withPowerOf(ownPower), others)),
			isReported ? ['n1'] : [],
		);
	});
}

test('only the BMCs of hosts that failed in a storm are polled, the oldest reading first', () => {
	const polled = ({ view, world }: Plan) => bmcsToReadInStorm(view, world);
	assert.deepEqual(polled(planAfter(30, twoFailedHosts)), ['n1', 'n2']);
	const { view, world } = planAfter(30, twoFailedHosts);
	const read = viewAfter(
		{ ...planAfter(30, twoFailedHosts), world: { ...world, uptime: 9000 } },
		twoFailedHosts,
	);
	const older = withHostPower(read, 'n2', { answer: 'off', firstAt: 1, lastAt: 1 });
	assert.deepEqual(bmcsToReadInStorm(older, world), ['n2', 'n1']);
	assert.equal(read.hosts.get('n1')?.power?.lastAt, 9000);
	for (const spec of [
		{ ...twoFailedHosts, settings: {} },
		{ ...twoFailedHosts, settings: { fencing: powerOffFencing, mode: 'observe' } },
		{ ...healthyExcept({ n1: 'down/down/down' }), settings: { fencing: powerOffFencing } },
	] as const) {
		assert.deepEqual(polled(planAfter(10, spec)), []);
	}
	assert.ok(view.hosts.get('n1'));
});

// A single failed host: the next step of the whole plan.

const dead = 'down/down/down';
const proof = {
	readings: 3,
	power: 'off',
	last_result: { kind: 'reading', at: now - 5000 },
	proven_at: now - 5000,
} as const;
const verify: EnabledFencing = { ...powerOffFencing, mode: 'verify' };

/**
 * Returns the planned steps for n1, which failed a minute ago. `fenced` is the fencing state in its
 * incident.
 */
function plannedStepsOf(
	n1: string,
	fencingState: Partial<Fencing> | null,
	spec: WorldSpec = {},
	changes: Partial<Incident> = {},
): string[] {
	const { settings, kv, ...others } = spec;
	const incidents = fencingState ? { n1: fencingIncidentOf('n1', -90, fencingState, changes) } : {};
	const plan = planAfter(60, {
		...healthyExcept({ n1 }),
		...others,
		settings: { fencing: powerOffFencing, ...settings },
		kv: { ...kv, incidents },
	});
	return plan.steps.map((step) => (step.kind === 'fence' ? step.action : step.kind));
}

for (const [what, steps, expected] of [
	['is powered off before Masakari is notified', plannedStepsOf(dead, null), 'power-off'],
	[
		'that lost only its storage network is powered off too',
		plannedStepsOf('up/up/down', null),
		'power-off',
	],
	[
		'is only read in mode verify',
		plannedStepsOf(dead, null, { settings: { fencing: verify } }),
		'read',
	],
	['is read after its power-off', plannedStepsOf(dead, {}), 'read'],
	['that is proven off is reported', plannedStepsOf(dead, proof), 'notify'],
	[
		'that is proven off is reported though a network cannot be read',
		plannedStepsOf(dead, proof, { unreadable: ['storage'] }),
		'notify',
	],
	[
		'that is proven off is reported though Consul has forgotten it',
		plannedStepsOf('absent/absent/absent', proof),
		'notify',
	],
	[
		'that left its networks when its power went off is reported',
		plannedStepsOf('left/left/left', proof),
		'notify',
	],
	[
		'whose proof is older than a minute is read again',
		plannedStepsOf(dead, {
			...proof,
			last_result: { kind: 'reading', at: now - timersMs.fencingProofLifetime - 1 },
		}),
		'read',
	],
	[
		'whose power-off did not work is powered off again',
		plannedStepsOf(dead, { power: 'on' }),
		'power-off',
	],
	[
		'that was off and is on again is not powered off again',
		plannedStepsOf(dead, { power: 'on', doubt: 'on again' }),
		'',
	],
	[
		'that is on again is powered off again after a recover override',
		plannedStepsOf(
			dead,
			{ power: 'on', doubt: 'on again' },
			{ kv: { recover: { n1: overrideOf(600) } } },
		),
		'power-off',
	],
	[
		'that gossip still has up after its power-off waits for gossip',
		plannedStepsOf('up/up/down', { off_at: now - 5000 }),
		'',
	],
	[
		'that is up a minute after its power-off is read',
		plannedStepsOf('up/up/down', { off_at: now - timersMs.powerOffDetection }),
		'read',
	],
	['gets no second round while one is running', plannedStepsOf(dead, { next_try: now + 1 }), ''],
	[
		'that this controller could not read is left to others at first',
		plannedStepsOf(dead, { failures: 1, next_try: now - 14_000 }),
		'',
	],
	[
		'that no other controller has read is tried again',
		plannedStepsOf(dead, { failures: 1, next_try: now - 15_000 }),
		'read',
	],
	[
		'that cannot be proven off is read again, and not reported',
		plannedStepsOf(dead, { failures: 50 }),
		'read',
	],
	[
		'whose notification is already in Masakari is not reported again (I2)',
		plannedStepsOf(
			dead,
			proof,
			{ masakari: masakariOf(Object.keys(healthyHosts), [notificationRowOf('n1', -60)]) },
			{ state: 'notifying', generated_times: [isoTimeAt(-60)] },
		),
		'adopt',
	],
	[
		'is reported without a proof if fencing is disabled',
		plannedStepsOf(dead, {}, { settings: { fencing: { mode: 'none' } } }),
		'notify',
	],
] as const) {
	test(`a failed host ${what}`, () => assert.equal(steps.join(), expected));
}

const held: readonly (readonly [string, WorldSpec])[] = [
	['paused', { kv: { pauses: { night: overrideOf() } } }],
	['maintenance', { kv: { maintenance: { n1: overrideOf() } } }],
	['masakari', { masakari: { ok: false, error: 'away' } }],
	['mode', { settings: { mode: 'observe' } }],
];
for (const [gate, spec] of held) {
	test(`a host that the gate ${gate} holds is not powered off, read or reported`, () => {
		for (const fencingState of [null, { power: 'on' }, {}, proof] as const) {
			assert.deepEqual(plannedStepsOf(dead, fencingState, spec), []);
		}
	});
}
for (const n1 of ['left/left/left', 'up/up/up', 'down/down/up', 'unknown/unknown/unknown']) {
	test(`a host that is ${n1} is never powered off (I4, I5)`, () => {
		assert.deepEqual(plannedStepsOf(n1, null), []);
		assert.ok(!plannedStepsOf(n1, { power: 'on' }).includes('power-off'));
	});
}

test('a host that we powered off stays failed, even if the matrix ignores hosts that are down everywhere', () => {
	const { matrix } = defaultSettings;
	const actions = { ...matrix.actions, 'down/down/down': 'none' as const };
	const spec = { settings: { fencing: powerOffFencing, matrix: { ...matrix, actions } } };
	assert.deepEqual(plannedStepsOf('up/up/down', null, spec), ['power-off']);
	assert.deepEqual(plannedStepsOf(dead, null, spec), []);
	assert.deepEqual(plannedStepsOf(dead, proof, spec), ['notify']);
});

test('an incident with a power-off closes when the host is back, but not while gossip may lag', () => {
	const after = (seconds: number) => {
		const incidents = { n1: fencingIncidentOf('n1', -seconds, {}) };
		return plannedClosings(
			planAfter(30, { settings: { fencing: powerOffFencing }, kv: { incidents } }),
		);
	};
	assert.deepEqual([after(50), after(60)], [[], ['n1']]);
});

test('a host that was powered off and came back unreported is critical for a day: its VMs are down', () => {
	const findings = (fencingState: Partial<Fencing>, hours: number) => {
		const closed_at = now - hours * 3_600_000;
		const incident = fencingIncidentOf('n1', -90_000, { ...proof, ...fencingState });
		const history = { x: closedIncident(incident, 'returned', closed_at) };
		return decidePipelineFindings(planAfter(10, { kv: { history } })).map(summarizeFinding);
	};
	assert.deepEqual(findings({}, 23), ['2 vms-stopped n1: hostmonitor acknowledge n1']);
	assert.deepEqual([findings({}, 25), findings({ offs: 0 }, 1)], [[], []]);
});

// The stored fencing state.

const host: HostFacts = {
	host: 'n1',
	name: 'N1',
	vector: { management: 'down', tenant: 'unknown', storage: 'down' },
	verdict: 'recovery',
	upDespiteConsul: [],
	onlyKernelOn: [],
	incident: undefined,
	last: undefined,
	left: [],
	maintenance: null,
};
const start = { controller: 'c2', now, generatedTime: isoTimeAt(-1) };
const progress = (at = now, { continues = false, round = 1 } = {}) => ({
	round,
	continues,
	now: at,
	random: 1,
});
const read = (incident: Incident, reading: PowerReading, at = now, vector = host.vector) =>
	withBmcReading(deepFreeze(incident), reading, { vector }, progress(at), powerOffFencing);
const [on, off] = [{ kind: 'on' }, { kind: 'off' }] as const;
const error = { kind: 'error', error: 'fence_x exited with 1' } as const;

test('the first round opens the incident without an attempt, and blocks other controllers while it runs', () => {
	const opened = withNewRound(undefined, host, 'power-off', powerOffFencing, start);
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
			generated_time: isoTimeAt(-1),
			committed_at: now,
			outcome: 'unsent',
			look_ups: [],
		},
		next_try: now,
		fencing: {
			mode: 'power-off',
			round: 1,
			controller: 'c2',
			offs: 1,
			readings: 0,
			failures: 0,
			next_try: now + 21_000,
		},
	});
	assert.deepEqual(
		parseIncident(JSON.parse(JSON.stringify(incidentCodec.encode(opened))), 'hosts/n1'),
		opened,
	);
});

test('the first attempt after a proof is number 1, and has its own generated time', () => {
	const proven = fencingIncidentOf('n1', -60, proof);
	const incident = withNewAttempt(deepFreeze(proven), host, {
		...start,
		generatedTime: isoTimeAt(0),
	});
	const { attempt, generated_times, state } = incident;
	assert.deepEqual([attempt.number, attempt.outcome, state], [1, undefined, 'notifying']);
	assert.deepEqual([attempt.generated_time, generated_times], [isoTimeAt(0), [isoTimeAt(0)]]);
	assert.deepEqual(incident.fencing, proven.fencing, 'the proof stays on record');
});

test('three consecutive readings of off are a proof, and one or two are not', () => {
	let incident = fencingIncidentOf('n1', -60, { error: 'old', failures: 2 });
	for (const [i, proven_at] of [undefined, undefined, now + 4000].entries()) {
		incident = read(incident, off, now + i * 2000);
		assert.equal(incident.fencing?.readings, i + 1);
		assert.equal(incident.fencing?.proven_at, proven_at);
	}
	assert.deepEqual([incident.fencing?.failures, incident.fencing?.error], [0, undefined]);
});

test('a new power-off discards all earlier readings, and a new round discards expired ones', () => {
	const before = fencingIncidentOf('n1', -60, {
		...proof,
		power: 'on',
		round: 4,
		doubt: 'on again',
	});
	const { fencing: next } = withNewRound(before, host, 'power-off', powerOffFencing, start);
	assert.deepEqual([next?.offs, next?.round, next?.readings], [2, 5, 0]);
	for (const key of ['power', 'last_result', 'proven_at', 'doubt'])
		assert.ok(!(key in (next ?? {})));
	const readings = (age: number) => {
		const old = fencingIncidentOf('n1', -60, {
			...proof,
			last_result: { kind: 'reading', at: now - age },
		});
		return withNewRound(old, host, 'read', powerOffFencing, start).fencing?.readings;
	};
	assert.deepEqual(
		[readings(timersMs.fencingProofLifetime), readings(timersMs.fencingProofLifetime + 1)],
		[3, 0],
	);
});

test('a failure is retried after a back-off that doubles up to 5 min', () => {
	const waits = [0, 1, 2, 5, 100].map((failures) => {
		const next = read(fencingIncidentOf('n1', -60, { failures }), error).fencing?.next_try ?? 0;
		return next - now;
	});
	assert.deepEqual(waits, [10_000, 20_000, 40_000, 300_000, 300_000]);
});

test('after a failed power-off the BMC is read first, because the power-off may have worked', () => {
	const failed = withRoundResult(
		deepFreeze(fencingIncidentOf('n1', -60)),
		{ ok: false, error: 'off: it hung' },
		progress(),
	);
	assert.deepEqual([failed.fencing?.error, failed.fencing?.failures], ['off: it hung', 1]);
	assert.equal(nextFencingStep(host, failed, powerOffFencing, now), 'read');
});

const up = { management: 'up', tenant: 'up', storage: 'down' } as const;
for (const [what, fencingState, reading, vector, contradiction] of [
	['reports on and never reported off', {}, on, host.vector, undefined],
	['reports on after off', { power: 'off' }, on, host.vector, reasons.bmcOnAgain],
	[
		'reports on after off, without a power-off of ours,',
		{ power: 'off', offs: 0 },
		on,
		host.vector,
		undefined,
	],
	[
		'reports off while networks have it up',
		{},
		off,
		up,
		reasons.offButUp(['management', 'tenant']),
	],
	[
		'reports off while networks have it up, without a power-off of ours,',
		{ offs: 0 },
		off,
		up,
		undefined,
	],
	['does not answer', { power: 'off' }, error, host.vector, undefined],
] as const) {
	test(`a host whose BMC ${what} is ${contradiction ? 'left to an operator' : 'tried again'}`, () => {
		const { fencing: next } = read(
			fencingIncidentOf('n1', -60, { ...fencingState, readings: 2 }),
			reading,
			now,
			vector,
		);
		assert.deepEqual([next?.doubt, next?.readings, next?.failures], [contradiction, 0, 1]);
		const incidents = { n1: fencingIncidentOf('n1', -60, { ...next, next_try: now }) };
		const spec = {
			...healthyExcept({ n1: dead }),
			settings: { fencing: powerOffFencing },
			kv: { incidents },
		};
		assert.deepEqual(closedGatesOf(planAfter(60, spec)), contradiction ? ['power'] : []);
	});
}

test('a reading counts only in its own round, and never after Masakari was notified', () => {
	const other = fencingIncidentOf('n1', -60, { round: 2 });
	assert.equal(read(other, off), other);
	const notifiedIncident = notifiedIncidentOf('n1', -60, {
		fencing: other.fencing ?? assert.fail(),
	});
	assert.equal(
		withBmcReading(notifiedIncident, on, host, progress(now, { round: 2 }), powerOffFencing),
		notifiedIncident,
	);
});

test('for any sequence of readings, a proof needs the last three to be off (property)', async () => {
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
	await fc.assert(
		fc.property(fc.array(event, { maxLength: 20 }), (events) => {
			let incident = fencingIncidentOf('n1', -60);
			let at = now;
			let consecutive = 0;
			for (const { reading, waitMs } of events) {
				at += waitMs;
				incident = read(incident, reading, at);
				const isConsecutive = consecutive > 0 && waitMs <= timersMs.fencingProofLifetime;
				consecutive = reading.kind === 'off' ? (isConsecutive ? consecutive + 1 : 1) : 0;
				const next = nextFencingStep(host, incident, { ...powerOffFencing, mode: 'verify' }, at);
				assert.equal(next, consecutive >= 3 ? 'proven' : 'read');
				parseIncident(JSON.parse(JSON.stringify(incidentCodec.encode(incident))), 'hosts/n1');
			}
		}),
	);
});
