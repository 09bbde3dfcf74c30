/** Simulates a live migration. The guest switches to the destination before Nova records its new host. */

import { pickDestination } from './evacuation.ts';
import { begin, end, isLive, mayMove, setStatus, take } from './migration.ts';
import type { VirtualNova } from './virtual-nova.ts';
import type { VirtualVm } from './virtual-vm.ts';

/** Nova's `rpc_response_timeout`. */
const rpcTimeoutSeconds = 60;

/** Returns false if Nova would refuse. Copying the memory takes `seconds`. */
export function migrateLive(
	nova: VirtualNova,
	vm: VirtualVm,
	to: string,
	seconds: number,
): boolean {
	if (!mayMove(nova, vm, to)) return false;
	const [from, move] = [vm.host, begin(nova, vm, 'live-migration', to, 'preparing')];
	const works = (host: string) =>
		nova.cloud.networks.on(nova.network).isOnline(host) && nova.canWrite(host);
	const earlierAttachmentOn = vm.unusedAttachmentOn;
	if (!vm.hasLocalDisk && !vm.hasDiskFile) vm.unusedAttachmentOn = from;
	let isBroken = false;
	const isCutShort = () => {
		isBroken ||= !works(from) || !works(to) || vm.copies.get(from)?.isBroken !== false;
		return isBroken;
	};
	const rollBack = (status: string) => {
		vm.unusedAttachmentOn = earlierAttachmentOn;
		if (vm.task === 'migrating') nova.update(vm, { task: null });
		end(move, status, 'failed');
	};
	const giveUp = () => {
		if (nova.leavesVmOnSource || vm.task !== 'migrating') return end(move, 'completed', 'failed');
		nova.update(vm, { host: to, task: null, state: 'error' });
		end(move, 'error', 'failed');
	};
	// The destination stores the new host. If it does not answer, the source still ends the record.
	const finish = () => {
		vm.unusedAttachmentOn = earlierAttachmentOn;
		if (!nova.sendsHeartbeats(to) || !vm.copies.has(to) || vm.task !== 'migrating')
			return nova.cloud.time.after(rpcTimeoutSeconds, giveUp);
		nova.update(vm, { host: to, task: null });
		end(move, 'completed', 'finished');
	};
	const switchGuest = () => {
		if (isBroken || vm.task !== 'migrating' || !nova.canStartVms(to)) return rollBack('failed');
		setStatus(move, 'running');
		vm.copies.delete(from);
		vm.copies.set(to, { isBroken: false });
		take(move, 'switched', finish);
	};
	const copyMemory = () => {
		if (isBroken) return rollBack('error');
		setStatus(move, 'running');
		take(move, 'copy-memory', switchGuest, { seconds, isCutShort });
	};
	nova.update(vm, { task: 'migrating' });
	take(move, 'pre-live', copyMemory, { isCutShort, host: from });
	return true;
}

/**
 * The request of the API, for which the scheduler chooses or checks the destination. Returns false for a 409.
 * Nova answers before it schedules, so only the record and the action log show a failure.
 */
export function requestLiveMigration(nova: VirtualNova, vm: VirtualVm, named?: string): boolean {
	if (!isLive(vm)) return false;
	const to = pickDestination(nova, vm.host, named);
	if (to && migrateLive(nova, vm, to, vm.copySeconds)) return true;
	begin(nova, vm, 'live-migration', to ?? '', 'error');
	const error = to ? 'Migration pre-check error' : 'No valid host was found. ';
	const event = { name: 'conductor_live_migrate_instance', host: null, error, hasEnded: true };
	vm.events.set(vm.actions[0]?.request ?? '', event);
	return true;
}
