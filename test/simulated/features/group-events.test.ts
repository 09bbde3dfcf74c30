/** Tests which events an outage of several hosts, or a flapping host, sends over time. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decideQueue } from '#checks/events/decide/outbox.ts';
import type { EventTrigger } from '#checks/events/decide/trigger.ts';
import { eventInput } from '#checks/messages/events.ts';
import type { QueuedEvent } from '#checks/model/event.ts';
import {
	hostNames,
	masakariOf,
	now,
	overrideOf,
	withSameHealth,
} from '#test/support/memory/world.ts';
import {
	allClear,
	blocked,
	dead,
	evacuated,
	eventsOf,
	failedFor,
	heard,
	inMaintenance,
	type Phase,
	page,
	paused,
	rack,
	rackDead,
	rackWithoutStorage,
	rackWithoutTenant,
	repeat,
	summaryOf,
	withoutStorage,
	withoutTenant,
} from './event-phases.ts';

const rows: readonly (readonly [string, readonly Phase[], readonly string[]])[] = [
	[
		'a rack is dead for long',
		[
			[900, rackDead],
			[290, {}],
		],
		[page],
	],
	[
		'a switch crashes in a loop',
		[...repeat(6, [180, rackDead], [120, {}]), [200, {}]],
		[page, allClear],
	],
	[
		'a rack fails again after its all-clear',
		repeat(2, [100, rackDead], [320, {}]),
		[page, allClear, page, allClear],
	],
	[
		'spanning tree blocks a storage switch for 55 s',
		[
			[50, rackWithoutStorage],
			[10, { w001: withoutStorage }],
			[320, {}],
		],
		[],
	],
	[
		'the hosts of a rack fail one after the other',
		[
			...rack.map((_, i): Phase => [10, withSameHealth(rack.slice(0, i + 1), dead)]),
			[200, rackDead],
		],
		[page],
	],
	[
		'a further host dies just after the page',
		[
			[90, rackDead],
			[200, { ...rackDead, n1: dead }],
		],
		[page, 'critical host-waits n1'],
	],
	[
		'a further host loses its storage just after the page',
		[
			[90, rackWithoutStorage],
			[200, { ...rackWithoutStorage, n1: withoutStorage }],
		],
		[page, 'critical host-waits n1'],
	],
	[
		'a host without storage dies',
		[
			[400, rackWithoutStorage],
			[30, { ...rackWithoutStorage, w001: dead }],
		],
		[page, 'critical host-waits w001'],
	],
	[
		'a second pair of hosts dies later',
		[
			[300, rackDead],
			[100, { ...rackDead, n1: dead, n2: dead }],
		],
		[page, 'critical host-waits 2'],
	],
	[
		'one port is a minute late',
		[
			[100, rackDead],
			[60, { w001: dead }],
			[320, {}],
		],
		[page, allClear],
	],
	[
		'one host stays down after the repair',
		[
			[100, rackDead],
			[400, { w001: dead }],
		],
		[page, 'critical host-waits w001'],
	],
	[
		'a rack loses its tenant network briefly',
		[
			[170, rackWithoutTenant],
			[200, {}],
		],
		[],
	],
	[
		'a rack loses its tenant network',
		[
			[1800, rackWithoutTenant],
			[330, {}],
		],
		[page, allClear],
	],
	['a rack in maintenance loses its tenant network', [[400, rackWithoutTenant, inMaintenance]], []],
	[
		'a host loses its tenant network',
		[
			[1800, { n1: withoutTenant }],
			[330, {}],
		],
		['critical host-waits n1', 'info host-back n1'],
	],
	[
		'a rack without its tenant network loses its storage',
		[
			[200, rackWithoutTenant],
			[80, withSameHealth(rack, 'up/down/down')],
		],
		[page, page],
	],
	[
		'a host that Nova hears dies',
		[
			[100, { n1: dead }, heard],
			[100, { n1: dead }, { masakari: masakariOf([]) }],
		],
		['critical host-waits n1', 'critical host-waits n1'],
	],
	[
		'a held host needs another command',
		[
			[200, { n1: dead }, { masakari: { ok: false, error: 'away' } }],
			[200, { n1: dead }, { masakari: masakariOf([]) }],
		],
		['critical host-waits n1', 'critical host-waits n1'],
	],
	[
		'a held host needs another command for only a minute',
		[
			[200, { n1: dead }, { masakari: { ok: false, error: 'away' } }],
			[60, { n1: dead }, { masakari: masakariOf([]) }],
			[200, { n1: dead }, { masakari: { ok: false, error: 'away' } }],
		],
		['critical host-waits n1'],
	],
	[
		'a blocked rack comes back',
		[
			[100, rackDead],
			...rack
				.slice(5)
				.map((_, i): Phase => [10, withSameHealth(rack.slice(2 * i + 2), dead), blocked]),
			[100, {}, blocked],
		],
		[page, 'critical recovery-failed 10'],
	],
	['a rack dies during a pause', [[200, rackDead, paused]], ['warning host-waits 10']],
	[
		'a rack is back with stopped VMs',
		[
			[100, rackDead],
			[30, {}, { stopped: ['w001'] }],
			[400, {}, { stopped: rack }],
		],
		[page, 'critical host-back 10'],
	],
	[
		'a rack is evacuated',
		[
			[100, rackDead],
			[20, rackDead, { kv: { incidents: evacuated } }],
		],
		[page, 'info host-recovered 10'],
	],
	[
		'the evacuations of a rack fail one after the other',
		[
			[100, rackDead],
			...rack.map((_, i): Phase => [10, rackDead, failedFor(rack.slice(0, i + 1))]),
			[200, rackDead, failedFor(rack)],
		],
		[page, 'critical recovery-failed 10'],
	],
	[
		'one evacuation of a rack fails',
		[
			[100, rackDead],
			[200, rackDead, failedFor(['w001'])],
		],
		[page, 'critical recovery-failed w001'],
	],
	[
		'a dead rack is put into maintenance',
		[
			[100, rackDead],
			[100, rackDead, inMaintenance],
			[400, {}],
		],
		[page, allClear],
	],
	[
		'a switch crashes ten times',
		[...repeat(10, [90, rackDead], [30, {}]), [320, {}]],
		[page, allClear],
	],
	[
		'a switch crashes ten times, each too briefly for a page',
		[...repeat(10, [40, rackDead], [20, {}]), [320, {}]],
		[page, allClear],
	],
	[
		'a held host crashes ten times',
		[...repeat(10, [90, { n1: dead }, paused], [10, {}, paused]), [320, {}, paused]],
		['warning host-waits n1', 'info host-back n1'],
	],
	['a storage port fails four times', repeat(4, [40, { n1: withoutStorage }], [20, {}]), []],
	[
		'a storage port flaps for half an hour',
		[...repeat(30, [40, { n1: withoutStorage }], [20, {}]), [320, {}]],
		['critical host-waits n1', 'info host-back n1'],
	],
	[
		'a flapping host dies',
		[...repeat(8, [20, { n1: withoutStorage }], [20, {}]), [400, { n1: dead }]],
		['critical host-waits n1', 'critical host-waits n1'],
	],
	[
		'one of two hosts that have died together keeps booting and dying',
		repeat(9, [200, { n1: dead, n2: dead }], [250, { n2: dead }]),
		['critical host-waits 2', 'critical host-waits n1'],
	],
	[
		'a host flaps in its maintenance',
		repeat(8, [20, { n1: dead }, { kv: { maintenance: { n1: overrideOf() } } }], [20, {}]),
		[],
	],
	[
		'all ports of a switch flap',
		[...repeat(15, [40, rackWithoutStorage], [20, {}]), [320, {}]],
		[page, allClear],
	],
];
for (const [what, phases, expected] of rows) {
	test(`if ${what}, the events are: ${expected.slice(0, 4).join(', ') || 'none'}`, async () => {
		assert.deepEqual((await eventsOf(phases)).sent.map(summaryOf), expected);
	});
}

for (const [who, hosts] of [
	['rack', rack],
	['host', ['n1']],
] as const) {
	test(`a dead ${who} is paged as soon after flaps as without`, async () => {
		const death: Phase = [100, withSameHealth(hosts, dead)];
		const lastPageAfter = async (before: Phase[]) => {
			const { at, code } = (await eventsOf([...before, death])).sent.at(-1) ?? assert.fail();
			return { seconds: (at - now) / 1000, code };
		};
		const expected = await lastPageAfter([[320, {}]]);
		assert.ok(expected.seconds <= 380);
		const flaps = repeat(8, [20, withSameHealth(hosts, withoutStorage)], [20, {}]);
		assert.deepEqual(await lastPageAfter(flaps), expected);
	});
}

test('if not all flapping hosts can be counted, their event says "at least"', async () => {
	const hosts = hostNames(90, 'compute.'.repeat(20));
	const phases = repeat(
		7,
		[10, withSameHealth(hosts, withoutStorage)],
		[20, withSameHealth(hosts, 'up/up/up')],
	);
	const event = (await eventsOf(phases)).sent.find(({ code }) => code === 'host-flapping');
	const { env } = eventInput(event ?? assert.fail(), null);
	assert.match(env['HOSTMONITOR_SUBJECT'] ?? '', /: At least \d+ hosts are flapping/);
	assert.match(env['HOSTMONITOR_MESSAGE'] ?? '', /^At least \d+ hosts /);
});

test("a group's event and its all-clear list the hosts and share an id, and nothing stays in KV", async () => {
	const { sent, queue } = await eventsOf([
		[100, rackDead],
		[4600, {}],
	]);
	const payloads = sent.map((event) => JSON.parse(eventInput(event, null).stdin));
	assert.deepEqual(
		payloads.map(({ group, host, hosts }) => ({ group, host, hosts })),
		Array(2).fill({ group: sent[0]?.id, host: null, hosts: rack }),
	);
	for (const { text } of payloads) assert.ok(text.includes(rack.join(', ')), text);
	assert.deepEqual(queue, []);
});

const triggerOf = (host: string, more: Partial<EventTrigger> = {}): EventTrigger => ({
	...{ kind: 'host-waits', about: [host, 2], level: 'critical', code: 'held-by-disks' },
	...{ host, text: 'x'.repeat(500), fix: null, step: more.code ?? 'decide-on-disks', ...more },
});

/** Returns the queue after these triggers have lasted for two minutes. */
const queueAfter = (triggers: readonly EventTrigger[], before: readonly QueuedEvent[] = []) =>
	[0, 60, 120].reduce(
		(queue, seconds) =>
			decideQueue(queue, { triggers, hosts: null }, { self: 'c1', now: now + seconds * 1000 }),
		before,
	);

test("a group's failed evacuations do not hide that the VMs of one host run twice", () => {
	const kind = 'recovery-failed';
	const failed = triggerOf('', { kind, code: kind, host: null, group: { hosts: rack } });
	const queue = queueAfter(
		[failed, triggerOf('w001', { kind, code: 'vms-run-twice' })],
		queueAfter([failed]),
	);
	assert.deepEqual(
		queue.map(({ code }) => code),
		[kind, 'vms-run-twice'],
	);
});

test('the same step pages again only for a later outage', () => {
	const stoppedAt = (at: number) =>
		triggerOf('n1', {
			kind: 'host-back',
			about: ['n1', at],
			code: 'vms-stopped',
			outageAt: new Map([['n1', at]]),
		});
	const paged = queueAfter([stoppedAt(now - 60_000)]);
	assert.equal(queueAfter([stoppedAt(now - 30_000)], paged).length, 1);
	assert.equal(queueAfter([stoppedAt(now + 30_000)], paged).length, 2);
});

test('a full queue takes an unreachable host, and one event names the hosts that got none', () => {
	const running = hostNames(150).map((host) => triggerOf(host));
	const queue = queueAfter(
		[...running, triggerOf('dead', { isUnreachable: true })],
		queueAfter(running),
	);
	assert.deepEqual(queue.slice(100).map(summaryOf), [
		'critical host-waits 50',
		'critical host-waits dead',
	]);
	assert.deepEqual(queue[100]?.group?.hosts, hostNames(150).slice(100));
});

test('the event of 10,000 hosts with long names fits into KV, and is queued once', () => {
	const hosts = hostNames(10_000, 'compute.'.repeat(8));
	const queue = queueAfter([triggerOf('', { host: null, group: { hosts } })]);
	assert.deepEqual(queue.map(summaryOf), ['critical host-waits 10000']);
	assert.ok(JSON.stringify(queue).length < 512 * 1024);
});
