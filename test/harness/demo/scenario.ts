/**
 * The scenario of `npm run demo`: one crash, two correlated crashes, then a repair and a planned
 * shutdown.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { systemClock } from '../../../handlers/lib/io/clock.ts';
import { findingLinePattern } from '../../../handlers/lib/messages/findings.ts';
import { fixes } from '../../../handlers/lib/messages/text.ts';
import { notificationText } from './expected-notifications.ts';
import {
	awaitDetection,
	awaitFailedInAllViews,
	awaitIncidentClosed,
	awaitNotification,
	awaitReturnDetected,
	awaitStartedAccepted,
	cutHubNetwork,
	printDemoFailure,
} from './milestones.ts';
import type { Timeline } from './terminal.ts';
import {
	type Demo,
	runHostmonitor,
	untilCheckMatches,
	untilControllersReady,
	untilSerfStatus,
	untilStored,
	waitTimeoutMs,
} from './testbed.ts';

/** Runs the scenario. Returns whether Masakari received exactly the expected notifications. */
export async function runScenario(demo: Demo): Promise<boolean> {
	const { expectations, masakari } = demo;
	const run = async () => {
		await untilControllersReady(demo);
		const startUptime = systemClock.uptime();
		await showSingleFailure(demo);
		await showCorrelatedFailures(demo);
		await showReturn(demo);
		return systemClock.uptime() - startUptime;
	};
	try {
		const seconds = await Promise.race([run(), expectations.rejectsOnUnexpected]);
		const problems = expectations.problems();
		if (problems.length > 0) throw new Error(problems.join('; '));
		printSuccess(demo, seconds);
		return true;
	} catch (error) {
		return await printDemoFailure(demo, error, masakari.notifications.map(notificationText));
	}
}

function printSuccess({ printer, masakari, cutOffHost }: Demo, seconds: number): void {
	const notifications = masakari.notifications.map(notificationText);
	printer.heading('All that Masakari was told:');
	const lines = [
		...notifications.map((text) => `  ${text}`),
		`Nothing about ${cutOffHost}, which lost a network and was shut down as planned.`,
		`Passed in ${seconds.toFixed(0)} s. To break such a cloud yourself: npm run demo -- --keep`,
	];
	const fields = { passed: true, notifications, seconds: Math.round(seconds) };
	printer.logUntimed('result', lines.join('\n'), fields);
}

/** One host loses a network that its VMs do not need, while another host crashes. */
async function showSingleFailure(demo: Demo): Promise<void> {
	const { printer, cutOffHost, crashedHost } = demo;
	printer.heading(
		`1. Two hosts are in trouble. Only ${crashedHost} is dead, and only it may be recovered`,
	);
	await Promise.all([cutHubNetwork(demo, cutOffHost), showCrash(demo)]);
}

async function showCrash(demo: Demo): Promise<void> {
	const { cloud, printer, expectations, crashedHost } = demo;
	expectations.expect(`STOPPED ${crashedHost}`);
	const timeline = printer.startTimeline(crashedHost, 'kill', 'dies: its three agents are killed');
	await cloud.host(crashedHost).kill();
	await Promise.all([
		awaitDetection(demo, timeline),
		awaitFailedInAllViews(demo, timeline),
		awaitNotification(demo, timeline),
	]);
	await awaitRecovery(demo, timeline);
}

async function awaitRecovery({ masakari }: Demo, timeline: Timeline): Promise<void> {
	const isFinished = () =>
		masakari.notifications.some(({ host, status }) => {
			return host.name === timeline.host && status === 'finished';
		});
	await masakari.waitFor(isFinished, waitTimeoutMs);
	timeline.log('recovered', 'Masakari: finished. In a real cloud its VMs run elsewhere now');
}

/** A failed host that no gate holds is reported within this time after `confirm`. */
const reportMarginSeconds = 5;

/**
 * Two hosts fail at the same time. The cause may be their switch, so they are held until an
 * operator runs `recover`.
 */
async function showCorrelatedFailures(demo: Demo): Promise<void> {
	const { cloud, printer, expectations, correlatedHosts, confirmSeconds } = demo;
	const names = correlatedHosts.join(' and ');
	printer.heading(`2. ${names} fall, too. Are they dead, or is it a switch, and their VMs run on?`);
	const timelines = correlatedHosts.map((host) =>
		printer.startTimeline(host, 'kill', 'its three agents are killed'),
	);
	await Promise.all(correlatedHosts.map((host) => cloud.host(host).kill()));
	const failureUptimes = await Promise.all(
		timelines.map((timeline) => awaitStormHold(demo, timeline)),
	);
	const waitUntilUptime = Math.max(...failureUptimes) + confirmSeconds + reportMarginSeconds;
	// Nothing should happen, so there is no event to wait for.
	await sleep(Math.max(0, waitUntilUptime - systemClock.uptime()) * 1000);
	const seconds = Math.floor(systemClock.uptime() - Math.min(...failureUptimes));
	printer.heading(
		`${seconds} s later nobody has told Masakari. An operator looks, and says: they are dead`,
	);
	expectations.expect(...correlatedHosts.map((host) => `STOPPED ${host}`));
	const reason = 'no power in their rack';
	const output = await runHostmonitor(cloud, 'recover', ...correlatedHosts, '--reason', reason);
	const text = `$ hostmonitor recover ${correlatedHosts.join(' ')} --reason "${reason}"\n${output}`;
	printer.logUntimed('recover', text, { hosts: correlatedHosts, said: output });
	await Promise.all(
		timelines.map(async (timeline) => {
			await awaitNotification(demo, timeline);
			await awaitRecovery(demo, timeline);
		}),
	);
}

/**
 * Waits until a controller's check reports that the storm gate holds the host. Returns the uptime
 * at which the host failed.
 */
async function awaitStormHold(demo: Demo, timeline: Timeline): Promise<number> {
	const { cloud } = demo;
	const { host } = timeline;
	await awaitDetection(demo, timeline);
	const failedAt = await untilStored(cloud, `${host} held in a view`, ({ views }) => {
		const states = Object.values(views).map(({ value }) => value.hosts[host]);
		// `together` is the stored name of the storm gate, and `fell` the uptime at the failure.
		return states.find((state) => state && 'together' in state.held)?.fell ?? undefined;
	});
	// The lines about its neighbours name this host too. Only its own line has this command.
	const heldPattern = findingLinePattern(
		'held-by-together',
		undefined,
		fixes.recover({ name: host }),
	);
	const { controller, line } = await untilCheckMatches(cloud, heldPattern);
	timeline.log('held', `${controller}: ${line}`, { controller, line });
	return failedAt;
}

/** The crashed host comes back while another host is shut down as planned. */
async function showReturn(demo: Demo): Promise<void> {
	const { printer, crashedHost, cutOffHost } = demo;
	printer.heading(
		`3. ${crashedHost} is repaired. ${cutOffHost} is shut down, and nothing may come of that`,
	);
	await Promise.all([showShutdown(demo), showRepair(demo)]);
}

async function showShutdown({ cloud, printer, cutOffHost, confirmSeconds }: Demo): Promise<void> {
	await cloud.host(cutOffHost).agent(cloud.hub).start();
	await untilSerfStatus(cloud, cloud.hub, cutOffHost, 'passing');
	const timeline = printer.startTimeline(
		cutOffHost,
		'leave',
		'is shut down: `consul leave` on its three agents',
	);
	await cloud.host(cutOffHost).leave();
	await untilStored(cloud, `${cutOffHost} left in every snapshot`, ({ snapshots }) => {
		const hasLeft = (network: string) => snapshots[network]?.value.left[cutOffHost] !== undefined;
		return cloud.networks.every(hasLeft) || undefined;
	});
	timeline.log('left', 'every network knows that it left, and did not die');
	const remainingSeconds =
		timeline.startUptime + confirmSeconds + 2 * reportMarginSeconds - systemClock.uptime();
	await sleep(Math.max(0, remainingSeconds) * 1000);
}

async function showRepair(demo: Demo): Promise<void> {
	const { cloud, masakari, printer, expectations, crashedHost } = demo;
	expectations.expect(`STARTED ${crashedHost}`);
	masakari.clearMaintenance(crashedHost);
	const update = `openstack segment host update SEGMENT ${crashedHost} --on_maintenance False`;
	const text = `comes back: its agents are started. An operator has run\n${update}`;
	const timeline = printer.startTimeline(crashedHost, 'start', text);
	await cloud.host(crashedHost).start();
	await awaitReturnDetected(demo, timeline);
	await awaitIncidentClosed(demo, timeline);
	await awaitStartedAccepted(demo, timeline);
}
