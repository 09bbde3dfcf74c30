/** Tests the findings of checks/pipeline, and when each becomes a warning or critical. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decideTriggers } from '#checks/events/decide/event-triggers.ts';
import {
	countMonitored,
	decidePipelineFindings,
} from '#checks/report/findings/pipeline/pipeline-findings.ts';
import { type Plan, plan } from '#core/decide/plan.ts';
import { countFailedAndHeld, type FailureCounts } from '#core/decide/view.ts';
import { summarizeFinding } from '#test/support/findings.ts';
import { fencingIncidentOf } from '#test/support/memory/fencing.ts';
import {
	allUpSnapshotsOf,
	closedGatesOf,
	defaultHosts,
	healthyExcept,
	healthyHosts,
	incidentOf,
	masakariOf,
	notificationRowOf,
	notifiedIncidentOf,
	now,
	overrideOf,
	planAfter,
	planAfterTimeline,
	planFromView,
	readsOf,
	uptime,
	viewOf,
	type WorldSpec,
	withViews,
	worldOf,
} from '#test/support/memory/world.ts';

const summaries = (result: Plan) => decidePipelineFindings(result).map(summarizeFinding);
const factsOf = (result: Plan) => decidePipelineFindings(result).map(({ why }) => why);
const levels = (result: Plan) => decidePipelineFindings(result).map(({ level }) => level);

const dead = healthyExcept({ n1: 'down/down/down' });
const twoDead = healthyExcept({ n1: 'down/down/down', n2: 'down/down/down' });
const storageDown = healthyExcept({ n1: 'up/up/down' });
const left = healthyExcept({ n1: 'left/left/left' });

test('a healthy cloud has no findings, only counts of what is monitored', () => {
	const result = planAfter(60, {});
	assert.deepEqual(decidePipelineFindings(result), []);
	const counts = { hosts: 23, networks: 3, inMaintenance: 0, isActing: true };
	assert.deepEqual(countMonitored(result), counts);
	const kv = { maintenance: { n1: overrideOf(), gone: overrideOf(), n2: overrideOf(-3600) } };
	const observed = plan(worldOf({ kv, settings: { mode: 'observe' } }));
	assert.deepEqual(countMonitored(observed), { ...counts, inMaintenance: 1, isActing: false });
});

test('a lock that is older than any run is critical, with the command that frees it (I9)', () => {
	const summaries = (seconds: number) => {
		const result = plan(worldOf({ kv: { lockedAt: now + seconds * 1000 } }));
		return decidePipelineFindings(result, 'site').map(summarizeFinding);
	};
	const text = '2 lock-stuck: consul kv delete site/lock';
	assert.deepEqual([-5, -119, -120, 120].map(summaries), [[], [], [text], [text]]);
});

// Failed hosts

test('a failed host is a warning at first, and critical after 30 s, with a remedy (I9)', () => {
	assert.deepEqual(summaries(planAfter(20, dead)), ['1 to-be-reported n1']);
	const held = 'held-by-together n1: hostmonitor recover n1 --reason "TEXT"';
	assert.equal(summaries(planAfter(20, twoDead))[0], `1 ${held}`);
	assert.equal(summaries(planAfter(30, twoDead))[0], `2 ${held}`);
});
test('the finding of hosts that lost one network at the same time names that network', () => {
	const [why] = factsOf(planAfter(30, healthyExcept({ n1: 'up/up/down', n2: 'up/up/down' })));
	const holds = [{ gate: 'together', kind: 'fell-together', others: ['n2'], power: null }];
	const timing = { others_at: now - 60_000 };
	assert.deepEqual(why, { name: 'n1', holds, dead: true, only: { storage: 'down' }, timing });
});
const pauses = { deploy: overrideOf(7200) };
for (const { name, spec, level, expected } of [
	{
		name: 'recoveries are paused',
		spec: { ...dead, kv: { pauses } },
		level: 1,
		expected: 'held-by-paused n1: hostmonitor resume deploy',
	},
	{
		name: 'it is in maintenance',
		spec: { ...dead, kv: { maintenance: { n1: overrideOf() } } },
		level: 1,
		expected: 'held-by-maintenance n1: hostmonitor maintenance --clear n1',
	},
	{
		name: 'this controller only observes',
		spec: { ...dead, settings: { mode: 'observe' } },
		level: 1,
		expected: 'held-by-mode n1',
	},
	{
		name: 'it is in no failover segment',
		spec: { ...dead, masakari: masakariOf([]) },
		level: 2,
		expected: 'held-by-masakari n1: hostmonitor protect n1',
	},
] as const) {
	test(`a host that failed an hour ago is ${level === 2 ? 'critical' : 'a warning'} if ${name}`, () => {
		const found = decidePipelineFindings(
			planAfterTimeline([
				[0, spec],
				[3600, spec],
			]),
		);
		assert.deepEqual(found.filter(({ host }) => host === 'n1').map(summarizeFinding), [
			`${level} ${expected}`,
		]);
	});
}
test('a host that left and never came back is a warning after 30 min, and critical after 2 h if its VMs are unknown', () => {
	const after = [600, 1900, 7300].map((at) =>
		levels(
			planAfterTimeline([
				[0, left],
				[at, left],
			]),
		),
	);
	assert.deepEqual(after, [[], [1], [2]]);
});
test('a host that was forced out of Consul while it was down is critical at once', () => {
	assert.deepEqual(levels(planFromView(left, 0, planAfter(60, twoDead).view)), [2]);
});

// Hosts whose state is unknown

const snapshots = allUpSnapshotsOf(readsOf(healthyHosts));
const lost = { ...healthyExcept({ n1: 'absent/absent/absent' }), kv: { snapshots } };
test('a host that Consul no longer lists is critical, with a remedy', () => {
	assert.deepEqual(summaries(plan(worldOf(lost))), [
		'2 host-lost n1: hostmonitor recover n1 --reason "TEXT"',
	]);
	const incidents = { n1: notifiedIncidentOf('n1', -600, { masakari_status: 'finished' }) };
	const reported = worldOf({ ...lost, kv: { snapshots, incidents } });
	assert.deepEqual(levels(plan(reported)), [1], 'it only warns if Masakari was notified');
});
test('a host that Consul no longer lists only warns during a pause, as it did while it was down', () => {
	const during = (until: number) =>
		levels(plan(worldOf({ ...lost, kv: { snapshots, pauses: { ann: overrideOf(until) } } })));
	assert.deepEqual([during(7200), during(-60)], [[1, 1], [2]]);
});
test('recover is not suggested right after a crash, while catalog and gossip disagree', () => {
	for (const n1 of ['suspect/suspect/suspect', 'down/down/suspect']) {
		assert.deepEqual(summaries(plan(worldOf(healthyExcept({ n1 })))), ['1 host-undecided n1'], n1);
	}
});
test('a host whose verdict is undecided for 30 s is critical (I9)', () => {
	const late = [20, 40].map((seconds) =>
		levels(planAfter(seconds, healthyExcept({ n1: 'down/down/suspect' }))),
	);
	assert.deepEqual(late, [[1], [2]]);
});
test('a failed host that is undecided since a reboot is critical, unless its hold is intended', () => {
	const view = { ...planAfter(10, dead).view, bootId: 'the previous boot' };
	const levelWith = (spec: WorldSpec) => {
		const result = planFromView({ ...dead, unreadable: ['storage'], ...spec }, 0, view);
		return decidePipelineFindings(result).find(({ host }) => host === 'n1')?.level;
	};
	const paused = { kv: { pauses: { ann: overrideOf() } } };
	assert.deepEqual(
		[{}, paused, { settings: { mode: 'observe' } } as const].map(levelWith),
		[2, 1, 1],
	);
});
test('a failed host is critical if the storage network cannot be read', () => {
	const found = summaries(planAfter(60, { ...dead, unreadable: ['storage'] }));
	assert.deepEqual(found, [
		'2 network-unreadable: systemctl status consul@storage',
		'2 host-lost n1: hostmonitor recover n1 --reason "TEXT"',
	]);
});
test('a failed host whose address another node has taken is critical', () => {
	assert.deepEqual(
		levels(planAfter(60, { ...storageDown, probes: { 'n1/storage': 'unsent' } })),
		[2],
	);
});

// Hosts that are still running

const probeAnswered: WorldSpec = { ...storageDown, probes: { 'n1/storage': 'answered' } };
test('a dead agent on a running host warns, and is critical after 30 s if its link may be down', () => {
	assert.deepEqual(summaries(planAfter(20, probeAnswered)), ['1 agent-dead n1']);
	assert.deepEqual(summaries(planAfter(40, probeAnswered)), ['2 agent-dead n1']);
	assert.deepEqual(factsOf(planAfter(40, probeAnswered)), [
		{ name: 'n1', networks: ['storage'], late: true },
	]);
});
for (const { name, spec } of [
	{ name: 'its agent left', spec: { ...probeAnswered, ...healthyExcept({ n1: 'up/up/left' }) } },
	{
		name: 'it is in maintenance',
		spec: { ...probeAnswered, kv: { maintenance: { n1: overrideOf() } } },
	},
	{
		name: 'the matrix tolerates the loss of that network',
		spec: { ...healthyExcept({ n1: 'up/down/up' }), probes: { 'n1/tenant': 'refused' } },
	},
] as const) {
	test(`a dead agent on a running host stays a warning if ${name}`, () => {
		assert.deepEqual(levels(planAfter(600, spec)), [1]);
	});
}
test('a running host whose storage agent left, and that is unreachable there, is critical after 5 min', () => {
	const storageLeft = healthyExcept({ n1: 'up/up/left' });
	const after = [290, 310].map((at) =>
		levels(
			planAfterTimeline([
				[0, storageLeft],
				[at, storageLeft],
			]),
		),
	);
	assert.deepEqual(after, [[], [2]]);
});

test('a controller that cannot evaluate a host leaves its page to one that has it failed', () => {
	const lost = healthyExcept({ n1: 'suspect/suspect/suspect' });
	assert.deepEqual(levels(planAfter(40, lost)), [2]);
	const peers = { c2: viewOf(healthyExcept({ n1: 'down/down/down' })) };
	assert.deepEqual(levels(planAfter(40, lost, peers)), [1]);
});

test('a host that fails long after its storage agent left is critical', () => {
	const agentLeft = {
		...healthyExcept({ n1: 'up/up/left' }),
		probes: { 'n1/storage': 'answered' },
	} as const;
	const died = healthyExcept({ n1: 'down/down/left' });
	const result = planAfterTimeline([
		[0, agentLeft],
		[300, agentLeft],
		[310, died],
		[341, died],
	]);
	assert.deepEqual(levels(result), [2]);
});
test('a host that is down on a network that the matrix tolerates is a warning', () => {
	assert.deepEqual(summaries(planAfter(60, healthyExcept({ n1: 'up/down/up' }))), [
		'1 left-alone n1',
	]);
});

// Incidents

const summariesWithIncident = (incident: ReturnType<typeof incidentOf>, spec = dead) =>
	summaries(planAfter(60, { ...spec, kv: { incidents: { n1: incident } } }));
for (const { name, incident, level, expected } of [
	{
		name: 'is being recovered',
		incident: notifiedIncidentOf('n1', -60, { masakari_status: 'running' }),
		level: 1,
		expected: 'host-reported n1',
	},
	{
		name: 'could not be recovered',
		incident: notifiedIncidentOf('n1', -60, { masakari_status: 'failed' }),
		level: 2,
		expected: 'recovery-failed n1: hostmonitor restart-vms n1 --is-off',
	},
	{
		name: 'could not be recovered, and its VMs were moved by hand',
		incident: notifiedIncidentOf('n1', -60, {
			masakari_status: 'failed',
			vms: { total: 2, running: 2, failed: 0, why: [] },
		}),
		level: 1,
		expected: 'host-reported n1',
	},
	{
		name: 'could not be recovered, which an operator acknowledged',
		incident: notifiedIncidentOf('n1', -60, {
			masakari_status: 'failed',
			acknowledged: overrideOf(),
		}),
		level: 1,
		expected: "host-reported n1: hostmonitor restart-vms n1 --vm '*'",
	},
	{
		name: 'was refused by Masakari for a minute',
		incident: incidentOf('n1', -60, { attempt: { outcome: 'refused', error: '400' } }),
		level: 2,
		expected: 'not-reported-yet n1',
	},
] as const) {
	test(`a host that ${name} is ${level === 2 ? 'critical' : 'a warning'}`, () => {
		assert.deepEqual(summariesWithIncident(incident), [`${level} ${expected}`]);
	});
}
test('an attempt whose outcome is unknown is a warning for the first 30 s', () => {
	const kv = { incidents: { n1: incidentOf('n1', -1) } };
	assert.deepEqual(summaries(planAfter(16, { ...dead, kv })), ['1 not-reported-yet n1']);
	const progress = { kind: 'attempt', number: 1, outcome: 'open', error: null };
	assert.deepEqual(factsOf(planAfter(16, { ...dead, kv })), [{ name: 'n1', progress, holds: [] }]);
	assert.deepEqual(levels(planAfter(31, { ...dead, kv })), [2]);
});
test('a notification that Masakari has, and that is being recorded, is no hold that pages', () => {
	const spec = {
		...dead,
		settings: { unreachableGraceMs: 45_000 },
		kv: { incidents: { n1: incidentOf('n1', -1) } },
		masakari: masakariOf(Object.keys(healthyHosts), [notificationRowOf('n1', -1)]),
	};
	assert.deepEqual(closedGatesOf(planAfter(46, spec)), ['masakari']);
	assert.deepEqual(
		[46, 91].map((seconds) => levels(planAfter(seconds, spec))),
		[[1], [1]],
	);
});
test("an unsent notification is also critical if the host's verdict is undecided", () => {
	const kv = { incidents: { n1: incidentOf('n1', -60, { attempt: { outcome: 'refused' } }) } };
	const spec = { ...healthyExcept({ n1: 'up/up/suspect' }), kv };
	assert.deepEqual(levels(plan(worldOf(spec))), [2]);
});
test('a host that is coming back is a warning, unless its recovery has failed', () => {
	const after = (masakari_status: 'finished' | 'failed') =>
		summaries(
			planAfter(10, {
				kv: { incidents: { n1: notifiedIncidentOf('n1', -60, { masakari_status }) } },
			}),
		);
	assert.deepEqual(after('finished'), ['1 coming-back n1']);
	assert.deepEqual(after('failed'), ['2 recovery-failed n1: hostmonitor restart-vms n1']);
});
test('a notified host that was briefly up is reported as possibly failed again', () => {
	const incident = notifiedIncidentOf('n1', -60, { outages: { storage: 100 } });
	assert.equal(summariesWithIncident(incident).length, 1);
	const again = summariesWithIncident(incident, { ...dead, index: 101 });
	const died = 'died-again n1: consul kv delete hostmonitor/hosts/n1';
	assert.equal(again[0], `2 ${died}`);
	const known = summariesWithIncident(
		{ ...incident, acknowledged: overrideOf() },
		{ ...dead, index: 101 },
	);
	assert.deepEqual(known, [`1 ${died}`, '1 host-reported n1']);
});

// Controllers, networks and KV

const viewWithOtherConfig = viewOf({ digest: 'other' });
const yielding = { until: uptime + 30, reason: 'connection refused' };
for (const { name, result, expected, why } of [
	{
		name: 'a value in KV does not parse',
		result: plan(worldOf({ kv: { unreadable: [{ key: 'hosts/n2', error: 'is empty' }] } })),
		expected: '2 key-unreadable: consul kv get hostmonitor/hosts/n2',
		why: { prefix: 'hostmonitor', key: 'hosts/n2', error: 'is empty' },
	},
	{
		name: 'a network cannot be read',
		result: plan(worldOf({ unreadable: ['tenant'] })),
		expected: '2 network-unreadable: systemctl status consul@tenant',
		why: { network: 'tenant', error: 'no leader' },
	},
	{
		name: 'recoveries are paused',
		result: plan(worldOf({ kv: { pauses: { deploy: overrideOf(), old: overrideOf(-60) } } })),
		expected: '1 paused: hostmonitor resume deploy',
		why: { pause: 'deploy', said: overrideOf() },
	},
	{
		name: 'another controller has another configuration',
		result: plan(withViews(worldOf(), { c2: viewWithOtherConfig })),
		expected: '1 configuration-differs: hostmonitor validate',
		why: { controller: 'c2' },
	},
	{
		name: 'a hand-written recover override never expires',
		result: plan(worldOf({ kv: { recover: { n1: overrideOf() } } })),
		expected: '1 recover-ignored n1: consul kv delete hostmonitor/recover/n1',
		why: { name: 'n1', key: 'hostmonitor/recover/n1' },
	},
	{
		name: 'this controller yields to the others',
		result: planFromView({}, 0, { ...planAfter(10, {}).view, yielding }),
		expected: '1 stands-back',
		why: { error: 'connection refused' },
	},
] as const) {
	test(`there is a finding if ${name}`, () => {
		assert.deepEqual([summaries(result), factsOf(result)], [[expected], [why]]);
	});
}
test('two Consul members that are the same host are reported', () => {
	const reads = readsOf(healthyHosts);
	const { storage: read } = reads;
	assert.ok(read?.ok);
	const spec = { reads: { ...reads, storage: { ...read, nameCollisions: [['N1', 'n1']] } } };
	assert.deepEqual(summaries(plan(worldOf(spec))), ['1 twin-nodes']);
});
test('a value of a later release holds a host, and no command that would delete it is suggested', () => {
	const kv = {
		unreadable: [{ key: 'paused', error: 'version 2', isFromLaterRelease: true } as const],
	};
	assert.deepEqual(summaries(planAfter(60, { ...dead, kv })), [
		'2 key-too-new',
		'2 held-by-unreadable n1',
	]);
});
test('critical findings come before warnings', () => {
	const kv = { unreadable: [{ key: 'x', error: 'is empty' }], pauses };
	assert.deepEqual(
		levels(plan(worldOf({ ...healthyExcept({ n1: 'up/down/up' }), kv }))),
		[2, 1, 1],
	);
});

test('a handler counts the failed hosts and the held ones', () => {
	const expected: FailureCounts = { failed: 2, held: 2 };
	assert.deepEqual(countFailedAndHeld(planAfter(30, twoDead)), expected);
});

test('the first controller to see a failure is not reported as outvoted before confirm is over', () => {
	const spec = { ...healthyExcept({ n1: 'down/down/down' }), kv: { views: { c2: viewOf({}) } } };
	const codesAfter = (seconds: number) =>
		decidePipelineFindings(planAfter(seconds, spec)).map(({ code }) => code);
	assert.deepEqual([codesAfter(5), codesAfter(16)], [['to-be-reported'], ['held-by-outvoted']]);
});

test('an outvoted controller gives the other votes time before it alerts, however old the outage is', () => {
	const spec = { ...healthyExcept({ n1: 'down/down/down' }), kv: { views: { c2: viewOf({}) } } };
	const { triggers } = decideTriggers(planAfter(300, spec));
	assert.equal(triggers.find(({ code }) => code === 'held-by-outvoted')?.minDurationMs, 30_000);
});

test('a fenced host is critical during a pause, and during its maintenance', () => {
	const incidents = { n1: fencingIncidentOf('n1', -100) };
	const worstLevel = (kv: WorldSpec['kv']) =>
		decidePipelineFindings(planAfter(120, { ...dead, kv: { incidents, ...kv } }))[0]?.level;
	assert.equal(worstLevel({ pauses: { ann: overrideOf() } }), 2);
	assert.equal(worstLevel({ maintenance: { n1: overrideOf() } }), 2);
});

test('a host with an agent on another network that refuses a probe only warns for five minutes', () => {
	const spec = {
		...healthyExcept({ n1: 'up/up/down' }),
		probes: { 'n1/storage': 'refused' },
	} as const;
	const after = (seconds: number) =>
		decidePipelineFindings(planAfter(seconds, spec)).map(summarizeFinding);
	assert.deepEqual([after(290), after(300)], [['1 agent-dead n1'], ['2 agent-dead n1']]);
});

test('an exclusion that can match no host is a warning, and holds no failed host', () => {
	const settings = { hosts: { ...defaultHosts, exclude: ['“n2”', 'spare-*'] } };
	assert.deepEqual(summaries(planAfter(60, { settings })), ['1 entry-invalid']);
	assert.deepEqual(planAfter(120, { ...dead, settings }).steps, planAfter(120, dead).steps);
});
