/**
 * The oracles for VMs that are down. `silent-outage`: no alarm stands. `not-recovered`: their dead
 * host waits, although nothing is in the way.
 */

import type { VirtualVm } from '#cli/simulator/virtual-nova.ts';
import type { World } from '../world/world.ts';
import {
	areAllClocksWrong,
	failureTimesOf,
	hasWrongBmc,
	isOnHold,
	maxDetectionSeconds,
	observedAt,
	outagesOf,
	unbrokenSince,
} from './questions.ts';
import type { Verdicts } from './verdicts.ts';

const [maxSilenceSeconds, maxWaitSeconds] = [600, 660];

const neverEnds = { from: 0, to: Infinity };

/** One of the VMs that went down on a host at the same time. */
interface Outage {
	readonly vm: VirtualVm;
	readonly host: string;
	readonly since: number;
}

export function watchOutages(world: World, verdicts: Verdicts): void {
	const outages = new Map<string, Outage>();
	for (const [vm, down] of world.downVms)
		outages.set(`${down.host} ${down.since}`, { vm, ...down });
	for (const outage of outages.values()) {
		watchSilence(world, verdicts, outage);
		watchRecovery(world, verdicts, outage);
	}
}

/** Whether the last event about this host was an alarm. */
function isPaged({ events, history }: World, host: string): boolean {
	const level = events.findLast(({ hosts }) => hosts.includes(host))?.level;
	return level === 'critical' || (level === 'warning' && history('pause').isTrue);
}

/** Whether the last that Consul has seen of the host is its shutdown. */
function hasLeftAndNotRejoined(world: World, host: string): boolean {
	const outages = outagesOf(world, host).sort((a, b) => a.from - b.from);
	const isLost = outages.some(({ to }) => to === Infinity);
	return isLost && unbrokenSince(outages, world.now) <= world.history('left', host).beganAt + 15;
}

/** Whether an old copy of KV may have revived an earlier outage, with no time to close it again. */
const followsOldCopy = (world: World, host: string, since: number) =>
	world.history('kv-lost').was(world.now - since + 30) &&
	outagesOf(world, host).some(({ to }) => to < since);

function watchSilence(world: World, verdicts: Verdicts, { vm, host, since }: Outage): void {
	const { history, nova, controllers, now } = world;
	const sources = nova.evacuations.flatMap((move) => (move.vm === vm ? [move.from] : []));
	const isBroken = vm.status === 'ERROR';
	const key = `silent ${host} ${since}`;
	if ([host, vm.host, ...(isBroken ? sources : [])].some((one) => isPaged(world, one))) {
		verdicts.restart(key);
		return;
	}
	const age = now - since;
	const isRunning = history('running', host).isTrue;
	const stop = history('stopped', host).periods.find(({ to }) => to >= since) ?? neverEnds;
	// Its host has been back since, and has not started it. A loss of storage that is too short to be
	// recovered changes nothing about that.
	const cut = history('without-disks', host);
	const hasDisks = nova.canWrite(host) || (cut.beganAt > stop.to && cut.age < 60);
	const isOnlyStopped = stop.to < now && (vm.status === 'SHUTOFF' || (isRunning && hasDisks));
	const isOurs = history('power-off', host).was(age + 1) || history('block', host).was(age + 1);
	const report = world.lastReportOf(host);
	const seconds = verdicts.countTick(key, {
		'no-quorum': () => !world.hasQuorum('management') || (isRunning && !world.hasQuorum('storage')),
		'a-running-evacuation-gets-15-min': () =>
			report !== undefined &&
			report.status !== 'new' &&
			(world.isEvacuating(host) || history('masakari-away').isTrue) &&
			now - report.createdAt < 900,
		'pause-or-maintenance': () => history('maintenance', host).isTrue && !isOurs,
		'wrong-bmc': () => history('maintenance', host).isTrue && hasWrongBmc(world, host),
		// The manual gives a shutdown 25 min, of which this oracle allows 10 anyway.
		'clean-shutdown': () =>
			age < 1200 &&
			(history('shut-down', host).isTrue ||
				hasLeftAndNotRejoined(world, host) ||
				history('shut-down', host).longestBetween(since - 1, since + maxDetectionSeconds) > 0),
		acknowledged: () => history('acknowledged', host).was(age),
		'history-lost-with-kv': () => history('kv-lost').was(age) || followsOldCopy(world, host, since),
		'stopped-vms-need-nova': () =>
			isOnlyStopped && (history('nova-unreadable').isTrue || history('nova-times-out').isTrue),
		'joins-a-paged-outage': () =>
			isRunning &&
			!nova.canWrite(host) &&
			world.events.some(
				({ at, kind, hosts }) =>
					kind === 'host-waits' &&
					hosts.length > 1 &&
					at > since - 600 &&
					hosts.some((other) => isPaged(world, other) && !nova.canWrite(other)),
			),
		'reboot-of-a-server-in-maintenance': () =>
			controllers.includes(host) &&
			// That of its shutdown lasts until its own check has run again.
			(history('maintenance', host).was(age) || history('shut-down', host).was(age + 60)),
	});
	if (seconds <= maxSilenceSeconds) return;
	const text = `${vm.id} of ${host} has been down for ${Math.round(age)} s without a page`;
	verdicts.judge(`silent-outage/${isRunning ? 'host-runs' : 'host-is-down'}`, text);
}

function canBeProven(world: World, { host, since }: Outage): boolean {
	const { history, setup, cloud } = world;
	const { state } = world.machine(host);
	if (setup.fencing === 'none' || history('announces-dump', host).isTrue) return true;
	if (!history('bmc-silent', host).isTrue)
		return (
			(cloud.power.slowBmcSeconds.get(host) ?? 0) < 5 &&
			((setup.fencing === 'power-off' && !history('bmc-ignores', host).isTrue) || state === 'off')
		);
	const isCutOff = state !== 'running' || history('blocked', host).isTrue;
	// Ceph knows no address of a host whose VMs were down already.
	const hadClient = since >= history('without-disks', host).beganAt && !history('kv-lost').was();
	const isAddressKnown = cloud.ceph.clientAddresses.size === 0 && hadClient;
	// The pause after a failed block grows to 5 min.
	return (
		world.has('block') && isCutOff && isAddressKnown && !history('ceph-monitors-away').was(300)
	);
}

/**
 * Whether another host failed at about the same time, as far as the controllers could see, and has
 * not long been back. One without VMs counts only if it failed at the same moment.
 */
function hasFailedTogether(world: World, host: string): boolean {
	const { hosts, history, now } = world;
	const own = failureTimesOf(world, host);
	return hosts.some((other) => {
		const outages = other === host ? [] : outagesOf(world, other);
		// A host is empty only if Nova says so, and gives it no VMs.
		const hadVmsAt = (at: number) =>
			history('nova-unreadable').longestBetween(at, at + 25) > 0 ||
			(['enable', 'enabled-by-hand'] as const).some(
				(name) =>
					history(name, other).beganAt > history('report', other).beganAt &&
					history(name, other).beganAt < at,
			) ||
			history('has-vms', other).periods.some(({ from, to }) => from <= at && at <= to) ||
			world.nova.evacuations.some(({ from, vm }) => from === other && world.downVms.has(vm));
		const isSimultaneous = (at: number) =>
			own.some(
				(from) =>
					Math.abs(observedAt(world, from) - observedAt(world, at)) < (hadVmsAt(at) ? 140 : 25),
			);
		return (
			outages.some(({ to }) => to > now - 330) && failureTimesOf(world, other).some(isSimultaneous)
		);
	});
}

/** Whether one host was back only briefly, and the other has failed between its two failures. */
function hasFailedAround(world: World, host: string, other: string): boolean {
	const lasting = (one: string) => outagesOf(world, one).filter(({ to }) => to > world.now - 330);
	return lasting(host).some(({ from: again }) =>
		outagesOf(world, host).some(
			({ from: first, to }) =>
				again - 330 < to &&
				to < again &&
				lasting(other).some(({ from }) => first < from && from < again),
		),
	);
}

function watchRecovery(world: World, verdicts: Verdicts, { vm, host, since }: Outage): void {
	const { history, nova, cloud, hosts, controllers, now } = world;
	const { state } = world.machine(host);
	if (vm.host !== host || state === 'booting' || (state === 'running' && nova.canWrite(host)))
		return;
	const age = now - since;
	const report = world.lastReportOf(host);
	if (report && (report.createdAt >= since - 1 || world.isEvacuating(host))) {
		if (report.status !== 'failed') return;
		const wasAway = (name: 'nova-away' | 'rabbitmq-away', seconds: number) =>
			history(name).longestBetween(report.createdAt - seconds - 1, report.createdAt) > seconds;
		verdicts.judge(
			'not-recovered/reported-in-vain',
			`${host} was reported while Nova could move no VM, and its evacuation has failed`,
			{
				'operator-ran-recover': () => history('recover', host).was(age),
				'history-lost-with-kv': () =>
					history('kv-lost').was(now - history('nova-away').beganAt + 60),
				'failed-evacuation-needs-an-operator': () =>
					// A Nova that hangs, or has lost its broker, shows that only after a timeout.
					!wasAway('nova-away', history('nova-slow').was(age) ? 90 : 10) &&
					!wasAway('rabbitmq-away', nova.downSeconds + 10),
			},
		);
		return;
	}
	// For Consul, a boot with unreachable agents ends no outage.
	const lostAt = unbrokenSince(
		outagesOf(world, host).sort((a, b) => a.from - b.from),
		since,
	);
	const isDown = (one: string) => outagesOf(world, one).some(({ to }) => to > now - 330);
	const countsInHour = (other: string) =>
		other !== host &&
		(['report', 'power-off-sent', 'block'] as const).some((name) => history(name, other).was(3700));
	// A controller that has booted since does not know the host, so it cannot stand in for another.
	const cannotStandIn = (name: string, fault: 'controller-loses-nova' | 'clock-wrong') =>
		history('boot', name).was(now - lostAt) &&
		controllers.some((other) => history(fault, other).isTrue);
	const lacksNova = (name: string) =>
		history('controller-loses-nova', name).isTrue || cannotStandIn(name, 'controller-loses-nova');
	const seconds = verdicts.countTick(`waits ${host} ${since}`, {
		'pause-or-maintenance': () => isOnHold(world, host),
		'down-when-its-maintenance-expired': () => history('maintenance-expires', host).was(),
		'clean-shutdown': () =>
			history('shut-down', host).was(age + 60) || hasLeftAndNotRejoined(world, host),
		'no-quorum': () => !world.hasQuorum('management') || !world.hasQuorum('storage'),
		'openstack-is-away': () =>
			(['nova-unreadable', 'rabbitmq-away', 'masakari-away'] as const).some(
				(name) => history(name).isTrue,
			) ||
			world.workingControllers().every(lacksNova) ||
			// No nova-compute is left to take a VM.
			!hosts.some((one) => one !== host && history('heard', one).isTrue && nova.isUp(one)) ||
			// The pause after a refusal grows to 5 min.
			history('masakari-refuses').was(300),
		'history-lost-with-kv': () =>
			(history('kv-lost').was() && (report !== undefined || history('blocked', host).isTrue)) ||
			followsOldCopy(world, host, since) ||
			(history('kv-lost').was(age + 140) && hosts.some((one) => one !== host && isDown(one))),
		'all-clocks-wrong': () =>
			areAllClocksWrong(world, (name) => cannotStandIn(name, 'clock-wrong')),
		'wrong-bmc': () => hasWrongBmc(world, host),
		// A server that has just booted does not know the host yet.
		'forgotten-by-consul': () => {
			const booted = controllers.filter((name) => history('boot', name).was(now - lostAt + 5));
			// As the leader, one suffices to drop a host whose failure no catalog has recorded.
			const isDropped = (name: string) =>
				!cloud.networks.agentOf(name, 'storage').checks.has(`${host}/serfHealth`);
			const wasUnrecorded = history('quorum').longestBetween(lostAt, lostAt + 60) < 30;
			return (
				2 * booted.length >= world.workingControllers(['management', 'storage']).length ||
				(wasUnrecorded && booted.some(isDropped))
			);
		},
		'nova-still-hears-it': () =>
			history('agent-unreachable', host).isTrue &&
			history('heard', host).isTrue &&
			!history('blocked', host).isTrue,
		'only-its-kernel-answers': () =>
			world.setup.fencing === 'none' &&
			world.has('crash-kernel-on-all-networks') &&
			state === 'dumping' &&
			!history('announces-dump', host).isTrue &&
			!history('link-down', host, 'storage').isTrue,
		'no-proof': () => !canBeProven(world, { vm, host, since }),
		'unblock-needs-ceph': () =>
			state === 'running' &&
			history('blocked', host).isTrue &&
			history('ceph-monitors-away').isTrue,
		'local-disks': () =>
			nova.vmsOn(host).some(({ hasLocalDisk }) => hasLocalDisk) ||
			(world.has('local-disks') && history('nova-slow').isTrue),
		'failed-together': () => hasFailedTogether(world, host),
		'fails-again-after-another-host': () =>
			hosts.some(
				(one) =>
					one !== host && (hasFailedAround(world, host, one) || hasFailedAround(world, one, host)),
			),
		'hourly-limit': () => hosts.filter(countsInHour).length >= 2,
		'masakari-has-it-on-maintenance': () => cloud.masakari.isOnMaintenance(host),
		'server-needed-for-quorum': () =>
			state === 'running' &&
			controllers.includes(host) &&
			2 * (world.workingControllers().length - 1) <= controllers.length,
		'switched-on-after-its-power-off': () =>
			history('power-off-sent', host).was(now - lostAt + 1) &&
			(state !== 'off' || history('off', host).periods.some(({ to }) => since < to && to < now)) &&
			!history('blocked', host).isTrue,
	});
	if (seconds > maxWaitSeconds)
		verdicts.judge(
			'not-recovered/never-reported',
			`${host} is not reported after ${Math.round(age)} s, of which ${seconds} s had no obstacle`,
		);
}
