/** Keeps one outage from raising two alarms about the same VMs. */

import type { EventQueue, QueuedEvent } from '../../model/event.ts';
import type { Code } from '../../model/finding.ts';
import { saysThatVmsRun } from '../../model/finding-traits.ts';
import type { EventObservation } from './event-triggers.ts';
import { hostsOfTrigger } from './group-events.ts';
import { autoEvacuationSubject } from './recovery-triggers.ts';
import type { EventTrigger } from './trigger.ts';

/** The step of these alarms is `restart-vms`, which that of `vms-down` has named already. */
const codesAfterDeadline: readonly (Code | null)[] = [
	'recovery-failed',
	'recovery-stalled',
	'vms-stopped',
];

/** A group's event stops covering a host that is reported, but has told of that host's outage. */
function lastEventOf(name: string, outageStart: number, queue: EventQueue) {
	const isAbout = ({ host, group, at }: QueuedEvent) =>
		(group?.hosts ?? [host]).includes(name) || (at >= outageStart && group?.ended.includes(name));
	return queue
		.filter((event) => event.state !== 'young' && isAbout(event))
		.filter(({ id }) => !id.endsWith(autoEvacuationSubject))
		.sort((a, b) => b.at - a.at)[0];
}

/**
 * Narrows a trigger to the hosts for which it says something new. The alarm of the deadline,
 * `vms-down`, is needless after another alarm about the same VMs. And once it is sent, so are the
 * alarms about how that outage goes on. `lapsed` are the alarms that have left the queue without an
 * all-clear.
 */
export function withoutRepeatedAlarms(
	trigger: EventTrigger,
	[queue, lapsed]: readonly [EventQueue, EventQueue],
	{ outageStartOf }: EventObservation,
): EventTrigger[] {
	const { code } = trigger;
	if (code !== 'vms-down' && !codesAfterDeadline.includes(code)) return [trigger];
	// The earlier alarm has promised this one.
	if (trigger.about.includes(autoEvacuationSubject)) return [trigger];
	const isRepeated = (host: string) => {
		const outageStart = outageStartOf?.(host) ?? Infinity;
		const last = lastEventOf(
			host,
			outageStart,
			code === 'vms-down' ? queue : [...queue, ...lapsed],
		);
		if (last?.level !== 'critical') return false;
		if (code === 'vms-down') return last.code !== code && !saysThatVmsRun(last.code);
		return last.code === 'vms-down' && last.at >= outageStart;
	};
	const hosts = hostsOfTrigger(trigger);
	const others = hosts.filter((host) => !isRepeated(host));
	return others.length === hosts.length ? [trigger] : (trigger.group?.narrowTo?.(others) ?? []);
}
