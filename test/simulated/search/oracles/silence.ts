/** The oracle `silent-outage`: VMs are down or cut off, and no alarm about that stands. */

import type { SentEvent, World } from '../world/world.ts';
import {
	hasLostItsHistory,
	isOnHold,
	isQuorumLossExcused,
	isReceiverAway,
	isReplayAcknowledged,
	isReplayMisdated,
	isReplayPaged,
	isUnmarked,
	type Outage,
	outagesOf,
} from './questions.ts';
import { type Excuses, tickSeconds, type Verdicts } from './verdicts.ts';

/** How long a page may take: at all, and once the host's agents or Nova show the trouble. */
const [maxSilenceSeconds, maxEvidentSeconds] = [600, 450];

/** These say that the host runs, and that only Consul has lost it. They do not cover its death. */
const codesOfLiveHosts: readonly (string | null)[] = ['held-by-heartbeat', 'agent-dead'];

/**
 * Whether an alarm about the host's VMs has had no all-clear. For a VM that has stayed stopped on a
 * host that is back, that of the host's outage is not enough.
 */
function isPaged({ events, history }: World, host: string, isOnlyStopped = false): boolean {
	const isRelevant = ({ hosts, kind, code }: SentEvent) =>
		hosts.includes(host) &&
		(history('heard', host).isTrue || !codesOfLiveHosts.includes(code)) &&
		!(isOnlyStopped && kind === 'host-waits');
	const { level, code } = events.findLast(isRelevant) ?? {};
	// The alarm about a lost tenant network says that the VMs run.
	return (
		(level === 'critical' && code !== 'left-alone') ||
		(level === 'warning' && history('pause').isTrue)
	);
}

export function watchSilence(world: World, verdicts: Verdicts, outage: Outage): void {
	const { history, nova, now } = world;
	const { vm, host, since } = outage;
	const sources = nova.evacuations.flatMap((move) => (move.vm === vm ? [move.from] : []));
	const isOfSource = vm.status === 'ERROR' || isReplayPaged(world, vm);
	const hosts = [host, vm.host, ...(isOfSource ? sources : [])];
	const isNovaReadable = !history('nova-unreadable').isTrue && !history('nova-times-out').isTrue;
	const isStoppedInNova = isNovaReadable && vm.status === 'SHUTOFF' && nova.canStartVms(vm.host);
	const isBack = isStoppedInNova && history('reachable', vm.host).isTrue;
	const [key, evidentKey] = [`silent ${host} ${since}`, `evident ${host} ${since}`];
	if (hosts.some((one) => isPaged(world, one, isBack))) {
		verdicts.restart(key);
		verdicts.restart(evidentKey);
		return;
	}
	const excuses = silenceExcuses(world, outage);
	const isEvident = isBack
		? !joinsPagedGroup(world, since, 'vms-stopped')
		: hasOnlyLostStorage(world, vm.host) && !joinsPagedGroup(world, since, 'storage');
	const isLate =
		verdicts.countTick(key, excuses) > maxSilenceSeconds ||
		(isEvident && verdicts.countTick(evidentKey, excuses) > maxEvidentSeconds);
	if (!isLate) return;
	verdicts.judge(
		`silent-outage/${history('running', host).isTrue ? 'host-runs' : 'host-is-down'}`,
		`${vm.id} of ${host} has been down for ${Math.round(now - since)} s without a page`,
	);
}

const hasOnlyLostStorage = (world: World, host: string): boolean =>
	world.history('reachable', host).isTrue && !world.hasLink(host, 'storage');

/** Whether a group with the same trouble was just paged. Only the deadline names a host that joins it. */
const joinsPagedGroup = (
	world: World,
	since: number,
	trouble: 'storage' | 'vms-stopped',
): boolean =>
	world.events.some(({ at, kind, code, hosts }) => {
		const hasTrouble = (other: string) =>
			trouble === 'storage'
				? kind === 'host-waits' && !world.nova.canWrite(other)
				: code === trouble;
		return (
			hosts.length > 1 &&
			at > since - 600 &&
			hosts.some((other) => isPaged(world, other) && hasTrouble(other))
		);
	});

/** Whether Consul has nothing to show of this outage, while Nova cannot show it, or is its cause. */
function isShownOnlyByNova(world: World, { vm, host, since }: Outage): boolean {
	const { history, events } = world;
	if (outagesOf(world, host).length === 0) {
		// A resize between two working hosts stops halfway without RabbitMQ, or without their cell.
		const isBusAway = history('rabbitmq-away').isTrue || history('cell-down', host).isTrue;
		if (vm.task?.startsWith('resize_') && isBusAway) return true;
		return !!vm.hasHadReplay && !history('vms-readable').isTrue;
	}
	// The host has stopped and booted while Consul had no leader. Operators must know that Nova is away.
	const { beganAt: bootedAt } = history('boot', host);
	const wasUnseen =
		bootedAt > since && history('quorum').longestBetween(since, bootedAt) <= tickSeconds;
	const isTold = events.findLast(({ code }) => code === 'nova-unreadable')?.level === 'warning';
	return wasUnseen && isTold;
}

function silenceExcuses(world: World, outage: Outage): Excuses {
	const { history, controllers, now } = world;
	const { host, since } = outage;
	const age = now - since;
	const isOurs = history('power-off', host).was(age + 1) || history('block', host).was(age + 1);
	// A crash in a pause still needs its warning.
	const isShutDownInPause = history('pause').isTrue && history('shut-down', host).was(age + 1);
	return {
		'no-quorum': () => isQuorumLossExcused(world),
		'receiver-is-away': () => isReceiverAway(world),
		'openstack-is-away': () => isShownOnlyByNova(world, outage),
		'nova-clock-is-set-back': () => isReplayMisdated(world, outage.vm),
		'check-at-boot-is-not-logged': () => {
			const { isTrue, beganAt } = history('rabbitmq-away');
			const { beganAt: startedAt } = history('nova-compute', host);
			const isInFirstMinute = since < startedAt && startedAt < beganAt && beganAt < startedAt + 60;
			return isTrue && isInFirstMinute && history('shut-down', host).was(age + 60);
		},
		// It needs no page, but an event must have named it.
		'unmarked-vm': () =>
			isUnmarked(world, outage.vm) &&
			world.events.some(({ at, text }) => at >= since && text.includes(outage.vm.id)),
		'pause-or-maintenance': () =>
			(history('maintenance', host).isTrue || isShutDownInPause) && !isOurs,
		acknowledged: () =>
			history('acknowledged', host).was(age) || isReplayAcknowledged(world, outage.vm),
		'history-lost-with-kv': () => hasLostItsHistory(world, host, since),
		'reboot-of-a-server-in-maintenance': () =>
			controllers.includes(host) &&
			// That of its shutdown lasts until its own check has run again.
			(history('maintenance', host).was(age) || history('shut-down', host).was(age + 60)),
	};
}

/** Nobody reaches the running VMs of a host without its tenant network. That needs at least a warning. */
export function watchTenantNetwork(world: World, verdicts: Verdicts, host: string): void {
	const { history, nova, events, downVms } = world;
	const { isTrue: isCut, beganAt } = history('link-down', host, 'tenant');
	if (!isCut || !nova.vmsOn(host).some((vm) => vm.copies.has(host) && !downVms.has(vm))) return;
	const { level = 'info' } = events.findLast(({ hosts }) => hosts.includes(host)) ?? {};
	if (level !== 'info') return;
	// No host can be named without that network's cluster.
	const isClusterReported = () =>
		!world.hasQuorum('tenant') && events.some(({ code }) => code === 'network-unreadable');
	const seconds = verdicts.countTick(`cut off ${host} ${beganAt}`, {
		'no-quorum': () => isQuorumLossExcused(world) || isClusterReported(),
		'receiver-is-away': () => isReceiverAway(world),
		'pause-or-maintenance': () => isOnHold(world, host),
	});
	if (seconds > maxSilenceSeconds + 60)
		verdicts.judge(
			'silent-outage/no-tenant-network',
			`the VMs of ${host} have had no tenant network for ${seconds} s without a warning`,
		);
}
