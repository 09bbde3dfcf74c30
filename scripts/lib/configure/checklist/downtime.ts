/** The point of the checklist about the lines of docs/recommended.md that a cloud lacks. It is never open. */

import { type ChecklistFacts, note, ok, type Point } from './point.ts';
import { hasDisksOnNfs, nfsWaitMs } from './wait.ts';

/** Only the playbook's `disk_stores` show the kind of storage, and they leave out Cinder's volumes. */
function missingLines({ config, hasFallbacks }: ChecklistFacts): string[] {
	const { settings, capacity } = config;
	const { fencing, storm } = settings;
	const isOnNfs = hasDisksOnNfs(config, 4);
	const needsSecondProof = !fencing.block && !hasFallbacks && !isOnNfs;
	const waitMs = settings.masakariWaitMs ?? Infinity;
	return [
		fencing.mode !== 'power-off' && 'fencing.mode: power-off',
		needsSecondProof &&
			'fencing.block if all disks and volumes are in one Ceph, or else a PDU as fallback',
		!storm.recoverAfterMs && `storm.recover_after: ${isOnNfs ? '10m' : '5m'}`,
		!settings.gracePeriodMs && 'grace_period: 80s',
		!settings.startsVms && 'start_vms: auto',
		!!settings.hasSharedDisks && !settings.evacuatesVms && 'evacuate_vms: auto',
		waitMs > nfsWaitMs &&
			`wait_period_after_service_update = ${isOnNfs ? '120' : '0 (120 with NFS)'}`,
		capacity.host_failure_recovery_threads < 8 && 'host_failure_recovery_threads = 8',
	].filter((line) => line !== false);
}

export function downtimePoint(facts: ChecklistFacts): Point {
	const { settings } = facts.config;
	const failures = [
		settings.fencing.mode !== 'power-off' && 'a lost storage link',
		!settings.storm.recoverAfterMs && 'a dead switch',
		!settings.startsVms && 'a quick reboot',
	].filter(Boolean);
	const text =
		failures.length === 0
			? 'a lost link, a dead switch and a quick reboot usually need no operator'
			: `VMs wait for you after ${failures.join(', or ')}`;
	const missing = missingLines(facts);
	return missing.length === 0
		? ok(text)
		: note(text, `consider these lines of docs/recommended.md: ${missing.join('; ')}`);
}
