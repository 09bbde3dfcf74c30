/**
 * Lists the VMs of hosts that have failed or are back, to find those that an outage has stopped.
 * The rules are in `decide/recovery/vm-watch.ts`. No recovery depends on this, so a request that
 * fails is only repeated by the next cycle.
 */

import type { Context } from '../context.ts';
import { nameInNova } from '../decide/gates/disks.ts';
import { rekeyMasakariHosts } from '../decide/network/host-match.ts';
import type { Plan } from '../decide/plan.ts';
import {
	automaticAcknowledgement,
	powerOffsWithoutNotification,
} from '../decide/recovery/problems.ts';
import {
	beginVmWatch,
	dueVmWatchTasks,
	isVmWatchOver,
	type VmWatchTask,
	watchedVms,
	withVmCheck,
} from '../decide/recovery/vm-watch.ts';
import type { Nova } from '../io/openstack/nova-client.ts';
import type { VmWatch } from '../model/annotations.ts';
import { nonPowerProofOf } from '../model/incident.ts';
import type { World } from '../model/world.ts';
import { putAnnotation, updateClosedIncident } from '../store.ts';

/** One cycle reads at most this many hosts, because listing VMs is expensive for Nova. */
const maxHostsPerCycle = 8;

/** Returns a host's service and VMs, `unlisted` if Nova has no such host, or null on an error. */
async function readHost(name: string, nova: Nova) {
	const [service, vms] = await Promise.all([nova.readService(name), nova.readVms(name)]);
	if (!service.ok || !vms.ok) return null;
	if (service.value === null) return 'unlisted' as const;
	return { service: service.value, vms: vms.value };
}

/** Ends the alert of a host that we powered off, once the VMs that it had then run again. */
async function acknowledgePowerOff(host: string, watch: VmWatch, world: World, { kv }: Context) {
	for (const { host: other, key, record, needsOperator } of powerOffsWithoutNotification(world)) {
		if (other !== host || !needsOperator || watch.at > (record.fencing?.off_at ?? 0)) continue;
		// Nova shows a VM as running even if a block in Ceph has cut it off from its disks.
		if (nonPowerProofOf(record) === 'block') continue;
		const acknowledged = automaticAcknowledgement(world.now);
		await updateClosedIncident(kv, key, (closed) => ({ ...closed, acknowledged }));
	}
}

/** Takes the tasks that are due. If there are too many, each controller starts at a random one. */
export async function watchVms({ hosts, view, world }: Plan, context: Context): Promise<void> {
	const { nova, masakari, clock } = context;
	// A slow Nova must not make the check miss its deadline.
	const hasTime = () => clock.uptime() <= context.latestRequestStart;
	if (nova === null || !hasTime()) return;
	const due = dueVmWatchTasks(hosts, view, world);
	const first = due.length > maxHostsPerCycle ? Math.floor(clock.random() * due.length) : 0;
	const tasks = [...due.slice(first), ...due.slice(0, first)].slice(0, maxHostsPerCycle);

	// Nova and Consul may differ in a host's DNS suffix. Masakari has the same host name as Nova.
	let withMasakari: Promise<World> | undefined;
	const readMasakari = async () => ({
		...world,
		masakari: rekeyMasakariHosts(await masakari.readFacts(clock.now), world),
	});
	const readUnderMasakariName = async (host: string) => {
		if (world.masakari || !hasTime()) return null;
		withMasakari ??= readMasakari();
		const name = nameInNova(host, await withMasakari);
		return name && hasTime() ? readHost(name, nova) : null;
	};

	const take = async ({ kind, host, name }: VmWatchTask) => {
		const previous = world.stored.annotations['vm-watch'][host]?.value;
		const put = (watch: VmWatch) => putAnnotation(context, world.stored, 'vm-watch', host, watch);
		if (kind === 'shutdown') return previous && put({ ...previous, running: watchedVms(previous) });
		let found = await readHost(nameInNova(host, world) ?? name, nova);
		if (found === 'unlisted') found = await readUnderMasakariName(host);
		if (found === null || found === 'unlisted') return;
		const { service, vms } = found;
		if (kind === 'begin' || !previous)
			return put(beginVmWatch(service.host, vms, previous, world.now));
		const watch = withVmCheck(previous, vms, service, world.now);
		if (previous.running.length > 0 && isVmWatchOver(watch))
			await acknowledgePowerOff(host, watch, world, context);
		return put(watch);
	};
	await Promise.allSettled(tasks.map(take));
}
