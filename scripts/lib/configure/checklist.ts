/**
 * The checklist at the end of `validate --online`: is this cloud ready for `mode: act`? A point is ok
 * only if that was seen for each host, and open only if the operator can close it. A risk that was
 * chosen, and all that is only assumed, is a note.
 */

import { levels } from '#checks/model/finding.ts';
import { pausesInForce } from '#core/model/world.ts';
import { type Output, table, toned } from '../cli/output.ts';
import { downtimePoint } from './checklist/downtime.ts';
import { capacityPoint, disksPoint } from './checklist/evacuation.ts';
import {
	alarmsPoint,
	bmcsPoint,
	checksPoint,
	hostsPoint,
	monitorPoint,
	quorumPoint,
} from './checklist/monitoring.ts';
import type { ChecklistFacts } from './checklist/point.ts';
import { queuesPoint } from './checklist/queues.ts';
import { retriesPoint } from './checklist/retries.ts';
import { waitPoint } from './checklist/wait.ts';

export type { ChecklistFacts };

/** The points in their order. Their names are public, in the JSON. */
const pointsByName = {
	hosts: hostsPoint,
	alarms: alarmsPoint,
	disks: disksPoint,
	bmcs: bmcsPoint,
	monitor: monitorPoint,
	capacity: capacityPoint,
	wait: waitPoint,
	retries: retriesPoint,
	queues: queuesPoint,
	checks: checksPoint,
	quorum: quorumPoint,
	downtime: downtimePoint,
};

/** The key `online.checklist` of the JSON. `missing` has open points and critical findings' codes. */
export type Checklist = ReturnType<typeof decideChecklist>;

export function decideChecklist(facts: ChecklistFacts) {
	const points = Object.entries(pointsByName).map(([name, decide]) => ({ name, ...decide(facts) }));
	const missing = [
		...points.filter(({ state }) => state === 'open').map(({ name }) => name),
		...new Set(
			facts.findings.filter(({ level }) => level === levels.critical).map(({ code }) => code),
		),
	];
	const steps = [
		...(facts.config.settings.mode === 'observe'
			? ["stop Masakari's own host monitor if it runs, and set mode: act"]
			: []),
		...(facts.cloud && pausesInForce(facts.cloud.world).length > 0
			? ['end the pause with hostmonitor resume']
			: []),
	];
	const verdict =
		missing.length > 0
			? `not ready to act. To fix: ${missing.join(', ')}`
			: `ready to act${steps.length > 0 ? `. Next: ${steps.join('; ')}` : ''}`;
	return { ready: missing.length === 0, missing, verdict, points };
}

/** Returns the section. The playbook finds it by its first line, and the verdict by its last. */
export function checklistSection({ points, verdict }: Checklist): Output {
	const rows = points.map(({ state, name, text, next }) => {
		return [
			state === 'ok' ? toned('ok', state) : state,
			name,
			next === null ? text : `${text}. Next: ${next}`,
		];
	});
	return ['checklist', table(rows), verdict];
}
