/** Adds the reminders of `decide/reminders.ts` to a run's triggers. Only Nova shows whether a host has VMs. */

import type { Context } from '#core/context.ts';
import type { World } from '#core/model/world.ts';
import { failureReasonOf, readServices } from '#core/observe/nova.ts';
import type { EventObservation } from './decide/observation.ts';
import { dueReminders, type Reminder, reminderCodes } from './decide/reminders.ts';
import { queueInKv } from './send-events.ts';

/** If we can never ask Nova, the host may have VMs. If Nova is only away, a later run asks again. */
async function readMayHaveVms(host: string, world: World, { nova }: Context): Promise<boolean> {
	if (nova === null) return true;
	// Nova may have the host with another domain.
	const services = world.services ?? (await readServices(nova, world));
	if (!services.ok) return services.reason === 'refused';
	const vms = await nova.readVms(services.byHost.get(host)?.host ?? host);
	return vms.ok ? vms.value.length > 0 : failureReasonOf(vms) === 'refused';
}

/**
 * An empty rack can stay in maintenance for weeks. So a run asks Nova about only one host, and about
 * none whose reminder is queued already.
 */
async function readNeeded(due: readonly Reminder[], world: World, context: Context) {
	if (due.every(({ hosts }) => !hosts)) return due;
	const queue = await queueInKv(context.uninterruptibleKv)((events) => events);
	const isNeeded = ({ hosts, trigger: { kind, about } }: Reminder) =>
		!hosts || queue.some(({ ongoing }) => ongoing === [kind, ...about].join(':'));
	const unasked = due.flatMap((one) => (isNeeded(one) ? [] : (one.hosts ?? [])));
	const host = unasked[Math.floor(context.clock.random() * unasked.length)];
	const mayHaveVms = host !== undefined && (await readMayHaveVms(host, world, context));
	return due.filter((one) => isNeeded(one) || (mayHaveVms && one.hosts?.includes(host)));
}

export async function withReminders(
	observation: EventObservation,
	world: World,
	context: Context,
): Promise<EventObservation> {
	const due = dueReminders(world);
	const triggers = (await readNeeded(due, world, context)).map(({ trigger }) => trigger);
	const { ended = [], undecided = [] } = observation.controllerAlerts ?? {};
	const over = reminderCodes.filter((code) => !due.some(({ trigger }) => trigger.code === code));
	return {
		...observation,
		triggers: [...observation.triggers, ...triggers],
		controllerAlerts: { ended: [...ended, ...over], undecided },
	};
}
