/**
 * The first part of `hostmonitor return --power-on`: switches on a host that is off, and power-cycles
 * one that hangs or is blocked in Ceph, which ends the old copies of its VMs. It stores no progress. Each step
 * follows from what the BMC, Masakari and Nova show, so another run can go on after an interruption.
 */

import { endPendingPowerOff } from '#core/act/fencing/pending-power-off.ts';
import {
	mayHang,
	type Obstacle,
	powerCycleRefusal,
	powerOffForCycle,
	quorumObstacle,
	type StartingHosts,
	switchingRefusal,
} from '#core/act/return/power-cycle.ts';
import { withLongNovaTimeout } from '#core/context.ts';
import { nameInMasakari } from '#core/decide/gates/disks.ts';
import { evaluateHost } from '#core/decide/host/evaluate.ts';
import { countOldCopies, isAnyVmMoving } from '#core/decide/incident/evacuations.ts';
import { unreturnedIncident } from '#core/decide/incident/return-to-service.ts';
import { readStored } from '#core/kv/store.ts';
import { isJustPoweredOff } from '#core/model/block.ts';
import { isUpNowhere } from '#core/model/health.ts';
import { isEvacuating } from '#core/model/incident.ts';
import { isLostNotification } from '#core/model/lost-recovery.ts';
import { downVmsOn } from '#core/model/stored-vm-lists.ts';
import type { World } from '#core/model/world.ts';
import { readAllVms } from '#core/observe/nova.ts';
import type { OperatorContext } from '../../cli/operator.ts';
import { type OldDisks, readOldDisks } from './disks.ts';
import { lostEvacuationRefusal } from './lost.ts';
import { deleteQueueBeforeBoot, type KeptQueue, keptQueueWarning } from './queue.ts';

/**
 * - `needless`: the host needs no power-on, and can be returned to service.
 * - `switched`: it was switched on just now, or would be in a dry run.
 * - `is-on`: its BMC reports on, so it may be booting.
 * - `outlet-is-on`: its PDU gives it power, but the host may stay off until its BMC has started.
 * - `needs-consent`: it is to be power-cycled, and the operator has not agreed yet.
 * - `deletes-disks`: its boot deletes old local disks, and the operator has not accepted that.
 * - `keeps-queue`: it may carry out old requests when it boots, and the operator has not accepted that.
 */
export type PowerStep =
	| { readonly kind: 'needless' | 'switched' | 'is-on' | 'outlet-is-on' | 'needs-consent' }
	| { readonly kind: 'deletes-disks'; readonly disks: OldDisks }
	| { readonly kind: 'keeps-queue'; readonly queue: KeptQueue }
	| Obstacle;

const wait = (why: string): PowerStep => ({ kind: 'wait', why });
const refuse = (why: string): PowerStep => ({ kind: 'refuse', why });

/** Returns why a VM of the host may still be moved, or null. A host that boots meanwhile could run it twice. */
async function readMovingObjection(host: string, world: World, operator: OperatorContext) {
	const { masakari, nova } = withLongNovaTimeout(operator);
	// The BMC may have taken a while, so KV is read again.
	const stored = await readStored(operator);
	const open = stored.incidents[host]?.value;
	if (open && open.state !== 'notified')
		return 'its recovery has begun, and Masakari is yet to be notified.';
	const record = unreturnedIncident(host, stored);
	if (record?.keeps_disks && isEvacuating(record))
		return 'evacuate_vms has yet to move its VMs on volumes, unless you acknowledge them.';
	if (record && isEvacuating(record))
		return `its evacuation has not ended: the notification ${record.uuid} is "${record.masakari_status ?? 'new'}".`;

	const segmentHost = world.masakari?.ok ? world.masakari.hosts.get(host) : undefined;
	const unfinished = await masakari.listUnfinishedNotifications();
	if (!segmentHost || !unfinished.ok)
		return 'Masakari does not show whether it is evacuating the host.';
	// If VMs are left on the host, an engine that is busy with another host may retry this one next.
	const hasVmsLeft = !!record && downVmsOn(host, stored).some(({ on }) => on === undefined);
	const busy = unfinished.rows.find(
		({ uuid, source_host_uuid }) =>
			source_host_uuid === segmentHost.uuid || (hasVmsLeft && !isLostNotification(uuid, world)),
	);
	if (busy)
		return `Masakari may still move its VMs: the notification ${busy.uuid} is "${busy.status}".`;

	if (nova === null) return null;
	const { name } = segmentHost;
	const [evacuations, vms] = await Promise.all([
		nova.readEvacuations(name),
		readAllVms(name, nova),
	]);
	if (!evacuations.ok || !vms.ok) return 'Nova does not show whether its VMs are moving.';
	return isAnyVmMoving(evacuations.value, vms.value) ? 'Nova is moving one of its VMs.' : null;
}

/** Whether the host is blocked after its evacuation, and may still run the old copies of its VMs. */
async function isBlockedWithOldCopies(host: string, world: World, operator: OperatorContext) {
	const { stored } = world;
	if (!stored.annotations.blocked[host] || unreturnedIncident(host, stored)?.state !== 'notified')
		return false;
	if (evaluateHost(host, world).verdict !== 'none') return true;
	const { nova } = withLongNovaTimeout(operator);
	const evacuations = await nova?.readEvacuations(nameInMasakari(host, world) ?? host);
	return !!evacuations?.ok && countOldCopies(evacuations.value) > 0;
}

/** Switches the host on if that is needed and safe. With `mayPowerCycle`, a hung or blocked host is switched off first. */
export async function takePowerStep(
	host: string,
	world: World,
	operator: OperatorContext,
	{
		mayPowerCycle,
		mayKeep,
		mayDeleteDisks,
		starting,
		isDryRun = false,
	}: {
		readonly mayPowerCycle: boolean;
		/** Whether the operator has accepted a boot with this queue. */
		readonly mayKeep: (queue: KeptQueue) => boolean;
		readonly mayDeleteDisks: boolean;
		readonly isDryRun?: boolean;
		readonly starting: StartingHosts;
	},
): Promise<PowerStep> {
	const facts = evaluateHost(host, world);
	const { vector, verdict } = facts;
	const needsPowerCycle = mayHang(facts) || (await isBlockedWithOldCopies(host, world, operator));
	if (verdict === 'none' && !needsPowerCycle) return { kind: 'needless' };
	const refusal = switchingRefusal(host, world) ?? lostEvacuationRefusal(host, world);
	if (refusal !== null) return refuse(refusal);

	const power = await operator.fence.readPower(host, undefined, { needsProof: false });
	if (power.kind === 'error') return wait(`its BMC cannot be read (${power.error}).`);
	// A power-on can work although the fence agent has reported an error.
	const mayBoot = starting.get(host) === 'was-off' || (isUpNowhere(vector) && !needsPowerCycle);
	if (power.kind === 'on' && mayBoot)
		return { kind: power.source === 'fallback' ? 'outlet-is-on' : 'is-on' };
	// Just after a power-off, Consul still has the host up. If this lasts, the BMC is another host's.
	if (power.kind === 'off' && !isUpNowhere(vector)) {
		const block = world.stored.annotations.blocked[host]?.value;
		return wait(
			block && isJustPoweredOff(block, world.now)
				? 'it has just been powered off, and Consul still has it up.'
				: 'its BMC reports off while the host is up, so that BMC may belong to another machine.',
		);
	}
	if (power.kind === 'on' && !needsPowerCycle)
		return wait('it has power, but is not back. Check its console and its links.');
	const notYet = (why: string) => wait(`it is not started yet, because ${why}`);
	// A host that runs keeps its queue until its power cycle is due. And Nova shows all old disks only once no VM moves.
	const asksAboutDisks = !!world.settings.holdsForDisks && !mayDeleteDisks;
	const earlyObjection =
		(power.kind === 'on' || asksAboutDisks) && (await readMovingObjection(host, world, operator));
	if (earlyObjection) return notYet(earlyObjection);
	const disks = asksAboutDisks ? await readOldDisks(host, world, operator) : null;
	if (disks === 'unknown') return notYet('Nova does not show which disks its boot would delete.');
	const isOnlyTested = isDryRun || !!disks || (power.kind === 'on' && !mayPowerCycle);
	const queue = await deleteQueueBeforeBoot(host, world, operator, { isDryRun: isOnlyTested });
	// This is read last, so that it is fresh at the power-on.
	const objection = await readMovingObjection(host, world, operator);
	if (objection !== null) return notYet(objection);
	if (queue === 'unknown')
		return notYet('Nova does not show whether old requests can wait for it.');
	if (disks) {
		const others = [
			...(queue && !mayKeep(queue) ? [keptQueueWarning(queue)] : []),
			...(power.kind === 'on'
				? ['it has power, and would be power-cycled without a shutdown.']
				: []),
		];
		return { kind: 'deletes-disks', disks: { ...disks, others } };
	}
	if (queue && !mayKeep(queue)) return { kind: 'keeps-queue', queue };

	if (power.kind === 'on') {
		const cycleRefusal = powerCycleRefusal(host, world);
		if (cycleRefusal !== null) return refuse(cycleRefusal);
		// Hosts are worked on side by side, so nothing may be awaited until this one is in `starting`.
		const obstacle = quorumObstacle(host, world, starting);
		if (obstacle !== null) return obstacle;
		if (isDryRun) return { kind: 'needs-consent' };
		if (!mayPowerCycle) return { kind: 'needs-consent' };
		starting.set(host, 'going-off');
		const off = await powerOffForCycle(host, world, operator);
		if (!off.ok) return wait(`its power-off has failed (${off.error}).`);
	}
	if (isDryRun) return { kind: 'switched' };
	starting.set(host, 'was-off');
	await endPendingPowerOff(host, world, operator);
	operator.log('info', 'return --power-on switches a host on', { host });
	const on = await operator.fence.powerOn(host);
	if (on.ok) return { kind: 'switched' };
	// A BMC whose outlet was off cannot answer yet, so its error is expected.
	const after = power.source === 'fallback' ? await operator.fence.readPower(host) : null;
	const isOutletOn = after?.kind === 'on' || (after?.kind === 'off' && after.source === 'primary');
	return isOutletOn ? { kind: 'outlet-is-on' } : wait(`its power-on has failed (${on.error}).`);
}
