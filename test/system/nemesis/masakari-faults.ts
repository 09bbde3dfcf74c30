/** The nemesis faults for Masakari: a single bad response, or an outage. */

import { type InstalledCloud, waitTimeoutMs } from '#test/support/clusters/installed-cloud.ts';
import { isStopped } from '#test/support/clusters/notifications.ts';
import { apiErrorAnswer } from '#test/support/stand-in/masakari/answers.ts';
import type { FaultAction, FaultPoint } from '#test/support/stand-in/masakari/faults.ts';
import { briefRangeMs, healAtOnceRangeMs, signalProcesses } from './controller-faults.ts';
import type { Fault, FaultTarget, Heal } from './rounds.ts';

const htmlHeaders = { 'content-type': 'text/html' };
const errorPage = '<html><head><title>Sorry</title></head></html>';
const conflict = (rest: string) =>
	apiErrorAnswer(409, `Notification received from host compute-1 of type ${rest}`);

interface BadResponse {
	readonly name: string;
	readonly at: FaultPoint;
	readonly act: FaultAction;
	/** Two look-ups, 20 s apart, precede the next attempt. */
	readonly slow?: true;
	readonly mandatory?: true;
}

const badResponses: readonly BadResponse[] = [
	{ name: 'row stored, connection reset', at: 'after', act: 'reset' },
	{ name: 'row stored, connection closed', at: 'after', act: 'close' },
	{ name: 'row stored, 500', at: 'after', act: apiErrorAnswer(500, 'Unexpected API Error.') },
	{
		name: 'row stored, 504',
		at: 'after',
		act: { status: 504, headers: htmlHeaders, body: errorPage },
	},
	{ name: 'row stored, 202 cut', at: 'after', act: { status: 202, body: '{"notif', cut: true } },
	{ name: '503', at: 'before', act: { status: 503, headers: htmlHeaders, body: errorPage } },
	{ name: '429', at: 'before', act: { status: 429, headers: { 'retry-after': '3' }, body: '' } },
	{ name: '401', at: 'before', act: apiErrorAnswer(401, 'not you') },
	{
		name: '409 duplicate without a row',
		at: 'before',
		act: conflict('COMPUTE_HOST is duplicate.'),
	},
	{
		name: '409 on maintenance',
		at: 'before',
		act: conflict("'COMPUTE_HOST' is ignored as the host is already under maintenance."),
	},
	{ name: 'unread, connection reset', at: 'arrival', act: 'reset', slow: true },
	{ name: 'read, connection reset', at: 'before', act: 'reset', slow: true, mandatory: true },
	{ name: 'no row stored, 500', at: 'before', act: apiErrorAnswer(500, 'No.'), slow: true },
];

/** Leaves a POST without a response, and then kills the processes of all controllers. */
async function killSender({ cloud }: FaultTarget, at: 'arrival' | 'after'): Promise<Heal> {
	const fault = cloud.masakari.injectFault({
		at,
		act: 'hang',
		...(at === 'after' && { when: isStopped }),
	});
	await cloud.masakari.waitFor(() => fault.affected.length > 0, waitTimeoutMs);
	for (const controller of cloud.controllers) signalProcesses(controller, 'SIGKILL');
	return fault.clear;
}

/** Faults that affect a single notification POST. */
const responseFaults: readonly Fault[] = [
	...badResponses.map(
		({ at, act, ...fields }): Fault => ({
			...fields,
			kind: 'answers',
			durationRangeMs: healAtOnceRangeMs,
			needsReport: true,
			awaitsTrigger: true,
			inject: async ({ cloud: { masakari } }) => {
				// At `arrival` the body has not been read, so it cannot be matched.
				const fault = masakari.injectFault({
					at,
					act,
					...(at !== 'arrival' && { when: isStopped }),
				});
				await masakari.waitFor(() => fault.affected.length > 0, waitTimeoutMs);
				return fault.clear;
			},
		}),
	),
	{
		name: 'sender killed, its row stored',
		kind: 'answers',
		durationRangeMs: healAtOnceRangeMs,
		needsReport: true,
		awaitsTrigger: true,
		inject: (target) => killSender(target, 'after'),
	},
	{
		name: 'sender killed, its request unread',
		kind: 'answers',
		durationRangeMs: healAtOnceRangeMs,
		needsReport: true,
		awaitsTrigger: true,
		slow: true,
		inject: (target) => killSender(target, 'arrival'),
	},
	{
		// A request that has been sent cannot be withdrawn.
		name: 'row stored when its sender has given up',
		kind: 'answers',
		durationRangeMs: [0, 8000],
		needsReport: true,
		awaitsTrigger: true,
		inject: async ({ cloud: { masakari } }) => {
			const fault = masakari.injectFault({ at: 'before', act: 'hang', when: isStopped });
			await masakari.waitFor(() => fault.affected.some(({ gone }) => gone), waitTimeoutMs);
			return fault.release;
		},
	},
];

async function refuseConnections({ masakari }: InstalledCloud): Promise<Heal> {
	await masakari.stopListening();
	return masakari.listenAgain;
}

async function hangRequests({ masakari }: InstalledCloud): Promise<Heal> {
	const faults = ['GET', 'POST'].map((method) =>
		masakari.injectFault({ at: 'arrival', act: 'hang', method, times: Infinity }),
	);
	return () => {
		for (const fault of faults) fault.release();
	};
}

/** Faults that make all of Masakari unavailable, or make it reject notifications. */
const outageFaults: readonly Fault[] = [
	{
		name: 'Masakari refuses connections',
		kind: 'outage',
		durationRangeMs: briefRangeMs,
		inject: ({ cloud }) => refuseConnections(cloud),
	},
	{
		name: 'Masakari hangs',
		kind: 'outage',
		durationRangeMs: briefRangeMs,
		inject: ({ cloud }) => hangRequests(cloud),
	},
	{
		name: 'Masakari down',
		kind: 'outage',
		// Longer than any handler or check runs.
		durationRangeMs: [94_000, 96_000],
		needsReport: true,
		awaitsTrigger: true,
		slow: true,
		mandatory: true,
		inject: async ({ cloud, random }) => {
			// A connect timeout and a response timeout take different code paths.
			const outages = random.pick([
				[refuseConnections],
				[hangRequests],
				[hangRequests, refuseConnections],
			]);
			const heals = await Promise.all(outages.map((startOutage) => startOutage(cloud)));
			return async () => {
				for (const heal of heals) await heal();
			};
		},
	},
	{
		name: 'Masakari cannot list',
		kind: 'outage',
		durationRangeMs: briefRangeMs,
		inject: async ({ cloud: { masakari } }) => {
			const act = { status: 500, body: 'no' };
			return masakari.injectFault({ at: 'before', act, method: 'GET', times: Infinity }).clear;
		},
	},
	{
		name: "Masakari's clock is off",
		kind: 'outage',
		durationRangeMs: briefRangeMs,
		inject: async ({ cloud: { masakari }, random }) => {
			masakari.skewDateHeader(random.pick([-20_000, 20_000]));
			return () => masakari.skewDateHeader(0);
		},
	},
	{
		name: 'segment disabled',
		kind: 'outage',
		durationRangeMs: briefRangeMs,
		inject: async ({ cloud: { masakari } }) => {
			masakari.disableSegment('compute');
			return () => masakari.enableSegment('compute');
		},
	},
	{
		name: 'host on maintenance',
		kind: 'outage',
		durationRangeMs: briefRangeMs,
		needsReport: true,
		inject: async ({ cloud: { masakari }, hostsToReport }) => {
			for (const host of hostsToReport) masakari.setMaintenance(host);
			return () => {
				for (const host of hostsToReport) masakari.clearMaintenance(host);
			};
		},
	},
];

/** All faults of Masakari. */
export const masakariFaults: readonly Fault[] = [...responseFaults, ...outageFaults];
