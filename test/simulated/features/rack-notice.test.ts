/** No rack is fenced without two minutes' notice (I20). */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Cloud } from '#cli/simulator/cloud.ts';
import { findingsOf } from '#cli/simulator/idle-cycles.ts';
import { dueAt, failsAt, play, rack, repair, type Story, silenceBmcs } from './failed-rack.ts';

const announcement = /and evacuating at \S+, unless you run hostmonitor pause/;
const endsAt = dueAt + 200;

const pauseUntilEnd = (cloud: Cloud) => {
	const pause = cloud.newOverride();
	const until = pause.at + (endsAt - cloud.time.seconds) * 1000;
	cloud.put('paused', { version: 1, pauses: { ann: { ...pause, until } } });
};

const tooManyDown = (cloud: Cloud) => {
	cloud.networks.cut('n09', failsAt);
	cloud.time.at(endsAt - 60, () => repair(cloud, ['n09']));
};

const obstacles: readonly (readonly [string, Story])[] = [
	['fewer than a third of the hosts are down again', { change: tooManyDown }],
	['a pause expires', { change: (cloud) => cloud.time.at(200, () => pauseUntilEnd(cloud)) }],
	['a pause expires that has stopped its first power-off', { afterCommit: pauseUntilEnd }],
	[
		'Ceph can write again, and its BMCs are silent',
		{
			change: (cloud) => {
				silenceBmcs(cloud);
				cloud.ceph.canWrite = false;
				cloud.time.at(endsAt, () => Object.assign(cloud.ceph, { canWrite: true }));
			},
		},
	],
	[
		'Masakari answers again',
		{
			change: ({ masakari, time }) => {
				masakari.isUnreachable = true;
				time.at(endsAt, () => Object.assign(masakari, { isUnreachable: false }));
			},
		},
	],
];

for (const [title, story] of obstacles) {
	test(`a page announces the fencing of a rack two minutes ahead after ${title}`, async () => {
		const { actions, pages, pagedAt, hostsOf } = await play({ ...story, until: endsAt + 300 });
		const [fencedAt = 0, announcedAt = 0] = [actions[0]?.at, pagedAt.at(-1)];
		assert.match(pages.at(-1) ?? '', announcement);
		assert.ok(announcedAt > endsAt - 10 && fencedAt - announcedAt >= 120, `${pagedAt} ${fencedAt}`);
		assert.deepEqual(hostsOf('report'), rack);
	});
}

test('without a receiver of events, the finding gives a rack the same notice', async () => {
	let lastDeniedAt = 0;
	const { actions, hostsOf } = await play({
		receives: null,
		until: endsAt + 260,
		change: (cloud) => {
			tooManyDown(cloud);
			const look = () => {
				cloud.time.after(1, look);
				const findings = cloud.controllers.flatMap(({ lastPlan }) =>
					lastPlan ? findingsOf(lastPlan) : [],
				);
				const isDenied = findings.some(
					({ host, text }) => host === 'n01' && !announcement.test(text),
				);
				if (isDenied && cloud.power.poweredOff.size === 0) lastDeniedAt = cloud.time.seconds;
			};
			look();
		},
	});
	assert.deepEqual(hostsOf('report'), rack);
	assert.ok((actions[0]?.at ?? 0) - lastDeniedAt >= 120, `${lastDeniedAt} ${actions[0]?.at}`);
});

test('a short pause starts the notice of a rack anew', async () => {
	const { actions } = await play({
		receives: null,
		until: dueAt + 200,
		change: (cloud) => {
			const pauses = { ann: cloud.newOverride() };
			cloud.time.at(dueAt - 40, () => cloud.put('paused', { version: 1, pauses }));
			cloud.time.at(dueAt - 10, () => cloud.put('paused', { version: 1, pauses: {} }));
		},
	});
	assert.ok((actions[0]?.at ?? 0) >= dueAt - 10 + 120, `${actions[0]?.at}`);
});

test('the notice of a rack counts from the delivery of its page', async () => {
	const { actions, pagedAt } = await play({
		receives: (at) => at > dueAt - 60,
		until: dueAt + 300,
	});
	assert.ok(
		(actions[0]?.at ?? 0) - (pagedAt[0] ?? Infinity) >= 120,
		`${pagedAt} ${actions[0]?.at}`,
	);
});

test('a receiver that stays down only delays the recovery of a rack', async () => {
	const { hostsOf } = await play({ receives: () => false, until: dueAt + 300 });
	assert.deepEqual(hostsOf('report'), rack);
});

test('a brief obstacle at the announced time does not start the notice of a rack anew', async () => {
	const { actions, pages } = await play({
		change: ({ ceph }) => Object.assign(ceph, { sessionSeconds: 345 }),
	});
	assert.deepEqual([(actions[0]?.at ?? Infinity) < dueAt + 100, pages.length], [true, 1]);
});

test('one controller that only observes neither delays a rack nor contradicts its page', async () => {
	const { actions, pages } = await play({
		change: (cloud) => {
			const observer = cloud.controller('c1');
			observer.settings = { ...observer.settings, mode: 'observe' };
		},
	});
	assert.deepEqual([(actions[0]?.at ?? Infinity) < dueAt + 50, pages.length], [true, 1]);
});

test('a rack is recovered while Masakari is too slow for the ordinary cycles', async () => {
	const { hostsOf } = await play({
		change: ({ masakari }) => Object.assign(masakari, { answerSeconds: 6 }),
		until: dueAt + 300,
	});
	assert.deepEqual(hostsOf('report'), rack);
});
