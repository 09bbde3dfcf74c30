/** Tests which events a plan triggers, and how the outbox sends them, in virtual time. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { outboxCodec } from '#checks/events/codecs/outbox.ts';
import { decideTriggers } from '#checks/events/decide/event-triggers.ts';
import type { EventObservation } from '#checks/events/decide/observation.ts';
import { readEventVms } from '#checks/events/event-vms.ts';
import { queueAndSendEvents, type UpdateQueue } from '#checks/events/send-events.ts';
import { parseOutbox } from '#checks/events/stored-outbox.ts';
import type { QueuedEvent } from '#checks/model/event.ts';
import { unsentEventFindings } from '#checks/report/findings/pipeline/unsent-events.ts';
import type { Incident } from '#core/model/incident.ts';
import {
	healthyExcept,
	masakariOf,
	notifiedIncidentOf,
	now,
	overrideOf,
	planAfter,
	viewOf,
	type WorldSpec,
	worldOf,
} from '#test/support/memory/world.ts';

const dead = healthyExcept({ n1: 'down/down/down' });
const bothDead = healthyExcept({ n1: 'down/down/down', n2: 'down/down/down' });
const withoutMasakari = { kv: { notifiers: { c1: ['no answer'] } } };
const finished = notifiedIncidentOf('n1', -10, { masakari_status: 'finished' });
const closed = { ...finished, reason: 'returned', closed_at: now } as const;
const notifiedWorld = (changes: Partial<Incident>): WorldSpec => ({
	...dead,
	kv: { incidents: { n1: { ...finished, ...changes } } },
});

/**
 * Returns the event input of a world. The test worlds have Consul servers without hostmonitor,
 * whose events are left out.
 */
function eventObservationOf(spec: WorldSpec): EventObservation {
	const input = decideTriggers(planAfter(40, spec));
	return {
		...input,
		triggers: input.triggers.filter(({ code }) => code !== 'controller-silent'),
	};
}

const rows: readonly (readonly [string, WorldSpec, readonly string[]])[] = [
	['all hosts are healthy', {}, []],
	['two hosts failed at the same time', bothDead, ['critical host-waits held-by-together']],
	['a host is off in its maintenance', { ...dead, kv: { maintenance: { n1: overrideOf() } } }, []],
	['a host was shut down', healthyExcept({ n1: 'left/left/left' }), []],
	[
		'a host failed during a pause',
		{ ...dead, kv: { pauses: { ann: overrideOf() } } },
		['warning host-waits n1'],
	],
	['the recovery is running', notifiedWorld({ masakari_status: 'running' }), []],
	['Masakari has finished', notifiedWorld({}), ['info host-recovered n1']],
	[
		'Masakari has finished, and a VM failed',
		notifiedWorld({ vms: { total: 2, running: 1, failed: 1, why: [] } }),
		['critical recovery-failed n1'],
	],
	[
		'a whole outage passed between two cycles',
		{ kv: { history: { 'Z-n1': closed } } },
		['info host-recovered n1', 'info host-back n1'],
	],
	[
		'an outage ended so long ago that no list would show a later one',
		{ kv: { history: { 'Z-n1': { ...closed, closed_at: now - 1_800_000 } } } },
		['info host-back n1'],
	],
	[
		'an outage ended yesterday',
		{ kv: { history: { 'Z-n1': { ...closed, closed_at: now - 86_400_000 } } } },
		[],
	],
	[
		'no controller can read the storage network',
		{ unreadable: ['storage'] },
		['critical controller-fails network-unreadable'],
	],
	[
		'no controller can read a network that the matrix ignores',
		{ unreadable: ['tenant'] },
		['warning controller-fails network-unreadable'],
	],
	['Masakari is away', withoutMasakari, ['critical controller-fails controller-cannot-notify']],
	[
		'Masakari is away during a pause',
		{ kv: { ...withoutMasakari.kv, pauses: { ann: overrideOf() } } },
		['warning controller-fails controller-cannot-notify'],
	],
];
for (const [what, spec, expected] of rows) {
	test(`if ${what}, the events are: ${expected.join(', ') || 'none'}`, () => {
		assert.deepEqual(
			eventObservationOf(spec).triggers.map(
				({ level, kind, host, code }) => `${level} ${kind} ${host ?? code}`,
			),
			expected,
		);
	});
}

test('each controller that does not run hostmonitor triggers an event', () => {
	const { triggers } = decideTriggers(planAfter(40, {}, { c2: viewOf({}), c3: viewOf({}) }));
	assert.deepEqual(
		triggers.map(({ about }) => about[1]),
		['c4', 'c5', 'c9'],
	);
});

/** Simulates two controllers that share an outbox, and run every 10 s. */
function openOutbox(answer: (event: QueuedEvent) => string | null = () => null) {
	let queue: readonly QueuedEvent[] = [];
	let time = now;
	const tried: QueuedEvent[] = [];
	const update: UpdateQueue = async (next) => {
		queue = next(queue);
		parseOutbox(outboxCodec.encode({ version: 1, events: queue }), 'events/');
		return queue;
	};
	const send = async (event: QueuedEvent) => {
		tried.push(event);
		return answer(event);
	};
	const runFor = async (seconds: number, spec: WorldSpec) => {
		const input = eventObservationOf(spec);
		for (const end = time + seconds * 1000; time < end; time += 10_000) {
			for (const self of ['c2', 'c1'])
				await queueAndSendEvents(update, input, {
					self,
					now: () => time,
					hasTimeToSend: () => true,
					send,
				});
		}
		return queue;
	};
	const change = (changes: Partial<QueuedEvent>) =>
		update((events) => events.map((event) => ({ ...event, ...changes })));
	return { tried, runFor, change };
}

test('an outage of Masakari has one all-clear, and a short one has no event', async () => {
	const { tried, runFor } = openOutbox();
	for (const seconds of [60, 300]) {
		await runFor(seconds, withoutMasakari);
		await runFor(100, {});
	}
	assert.deepEqual(
		tried.map(({ kind }) => kind),
		['controller-fails', 'controller-back'],
	);
});

test('an outage is sent once however long it lasts, then its end, then the next outage', async () => {
	const { tried, runFor } = openOutbox();
	const held = { ...dead, masakari: masakariOf([]) };
	await runFor(3600, held);
	await runFor(20, {});
	await runFor(20, held);
	assert.deepEqual(await runFor(4300, {}), [], 'nothing stays in KV');
	assert.deepEqual(
		tried.filter(({ host }) => host === 'n1').map(({ kind }) => kind),
		['host-waits', 'host-back', 'host-waits', 'host-back'],
	);
	assert.equal(new Set(tried.map(({ id }) => id)).size, tried.length);
});

test("a controller's problem is sent only if it persists", async () => {
	const { tried, runFor } = openOutbox();
	const unreadableNetwork = { unreadable: ['tenant'] };
	for (const spec of [unreadableNetwork, {}, unreadableNetwork]) await runFor(50, spec);
	assert.equal(tried.length, 0);
	await runFor(50, unreadableNetwork);
	assert.equal(tried.length, 1);
});

test('the controller that acted tries first, then they take turns, and news that is a day old is reported as lost', async () => {
	const { tried, runFor } = openOutbox(() => 'failed');
	await runFor(10, notifiedWorld({ attempt: { ...finished.attempt, controller: 'c1' } }));
	const queue = await runFor(25 * 3600, {});
	assert.deepEqual(
		tried.slice(0, 3).map(({ sender }) => sender),
		['c1', 'c2', 'c1'],
	);
	assert.deepEqual(
		unsentEventFindings(queue).map(({ why }) => 'lost' in why && why.lost),
		[true],
	);
});

/** Returns an outbox whose receiver is away until `repair` is called, and the kinds that it has got. */
function openBrokenOutbox() {
	const received: string[] = [];
	let isAway = true;
	const outbox = openOutbox(({ kind }) => {
		if (isAway) return 'no answer';
		received.push(kind);
		return null;
	});
	const repair = () => {
		isAway = false;
	};
	return { ...outbox, received, repair };
}

const heldHost = { ...dead, masakari: masakariOf([]) };

for (const [kind, spec, end] of [
	['host-waits', heldHost, 'host-back'],
	['controller-fails', withoutMasakari, 'controller-back'],
] as const) {
	test(`${kind} is not given up while its cause lasts, however long the receiver is away`, async () => {
		const { runFor, received, repair } = openBrokenOutbox();
		await runFor(25 * 3600, spec);
		repair();
		await runFor(630, spec);
		assert.deepEqual(received, [kind]);
	});

	test(`${end} does not overtake an alert that waits for its next try`, async () => {
		const { runFor, received, repair } = openBrokenOutbox();
		await runFor(1500, spec);
		repair();
		await runFor(900, {});
		assert.deepEqual(received, [kind, end]);
	});
}

test('a fault that has come back while the receiver was away is the last word', async () => {
	const { runFor, received, repair } = openBrokenOutbox();
	for (const spec of [withoutMasakari, {}, withoutMasakari]) await runFor(1500, spec);
	repair();
	await runFor(1800, withoutMasakari);
	assert.deepEqual(received, ['controller-fails', 'controller-back', 'controller-fails']);
});

test('an alert that is stored as lost is sent while its cause lasts', async () => {
	const { runFor, received, repair, change } = openBrokenOutbox();
	await runFor(300, heldHost);
	await change({ state: 'lost', tries: 20 });
	repair();
	await runFor(630, heldHost);
	assert.deepEqual(received, ['host-waits']);
});

test('an event whose sender dies is sent again, with the same id', async () => {
	const { tried, runFor } = openOutbox(({ tries }) => (tries === 1 ? assert.fail('dies') : null));
	await assert.rejects(runFor(60, notifiedWorld({})), /dies/);
	await runFor(200, notifiedWorld({}));
	assert.deepEqual(
		tried.map(({ id }) => id),
		[tried[0]?.id, tried[0]?.id],
	);
});

test("a recovery's event lists the VMs that stayed or moved, and no other VM of the destination", async () => {
	const vm = (id: string) => ({ id, name: id, status: 'ACTIVE', fault: null, project: 'shop' });
	const vms = await readEventVms(
		{ host: 'n1', kind: 'recovery-failed' },
		worldOf(notifiedWorld({})),
		{
			readVms: async (host) => ({ ok: true, value: (host === 'n1' ? ['a'] : ['b', 'c']).map(vm) }),
			readEvacuations: async () => ({
				ok: true,
				value: [{ id: 1, vm: 'b', status: 'done', to: 'n2' }],
			}),
		},
	);
	assert.deepEqual(
		vms?.map(({ id, project, host }) => `${id} ${project} ${host}`),
		['a shop n1', 'b shop n2'],
	);
});
