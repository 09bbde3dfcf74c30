import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Plan, plan } from '../../../handlers/lib/decide/plan.ts';
import {
	countDead,
	countWatched,
	decideFindings,
} from '../../../handlers/lib/report/pipeline-check.ts';
import { brief } from '../../fixtures/findings.ts';
import { fencedOf } from '../../fixtures/memory/fencing.ts';
import {
	beside,
	but,
	type Given,
	incidentOf,
	later,
	masakariOf,
	notifiedOf,
	now,
	planAfter,
	play,
	quiet,
	readsOf,
	snapshotsOf,
	uptime,
	viewOf,
	wordOf,
	worldOf,
} from '../../fixtures/memory/world.ts';

const said = (planned: Plan) => decideFindings(planned).map(brief);
const whys = (planned: Plan) => decideFindings(planned).map(({ why }) => why);
const levels = (planned: Plan) => decideFindings(planned).map(({ level }) => level);

const dead = but({ n1: 'down/down/down' });
const both = but({ n1: 'down/down/down', n2: 'down/down/down' });
const storage = but({ n1: 'up/up/down' });
const left = but({ n1: 'left/left/left' });

test('of a cloud that is well nothing is said, except how much is watched', () => {
	const planned = planAfter(60, {});
	assert.deepEqual(decideFindings(planned), []);
	const watched = { hosts: 23, networks: 3, inMaintenance: 0, isActing: true };
	assert.deepEqual(countWatched(planned), watched);
	const kept = { maintenance: { n1: wordOf(), gone: wordOf(), n2: wordOf(-3600) } };
	const observed = plan(worldOf({ kept, settings: { mode: 'observe' } }));
	assert.deepEqual(countWatched(observed), { ...watched, inMaintenance: 1, isActing: false });
});

test('a lock that no run can still hold is critical, with the command that frees it (I9)', () => {
	const said = (seconds: number) => {
		const planned = plan(worldOf({ kept: { lockedAt: now + seconds * 1000 } }));
		return decideFindings(planned, 'site').map(brief);
	};
	const text = '2 lock-stuck: consul kv delete site/lock';
	assert.deepEqual([-5, -119, -120, 120].map(said), [[], [], [text], [text]]);
});

// Dead hosts

test('a dead host is a warning at first, and critical after 30 s, with the way out (I9)', () => {
	assert.deepEqual(said(planAfter(20, dead)), ['1 to-be-reported n1']);
	const held = 'held-by-together n1: hostmonitor recover n1 --reason "TEXT"';
	assert.equal(said(planAfter(20, both))[0], `1 ${held}`);
	assert.equal(said(planAfter(30, both))[0], `2 ${held}`);
});
test('of hosts that fell together on one network, that network is named', () => {
	const [why] = whys(planAfter(30, but({ n1: 'up/up/down', n2: 'up/up/down' })));
	const holds = [{ gate: 'together', kind: 'fell-together', others: ['n2'], power: null }];
	assert.deepEqual(why, { name: 'n1', holds, dead: true, only: { storage: 'down' } });
});
const pauses = { deploy: wordOf(7200) };
for (const { name, given, level, expected } of [
	{
		name: 'somebody paused recoveries',
		given: { ...dead, kept: { pauses } },
		level: 1,
		expected: 'held-by-paused n1: hostmonitor resume deploy',
	},
	{
		name: 'it is in maintenance',
		given: { ...dead, kept: { maintenance: { n1: wordOf() } } },
		level: 1,
		expected: 'held-by-maintenance n1: hostmonitor maintenance --clear n1',
	},
	{
		name: 'this controller only observes',
		given: { ...dead, settings: { mode: 'observe' } },
		level: 1,
		expected: 'held-by-mode n1',
	},
	{
		name: 'Masakari does not know it',
		given: { ...dead, masakari: masakariOf([]) },
		level: 2,
		expected: 'held-by-masakari n1: openstack segment host create n1 COMPUTE SSH SEGMENT',
	},
] as const) {
	test(`a host that has been dead for an hour is ${level === 2 ? 'critical' : 'a warning'} if ${name}`, () => {
		const found = decideFindings(
			play([
				[0, given],
				[3600, given],
			]),
		);
		assert.deepEqual(found.filter(({ host }) => host === 'n1').map(brief), [
			`${level} ${expected}`,
		]);
	});
}
test('a reboot that never came back is a warning after 30 min, and critical after 2 h', () => {
	const after = [600, 1900, 7300].map((at) =>
		levels(
			play([
				[0, left],
				[at, left],
			]),
		),
	);
	assert.deepEqual(after, [[], [1], [2]]);
});
test('a host that was forced out of Consul while it was down is critical at once', () => {
	assert.deepEqual(levels(later(left, 0, planAfter(60, both).view)), [2]);
});

// What nobody can tell

const snapshots = snapshotsOf(readsOf(quiet));
const lost = { ...but({ n1: 'absent/absent/absent' }), kept: { snapshots } };
test('a host that Consul lost sight of is critical, with the way out', () => {
	assert.deepEqual(said(plan(worldOf(lost))), [
		'2 host-lost n1: hostmonitor recover n1 --reason "TEXT"',
	]);
	const incidents = { n1: notifiedOf('n1', -600, { masakari_status: 'finished' }) };
	const reported = worldOf({ ...lost, kept: { snapshots, incidents } });
	assert.deepEqual(levels(plan(reported)), [1], 'unless it was reported');
});
test('a host that Consul lost sight of during a pause only warns, as it did while it was down', () => {
	const during = (until: number) =>
		levels(plan(worldOf({ ...lost, kept: { snapshots, pauses: { ann: wordOf(until) } } })));
	assert.deepEqual([during(7200), during(-60)], [[1, 1], [2]]);
});
test('right after a crash, while catalog and gossip differ, nobody is asked to recover the host', () => {
	for (const n1 of ['suspect/suspect/suspect', 'down/down/suspect']) {
		assert.deepEqual(said(plan(worldOf(but({ n1 })))), ['1 host-undecided n1'], n1);
	}
});
test('a host of which nobody can tell for 30 s is critical (I9)', () => {
	const late = [20, 40].map((seconds) =>
		levels(planAfter(seconds, but({ n1: 'down/down/suspect' }))),
	);
	assert.deepEqual(late, [[1], [2]]);
});
test('a dead host whose storage cannot be read is critical', () => {
	const found = said(planAfter(60, { ...dead, unreadable: ['storage'] }));
	assert.deepEqual(found, [
		'2 network-unreadable',
		'2 host-lost n1: hostmonitor recover n1 --reason "TEXT"',
	]);
});
test('a dead host whose address another one has is critical', () => {
	assert.deepEqual(levels(planAfter(60, { ...storage, probes: { 'n1/storage': 'none' } })), [2]);
});

// Living hosts

const answered: Given = { ...storage, probes: { 'n1/storage': 'answered' } };
test('a dead agent on a living host warns; if its link may be dead, too, it is critical after 30 s', () => {
	assert.deepEqual(said(planAfter(20, answered)), ['1 agent-dead n1']);
	assert.deepEqual(said(planAfter(40, answered)), ['2 agent-dead n1']);
	assert.deepEqual(whys(planAfter(40, answered)), [
		{ name: 'n1', networks: ['storage'], late: true },
	]);
});
for (const { name, given } of [
	{ name: 'its agent left', given: { ...answered, ...but({ n1: 'up/up/left' }) } },
	{
		name: 'it is in maintenance',
		given: { ...answered, kept: { maintenance: { n1: wordOf() } } },
	},
	{
		name: 'the matrix leaves it alone anyway',
		given: { ...but({ n1: 'up/down/up' }), probes: { 'n1/tenant': 'refused' } },
	},
] as const) {
	test(`a dead agent on a living host stays a warning if ${name}`, () => {
		assert.deepEqual(levels(planAfter(600, given)), [1]);
	});
}
test('a living host whose storage agent left, and does not answer there, is not forgotten', () => {
	const silent = but({ n1: 'up/up/left' });
	const after = [600, 1900, 7300].map((at) =>
		levels(
			play([
				[0, silent],
				[at, silent],
			]),
		),
	);
	assert.deepEqual(after, [[], [1], [2]]);
});
test('a host that dies after its storage agent had left for good is critical', () => {
	const alone = { ...but({ n1: 'up/up/left' }), probes: { 'n1/storage': 'answered' } } as const;
	const died = but({ n1: 'down/down/left' });
	const planned = play([
		[0, alone],
		[300, alone],
		[310, died],
		[341, died],
	]);
	assert.deepEqual(levels(planned), [2]);
});
test('a host that is down where the matrix does not mind is a warning', () => {
	assert.deepEqual(said(planAfter(60, but({ n1: 'up/down/up' }))), ['1 left-alone n1']);
});

// Incidents

const dying = (incident: ReturnType<typeof incidentOf>, given = dead) =>
	said(planAfter(60, { ...given, kept: { incidents: { n1: incident } } }));
for (const { name, incident, level, expected } of [
	{
		name: 'is being recovered',
		incident: notifiedOf('n1', -60, { masakari_status: 'running' }),
		level: 1,
		expected: 'host-reported n1',
	},
	{
		name: 'could not be recovered',
		incident: notifiedOf('n1', -60, { masakari_status: 'failed' }),
		level: 2,
		expected: 'recovery-failed n1: hostmonitor acknowledge n1',
	},
	{
		name: 'could not be recovered, and its VMs were moved by hand',
		incident: notifiedOf('n1', -60, {
			masakari_status: 'failed',
			vms: { total: 2, running: 2, failed: 0, why: [] },
		}),
		level: 2,
		expected: 'recovery-failed n1: hostmonitor acknowledge n1',
	},
	{
		name: 'could not be recovered, which somebody acknowledged',
		incident: notifiedOf('n1', -60, { masakari_status: 'failed', acknowledged: wordOf() }),
		level: 1,
		expected: 'host-reported n1',
	},
	{
		name: 'was refused by Masakari for a minute',
		incident: incidentOf('n1', -60, { attempt: { outcome: 'refused', error: '400' } }),
		level: 2,
		expected: 'not-reported-yet n1',
	},
] as const) {
	test(`a host that ${name} is ${level === 2 ? 'critical' : 'a warning'}`, () => {
		assert.deepEqual(dying(incident), [`${level} ${expected}`]);
	});
}
test('an attempt whose end is not known is a warning for the first 30 s', () => {
	const kept = { incidents: { n1: incidentOf('n1', -1) } };
	assert.deepEqual(said(planAfter(16, { ...dead, kept })), ['1 not-reported-yet n1']);
	const progress = { kind: 'attempt', number: 1, outcome: 'open', error: null };
	assert.deepEqual(whys(planAfter(16, { ...dead, kept })), [{ name: 'n1', progress, holds: [] }]);
	assert.deepEqual(levels(planAfter(31, { ...dead, kept })), [2]);
});
test('an unsent notification of a host that nobody can judge is critical, too', () => {
	const kept = { incidents: { n1: incidentOf('n1', -60, { attempt: { outcome: 'refused' } }) } };
	const given = { ...but({ n1: 'up/up/suspect' }), kept };
	assert.deepEqual(levels(plan(worldOf(given))), [2]);
});
test('a host that is coming back is a warning, unless its recovery has failed', () => {
	const after = (masakari_status: 'finished' | 'failed') =>
		said(
			planAfter(10, { kept: { incidents: { n1: notifiedOf('n1', -60, { masakari_status }) } } }),
		);
	assert.deepEqual(after('finished'), ['1 coming-back n1']);
	assert.deepEqual(after('failed'), ['2 recovery-failed n1: hostmonitor acknowledge n1']);
});
test('a reported host that was up for a moment may have died again', () => {
	const incident = notifiedOf('n1', -60, { outages: { storage: 100 } });
	assert.equal(dying(incident).length, 1);
	const again = dying(incident, { ...dead, index: 101 });
	const died = 'died-again n1: consul kv delete hostmonitor/hosts/n1';
	assert.equal(again[0], `2 ${died}`);
	const known = dying({ ...incident, acknowledged: wordOf() }, { ...dead, index: 101 });
	assert.deepEqual(known, [`1 ${died}`, '1 host-reported n1']);
});

// The pipeline itself

const other = viewOf({ digest: 'other' });
const stands_back = { until: uptime + 30, reason: 'connection refused' };
for (const { name, planned, expected, why } of [
	{
		name: 'a value in KV does not parse',
		planned: plan(worldOf({ kept: { unreadable: [{ key: 'hosts/n2', error: 'is empty' }] } })),
		expected: '2 key-unreadable: consul kv get hostmonitor/hosts/n2',
		why: { prefix: 'hostmonitor', key: 'hosts/n2', error: 'is empty' },
	},
	{
		name: 'a network cannot be read',
		planned: plan(worldOf({ unreadable: ['tenant'] })),
		expected: '2 network-unreadable',
		why: { network: 'tenant', error: 'no leader' },
	},
	{
		name: 'recoveries are paused',
		planned: plan(worldOf({ kept: { pauses: { deploy: wordOf(), old: wordOf(-60) } } })),
		expected: '1 paused: hostmonitor resume deploy',
		why: { pause: 'deploy', said: wordOf() },
	},
	{
		name: 'another controller has another configuration',
		planned: plan(beside(worldOf(), { c2: other })),
		expected: '1 configuration-differs: hostmonitor validate',
		why: { controller: 'c2' },
	},
	{
		name: 'a recover that somebody wrote by hand has no end',
		planned: plan(worldOf({ kept: { recover: { n1: wordOf() } } })),
		expected: '1 recover-ignored n1: consul kv delete hostmonitor/recover/n1',
		why: { name: 'n1', key: 'hostmonitor/recover/n1' },
	},
	{
		name: 'this controller stands back',
		planned: later({}, 0, { ...planAfter(10, {}).view, stands_back }),
		expected: '1 stands-back',
		why: { error: 'connection refused' },
	},
] as const) {
	test(`it is said if ${name}`, () => {
		assert.deepEqual([said(planned), whys(planned)], [[expected], [why]]);
	});
}
test('two members that are one host are found', () => {
	const reads = readsOf(quiet);
	const { storage: read } = reads;
	assert.ok(read?.ok);
	const given = { reads: { ...reads, storage: { ...read, twins: [['N1', 'n1']] } } };
	assert.deepEqual(said(plan(worldOf(given))), ['1 twin-nodes']);
});
test('a value of a later release holds a host, and no command is offered that would destroy it', () => {
	const kept = { unreadable: [{ key: 'paused', error: 'version 2', isLater: true } as const] };
	assert.deepEqual(said(planAfter(60, { ...dead, kept })), [
		'2 key-too-new',
		'2 held-by-unreadable n1',
	]);
});
test('the worst comes first', () => {
	const kept = { unreadable: [{ key: 'x', error: 'is empty' }], pauses };
	assert.deepEqual(levels(plan(worldOf({ ...but({ n1: 'up/down/up' }), kept }))), [2, 1, 1]);
});

test('a handler counts the hosts that are due, and those that are held', () => {
	assert.deepEqual(countDead(planAfter(30, both)), { due: 2, held: 2 });
});

test('the first controller that sees a death is not called outvoted before confirm is over', () => {
	const given = { ...but({ n1: 'down/down/down' }), kept: { views: { c2: viewOf({}) } } };
	const codesAfter = (seconds: number) =>
		decideFindings(planAfter(seconds, given)).map(({ code }) => code);
	assert.deepEqual([codesAfter(5), codesAfter(16)], [['to-be-reported'], ['held-by-outvoted']]);
});

test('a host whose power we have cut is critical during a pause, and not in its maintenance', () => {
	const incidents = { n1: fencedOf('n1', -100) };
	const worst = (kept: Given['kept']) =>
		decideFindings(planAfter(120, { ...dead, kept: { incidents, ...kept } }))[0]?.level;
	assert.equal(worst({ pauses: { ann: wordOf() } }), 2);
	assert.equal(worst({ maintenance: { n1: wordOf() } }), 1);
});

test('a host that speaks elsewhere, and whose kernel refuses a knock, wakes nobody for five minutes', () => {
	const given = { ...but({ n1: 'up/up/down' }), probes: { 'n1/storage': 'refused' } } as const;
	const after = (seconds: number) => decideFindings(planAfter(seconds, given)).map(brief);
	assert.deepEqual([after(290), after(300)], [['1 agent-dead n1'], ['2 agent-dead n1']]);
});
