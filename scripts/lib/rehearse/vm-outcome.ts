/**
 * Says when the VMs of the failed hosts run again, if no operator acts. The simulation has one VM on a
 * host, and leaves Masakari's wait out where it changes no decision. Both would make it several times
 * slower, so their time is added here.
 */

import { countText } from '#core/messages/text.ts';
import { keepsLocalDisks } from '#core/model/settings.ts';
import { parseStored } from '#core/schema/kv/stored.ts';
import { batchSize } from '#core/vms/restart/restart.ts';
import { assumedTimes } from '../simulator/assumed-times.ts';
import { durationRangeText } from './phrases.ts';
import type { Recorder } from './recorder.ts';
import type { Testbed } from './testbed.ts';

export const assumedVmsPerHost = 20;

/** Times are seconds since the failure of the VM's host. The keys are part of the `--json` output. */
export interface VmOutcome {
	/** The worst that happens to any of them. */
	readonly kind: 'running' | 'interrupted' | 'down' | 'twice';
	/** Null if no VM runs again. */
	readonly first_after: number | null;
	/** Null if any stays down. */
	readonly last_after: number | null;
	/** They were evacuated without a proof, from a host that still had power. */
	readonly can_run_twice: boolean;
	readonly text: string;
}

export function vmOutcomeOf(testbed: Testbed, { vmOutages }: Recorder): VmOutcome {
	const { cloud, masakariWaitSeconds } = testbed;
	const outages = [...vmOutages];
	const keepsDisks = keepsLocalDisks(testbed.input.settings);
	const skippedWait = keepsDisks ? 0 : masakariWaitSeconds - cloud.engine.waitSeconds;
	const movesAtOnce = keepsDisks ? batchSize : cloud.engine.threads;
	const furtherMoves =
		(Math.ceil(assumedVmsPerHost / movesAtOnce) - 1) * assumedTimes.recovery.seconds;
	const times = outages.flatMap(([, { seconds, isMoved }]) => {
		if (seconds === null) return [];
		return isMoved ? [seconds + skippedWait, seconds + skippedWait + furtherMoves] : [seconds];
	});
	const { entries, index } = cloud.kv.readAll();
	const { incidents } = parseStored(entries, index);
	const can_run_twice =
		testbed.input.settings.fencing.mode === 'none' &&
		outages.some(
			([host, { isMoved, wasHostOff }]) =>
				isMoved && !wasHostOff && !incidents[host]?.value.fencing?.proven_at,
		);
	const downCount = outages.filter(([, { seconds }]) => seconds === null).length;
	const whose = times.length > 0 ? `those of ${countText(downCount, 'host')}` : 'VMs';
	const leavesLocalVms = keepsDisks && outages.some(([, { isMoved }]) => isMoved);
	const staysDown = downCount > 0 || leavesLocalVms;
	const parts = [
		times.length > 0 && `VMs run after ${durationRangeText(times)}`,
		can_run_twice && 'CAN RUN TWICE',
		downCount > 0 && `${whose} stay down`,
		leavesLocalVms && 'local ones stay down',
	];
	const kindIfAllRun = times.length > 0 ? 'interrupted' : 'running';
	const kindIfOnce = staysDown ? 'down' : kindIfAllRun;
	return {
		kind: can_run_twice ? 'twice' : kindIfOnce,
		first_after: times.length > 0 ? Math.min(...times) : null,
		last_after: times.length > 0 && !staysDown ? Math.max(...times) : null,
		can_run_twice,
		text: parts.filter(Boolean).join(', ') || 'VMs keep running',
	};
}
