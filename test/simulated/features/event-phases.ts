/** Plays the phases of an outage on one controller, without a cloud, and collects its events. */

import { outboxCodec } from '#checks/events/codecs/outbox.ts';
import { decideTriggers } from '#checks/events/decide/event-triggers.ts';
import { queueAndSendEvents, type UpdateQueue } from '#checks/events/send-events.ts';
import { parseOutbox } from '#checks/events/stored-outbox.ts';
import type { EventQueue, QueuedEvent } from '#checks/model/event.ts';
import { type Plan, plan } from '#core/decide/plan.ts';
import {
	type HealthByHost,
	healthyExcept,
	hostNames,
	kvEntries,
	notifiedIncidentOf,
	now,
	overrideOf,
	type WorldSpec,
	withLedgerOf,
	withSameHealth,
	withViews,
	worldOf,
} from '#test/support/memory/world.ts';

export const rack = hostNames(10, 'w');
export const [dead, withoutStorage] = ['down/down/down', 'up/up/down'];

/** For so many seconds these hosts have this health. `stopped` hosts have stopped VMs. Ceph has the `blocked`. */
export type Phase = readonly [
	seconds: number,
	hosts: HealthByHost,
	more?: WorldSpec & { stopped?: string[]; blocked?: string[] },
];

export const repeat = (count: number, ...phases: Phase[]): Phase[] =>
	Array(count).fill(phases).flat();

/**
 * Runs a controller every 10 s. Returns the events about hosts, and the queue at the end. With `takeOver`,
 * it begins to send events only at that second, with that queue.
 */
export async function eventsOf(
	phases: readonly Phase[],
	takeOver = { second: 0, queue: [] as EventQueue },
) {
	const sent: QueuedEvent[] = [];
	let { queue } = takeOver;
	const update: UpdateQueue = async (next) => {
		queue = next(queue);
		parseOutbox(outboxCodec.encode({ version: 1, events: queue }), 'events/');
		return queue;
	};
	const send = async (event: QueuedEvent) => {
		if (event.kind !== 'controller-fails') sent.push(event);
		return null;
	};
	let [at, latest] = [0, undefined as Plan | undefined];
	for (const [seconds, hosts, { stopped = [], blocked = [], ...more } = {}] of phases) {
		const watch = { version: 1, at: now, running: ['a'], stopped: ['a'], checked_at: now } as const;
		const watches = kvEntries(
			Object.fromEntries(stopped.map((name) => [name, { ...watch, name }])),
		);
		const block = { version: 1, since: now, opened_at: now, confirmed_at: now } as const;
		const blocks = kvEntries(
			Object.fromEntries(blocked.map((address) => [address, { ...block, address }])),
		);
		for (const end = at + seconds; at < end; at += 10) {
			const world = worldOf({ ...healthyExcept(hosts), ...more, at });
			const annotations = { ...world.stored.annotations, 'vm-watch': watches, blocked: blocks };
			const withWatches = { ...world, stored: { ...world.stored, annotations } };
			latest = plan(
				latest ? withLedgerOf(withViews(withWatches, { c1: latest.view }), latest) : withWatches,
			);
			const sender = { self: 'c1', now: () => now + at * 1000, hasTimeToSend: () => true, send };
			if (at >= takeOver.second) await queueAndSendEvents(update, decideTriggers(latest), sender);
		}
	}
	return { sent, queue: queue.filter(({ kind }) => kind !== 'controller-fails') };
}

export const summaryOf = ({ level, kind, host, group }: QueuedEvent) =>
	`${level} ${kind} ${host ?? group?.count}`;

export const rackDead = withSameHealth(rack, dead);
export const rackWithoutStorage = withSameHealth(rack, withoutStorage);
export const withoutTenant = 'up/down/up';
export const rackWithoutTenant = withSameHealth(rack, withoutTenant);
export const [page, allClear] = ['critical host-waits 10', 'info host-back 10'];
export const evacuated = Object.fromEntries(
	rack.map((host) => [host, notifiedIncidentOf(host, 0, { masakari_status: 'finished' })]),
);

export const failedFor = (hosts: readonly string[]) => {
	const failed = hosts.map((host) => [
		host,
		notifiedIncidentOf(host, 0, { masakari_status: 'failed' }),
	]);
	const running = rack.map((host) => [
		host,
		notifiedIncidentOf(host, 0, { masakari_status: 'running' }),
	]);
	return { kv: { incidents: Object.fromEntries([...running, ...failed]) } };
};
export const inMaintenance = {
	kv: { maintenance: Object.fromEntries(rack.map((host) => [host, overrideOf()])) },
};
export const heard = {
	heartbeats: { n1: { received: 2 } },
	settings: { heartbeatNetwork: 'management' },
};
export const blocked = { ...failedFor([]), blocked: rack };
export const paused = { kv: { pauses: { ann: overrideOf() } } };
