/** What goes wrong with Masakari: one answer, or the whole of it. */

import { type InstalledCloud, waitTimeoutMs } from '../fixtures/clusters/installed-cloud.ts';
import { isStopped } from '../fixtures/clusters/notified.ts';
import { faultAnswer } from '../harness/masakari/answers.ts';
import type { FaultAct, FaultPoint } from '../harness/masakari/faults.ts';
import { briefly, signalProcesses, untilMet } from './faults.ts';
import type { Fault, Heal, Target } from './rounds.ts';

const html = { 'content-type': 'text/html' };
const page = '<html><head><title>Sorry</title></head></html>';
const conflict = (rest: string) =>
	faultAnswer(409, `Notification received from host compute-1 of type ${rest}`);

interface Answered {
	readonly name: string;
	readonly at: FaultPoint;
	readonly act: FaultAct;
	/** Two look-ups, 20 s from each other, come before the next attempt. */
	readonly slow?: true;
	readonly must?: true;
}

const answers: readonly Answered[] = [
	{ name: 'row made, connection reset', at: 'after', act: 'reset' },
	{ name: 'row made, connection closed', at: 'after', act: 'close' },
	{ name: 'row made, 500', at: 'after', act: faultAnswer(500, 'Unexpected API Error.') },
	{ name: 'row made, 504', at: 'after', act: { status: 504, headers: html, body: page } },
	{ name: 'row made, 202 cut', at: 'after', act: { status: 202, body: '{"notif', cut: true } },
	{ name: '503', at: 'before', act: { status: 503, headers: html, body: page } },
	{ name: '429', at: 'before', act: { status: 429, headers: { 'retry-after': '3' }, body: '' } },
	{ name: '401', at: 'before', act: faultAnswer(401, 'not you') },
	{ name: '409 of nobody', at: 'before', act: conflict('COMPUTE_HOST is duplicate.') },
	{
		name: '409 on maintenance',
		at: 'before',
		act: conflict("'COMPUTE_HOST' is ignored as the host is already under maintenance."),
	},
	{ name: 'unread, connection reset', at: 'arrival', act: 'reset', slow: true },
	{ name: 'read, connection reset', at: 'before', act: 'reset', slow: true, must: true },
	{ name: 'nothing made, 500', at: 'before', act: faultAnswer(500, 'No.'), slow: true },
];

/** Kills all senders when Masakari has a POST about a host, which gets no answer. */
async function killSender({ cloud }: Target, at: 'arrival' | 'after'): Promise<Heal> {
	const fault = cloud.masakari.fault({
		at,
		act: 'hang',
		...(at === 'after' && { when: isStopped }),
	});
	await cloud.masakari.waitFor(() => fault.met.length > 0, waitTimeoutMs);
	for (const one of cloud.controllers) signalProcesses(one, 'SIGKILL');
	return fault.clear;
}

/** One POST about a host ends otherwise than it should. */
const answerFaults: readonly Fault[] = [
	...answers.map(
		({ at, act, ...named }): Fault => ({
			...named,
			kind: 'answers',
			lastsMs: untilMet,
			needsReport: true,
			waits: true,
			do: async ({ cloud: { masakari } }) => {
				// Before it was read, a request says nothing of itself.
				const fault = masakari.fault({ at, act, ...(at !== 'arrival' && { when: isStopped }) });
				await masakari.waitFor(() => fault.met.length > 0, waitTimeoutMs);
				return fault.clear;
			},
		}),
	),
	{
		name: 'sender killed, its row made',
		kind: 'answers',
		lastsMs: untilMet,
		needsReport: true,
		waits: true,
		do: (on) => killSender(on, 'after'),
	},
	{
		name: 'sender killed, its request unread',
		kind: 'answers',
		lastsMs: untilMet,
		needsReport: true,
		waits: true,
		slow: true,
		do: (on) => killSender(on, 'arrival'),
	},
	{
		// Nobody can take back what is on its way.
		name: 'row made when its sender has given up',
		kind: 'answers',
		lastsMs: [0, 8000],
		needsReport: true,
		waits: true,
		do: async ({ cloud: { masakari } }) => {
			const fault = masakari.fault({ at: 'before', act: 'hang', when: isStopped });
			await masakari.waitFor(() => fault.met.some(({ gone }) => gone), waitTimeoutMs);
			return fault.release;
		},
	},
];

async function refuse({ masakari }: InstalledCloud): Promise<Heal> {
	await masakari.stopListening();
	return masakari.listenAgain;
}

async function hang({ masakari }: InstalledCloud): Promise<Heal> {
	const faults = ['GET', 'POST'].map((method) =>
		masakari.fault({ at: 'arrival', act: 'hang', method, times: Infinity }),
	);
	return () => {
		for (const fault of faults) fault.release();
	};
}

/** Masakari as a whole is away, or will not take anything. */
const outageFaults: readonly Fault[] = [
	{
		name: 'Masakari refuses connections',
		kind: 'outage',
		lastsMs: briefly,
		do: ({ cloud }) => refuse(cloud),
	},
	{ name: 'Masakari hangs', kind: 'outage', lastsMs: briefly, do: ({ cloud }) => hang(cloud) },
	{
		name: 'Masakari away',
		kind: 'outage',
		// Longer than any process of ours lives.
		lastsMs: [94_000, 96_000],
		needsReport: true,
		waits: true,
		slow: true,
		must: true,
		do: async ({ cloud, chance }) => {
			// Waiting for a connection is not the same as waiting for an answer.
			const ways = chance.pick([[refuse], [hang], [hang, refuse]]);
			const heals = await Promise.all(ways.map((away) => away(cloud)));
			return async () => {
				for (const heal of heals) await heal();
			};
		},
	},
	{
		name: 'Masakari cannot list',
		kind: 'outage',
		lastsMs: briefly,
		do: async ({ cloud: { masakari } }) => {
			const act = { status: 500, body: 'no' };
			return masakari.fault({ at: 'before', act, method: 'GET', times: Infinity }).clear;
		},
	},
	{
		name: "Masakari's clock is off",
		kind: 'outage',
		lastsMs: briefly,
		do: async ({ cloud: { masakari }, chance }) => {
			masakari.skewDate(chance.pick([-20_000, 20_000]));
			return () => masakari.skewDate(0);
		},
	},
	{
		name: 'segment disabled',
		kind: 'outage',
		lastsMs: briefly,
		do: async ({ cloud: { masakari } }) => {
			masakari.disableSegment('compute');
			return () => masakari.enableSegment('compute');
		},
	},
	{
		name: 'host on maintenance',
		kind: 'outage',
		lastsMs: briefly,
		needsReport: true,
		do: async ({ cloud: { masakari }, reported }) => {
			for (const host of reported) masakari.setMaintenance(host);
			return () => {
				for (const host of reported) masakari.clearMaintenance(host);
			};
		},
	},
];

/** Everything that goes wrong with Masakari. */
export const masakariFaults: readonly Fault[] = [...answerFaults, ...outageFaults];
