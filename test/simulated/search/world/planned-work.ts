/** The verbs for an operator's work that takes several steps: moving VMs, and retiring a host. */

import { migrateLive } from '#cli/simulator/live-migration.ts';
import { migrateCold, revertResize } from '#cli/simulator/resize.ts';
import { requestOnVm } from '#cli/simulator/vm-requests.ts';
import { rackSize } from '../story.ts';
import type { World } from './world.ts';

const [retirementMoveSeconds, patienceSeconds, attempts] = [20, 45, 3];

/**
 * Returns the host's twin in the other rack, so that a pair's "other host" is the destination. If Nova does
 * not take that one for usable, it picks another.
 */
function destinationFor({ nova, hosts }: World, host: string): string | undefined {
	const index = hosts.indexOf(host);
	const twin = hosts[index < rackSize ? index + rackSize : index - rackSize];
	return [twin, ...hosts].find((one) => one && one !== host && nova.isSchedulable(one));
}

export function migrateVms(world: World, host: string, seconds: number): void {
	const to = destinationFor(world, host);
	if (to) for (const vm of world.nova.vmsOn(host)) migrateLive(world.nova, vm, to, seconds);
}

const verifySeconds = 300;

/** Resizes one VM of the host. Where the operator has said that disks are shared, its disk is a file. */
export function resizeVm(world: World, host: string, seconds: number, end: 'confirm' | 'revert') {
	const [{ nova, cloud }, to] = [world, destinationFor(world, host)];
	const [vm] = nova.vmsOn(host);
	if (!vm || !to || nova.isAway) return;
	vm.hasDiskFile ||= !cloud.controllers[0]?.settings.holdsForDisks;
	if (!migrateCold(nova, vm, to, seconds)) return;
	cloud.time.after(seconds + verifySeconds, () => {
		if (end === 'revert') revertResize(nova, vm);
		// Nova refuses a confirmation while the source is down.
		else if (nova.isUp(host)) requestOnVm(nova, vm, 'confirmResize', 'owner');
	});
}

/** Runs `restart-vms` while VMs are down, until the returned function is called. `--is-off` is true. */
export function restartVmsRepeatedly(world: World, host: string): () => void {
	let isOver = false;
	const run = async () => {
		if (isOver) return;
		const isOff = world.machine(host).state === 'off';
		if (world.downVms.size > 0)
			await world.command(['restart-vms', host, ...(isOff ? ['--is-off'] : [])]);
		world.cloud.time.after(patienceSeconds, run);
	};
	void run();
	return () => {
		isOver = true;
	};
}

export function disableInNova({ nova, history }: World, host: string, reason: string): void {
	if (history('nova-away').isTrue) return;
	history('disabled-by-hand', host).mark();
	nova.editService(host, { isEnabled: false, disabledReason: reason });
}

export async function tryUntil(
	world: World,
	isDone: () => boolean,
	attempt: () => unknown = () => {},
) {
	for (let i = 0; i < attempts && !isDone(); i++)
		await Promise.all([attempt(), world.sleep(patienceSeconds)]);
	return isDone();
}

/** Empties the last host that works, and reserves it, unless the segment has a reserved host that is up. */
export async function reserveHost(world: World): Promise<void> {
	const { nova, cloud } = world;
	const works = (host: string) =>
		nova.isUp(host) && nova.canStartVms(host) && !cloud.masakari.isOnMaintenance(host);
	await tryUntil(
		world,
		() => cloud.masakari.reservedHosts.some(works),
		() => {
			const host = cloud.presentHosts.findLast(works);
			if (host === undefined || nova.isAway) return;
			if (nova.vmsOn(host).length === 0) return cloud.engine.reserve(host);
			nova.editService(host, { isEnabled: false });
			migrateVms(world, host, 5);
		},
	);
}

const isDrained = ({ nova }: World, host: string): boolean =>
	!nova.isAway && !nova.serviceOf(host).flags.isEnabled && nova.vmsOn(host).length === 0;

/** Does as docs/hosts.md says. The operator tries each stage a few times, and then gives up. */
export async function retireHost(world: World, host: string): Promise<void> {
	if (world.controllers.includes(host)) return;
	const drain = () => {
		disableInNova(world, host, 'retired');
		migrateVms(world, host, retirementMoveSeconds);
	};
	if (
		!(await tryUntil(world, () => isDrained(world, host), drain)) ||
		world.machine(host).state !== 'running'
	)
		return;
	world.note(`the operator shuts ${host} down`);
	world.shutDown(host, 'off');
	await world.sleep(patienceSeconds);
	let isForgotten = false;
	const forget = async () => {
		isForgotten = world.machine(host).state === 'off' && (await world.command(['forget', host]));
	};
	if (await tryUntil(world, () => isForgotten, forget)) await removeFromOpenStack(world, host);
}

/** Deletes a host that is off and drained from its segment, and its service from Nova. */
export async function removeFromOpenStack(world: World, host: string): Promise<void> {
	const { nova, cloud, history } = world;
	// Masakari changes no host while a notification of its segment is unfinished.
	const canRemove = () =>
		world.machine(host).state === 'off' &&
		isDrained(world, host) &&
		!history('masakari-away').isTrue &&
		!world.isEvacuating();
	if (!(await tryUntil(world, canRemove))) return;
	cloud.absentHosts.add(host);
	nova.deleteService(host);
	cloud.journal.emit('change', host);
	cloud.journal.emit('happening', 'removed', host);
}
