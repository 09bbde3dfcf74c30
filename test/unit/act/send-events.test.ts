/** From what controllers see to the events that are sent, in virtual time. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
	readEventVms,
	sendEvents,
	type UpdateQueue,
} from '../../../handlers/lib/act/send-events.ts';
import type { QueuedEvent } from '../../../handlers/lib/model/event.ts';
import type { Incident } from '../../../handlers/lib/model/incident.ts';
import { decideSight, type Sight } from '../../../handlers/lib/report/event-triggers.ts';
import { eventLimits, findUnsent } from '../../../handlers/lib/report/outbox.ts';
import { parseOutbox } from '../../../handlers/lib/schema/kv/stored-annotations.ts';
import {
	but,
	type Given,
	notifiedOf,
	now,
	planAfter,
	viewOf,
	wordOf,
	worldOf,
} from '../../fixtures/memory/world.ts';

const dead = but({ n1: 'down/down/down' });
const both = but({ n1: 'down/down/down', n2: 'down/down/down' });
const finished = notifiedOf('n1', -10, { masakari_status: 'finished' });
const closed = { ...finished, reason: 'returned', closed_at: now } as const;
const reported = (changes: Partial<Incident>): Given => ({
	...dead,
	kept: { incidents: { n1: { ...finished, ...changes } } },
});

/** The worlds have servers without hostmonitor. */
function sightOf(given: Given): Sight {
	const sight = decideSight(planAfter(40, given));
	return {
		...sight,
		occasions: sight.occasions.filter(({ code }) => code !== 'controller-silent'),
	};
}

const rows: readonly (readonly [string, Given, readonly string[]])[] = [
	['all is well', {}, []],
	['two hosts fell together', both, ['critical host-waits n1', 'critical host-waits n2']],
	['a host is off in its maintenance', { ...dead, kept: { maintenance: { n1: wordOf() } } }, []],
	['a host was shut down', but({ n1: 'left/left/left' }), []],
	[
		'a host died in a pause',
		{ ...dead, kept: { pauses: { ann: wordOf() } } },
		['warning host-waits n1'],
	],
	['Masakari is at work', reported({ masakari_status: 'running' }), []],
	['Masakari has finished', reported({}), ['info host-recovered n1']],
	[
		'Masakari has finished, and a VM failed',
		reported({ vms: { total: 2, running: 1, failed: 1, why: [] } }),
		['critical recovery-failed n1'],
	],
	[
		'a whole outage passed between two looks',
		{ kept: { history: { 'Z-n1': closed } } },
		['info host-recovered n1', 'info host-back n1'],
	],
	[
		'an outage ended yesterday',
		{ kept: { history: { 'Z-n1': { ...closed, closed_at: now - 86_400_000 } } } },
		[],
	],
	[
		'nobody can read a network',
		{ unreadable: ['tenant'] },
		['critical controller-fails network-unreadable'],
	],
];
for (const [what, given, expected] of rows) {
	test(`if ${what}, the events are: ${expected.join(', ') || 'none'}`, () => {
		assert.deepEqual(
			sightOf(given).occasions.map(
				({ level, kind, host, code }) => `${level} ${kind} ${host ?? code}`,
			),
			expected,
		);
	});
}

test('each silent controller is an event', () => {
	const { occasions } = decideSight(planAfter(40, {}, { c2: viewOf({}), c3: viewOf({}) }));
	assert.deepEqual(
		occasions.map(({ about }) => about[1]),
		['c4', 'c5', 'c9'],
	);
});

/** Two controllers that share an outbox, and look every 10 s. */
function openPost(answer: (letter: QueuedEvent) => string | null = () => null) {
	let letters: readonly QueuedEvent[] = [];
	let time = now;
	const tried: QueuedEvent[] = [];
	const update: UpdateQueue = async (next) => {
		({ letters } = parseOutbox({ version: 1, letters: next(letters) }, 'events/'));
		return letters;
	};
	const send = async (letter: QueuedEvent) => {
		tried.push(letter);
		return answer(letter);
	};
	const watch = async (seconds: number, given: Given) => {
		const sight = sightOf(given);
		for (const end = time + seconds * 1000; time < end; time += 10_000) {
			for (const self of ['c2', 'c1'])
				await sendEvents(update, sight, { self, now: () => time, hasTime: () => true, send });
		}
		return letters;
	};
	return { tried, watch };
}

test('an outage is told once however long it lasts, then its end, and the next outage anew', async () => {
	const { tried, watch } = openPost();
	await watch(3600, both);
	await watch(20, {});
	await watch(20, both);
	assert.deepEqual(await watch(700, {}), [], 'nothing stays in KV');
	assert.deepEqual(
		tried.filter(({ host }) => host === 'n1').map(({ kind }) => kind),
		['host-waits', 'host-back', 'host-waits', 'host-back'],
	);
	assert.equal(new Set(tried.map(({ id }) => id)).size, tried.length);
});

test("a controller's trouble wakes somebody only if it lasts", async () => {
	const { tried, watch } = openPost();
	const blind = { unreadable: ['tenant'] };
	for (const given of [blind, {}, blind]) await watch(50, given);
	assert.equal(tried.length, 0);
	await watch(50, blind);
	assert.equal(tried.length, 1);
});

test('the controller that acted tries first, then they take turns, and give up aloud', async () => {
	const { tried, watch } = openPost(() => 'failed');
	await watch(10, reported({ attempt: { ...finished.attempt, controller: 'c1' } }));
	const letters = await watch(3 * 3600, {});
	assert.deepEqual(
		tried.slice(0, 3).map(({ sender }) => sender),
		['c1', 'c2', 'c1'],
	);
	assert.equal(tried.length, eventLimits.tries);
	assert.deepEqual(
		findUnsent(letters).map(({ why }) => 'lost' in why && why.lost),
		[true],
	);
});

test('an event whose sender dies is sent again, with the same id', async () => {
	const { tried, watch } = openPost(({ tries }) => (tries === 1 ? assert.fail('dies') : null));
	await assert.rejects(watch(60, reported({})), /dies/);
	await watch(200, reported({}));
	assert.deepEqual(
		tried.map(({ id }) => id),
		[tried[0]?.id, tried[0]?.id],
	);
});

test('a recovery names the VMs that stayed and those that moved, and not their new neighbours', async () => {
	const vm = (id: string) => ({ id, name: id, status: 'ACTIVE', fault: null, project: 'shop' });
	const vms = await readEventVms({ host: 'n1', kind: 'recovery-failed' }, worldOf(reported({})), {
		readVms: async (host) => ({ ok: true, value: (host === 'n1' ? ['a'] : ['b', 'c']).map(vm) }),
		readEvacuations: async () => ({ ok: true, value: [{ vm: 'b', status: 'done', to: 'n2' }] }),
	});
	assert.deepEqual(
		vms?.map(({ id, project, host }) => `${id} ${project} ${host}`),
		['a shop n1', 'b shop n2'],
	);
});
