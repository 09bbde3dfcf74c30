/**
 * Simulates a live migration. The VM runs on its source until the last moment, so it never has two
 * writers. If the destination fails it stays there, and if the source fails it is down in MIGRATING.
 */

import type { VirtualNova } from './virtual-nova.ts';
import type { VirtualVm } from './virtual-vm.ts';

const pollSeconds = 2;

/** Does nothing if Nova would refuse. A migration takes `seconds` if nothing fails. */
export function migrateLive(nova: VirtualNova, vm: VirtualVm, to: string, seconds: number): void {
	const { time, networks, journal } = nova.cloud;
	const from = vm.host;
	const copy = vm.copies.get(from);
	const runsOnSource = () => vm.copies.get(from) === copy && copy?.isBroken === false;
	const isReady = nova.canStartVms(from) && nova.canStartVms(to) && nova.isSchedulable(to);
	if (vm.status !== 'ACTIVE' || vm.task || !runsOnSource() || !nova.isUp(from) || !isReady) return;

	const endsAt = time.seconds + seconds;
	const works = (host: string) => networks.on(nova.network).isOnline(host) && nova.canWrite(host);
	let isAborted = false;
	const advance = (): 'finished' | 'failed' | 'running' => {
		// Only an evacuation, or the next start of the source's nova-compute, changes its status then.
		if (vm.status !== 'MIGRATING' || vm.copies.get(from) !== copy) return 'failed';
		isAborted ||= !works(from) || !works(to) || !runsOnSource();
		// Either outcome waits until the hosts can tell Nova.
		if (!nova.sendsHeartbeats(from)) return 'running';
		if (isAborted) {
			nova.update(vm, { task: null });
			return 'failed';
		}
		if (time.seconds < endsAt || !nova.canStartVms(to)) return 'running';
		vm.copies.delete(from);
		vm.host = to;
		nova.startVm(vm);
		return 'finished';
	};
	const poll = (): void => {
		const state = advance();
		if (state === 'running') {
			time.after(pollSeconds, poll);
			return;
		}
		journal.emit('change', from);
		journal.emit('happening', `migration-${state}`, from);
	};
	nova.update(vm, { task: 'migrating' });
	time.after(pollSeconds, poll);
}
