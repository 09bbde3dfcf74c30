/**
 * The milestones of a host's failure and return, shared by both demos. Each `await…` function waits
 * for one milestone and prints it.
 */

import { messageOf } from '#core/base/errors.ts';
import { isLastKnownFailed, isSeenAlive } from '#core/decide/host/state.ts';
import type { Stored } from '#core/model/world.ts';
import type { Cloud } from '#test/support/consul/cloud.ts';
import { findingLinePattern } from '#test/support/findings.ts';
import {
	type ConsulObserver,
	readPipelineCheck,
	runHostmonitor,
	untilCheckMatches,
	untilSerfStatus,
	untilStored,
	wallTimeToUptime,
} from './observer.ts';
import type { Fields, Printer, Timeline } from './terminal.ts';

/** What the milestones of a failure need of a demo. */
export interface ObservedCloud {
	readonly consul: ConsulObserver;
}

/** What the other functions in this file need. */
export interface DemoContext extends ObservedCloud {
	readonly cloud: Cloud;
	readonly printer: Printer;
}

/**
 * Cuts a host off from the hub network. Resolves when a controller's check explains why the host is
 * not recovered.
 */
export async function cutHubNetwork(
	{ cloud, consul, printer }: DemoContext,
	host: string,
): Promise<Timeline> {
	const { hub: network } = cloud;
	const text = `Its ${network} cable is pulled.`;
	const timeline = printer.startTimeline(host, 'cut', text, { network });
	await cloud.host(host).agent(network).kill();
	await awaitDetection({ consul }, timeline, [network]);
	const { controller, line } = await untilCheckMatches(
		cloud,
		findingLinePattern('left-alone', 1, host),
	);
	timeline.log('left_alone', `The health check on ${controller} reports:\n${line}`, {
		controller,
		line,
	});
	return timeline;
}

/** Waits until Consul has the host critical on each of these networks. */
export async function awaitDetection(
	{ consul }: ObservedCloud,
	timeline: Timeline,
	networks = consul.networks,
): Promise<void> {
	await Promise.all(
		networks.map((network) => consul.untilSerfStatus(network, timeline.host, 'critical')),
	);
	const text = `Consul detects it: serfHealth is critical on ${networks.join(', ')}.`;
	timeline.log('detected', text, { networks });
}

/** Whether this controller's own view has the host failed. */
function hasFailedIn({ views }: Stored, controller: string, host: string): boolean {
	const state = views[controller]?.value.hosts.get(host);
	return state !== undefined && isLastKnownFailed(state);
}

/** Waits until every controller's own view has the host failed. */
export async function awaitFailedInAllViews(
	{ consul }: ObservedCloud,
	{ host, log }: Timeline,
): Promise<void> {
	const { controllers } = consul;
	await consul.untilStored(
		`${host} failed in every view`,
		(stored) => controllers.every((name) => hasFailedIn(stored, name, host)) || undefined,
	);
	const text = `All ${controllers.length} controllers vote that it has failed. A majority is enough.`;
	log('agreed', text, { controllers });
}

/**
 * Waits until a notification is committed to KV, and then accepted by Masakari. Returns its uuid.
 * The printed times are from the controllers' records, since all hosts share one clock here.
 */
export async function awaitNotification(
	{ consul }: ObservedCloud,
	timeline: Timeline,
): Promise<string> {
	const { host } = timeline;
	const { controller, committed_at } = await consul.untilStored(
		`an incident of ${host}`,
		({ incidents }) => {
			const attempt = incidents[host]?.value.attempt;
			// The number is 0 while the host is being fenced.
			return attempt && attempt.number > 0 ? attempt : undefined;
		},
	);
	const committedText = `${controller} records the notification in KV, so that it is sent only once.`;
	timeline.log('committed', committedText, { controller }, wallTimeToUptime(committed_at));
	const { uuid, notified_at } = await consul.untilStored(
		`a notification in the incident of ${host}`,
		({ incidents }) => {
			const { uuid, notified_at } = incidents[host]?.value ?? {};
			return uuid === undefined || notified_at === undefined ? undefined : { uuid, notified_at };
		},
	);
	const acceptedText = `Masakari has accepted notification ${uuid}.`;
	timeline.log('accepted', acceptedText, { uuid }, wallTimeToUptime(notified_at));
	return uuid;
}

/**
 * Waits until the host is up on every network, and a controller has started to confirm its return.
 */
export async function awaitReturnDetected(
	{ cloud }: DemoContext,
	timeline: Timeline,
): Promise<void> {
	const { host } = timeline;
	await Promise.all(
		cloud.networks.map((network) => untilSerfStatus(cloud, network, host, 'passing')),
	);
	timeline.log('serf_passing', 'serfHealth is passing on all networks.');
	const controller = await untilStored(cloud, `${host} back in a view`, ({ views }) =>
		Object.keys(views).find((name) => {
			const state = views[name]?.value.hosts.get(host);
			return state && isSeenAlive(state);
		}),
	);
	const text = `${controller} has detected its return. The incident is closed if it stays up.`;
	timeline.log('returning', text, { controller });
}

const lastClosedIncident = ({ history }: Stored, host: string) =>
	Object.entries(history)
		.filter(([, { value }]) => value.name === host)
		.sort(([, a], [, b]) => b.value.closed_at - a.value.closed_at)[0];

/** Waits until the host's incident is closed. */
export async function awaitIncidentClosed(
	{ cloud }: DemoContext,
	timeline: Timeline,
): Promise<void> {
	const { host } = timeline;
	const { key, at } = await untilStored(cloud, `a closed incident of ${host}`, (stored) => {
		const [key, closed] = lastClosedIncident(stored, host) ?? [];
		if (!closed || stored.incidents[host]) return undefined;
		return { key, at: wallTimeToUptime(closed.value.closed_at) };
	});
	timeline.log('closed', 'The incident is closed, and moved to the history in KV.', { key }, at);
}

/** Prints the error, the controllers' diagnostics, and all notifications that Masakari received. */
export async function printDemoFailure(
	{ cloud, printer }: Pick<DemoContext, 'cloud' | 'printer'>,
	error: unknown,
	notifications: readonly string[],
): Promise<false> {
	const causes = error instanceof Error && error.cause ? [messageOf(error.cause)] : [];
	const problems = [messageOf(error), ...causes];
	const facts = await readDiagnostics(cloud);
	printer.heading('Diagnostics from the controllers');
	printer.logUntimed('diagnostics', JSON.stringify(facts, null, 2), facts);
	printer.heading('FAILED');
	const received = `Notifications that Masakari received: ${notifications.join(', ') || 'none'}`;
	const text = [...problems, received].map((line) => `  ${line}`).join('\n');
	printer.logUntimed('result', text, { passed: false, problems, notifications });
	return false;
}

async function readDiagnostics(cloud: Cloud): Promise<Fields> {
	const names = cloud.controllers.map(({ name }) => name);
	const checks = names.map(async (name) => {
		const result = readPipelineCheck(cloud, name).then(
			({ Status, Output }) => `${Status}: ${Output}`,
			messageOf,
		);
		return [name, await result] as const;
	});
	const status = await runHostmonitor(cloud, 'status').catch(messageOf);
	return {
		checks: Object.fromEntries(await Promise.all(checks)),
		status: status.split('\n'),
		agents: Object.fromEntries(names.map((name) => [name, lastAgentErrors(cloud, name)])),
	};
}

/**
 * Returns the last errors in the log of a controller's hub agent. A failed handler is logged there.
 */
function lastAgentErrors(cloud: Cloud, controller: string): string[] {
	const lines = cloud.host(controller).agent(cloud.hub).logs().split('\n');
	return lines.filter((line) => line.includes('[ERROR]')).slice(-5);
}
