/** The verbs by which somebody else does hostmonitor's work, or undoes it. */

import { evacuate } from '#cli/simulator/evacuation.ts';
import { disableInNova, removeFromOpenStack, tryUntil } from './planned-work.ts';
import type { World } from './world.ts';

/** Evacuates the VMs that nobody is moving yet. Nova refuses that while it has the host up. */
export function evacuateWithOpenstack({ nova, history }: World, host: string): void {
	if (nova.isAway || !nova.isListed(host)) return;
	for (const vm of nova.vmsOn(host)) {
		if (vm.task || vm.isLocked || evacuate(nova, vm, 'admin') !== 200) continue;
		history('evacuated-by-hand', host).mark();
		history('evacuated-by-others', host).mark();
		history('evacuated-by-others', vm.id).mark();
	}
}

export async function recoverAsOtherMonitor(world: World, host: string): Promise<void> {
	const machine = world.machine(host);
	if (machine.state === 'running') return;
	if (machine.state !== 'off') machine.enter('off');
	if (!(await tryUntil(world, () => !world.nova.isUp(host))) || machine.state !== 'off') return;
	world.note(`the other monitor evacuates ${host}`);
	evacuateWithOpenstack(world, host);
}

/** Takes these hosts off Ceph's blocklist. */
export function unblockByHand({ cloud, history }: World, hosts: readonly string[]): void {
	const { ceph, journal } = cloud;
	for (const host of hosts.filter((one) => !ceph.isAway && ceph.isBlocked(one))) {
		ceph.blocked.delete(ceph.addressOf(host));
		history('unblocked-by-hand', host).mark();
		journal.emit('change', host);
	}
}

/** Unplugs a dead host for good, and retires it as docs/hosts.md and the refusals of `forget` say. */
export async function scrapHost(world: World, host: string): Promise<void> {
	const { nova, cloud, history } = world;
	const machine = world.machine(host);
	const isDead = () => machine.state === 'off' || machine.state === 'hung';
	const isEmpty = () => nova.vmsOn(host).length === 0 && !world.isEvacuating(host);
	if (world.controllers.includes(host) || !isDead()) return;
	if (!(await tryUntil(world, isEmpty)) || !isDead()) return;
	world.note(`the operator scraps ${host}`);
	if (machine.state !== 'off') machine.enter('off');
	history('power-loss', host).hold();
	history('scrapped', host).set(true);
	disableInNova(world, host, 'scrapped');
	cloud.networks.removeHost(host);
	let isForgotten = false;
	const forget = async () => {
		const { ok, text } = await world.commandWithOutput(['forget', host]);
		if (text.includes('ceph osd blocklist rm')) unblockByHand(world, [host]);
		isForgotten = ok;
	};
	if (await tryUntil(world, () => isForgotten, forget)) await removeFromOpenStack(world, host);
}
