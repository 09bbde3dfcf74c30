import type { EventQueue } from '../../../model/event.ts';
import { type Finding, levels } from '../../../model/finding.ts';
import { finding } from '../findings.ts';

/** Reports events whose delivery failed. For a test event, the command itself shows the error. */
export const unsentEventFindings = (queue: EventQueue): Finding[] =>
	queue.flatMap(({ id, kind, sender: controller, error, state }) =>
		error === null || kind === 'test'
			? []
			: [
					finding('event-unsent', levels.warning, {
						id,
						controller,
						error,
						lost: state === 'lost',
					}),
				],
	);
