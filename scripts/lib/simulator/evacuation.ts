/** Simulates the evacuation of one VM, also beside another evacuation of it. */

import type { VirtualNova } from './virtual-nova.ts';
import type { Evacuation, VirtualVm } from './virtual-vm.ts';

/** Nova stores ACTIVE this long before the new host. */
const hostLagSeconds = 0.3;
const earlierOutageSeconds = 30 * 86_400;

function addRecord(nova: VirtualNova, vm: VirtualVm, createdAt: number): Evacuation {
	const dates = { createdAt, updatedAt: createdAt };
	const record: Evacuation = {
		id: ++nova.recordCount,
		vm,
		from: vm.host,
		to: null,
		...dates,
		status: 'accepted',
		isAbandoned: true,
	};
	nova.evacuations.push(record);
	return record;
}

/**
 * Gives each VM of a host the records of an outage a month ago: a move to a host that Nova no
 * longer has, and before it perhaps an attempt that was abandoned.
 */
export function addEarlierEvacuations(
	nova: VirtualNova,
	from: string,
	{ hasAbandonedAttempt = false } = {},
): void {
	const createdAt = nova.cloud.time.seconds - earlierOutageSeconds;
	for (const vm of nova.vmsOn(from)) {
		const prepend = (to: string | null, status: Evacuation['status']) => {
			const id = Math.min(0, nova.evacuations[0]?.id ?? 0) - 1;
			nova.evacuations.unshift({
				id,
				vm,
				from,
				to,
				createdAt,
				updatedAt: createdAt,
				status,
				isAbandoned: !to,
			});
		};
		prepend('retired', 'completed');
		if (hasAbandonedAttempt) prepend(null, 'accepted');
	}
}

export function pickDestination(nova: VirtualNova, from: string, named?: string): string | null {
	const targets = (named ? [named] : nova.cloud.hosts)
		.filter((host) => host !== from && nova.isSchedulable(host) && !nova.fullHosts.has(host))
		.filter((host) => !nova.picksOnlyWorkingHosts || nova.canStartVms(host));
	return nova.cloud.randomOf(`scheduler ${from}`).pick(targets) ?? null;
}

/** Nova's words for a destination that lacks a resource, and for one that has a member of the VM's group. */
export const refusals = {
	claim: 'Build of instance ID aborted: Insufficient compute resources: Claim pci failed.',
	group: 'Anti-affinity instance group policy was violated',
};

/** One request on its way. Two of them can share a record. */
interface Attempt {
	readonly record: Evacuation;
	readonly request: string;
	readonly to: string | null;
	readonly wasStopped: boolean;
}

function end(nova: VirtualNova, { record, to }: Attempt, status: Evacuation['status']): void {
	Object.assign(record, {
		to: to ?? record.to,
		status,
		isAbandoned: false,
		updatedAt: nova.clockSeconds,
	});
	nova.cloud.journal.emit('change', record.from);
}

/** Only a refused claim leaves the VM's state as it was. */
function fail(nova: VirtualNova, attempt: Attempt, error: string, failedIn: string[] = []): void {
	const [{ request, to: host }, { vm }] = [attempt, attempt.record];
	const name = host ? 'compute_rebuild_instance' : 'rebuild_server';
	vm.events.set(request, { name, host, error, failedIn, hasEnded: true });
	nova.failAction(vm, error === refusals.claim ? vm.state : 'error', error);
	end(nova, attempt, host ? 'failed' : 'error');
}

/** A destination starts its guest first, and only then notices that the VM has lost its task. */
function rebuild(nova: VirtualNova, attempt: Attempt): void {
	const { time, ceph } = nova.cloud;
	const [{ to, wasStopped }, { vm }] = [attempt, attempt.record];
	if (vm.state === 'deleted') return;
	// A record stays open if its destination dies, also after that host has started again.
	if (to !== null && nova.cloud.machine(to).state !== 'running') {
		attempt.record.isAbandoned = attempt.record.status === 'pre-migrating';
		return;
	}
	if (nova.heldRebuilds.has(`${vm.id} ${to}`)) {
		time.after(1, () => rebuild(nova, attempt));
		return;
	}
	if (to !== null && vm.unusedAttachmentOn !== null) {
		fail(nova, attempt, 'duplicate connectors detected on volume', ['_prep_block_device']);
		return;
	}
	const canStart = to !== null && nova.canStartVms(to) && !nova.rebuildErrors.has(to);
	if (canStart && !wasStopped) vm.copies.set(to, { isBroken: !ceph.vmsMayBlocklist });
	if (!canStart || vm.task !== 'rebuilding') {
		fail(
			nova,
			attempt,
			to ? (nova.rebuildErrors.get(to) ?? 'Build aborted.') : 'No valid host was found.',
		);
		return;
	}
	nova.update(
		vm,
		wasStopped
			? { state: 'stopped', task: null }
			: { state: 'active', task: null, power: 'running' },
	);
	time.after(hostLagSeconds, () => {
		nova.touchAction(vm, attempt.request);
		if (!wasStopped && vm.task === null) vm.stopper = null;
		nova.update(vm, { host: to, arrivedAt: nova.clockSeconds });
		end(nova, attempt, 'done');
	});
}

/** A request that comes after the VM has lost its task starts no guest, but leaves the VM in REBUILD. */
function begin(nova: VirtualNova, attempt: Attempt): void {
	const { record, to } = attempt;
	const { vm, from } = record;
	if (vm.state === 'deleted') return;
	if (vm.task !== 'rebuilding') {
		fail(nova, attempt, 'Conflict updating instance ID.');
		nova.update(vm, { task: 'rebuilding', power: 'no-guest' });
		return;
	}
	Object.assign(record, { isAbandoned: false }, to && { to, status: 'pre-migrating' });
	const seconds = nova.cloud.randomOf(`scheduler ${from}`).between(0.6, 1) * nova.moveSeconds;
	nova.cloud.time.after(seconds - hostLagSeconds, () => rebuild(nova, attempt));
}

/**
 * Returns the HTTP status. Nova accepts it despite any task, even that of another evacuation. A host that
 * is `named` is written into the record at once, and then has to pass the scheduler like any other.
 */
export function evacuate(
	nova: VirtualNova,
	vm: VirtualVm,
	user: string,
	named?: string,
): 200 | 400 | 409 {
	const { host: from, state } = vm;
	if (state !== 'active' && state !== 'stopped' && state !== 'error') return 409;
	if (nova.isUp(from)) return 400;
	const request = nova.logAction(vm, 'evacuate', user);
	const own = Object.assign(addRecord(nova, vm, nova.clockSeconds), { to: named ?? null });
	nova.update(vm, { task: 'rebuilding' });
	if (nova.hostsWithHangingEvacuations.has(from) || nova.isBrokerAway) return 200;
	// The conductor takes any record that is `accepted`, which leaves this one open.
	const isFree = (one: Evacuation) =>
		one.vm === vm &&
		one.from === from &&
		one.status === 'accepted' &&
		one.isAbandoned &&
		one.id > 0;
	const record = nova.evacuations.find(isFree) ?? own;
	const to = pickDestination(nova, from, named);
	const deliver = () => begin(nova, { record, request, to, wasStopped: state === 'stopped' });
	if (to === null || nova.sendsHeartbeats(to)) deliver();
	else nova.broker.enqueue(to, deliver);
	return 200;
}
