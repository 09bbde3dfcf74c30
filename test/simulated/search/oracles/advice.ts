/** The oracle `bad-advice`: an operator has done all that the product said, and it has not ended well. */

import type { Finding } from '#checks/model/finding.ts';
import type { SentEvent, World } from '../world/world.ts';
import { isOnHold, isUnmarked } from './questions.ts';
import type { Verdicts } from './verdicts.ts';

const lastWordOn = (world: World, host: string) => world.lastEventOf(host)?.text ?? 'no event';

/** An unmarked VM can be started only on its own host, which the operator may be unable to bring back, or a colleague has disabled. */
const awaitsRepair = ({ history }: World, host: string) =>
	!history('running', host).isTrue ||
	!history('reachable', host).isTrue ||
	history('disabled-by-hand', host).was();

/** This is also judged before the tail, whose repairs nobody has asked for. */
export function judgeVmsAfterAdvice(world: World, verdicts: Verdicts): void {
	for (const [vm, { host }] of world.downVms)
		verdicts.judge('bad-advice/vms-down', `${vm.id} is down after: ${lastWordOn(world, host)}`, {
			'unmarked-vm': () => isUnmarked(world, vm) && awaitsRepair(world, host),
			'pause-or-maintenance': () => isOnHold(world, host),
			acknowledged: () =>
				world.history('acknowledged', host).was() &&
				!world.history('told-to-acknowledge', host).was(),
		});
}

function isInService({ nova, cloud }: World, host: string): boolean {
	const { isEnabled, isForcedDown } = nova.serviceOf(host).flags;
	if (cloud.masakari.isOnMaintenance(host) || cloud.ceph.isBlocked(host)) return false;
	return (isEnabled || cloud.masakari.isReserved(host)) && !isForcedDown;
}

const unprotectedHosts = (world: World) =>
	world.cloud.presentHosts.filter(
		(host) => world.history('running', host).isTrue && !isInService(world, host),
	);

const isAcknowledged = ({ history }: World, { hosts, at }: SentEvent) =>
	hosts.length > 0 && hosts.every((host) => history('acknowledged', host).beganAt > at);

/** The operator of a cloud without BMCs does not list any, so that alarm rightly stays. */
const isAboutUnlistedBmcs = ({ setup }: World, { code }: { readonly code: string | null }) =>
	setup.defaults === 'without-bmcs' && code === 'bmc-unreadable';

const standingAlarms = (world: World) =>
	world.events
		.filter((event) => event.level !== 'info' && world.isStanding(event))
		.filter((event) => !isAcknowledged(world, event) && !isAboutUnlistedBmcs(world, event));

export const isAllWell = (world: World): boolean =>
	!world.machines.some(({ state }) => state === 'booting') &&
	world.downVms.size + unprotectedHosts(world).length + standingAlarms(world).length === 0;

export function judgeEnding(world: World, verdicts: Verdicts, findings: readonly Finding[]): void {
	const { history } = world;
	judgeVmsAfterAdvice(world, verdicts);
	for (const host of unprotectedHosts(world))
		verdicts.judge('bad-advice/unprotected', `${host} after: ${lastWordOn(world, host)}`, {
			'disabled-by-an-operator': () => history('disabled-by-hand', host).was(),
		});
	const alarms = [...findings.filter(({ level }) => level === 2), ...standingAlarms(world)];
	const awaited = [...world.downVms]
		.filter(([vm, { host }]) => isUnmarked(world, vm) && awaitsRepair(world, host))
		.map(([, { host }]) => host);
	for (const alarm of alarms)
		verdicts.judge('bad-advice/open-alarm', `[${alarm.code}] ${alarm.text}`, {
			// The alert of a group stands for as long as a VM of one of its hosts is down.
			'unmarked-vm': () =>
				awaited.some(
					(host) =>
						alarm.code === 'host-reported' ||
						(alarm.code === 'vms-stopped' && history('disabled-by-hand', host).was()) ||
						('mail' in alarm && alarm.hosts.length > 1 && alarm.hosts.includes(host)),
				),
		});
}
