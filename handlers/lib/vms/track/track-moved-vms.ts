/**
 * Asks Nova whether evacuated VMs are still on a destination that lacks a network. A VM that runs is
 * otherwise never read again, so its alert would outlast its migration to a healthy host.
 */

import type { Context } from '../../context.ts';
import type { Plan } from '../../decide/plan.ts';
import type { Nova } from '../../io/openstack/nova-client.ts';
import { putAnnotation } from '../../kv/store.ts';
import { hostMatcher } from '../../model/host-match.ts';
import type { ListedVm } from '../../model/vm-list.ts';
import { isFollower } from '../decide/follower.ts';

async function withCurrentHost(last: ListedVm, nova: Nova): Promise<ListedVm> {
	const { id, name } = last;
	const read = await nova.readVm(id);
	if (read.ok && read.value === null) return { id, name, state: 'deleted', status: 'DELETED' };
	return read.ok && read.value?.host ? { ...last, on: read.value.host } : last;
}

export async function trackMovedVms(
	{ hosts, world }: Pick<Plan, 'hosts' | 'world'>,
	context: Context,
): Promise<void> {
	const { nova, clock, requestStartDeadline } = context;
	const degraded = [...hosts.values()].filter(
		({ verdict, vector }) => verdict === 'none' && Object.values(vector).includes('down'),
	);
	if (nova === null || degraded.length === 0) return;
	const search = hostMatcher(new Set(degraded.map(({ host }) => host)));
	const answers = new Map<string, Awaited<ReturnType<Nova['readVms']>>>();
	const hasLeft = async ({ id, state, on }: ListedVm) => {
		if (state !== 'running' || !on || search(on).length === 0) return false;
		if (clock.uptime() > requestStartDeadline) return false;
		const there = answers.get(on) ?? (await nova.readVms(on));
		answers.set(on, there);
		return there.ok && !there.value.some((vm) => vm.id === id);
	};
	for (const [host, { value: list }] of Object.entries(world.stored.annotations['must-run'])) {
		if (!isFollower(host, world)) continue;
		const vms: ListedVm[] = [];
		for (const vm of list.vms ?? [])
			vms.push((await hasLeft(vm)) ? await withCurrentHost(vm, nova) : vm);
		if (vms.some(({ on }, i) => on !== list.vms?.[i]?.on))
			await putAnnotation(context, world.stored, 'must-run', host, { ...list, vms });
	}
}
