/** The verbs for a script that patches a host by exit codes alone: it drains, reboots, and ends the maintenance. */

import { begin } from '#cli/simulator/migration.ts';
import type { VirtualNova } from '#cli/simulator/virtual-nova.ts';
import type { VirtualVm } from '#cli/simulator/virtual-vm.ts';
import type { World } from './world.ts';

/** Calls `act` with the record of the VM's next migration, once that is in this step. It gives up after ten minutes. */
function inStep(
	nova: VirtualNova,
	vm: VirtualVm,
	step: string,
	act: (record: VirtualNova['migrations'][number]) => void,
): void {
	const [{ time }, earlier] = [nova.cloud, nova.migrations.length];
	const end = time.seconds + 600;
	const poll = () => {
		const record = nova.migrations.slice(earlier).find((one) => one.vm === vm);
		if (record?.steps.at(-1) === step) act(record);
		else if (time.seconds < end) time.after(0.5, poll);
	};
	poll();
}

const lateSeconds = 40;

/** What happens to the migration of the host's first VM. */
export const mishaps = {
	none: () => {},
	// It does not converge, so Nova cancels it.
	fails: (nova, vm) =>
		inStep(nova, vm, 'copy-memory', (record) => {
			// The simulator rolls back a migration whose VM has lost its task.
			nova.update(vm, { task: null });
			record.status = 'cancelled';
		}),
	// Nova has accepted a migration, and its conductor has lost it.
	hangs: (nova, vm) => {
		if (vm.task || vm.state !== 'active') return;
		begin(nova, vm, 'live-migration', '', 'accepted');
		nova.update(vm, { task: 'migrating' });
	},
	// The source completes the record long after the destination has taken the VM.
	'ends-late': (nova, vm) =>
		inStep(nova, vm, 'switched', (record) => {
			let { status } = record;
			const set = (next: string) =>
				nova.cloud.time.after(next === 'completed' ? lateSeconds : 0, () => {
					status = next;
				});
			Object.defineProperty(record, 'status', { get: () => status, set });
		}),
} satisfies Record<string, (nova: VirtualNova, vm: VirtualVm) => void>;

/** Whether a reboot would stop a VM, or interrupt the host's work on a migration. */
const wouldHarm = ({ vms, migrations, clockSeconds }: VirtualNova, host: string): boolean =>
	vms.some(({ copies, host: own }) => own === host && copies.has(host)) ||
	migrations.some(
		(one) =>
			one.from === host &&
			one.status === 'running' &&
			one.vm.host !== host &&
			one.updatedAt > clockSeconds - lateSeconds,
	);

export async function patchHost(world: World, host: string, mishap: keyof typeof mishaps) {
	const { nova, history } = world;
	if (world.controllers.includes(host)) return;
	const [vm] = nova.vmsOn(host);
	if (vm) mishaps[mishap](nova, vm);
	const { isComplete } = await world.commandWithOutput(['drain', host, '--reason', 'patch']);
	if (isComplete) {
		history('maintenance', host).set(true);
		if (wouldHarm(nova, host)) history('called-ready-too-early', host).mark();
		world.shutDown(host, 'booting');
		await world.sleep(30);
	}
	await world.command(['maintenance', '--clear', host]);
	if (isComplete && !world.cloud.kv.read(`maintenance/${host}`))
		history('maintenance', host).set(false);
}
