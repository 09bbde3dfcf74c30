/**
 * The scenario of `npm run demo:openstack`: a host hangs, its VM is evacuated, and the host
 * returns to service. Then a second host loses networks.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { systemClock } from '#core/io/clock.ts';
import { eventually } from '#test/support/eventually.ts';
import { textAt } from '#test/support/openstack/real-keystone.ts';
import {
	computeHosts,
	readStoredNotifications,
	storedNotificationText,
} from '#test/support/openstack/with-consul.ts';
import {
	awaitDetection,
	awaitIncidentClosed,
	awaitNotification,
	awaitReturnDetected,
	cutHubNetwork,
	printDemoFailure,
} from './milestones.ts';
import {
	runHostmonitor,
	untilSerfStatus,
	untilStored,
	waitTimeoutMs,
	wallTimeToUptime,
} from './observer.ts';
import type { OpenStackDemo } from './openstack-testbed.ts';
import type { Timeline } from './terminal.ts';
import {
	type FailureKind,
	failureLabels,
	type MilestoneTimes,
	printTimings,
	withRecordedTimes,
} from './timings.ts';

/**
 * A VM has to run again within this time, plus the grace period if its host still has power. This
 * only catches a recovery that is stuck: the table of timings shows the real times.
 */
const recoveryMarginSeconds = 45;

/**
 * Runs the scenario. Returns whether each VM ends on the right host, by exactly the expected
 * notifications. After the scenario, `extraFailures` more hosts fail and return, one at a time.
 */
export async function runOpenStackScenario(
	demo: OpenStackDemo,
	extraFailures: number,
): Promise<boolean> {
	try {
		const startUptime = systemClock.uptime();
		const crashUuid = await showHostFailure(demo, 'crashes');
		await showReturn(demo);
		const storageUuid = await showNetworkLosses(demo);
		const problems = await findProblems(demo, crashUuid, storageUuid);
		if (problems.length > 0) throw new Error(problems.join('; '));
		await printSuccess(demo, systemClock.uptime() - startUptime);
		if (extraFailures > 0) await runExtraFailures(demo, extraFailures);
		printTimings(demo.printer, demo.milestoneTimesByFailure);
		return true;
	} catch (error) {
		const notifications = await readStoredNotifications(demo.openstack).catch(() => []);
		return await printDemoFailure(demo, error, notifications.map(storedNotificationText));
	}
}

/**
 * Masakari refuses a second failure of a host within three minutes of the first as a duplicate.
 * This adds a margin of 2 s.
 */
const duplicateWindowMs = 182_000;

async function runExtraFailures(demo: OpenStackDemo, extraFailures: number): Promise<void> {
	await showReturn({ ...demo, crashedHost: demo.cutOffHost });
	// The host that has not failed yet comes first.
	const failureOrder = [...computeHosts.slice(2), ...computeHosts.slice(0, 2)];
	for (let round = 0; round < extraFailures; round++) {
		const crashedHost = failureOrder[round % failureOrder.length] ?? demo.crashedHost;
		// Each host fails with exactly one VM, so that the times are comparable.
		await demo.nova.deleteAllVms();
		const { history } = await untilStored(demo.cloud, 'the history', (stored) => stored);
		const notifiedTimes = Object.values(history).map(({ value }) =>
			value.name === crashedHost ? (value.notified_at ?? 0) : 0,
		);
		await sleep(Math.max(0, Math.max(...notifiedTimes) + duplicateWindowMs - Date.now()));
		const crashedHostVm = await demo.nova.bootVm(`vm-of-round-${round + 1}`, crashedHost);
		await showHostFailure(
			{ ...demo, crashedHost, crashedHostVm },
			round % 2 === 0 ? 'loses its power' : 'crashes',
		);
		await showReturn({ ...demo, crashedHost });
	}
	const stopped = (await readStoredNotifications(demo.openstack)).filter(
		({ event }) => event === 'STOPPED',
	);
	if (stopped.length !== extraFailures + 2)
		throw new Error(
			`Masakari has ${stopped.length} STOPPED notifications, not ${extraFailures + 2}`,
		);
	const text = `Passed: the VM was evacuated in each additional failure (${extraFailures}).`;
	demo.printer.logUntimed('result', text, { passed: true, more: extraFailures });
}

/**
 * Checks the result against Nova and Masakari's database, not against hostmonitor's own records.
 */
async function findProblems(
	{ nova, crashedHostVm, cutOffHostVm, crashedHost, cutOffHost, openstack }: OpenStackDemo,
	...uuids: readonly string[]
): Promise<string[]> {
	const vms = [await nova.readVm(crashedHostVm), await nova.readVm(cutOffHostVm)];
	const misplaced = vms.filter(({ status, host }) => status !== 'ACTIVE' || host === cutOffHost);
	const notifications = await readStoredNotifications(openstack);
	const expected = [`STOPPED ${crashedHost}: finished`, `STOPPED ${cutOffHost}: finished`];
	const stopped = notifications.filter(({ event }) => event === 'STOPPED');
	const hasExpectedUuids = stopped.map(({ uuid }) => uuid).join() === uuids.join();
	const hasExpectedTexts = stopped.map(storedNotificationText).join() === expected.join();
	return [
		...misplaced.map(({ id, status, host }) => `VM ${id} is ${status} on ${host}`),
		...(hasExpectedUuids && hasExpectedTexts
			? []
			: [`Masakari has ${stopped.map(storedNotificationText).join(', ')}`]),
	];
}

async function printSuccess(
	{ printer, openstack, crashedHostVm, cutOffHostVm, nova }: OpenStackDemo,
	seconds: number,
): Promise<void> {
	const notifications = (await readStoredNotifications(openstack)).map(storedNotificationText);
	const [{ host }, cutOffVmNow] = await Promise.all([
		nova.readVm(crashedHostVm),
		nova.readVm(cutOffHostVm),
	]);
	printer.heading("Notifications in Masakari's database:");
	const lines = [
		...notifications.map((text) => `  ${text}`),
		`vm-1 runs on ${host}, vm-2 on ${cutOffVmNow.host}.`,
		`Passed in ${seconds.toFixed(0)} s.`,
	];
	const fields = { passed: true, notifications, host, seconds: Math.round(seconds) };
	printer.logUntimed('result', lines.join('\n'), fields);
}

/**
 * Freezes the host's processes, and prints each milestone until its VM runs elsewhere. Returns the
 * notification's uuid.
 */
async function showHostFailure(demo: OpenStackDemo, how: FailureKind): Promise<string> {
	const { printer, crashedHost } = demo;
	printer.heading(`${crashedHost} ${failureLabels[how]}. Its VM must be evacuated automatically`);
	const description = 'Its three Consul agents and its nova-compute stop responding.';
	const milestones: MilestoneTimes = new Map();
	demo.milestoneTimesByFailure.set(how, [
		...(demo.milestoneTimesByFailure.get(how) ?? []),
		milestones,
	]);
	const timeline = withRecordedTimes(
		printer.startTimeline(crashedHost, 'kill', description, { how }),
		milestones,
	);
	if (how === 'loses its power') demo.bmcs.get(crashedHost)?.setPower('off');
	// In this demo `kill` sends SIGSTOP: see `setUpOpenStackDemo`.
	await demo.kill(crashedHost);
	demo.bmcs.get(crashedHost)?.setHostPids([]);
	await awaitDetection(demo, timeline);
	await awaitForcedDown(demo, timeline);
	const uuid = await awaitNotification(demo, timeline);
	const seconds = await awaitEvacuation(demo, timeline, demo.crashedHostVm);
	const maxSeconds =
		recoveryMarginSeconds + (how === 'crashes' ? demo.gracePeriods.unreachableSeconds : 0);
	if (seconds > maxSeconds)
		throw new Error(
			`the VM was ACTIVE after ${seconds.toFixed(0)} s; the limit is ${maxSeconds} s`,
		);
	await awaitRecoveryEnd(demo, timeline, uuid);
	return uuid;
}

/**
 * Waits until the host is proven off and forced down in Nova. Both are in KV before Masakari is
 * notified.
 */
async function awaitForcedDown({ cloud, bmcs }: OpenStackDemo, timeline: Timeline): Promise<void> {
	const { host } = timeline;
	const times = await untilStored(cloud, `${host} forced down`, ({ incidents }) => {
		const { fencing, nova } = incidents[host]?.value ?? {};
		const [provenOffAt, forcedDownAt] = [fencing?.proven_at, nova?.down_at];
		return provenOffAt === undefined || forcedDownAt === undefined
			? undefined
			: { provenOffAt, forcedDownAt };
	});
	if (bmcs.get(host)?.power() !== 'off') throw new Error(`${host} was not powered off`);
	timeline.log(
		'proven_off',
		'Its BMC has confirmed that the power is off.',
		{},
		wallTimeToUptime(times.provenOffAt),
	);
	timeline.log(
		'forced_down',
		'Its compute service is marked forced_down in Nova.',
		{},
		wallTimeToUptime(times.forcedDownAt),
	);
}

/** Waits until Masakari has finished the recovery, and hostmonitor has recorded that. */
async function awaitRecoveryEnd(
	demo: OpenStackDemo,
	timeline: Timeline,
	uuid: string,
): Promise<void> {
	const { rest, masakariUrl } = demo.openstack;
	const finalStatus = await eventually(
		async () => {
			const answer = await rest('GET', `${masakariUrl}/notifications/${uuid}`);
			const status = textAt(answer, 'notification', 'status');
			return !['new', 'running', 'error'].includes(status) && status;
		},
		{ timeoutMs: waitTimeoutMs, everyMs: 300, what: `the end of ${uuid}` },
	);
	if (finalStatus !== 'finished')
		throw new Error(`Masakari's recovery ended with the status ${finalStatus}`);
	timeline.log('ended', 'Masakari has finished the recovery, and leaves the host in maintenance.', {
		status: finalStatus,
	});
	const { total } = await untilStored(demo.cloud, 'all VMs in the incident', ({ incidents }) => {
		const { masakari_status, vms } = incidents[timeline.host]?.value ?? {};
		return masakari_status === finalStatus && vms?.running === vms?.total ? vms : undefined;
	});
	timeline.log(
		'followed',
		`hostmonitor has verified that all VMs are ACTIVE in Nova (${total} of ${total}).`,
		{ uuid },
	);
}

/** Waits until the VM runs on another host. Returns the seconds since the fault. */
async function awaitEvacuation(
	{ nova }: OpenStackDemo,
	timeline: Timeline,
	vm: string,
): Promise<number> {
	const { to, beganAt, endedAt } = await nova.untilEvacuated(vm);
	timeline.log('evacuating', 'Nova has started to evacuate the VM.', {}, wallTimeToUptime(beganAt));
	const { status, host } = await nova.readVm(vm);
	if (status !== 'ACTIVE' || host !== to) throw new Error(`VM ${vm} is ${status} on ${host}`);
	timeline.log('vm_active', `The VM is ACTIVE on ${to}.`, { vm, to }, wallTimeToUptime(endedAt));
	return wallTimeToUptime(endedAt) - timeline.startUptime;
}

/**
 * An extra wait after the grace period, for several runs of the check. A host that was mistaken for dead
 * would be reported within this time.
 */
const extraWaitSeconds = 20;

/**
 * A host whose nova-compute keeps running loses one network, and later another. Returns the uuid of
 * the notification for the second loss.
 */
async function showNetworkLosses(demo: OpenStackDemo): Promise<string> {
	await showManagementLoss(demo);
	return await showStorageLoss(demo);
}

async function showManagementLoss(demo: OpenStackDemo): Promise<void> {
	const { cloud, printer, cutOffHost, gracePeriods, openstack } = demo;
	printer.heading(`${cutOffHost} loses its ${cloud.hub} network. It must NOT be evacuated`);
	const timeline = await cutHubNetwork(demo, cutOffHost);
	// Nothing should happen, so there is no event to wait for.
	await sleep((gracePeriods.partlyReachableSeconds + extraWaitSeconds) * 1000);
	const notifications = (await readStoredNotifications(openstack)).filter(
		({ host }) => host === cutOffHost,
	);
	if (notifications.length > 0)
		throw new Error(
			`Masakari received an unexpected notification: ${notifications.map(storedNotificationText).join(', ')}`,
		);
	timeline.log('not_told', 'The grace period has passed, and Masakari has not been notified.');
	await verifyVmStayed(demo, timeline);
	await cloud.host(cutOffHost).agent(cloud.hub).start();
	demo.bmcs.get(cutOffHost)?.setHostPids(demo.pids(cutOffHost));
	await untilSerfStatus(cloud, cloud.hub, cutOffHost, 'passing');
	timeline.log('serf_passing', 'Its Consul agent is running again.');
}

async function showStorageLoss(demo: OpenStackDemo): Promise<string> {
	const { cloud, printer, cutOffHost, cutOffHostVm } = demo;
	const network = cloud.networks.at(-1) ?? cloud.hub;
	printer.heading(
		`${cutOffHost} loses its ${network} network. It keeps running, so it must be powered off first`,
	);
	const timeline = printer.startTimeline(
		cutOffHost,
		'cut',
		`Its Consul agent on the ${network} network stops responding.`,
		{ network },
	);
	cloud.host(cutOffHost).agent(network).pause();
	await awaitDetection(demo, timeline, [network]);
	await awaitForcedDown(demo, timeline);
	const uuid = await awaitNotification(demo, timeline);
	await awaitEvacuation(demo, timeline, cutOffHostVm);
	await awaitRecoveryEnd(demo, timeline, uuid);
	return uuid;
}

async function verifyVmStayed(
	{ nova, cutOffHostVm, cutOffHost }: OpenStackDemo,
	{ log }: Timeline,
): Promise<void> {
	const { status, host } = await nova.readVm(cutOffHostVm);
	if (status !== 'ACTIVE' || host !== cutOffHost) throw new Error(`vm-2 is ${status} on ${host}`);
	log('vm_stays', `vm-2 is still ACTIVE on ${host}.`);
}

/** Starts the host again, and returns it to service as an operator would. */
async function showReturn(demo: OpenStackDemo): Promise<void> {
	const { cloud, printer, crashedHost, nova, bmcs } = demo;
	printer.heading(`${crashedHost} is repaired, and returns to service`);
	const description = 'It is powered on, and its Consul agents and nova-compute start.';
	const timeline = printer.startTimeline(crashedHost, 'start', description);
	bmcs.get(crashedHost)?.setPower('on');
	await demo.start(crashedHost);
	bmcs.get(crashedHost)?.setHostPids(demo.pids(crashedHost));
	await awaitReturnDetected(demo, timeline);
	await awaitIncidentClosed(demo, timeline);
	const output = await runHostmonitor(cloud, 'return', crashedHost);
	timeline.log('returned', `$ hostmonitor return ${crashedHost}\n${output}`, {
		said: output.split('\n'),
	});
	await nova.untilService(crashedHost, 'enabled', 'up');
	const vm = await nova.bootVm(`new-on-${crashedHost}`, crashedHost);
	timeline.log('new_vm', 'A new VM is ACTIVE on it.', { vm });
}
