/** The point of the checklist about failures after which VMs wait for an operator. It is never open. */

import { type ChecklistFacts, note, ok, type Point } from './point.ts';

export function downtimePoint({ config: { settings } }: ChecklistFacts): Point {
	const failures = [
		settings.fencing.mode !== 'power-off' && 'a lost storage link (fencing.mode)',
		!settings.storm.recoverAfterMs && 'a dead switch (storm.recover_after)',
		!settings.startsVms && 'a quick reboot (start_vms)',
	].filter(Boolean);
	return failures.length === 0
		? ok('a lost link, a dead switch and a quick reboot need no operator')
		: note(`VMs wait for you after ${failures.join(', or ')}`, 'see docs/recommended.md');
}
