/**
 * Recalls pauses and maintenances that have no end, because a host that fails under them only warns.
 * Each day has its own trigger, so the queue sends one event a day, and nothing else is stored.
 */

import { evaluateHost } from '#core/decide/host/evaluate.ts';
import { isUpNowhere } from '#core/model/health.ts';
import type { Override } from '#core/model/kv.ts';
import type { World } from '#core/model/world.ts';
import { lineOf } from '../../messages/parts.ts';
import { maintenanceReminder, pauseReminder } from '../../messages/reminders.ts';
import { type Code, levels } from '../../model/finding.ts';
import { type EventTrigger, triggerOf } from './trigger.ts';

const hourMs = 3_600_000;

/** By its event's code, after how many hours an order is recalled first. Most work is over by then. */
const firstReminderHours = { paused: 4, 'held-by-maintenance': 12 } as const;

export const reminderCodes: readonly Code[] = ['paused', 'held-by-maintenance'];

export interface Reminder {
	readonly trigger: EventTrigger;
	/** For a maintenance: it is recalled only if Nova has a VM on one of these hosts. */
	readonly hosts?: readonly string[];
}

function triggersOf(
	code: keyof typeof firstReminderHours,
	{ at, until }: Override,
	message: ReturnType<typeof pauseReminder>,
	{ now }: World,
): EventTrigger[] {
	const day = Math.floor(((now - at) / hourMs - firstReminderHours[code]) / 24);
	if (until !== undefined || day < 0) return [];
	// With a host, the event would pass for one about that host's outage.
	const found = { ...message, code, level: levels.warning, host: null, text: lineOf(message) };
	return [triggerOf('controller-fails', [code, at, day], found)];
}

/** The hosts of one command share a reminder. */
function maintenanceReminders(world: World): Reminder[] {
	const byTime = new Map<number, { said: Override; hosts: string[] }>();
	for (const [host, { value: said }] of Object.entries(world.stored.maintenance)) {
		const order = byTime.getOrInsert(said.at, { said, hosts: [] });
		if (!isUpNowhere(evaluateHost(host, world).vector)) order.hosts.push(host);
	}
	return [...byTime.values()].flatMap(({ said, hosts }) =>
		triggersOf('held-by-maintenance', said, maintenanceReminder(hosts, said), world).map(
			(trigger) => ({ trigger, hosts }),
		),
	);
}

export const dueReminders = (world: World): Reminder[] => [
	...Object.entries(world.stored.paused?.value.pauses ?? {})
		.flatMap(([pause, said]) => triggersOf('paused', said, pauseReminder(pause, said), world))
		.map((trigger) => ({ trigger })),
	...maintenanceReminders(world),
];
