/** Whether the failures of other hosts entitle the product to hold a failed host. */

import { extraHoldSeconds } from '../story.ts';
import type { Period } from '../world/history.ts';
import type { World } from '../world/world.ts';
import { failureTimesOf, observedAt, outagesOf } from './questions.ts';

/** The manual's five minutes, two minutes and 15 s, each with the time that gossip may take. */
const [holdSeconds, windowSeconds, momentSeconds] = [330, 140, 30];

const wasTrueAt = (periods: readonly Period[], at: number) =>
	periods.some(({ from, to }) => from <= at && at <= to);

/** A host counts as empty only if Nova says so and gives it no VMs, and if it has failed before. */
function hadVmsAt({ history, nova, downVms }: World, host: string, at: number): boolean {
	const wasEnabled = (name: 'enable' | 'enabled-by-hand') =>
		history(name, host).beganAt > history('report', host).beganAt &&
		history(name, host).beganAt < at;
	return (
		!outagesOf({ history }, host).some(({ from }) => from < at) ||
		history('nova-unreadable').longestBetween(at, at + 25) > 0 ||
		wasEnabled('enable') ||
		wasEnabled('enabled-by-hand') ||
		wasTrueAt(history('has-vms', host).periods, at) ||
		nova.evacuations.some(({ from, vm }) => from === host && downVms.has(vm))
	);
}

/** Whether `host` lost all networks at once, while `other` has kept its agent on the hub. */
const hasOtherFault = ({ history, now }: World, host: string, other: string): boolean =>
	history('stopped', host).isTrue &&
	outagesOf({ history }, host).every(({ from }) => from >= history('stopped', host).beganAt) &&
	history('consul-is-whole').age > history('stopped', host).age + windowSeconds &&
	history('running', other).age >= now &&
	!history('agent-unreachable', other).was() &&
	!history('link-down', other, 'management').was();

/** Returns how far from a failure of `host` one of `other` at this time may be to show a switch. */
function windowOf(world: World, host: string, other: string, at: number): number {
	const { history } = world;
	const isSeen = history('consul-is-whole').longestBetween(at - 5, at + 25) >= 30;
	// Its agents have left, and have not been back since.
	const hasLeft = history('left', other).periods.some(({ from }) => Math.abs(from - at) < 15);
	if (hasLeft && isSeen && !history('kv-lost').was()) return 0;
	const isInMaintenance = history('maintenance', other).age > world.now - at + 5;
	return isInMaintenance || !hadVmsAt(world, other, at) || hasOtherFault(world, host, other)
		? momentSeconds
		: windowSeconds;
}

/** Whether the host was proven off and reported before this time, and has not run since. */
function wasRecoveredBefore({ history, setup }: World, host: string, at: number): boolean {
	const { beganAt: reportedAt } = history('report', host);
	const { isTrue: isOff, beganAt: offAt } = history('off', host);
	// A block shows nothing about its power.
	const isProven = setup.fencing !== 'none' && !history('blocked', host).isTrue;
	return isProven && isOff && offAt < reportedAt && reportedAt < at - 5;
}

/**
 * Returns the other hosts that failed at about the same time, as far as the controllers could see,
 * and have not long been back. `lagSeconds` asks for those that counted that long ago, too.
 */
function witnessesOf(world: World, host: string, lagSeconds: number): string[] {
	const own = failureTimesOf(world, host);
	const since = world.now - lagSeconds - holdSeconds;
	const [firstAt, lastAt] = [Math.min(...own), Math.max(...own)];
	const witnesses = world.hosts.filter((other) => {
		if (other === host || !outagesOf(world, other).some(({ to }) => to > since)) return false;
		if (wasRecoveredBefore(world, other, firstAt) && observedAt(world, lastAt) < since)
			return false;
		return failureTimesOf(world, other).some((at) => {
			const window = windowOf(world, host, other, at);
			return own.some((from) => Math.abs(observedAt(world, from) - observedAt(world, at)) < window);
		});
	});
	// An outage is over once its host has been seen back for 15 s.
	const wasOver = (other: string) =>
		outagesOf(world, other).every(({ to }) => observedAt(world, to) + momentSeconds + 15 < firstAt);
	return witnesses.length === 1 && witnesses.every(wasOver) ? [] : witnesses;
}

/** Whether the hold of hosts that failed together is over for this one, because it is fenced anyway. */
function isReleased(world: World, host: string, lagSeconds: number): boolean {
	const { history, setup, hosts, cloud } = world;
	const seconds = holdSeconds + 60 + lagSeconds;
	if (setup.fencing === 'none' || history('consul-is-whole').age < seconds) return false;
	const silence = history('bmc-silent', host);
	const answers = !silence.was(seconds) && !history('bmc-slow', host).was(seconds);
	if (answers && history('off', host).age > seconds) return true;
	const hasTimer = world.has('block-after') || world.has('recover-after');
	const canFence = answers
		? world.has('recover-after') && !history('off', host).was(seconds)
		: hasTimer && world.has('block') && silence.age > seconds;
	const unreachable = hosts.filter(
		(one) =>
			history('without-disks', one).was(seconds) || history('agent-unreachable', one).was(seconds),
	);
	return (
		canFence &&
		// No timer ends the hold if an evacuation would erase a disk.
		!world.nova.vmsOn(host).some(({ hasLocalDisk }) => hasLocalDisk) &&
		!history('reachable', host).was(seconds + extraHoldSeconds(setup)) &&
		// Nova would send VMs to those.
		!unreachable.some((one) => history('heard', one).was(seconds)) &&
		!history('heard', host).was(seconds) &&
		!history('ceph-cannot-write').was(seconds) &&
		!history('ceph-monitors-away').was(seconds) &&
		history('vms-readable').age > seconds &&
		cloud.ceph.clientAddresses.size === 0 &&
		3 * unreachable.length <= hosts.length
	);
}

export const hasFailedTogether = (world: World, host: string, lagSeconds = 0): boolean =>
	witnessesOf(world, host, lagSeconds).length > 0 && !isReleased(world, host, lagSeconds);

/** Whether one host was back only briefly, and another has failed between its two failures. */
export function hasFailedAroundAnother(world: World, host: string, lagSeconds = 0): boolean {
	const lasting = (one: string) =>
		outagesOf(world, one).filter(({ to }) => to > world.now - lagSeconds - holdSeconds);
	const surrounds = (one: string, other: string) =>
		lasting(one).some(({ from: again }) =>
			outagesOf(world, one).some(
				({ from: first, to }) =>
					again - holdSeconds < to &&
					to < again &&
					lasting(other).some(({ from }) => first < from && from < again),
			),
		);
	return world.hosts.some((one) => one !== host && (surrounds(host, one) || surrounds(one, host)));
}

export function isHourlyLimitReached(world: World, host: string, lagSeconds = 0): boolean {
	const counts = (other: string) =>
		other !== host &&
		(['report', 'power-off-sent', 'block'] as const).some((name) =>
			world.history(name, other).was(3700 + lagSeconds),
		);
	return world.hosts.filter(counts).length >= 2;
}
