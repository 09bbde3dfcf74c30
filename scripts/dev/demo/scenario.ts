/**
 * The scenario of `npm run demo`: a crash that is reported, then two cases that are not: the loss
 * of one network, and two crashes at the same time.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { fromRoot } from '#cli/repository.ts';
import { graceStartOf, isHeldByStormGates } from '#core/decide/host/state.ts';
import { systemClock } from '#core/io/clock.ts';
import { decideVerdict } from '#core/model/matrix.ts';
import { findingLinePattern } from '#test/support/findings.ts';
import { matrixRowText, tellCrashStory } from './crash-story.ts';
import { notificationText } from './expected-notifications.ts';
import {
	awaitDetection,
	awaitNotification,
	cutHubNetwork,
	printDemoFailure,
} from './milestones.ts';
import {
	type Demo,
	runHostmonitor,
	untilCheckMatches,
	untilControllersReady,
	untilStored,
} from './testbed.ts';

/** It is outside the cloud's directory, which the demo removes. */
const statusPageFile = fromRoot('.cache/demo-status.html');

const killText = 'Its three Consul agents are killed.';

/** Runs the scenario. Returns whether Masakari received exactly the expected notifications. */
export async function runScenario(demo: Demo): Promise<boolean> {
	const { expectations, masakari } = demo;
	const run = async () => {
		await untilControllersReady(demo);
		const startUptime = systemClock.uptime();
		await showCrash(demo);
		await showNetworkLoss(demo);
		await showCorrelatedFailures(demo);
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
	printer.heading('Masakari received exactly these notifications:');
	const lines = [
		...notifications.map((text) => `  ${text}`),
		`It received none for ${cutOffHost}, which lost only one network.`,
		`The status page of the moment before the operator acted: ${pathToFileURL(statusPageFile)}`,
		`The scenario passed in ${seconds.toFixed(0)} s. To cause failures yourself, run: npm run demo -- --keep`,
	];
	const fields = {
		passed: true,
		notifications,
		seconds: Math.round(seconds),
		page: statusPageFile,
	};
	printer.logUntimed('result', lines.join('\n'), fields);
}

async function showCrash(demo: Demo): Promise<void> {
	const { cloud, printer, expectations, crashedHost } = demo;
	printer.heading(`1. ${crashedHost} crashes, and is reported to Masakari`);
	expectations.expect(`STOPPED ${crashedHost}`);
	const timeline = printer.startTimeline(crashedHost, 'kill', killText);
	await cloud.host(crashedHost).kill();
	await tellCrashStory(demo, timeline);
}

/** A host loses a network that its VMs do not need. It stays so until the demo ends. */
async function showNetworkLoss(demo: Demo): Promise<void> {
	const { cloud, printer, cutOffHost, matrix } = demo;
	printer.heading(`2. ${cutOffHost} loses only its ${cloud.hub} network, and is NOT evacuated`);
	const timeline = await cutHubNetwork(demo, cutOffHost);
	const vector = Object.fromEntries(
		cloud.networks.map((network) => [network, network === cloud.hub ? 'down' : 'up'] as const),
	);
	const why = 'Its VMs still reach their storage, so an evacuation would only interrupt them.';
	const text = `The matrix has no action for this case:\n${matrixRowText(matrix, vector)}\n${why}`;
	timeline.log('verdict', text, { vector, verdict: decideVerdict(matrix, vector) });
}

/** A failed host that no gate holds is reported within this time after its grace period. */
const reportMarginSeconds = 3;

/**
 * Two hosts fail at the same time. The cause may be their switch, so they are held until an
 * operator runs `recover`.
 */
async function showCorrelatedFailures(demo: Demo): Promise<void> {
	const { cloud, printer, expectations, correlatedHosts, graceSeconds } = demo;
	const names = correlatedHosts.join(' and ');
	printer.heading(`3. ${names} fail at the same time, and are NOT evacuated automatically`);
	const timelines = correlatedHosts.map((host) => printer.startTimeline(host, 'kill', killText));
	await Promise.all(correlatedHosts.map((host) => cloud.host(host).kill()));
	await Promise.all(timelines.map((timeline) => awaitDetection(demo, timeline)));
	const failureUptimes = await Promise.all(
		correlatedHosts.map((host) => awaitStormHold(demo, host)),
	);
	// One finding names all of these hosts.
	const heldPattern = findingLinePattern('held-by-together', undefined, correlatedHosts.join(', '));
	const { controller, line } = await untilCheckMatches(cloud, heldPattern);
	const report = `The health check on ${controller} reports:\n${line}`;
	timelines.at(-1)?.log('held', report, { controller, line });
	const waitUntilUptime = Math.max(...failureUptimes) + graceSeconds + reportMarginSeconds;
	// Nothing should happen, so there is no event to wait for.
	await sleep(Math.max(0, waitUntilUptime - systemClock.uptime()) * 1000);
	printer.heading(`The grace period has passed, and Masakari has not been notified. A failed switch looks the same, and
then the VMs would still be running. This is what the operator sees:`);
	await showStatus(demo);
	printer.heading('The operator confirms that both hosts are off, and releases them:');
	expectations.expect(...correlatedHosts.map((host) => `STOPPED ${host}`));
	const reason = 'no power in their rack';
	const output = await runHostmonitor(cloud, 'recover', ...correlatedHosts, '--reason', reason);
	const text = `$ hostmonitor recover ${correlatedHosts.join(' ')} --reason "${reason}"\n${output}`;
	printer.logUntimed('recover', text, { hosts: correlatedHosts, said: output });
	await Promise.all(timelines.map((timeline) => awaitNotification(demo, timeline)));
}

/** Prints `hostmonitor status`, and writes the same moment as a page. */
async function showStatus({ cloud, printer }: Demo): Promise<void> {
	const [output] = await Promise.all([
		runHostmonitor(cloud, 'status'),
		runHostmonitor(cloud, 'status', '--html', statusPageFile),
	]);
	printer.logUntimed('status', `$ hostmonitor status\n${output}`, { said: output });
}

/** Waits until the storm gate holds the host. Returns the uptime at which the host failed. */
function awaitStormHold({ cloud }: Demo, host: string): Promise<number> {
	return untilStored(cloud, `${host} held in a view`, ({ views }) => {
		const states = Object.values(views).map(({ value }) => value.hosts.get(host));
		return graceStartOf(states.find(isHeldByStormGates)) ?? undefined;
	});
}
