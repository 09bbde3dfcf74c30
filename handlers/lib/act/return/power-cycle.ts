/**
 * Decides whether `hostmonitor return --power-on` may switch a host, and powers off one that hangs or is
 * blocked in Ceph, so that it boots without the old copies of its VMs. Only an operator's command gets here.
 */

import type { Context } from '../../context.ts';
import { quorumLossWithout } from '../../decide/gates/quorum.ts';
import { wrongBmcOf } from '../../decide/host/bmc-trust.ts';
import { evaluateHost } from '../../decide/host/evaluate.ts';
import { unreturnedIncident } from '../../decide/incident/return-to-service.ts';
import { readStored } from '../../kv/store.ts';
import { isUpNowhere } from '../../model/health.ts';
import { hasMovedAllVms, proofSourceOf } from '../../model/incident.ts';
import { type HostFacts, pausesInForce, type World } from '../../model/world.ts';

/**
 * The hosts that this run of the command is starting, until they are back. `going-off`: we have asked
 * for its power-off. `was-off`: its BMC has confirmed that, or has reported it off.
 */
export type StartingHosts = Map<string, 'going-off' | 'was-off'>;

/** `wait`: it may pass. `refuse`: an operator has to act first. */
export interface Obstacle {
	readonly kind: 'wait' | 'refuse';
	readonly why: string;
}

const foreignBmcText =
	'its BMC in fencing.yaml may belong to another machine, or have a wrong power status. Check that entry, and start the host by hand.';

/** Whether a fencing check, or a reading during the recovery, has cast doubt on the host's BMC. */
function mayHaveForeignBmc(host: string, world: World): boolean {
	const { stored } = world;
	return (
		unreturnedIncident(host, stored)?.fencing?.doubt !== undefined ||
		stored.annotations['early-return'][host]?.value.doubt === true ||
		wrongBmcOf(host, stored) !== null
	);
}

/**
 * Whether an evacuated host has been unreachable since its failure, and nothing has shown it off. If it has
 * power, it then hangs. One that was proven off may be booting, and a crash kernel may be writing its dump.
 */
export const mayHang = ({ vector, incident }: HostFacts): boolean =>
	!!incident && hasMovedAllVms(incident) && isUpNowhere(vector) && !proofSourceOf(incident);

/** Returns why we must not touch the host's power, or null. */
export function switchingRefusal(host: string, world: World): string | null {
	if (mayHaveForeignBmc(host, world)) return foreignBmcText;
	return evaluateHost(host, world).maintenance
		? 'it is in maintenance, so somebody may be working on it.'
		: null;
}

/** Returns the step to take instead of a power cycle that would cost Consul its quorum, or null. */
export function quorumObstacle(
	host: string,
	{ settings, reads }: World,
	starting: StartingHosts,
): Obstacle | null {
	const isStarting = (other: string) => other !== host && starting.has(other);
	if (!settings.networks.some((network) => quorumLossWithout(host, reads[network], isStarting)))
		return null;
	return [...starting.keys()].some(isStarting)
		? { kind: 'wait', why: 'Consul needs it for its quorum while other hosts are starting.' }
		: { kind: 'refuse', why: 'a power cycle would cost Consul its quorum.' };
}

export function powerCycleRefusal(host: string, world: World): string | null {
	if (host === world.self) return 'it is this controller. Run the command on another one.';
	if (pausesInForce(world).length > 0)
		return 'it needs a power cycle, and a pause forbids every power-off. Reboot it yourself, or end the pause.';
	return null;
}

/** Powers off a hung or blocked host. KV is read again just before, because somebody may have set a pause. */
export function powerOffForCycle(host: string, world: World, context: Context) {
	context.log('warn', 'return --power-on powers off a host, to start it again', { host });
	return context.fence.powerOff(host, async () => {
		const current = { ...world, stored: await readStored(context), now: context.clock.now() };
		return (switchingRefusal(host, current) ?? powerCycleRefusal(host, current)) === null;
	});
}
