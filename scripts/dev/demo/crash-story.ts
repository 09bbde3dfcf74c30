/**
 * Prints the way from a host's crash to Masakari's notification, step by step.
 *
 * The clusters and the controllers work in parallel, so their results can appear in any order. Each
 * step is therefore awaited only after the previous one is printed, and waits for a state that
 * lasts, not for an event that it could miss.
 */

import type { GracePeriods } from '#cli/rehearse/grace-periods.ts';
import { healthText } from '#core/messages/text.ts';
import type { Vector } from '#core/model/health.ts';
import { decideVerdict, type Matrix } from '#core/model/matrix.ts';
import type { MasakariApi } from '#test/support/stand-in/masakari/api.ts';
import {
	awaitDetection,
	awaitFailedInAllViews,
	awaitNotification,
	type ObservedCloud,
} from './milestones.ts';
import type { Timeline } from './terminal.ts';

/** What the story needs of a demo. */
export interface CrashContext extends ObservedCloud {
	readonly masakari: Pick<MasakariApi, 'calls'>;
	readonly matrix: Matrix;
	readonly gracePeriods: GracePeriods;
}

/** Prints all steps for the crashed host of this timeline. */
export async function tellCrashStory(context: CrashContext, timeline: Timeline): Promise<void> {
	await awaitDetection(context, timeline);
	await awaitSnapshots(context, timeline);
	printVerdict(context, timeline, context.consul.networks);
	await awaitFencedReport(context, timeline, context.gracePeriods.unreachableSeconds);
	printRequest(context, timeline);
}

async function awaitSnapshots({ consul }: CrashContext, { host, log }: Timeline): Promise<void> {
	const network = consul.networks.at(-1) ?? '';
	const value = await consul.untilStored(`${host} down in every snapshot`, ({ snapshots }) =>
		consul.networks.every((name) => snapshots[name]?.value.down[host] !== undefined)
			? snapshots[network]?.value
			: undefined,
	);
	const key = `hostmonitor/networks/${network}`;
	const text = "A watch on each network writes a snapshot to Consul's key-value store (KV):";
	log('snapshots', `${text}\n${key} = {"down":${JSON.stringify(value.down)}, …}`, { key, value });
}

/** Prints the row of the matrix for a host that has lost these networks. */
export function printVerdict(
	{ consul, matrix }: CrashContext,
	{ log }: Timeline,
	lost: readonly string[],
): void {
	const vector: Vector = Object.fromEntries(
		consul.networks.map((name) => [name, lost.includes(name) ? 'down' : 'up']),
	);
	const verdict = decideVerdict(matrix, vector);
	log('verdict', `The decision matrix: ${healthText(vector)} -> ${verdict}`, { vector, verdict });
}

/** Prints the vote, the grace period, the power-off and the notification. */
export async function awaitFencedReport(
	context: CrashContext,
	timeline: Timeline,
	seconds: number,
): Promise<void> {
	const { consul } = context;
	const { host } = timeline;
	// Each line has the time at which it is printed. A controller's own record of a step can be older
	// than the previous line.
	const log: Timeline['log'] = (event, text, fields) => timeline.log(event, text, fields);
	await awaitFailedInAllViews(context, timeline);
	// An incident is opened only after the grace period, so it proves that the period is over.
	await consul.untilStored(`an incident of ${host}`, ({ incidents }) => incidents[host]);
	log('grace_period', `It has not come back within its grace period of ${seconds} s.`, { seconds });
	await consul.untilStored(
		`a proof that ${host} is off`,
		({ incidents }) => incidents[host]?.value.fencing?.proven_at,
	);
	log('proven_off', 'It is powered off through its BMC, so no VM can run twice on one disk.');
	await awaitNotification(context, { ...timeline, log });
}

/** Prints the POST that Masakari has received. */
function printRequest({ masakari }: CrashContext, { host, log }: Timeline): void {
	const request = masakari.calls.find(({ method, status, body }) => {
		const { notification } = (body ?? {}) as { notification?: { hostname?: string } };
		return method === 'POST' && status === 202 && notification?.hostname === host;
	});
	if (!request) throw new Error(`Masakari has no notification for ${host}`);
	const { target, body } = request;
	log('request', `That was POST ${target}, with the event STOPPED for ${host}.`, { target, body });
}
