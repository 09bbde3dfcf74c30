/** Records, at each tick, the conditions that follow from several others. Only the oracles need them. */

import { networks } from '../story.ts';
import type { World } from '../world/world.ts';
import { wasNovaAway } from './questions.ts';

/** Higher counts of VMs that are down are not told apart. */
export const maxCountedVms = 3;

export function recordConditions(world: World): void {
	const { history, controllers, cloud, nova } = world;
	const working = world.workingControllers();
	const hasHub = world.hasQuorum('management');
	const readsNova = hasHub && !wasNovaAway(world, 0) && !history('masakari-away').isTrue;
	history('hub').set(hasHub);
	history('quorum').set(hasHub && world.hasQuorum('storage'));
	history('nova-times-out').set(nova.answerSeconds > 10);
	history('nova-unreadable').set(
		history('nova-away').isTrue ||
			history('credential-refused').isTrue ||
			working.every((name) => history('controller-loses-nova', name).isTrue),
	);
	history('vms-readable').set(
		readsNova && history('quorum').isTrue && !nova.isBrokerAway && nova.hostsInDownCell.size === 0,
	);
	const readable = networks.filter(
		(network) =>
			world.hasQuorum(network) && working.every((name) => !cloud.networks.on(network).isCut(name)),
	);
	history('consul-is-whole').set(
		readable.length === networks.length && working.length === controllers.length,
	);
	const downCounts = countDownVms(world);
	for (const host of world.hosts) {
		history('shown-alive', host).set(readsNova && history('heard', host).isTrue);
		history('reachable', host).set(readable.some((one) => !cloud.networks.on(one).isCut(host)));
		history('has-old-copies', host).set(nova.copiesOn(host).some((vm) => vm.host !== host));
		history('has-no-guest', host).set(nova.copiesOn(host).length === 0);
		for (const vm of nova.vms) history('guest', host, vm.id).set(vm.copies.has(host));
		for (let count = 1; count <= maxCountedVms; count++)
			history('vms-down', host, `${count}`).set((downCounts.get(host) ?? 0) >= count);
	}
}

/** A VM that does not serve, or is not `ACTIVE`, counts for each host that it has been on. */
function countDownVms({ nova, downVms }: World): Map<string, number> {
	const counts = new Map<string, number>();
	for (const vm of nova.vms) {
		if (!downVms.has(vm) && (vm.status === 'ACTIVE' || vm.status === 'DELETED')) continue;
		const sources = nova.evacuations.flatMap((move) => (move.vm === vm ? [move.from] : []));
		for (const host of new Set([vm.host, ...sources]))
			counts.set(host, (counts.get(host) ?? 0) + 1);
	}
	return counts;
}
