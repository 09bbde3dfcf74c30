/**
 * Prints the way from a host's crash to Masakari's notification, step by step.
 *
 * The clusters and the controllers work in parallel, so their results can appear in any order. Each
 * step is therefore awaited only after the previous one is printed, and waits for a state that
 * lasts, not for an event that it could miss.
 */

import type { Vector } from '#core/model/health.ts';
import { decideVerdict, type Matrix } from '#core/model/matrix.ts';
import { eventually } from '#test/support/eventually.ts';
import type { MasakariApi } from '#test/support/stand-in/masakari/api.ts';
import {
	awaitDetection,
	awaitFailedInAllViews,
	awaitNotification,
	hasFailedIn,
	type ObservedCloud,
} from './milestones.ts';
import type { Timeline } from './terminal.ts';
import { waitTimeoutMs } from './testbed.ts';

/** What the story needs of a demo. */
export interface CrashContext extends ObservedCloud {
	readonly masakari: Pick<MasakariApi, 'calls' | 'notifications'>;
	readonly matrix: Matrix;
	/** The grace period of a host that is down on all networks. */
	readonly graceSeconds: number;
}

type Step = (context: CrashContext, timeline: Timeline) => unknown;

const steps: readonly Step[] = [
	awaitDetection,
	awaitSnapshots,
	awaitVerdict,
	awaitGracePeriod,
	awaitFailedInAllViews,
	awaitNotification,
	printRequest,
	awaitRecovery,
];

/** Prints all steps for the crashed host of this timeline. */
export async function tellCrashStory(context: CrashContext, timeline: Timeline): Promise<void> {
	// Each line has the time at which it is printed. A controller's own record of a step can be older
	// than the previous line.
	const log: Timeline['log'] = (event, text, fields) => timeline.log(event, text, fields);
	for (const step of steps) await step(context, { ...timeline, log });
}

/** Returns a line such as `management down, storage up -> none`. */
export function matrixRowText(matrix: Matrix, vector: Vector): string {
	const healths = Object.entries(vector).map(([network, health]) => `${network} ${health}`);
	return `${healths.join(', ')} -> ${decideVerdict(matrix, vector)}`;
}

const jsonText = (value: unknown): string => JSON.stringify(value, null, 2);

async function awaitSnapshots({ consul }: CrashContext, { host, log }: Timeline): Promise<void> {
	const network = consul.networks.at(-1) ?? '';
	const value = await consul.untilStored(`${host} down in every snapshot`, ({ snapshots }) =>
		consul.networks.every((name) => snapshots[name]?.value.down[host] !== undefined)
			? snapshots[network]?.value
			: undefined,
	);
	const key = `hostmonitor/networks/${network}`;
	const text = `In each cluster a watch runs the handler snapshot-network, which writes that network's state to Consul KV. The key ${key} now has:`;
	log('snapshots', `${text}\n${jsonText(value)}`, { key, value });
}

async function awaitVerdict(
	{ consul, matrix }: CrashContext,
	{ host, log }: Timeline,
): Promise<void> {
	await consul.untilStored(
		`${host} failed in a view`,
		(stored) => consul.controllers.some((name) => hasFailedIn(stored, name, host)) || undefined,
	);
	const vector = Object.fromEntries(consul.networks.map((name) => [name, 'down' as const]));
	const text = 'A watch on those keys runs aggregate-hosts, which applies the matrix:';
	const verdict = decideVerdict(matrix, vector);
	log('verdict', `${text}\n${matrixRowText(matrix, vector)}`, { vector, verdict });
}

/** An incident is opened only after the grace period, so it proves that the period is over. */
async function awaitGracePeriod(
	{ consul, graceSeconds }: CrashContext,
	{ host, log }: Timeline,
): Promise<void> {
	await consul.untilStored(`an incident of ${host}`, ({ incidents }) => incidents[host]);
	const text = `The grace period of ${graceSeconds} s has passed, and the host is still down.`;
	log('grace_period', text, { seconds: graceSeconds });
}

/** Prints the body of the POST as Masakari received it. */
function printRequest({ masakari }: CrashContext, { host, log }: Timeline): void {
	const request = masakari.calls.find(({ method, status, body }) => {
		const { notification } = (body ?? {}) as { notification?: { hostname?: string } };
		return method === 'POST' && status === 202 && notification?.hostname === host;
	});
	if (!request) throw new Error(`Masakari has no notification for ${host}`);
	const { target, body } = request;
	log('request', `Masakari received POST ${target}\n${jsonText(body)}`, { target, body });
}

/** Waits until Masakari has finished the host's recovery. */
async function awaitRecovery({ masakari }: CrashContext, { host, log }: Timeline): Promise<void> {
	const isFinished = () =>
		masakari.notifications.some((row) => row.host.name === host && row.status === 'finished');
	await eventually(isFinished, { timeoutMs: waitTimeoutMs, what: `the recovery of ${host}` });
	log('recovered', 'The mock has set it to "finished". A real Masakari evacuates the VMs first.');
}
