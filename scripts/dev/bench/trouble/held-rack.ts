/** A rack loses its storage network and is held. A few minutes later another host crashes. */

import { setTimeout as sleep } from 'node:timers/promises';
import { parse } from 'yaml';
import {
	type LargeInstallation,
	largeCloudNames,
	startLargeInstallation,
} from '#test/support/clusters/large-installation.ts';
import { readRecommended } from '#test/support/recommended.ts';
import { startBroker } from '../broker.ts';

export const hosts = largeCloudNames(160);
export const rack = hosts.slice(0, 40);
export const crashingHost = hosts.at(-1) ?? '';

/** The wait for the notification ends after this time. */
const maxWaitSeconds = 240;

/** The Nova and Masakari that a story runs on. */
export interface Apis {
	/** Counts the requests so far for the list of one host's VMs. */
	countLists(): number;
	isReported(host: string): Promise<boolean>;
	close(): Promise<void>;
}

/** Points an installation at its APIs. `isCrashed` says which hosts send no heartbeats. */
export type OpenApis = (
	cloud: LargeInstallation,
	isCrashed: (host: string) => boolean,
) => Promise<Apis>;

export interface HeldRackFigures {
	/** In the last minute before the crash. */
	readonly listsPerMinute: number;
	/** From the crash to the notification. Infinity if none came within `maxWaitSeconds`. */
	readonly seconds: number;
}

/** Starts the checks that ask Nova again and again, as Consul would. Returns the function that stops them. */
function repeatChecks(cloud: LargeInstallation) {
	const stop = new AbortController();
	const repeat = async (name: string, pauseSeconds: number, ...args: string[]) => {
		while (!stop.signal.aborted) {
			await cloud.setCheckOutput(name, (await cloud.run(`checks/${name}`, ...args)).text);
			await sleep(pauseSeconds * 1000, undefined, { signal: stop.signal });
		}
	};
	// This cloud has no watches, so the pipeline makes no pause in which a handler would take its place.
	const loops = [
		repeat('pipeline', 0, '--for', '50s'),
		repeat('events', 10),
		repeat('masakari', 60),
	];
	// Closing the cloud kills the runs that are under way.
	for (const loop of loops) loop.catch((error) => stop.signal.aborted || console.error(error));
	return () => stop.abort();
}

export async function measureHeldRack(
	dist: string,
	vmDisks: 'ask' | 'shared',
	openApis: OpenApis,
): Promise<HeldRackFigures> {
	const cloud = await startLargeInstallation(hosts.length, { dist });
	let crashedAt = Infinity;
	const apis = await openApis(cloud, (host) => host === crashingHost && crashedAt < Infinity);
	const { masakari, grace_period } = parse(readRecommended('block').yaml);
	const { api: broker, rabbitmq } = await startBroker(cloud);
	cloud.configure({
		rabbitmq,
		hasFencing: true,
		confirm: undefined,
		grace_period,
		vm_disks: vmDisks,
		masakari: { wait: masakari.wait, retrying_engines: 1 },
		storm: { recover_after: '1h' },
		events: { run: ['/bin/true'] },
	});
	for (const name of ['pipeline', 'masakari']) {
		const { text } = await cloud.run(`checks/${name}`);
		if (text.includes('[check-failed]')) throw new Error(text);
	}
	const stopChecks = repeatChecks(cloud);
	try {
		await sleep(20_000);
		await cloud.cutOffNetwork(rack, 'storage');
		// A host that fails within two minutes of the rack would be held with it.
		await sleep(90_000);
		const listsBefore = apis.countLists();
		await sleep(60_000);
		const listsPerMinute = apis.countLists() - listsBefore;
		console.error(`${dist}, ${vmDisks}: ${listsPerMinute} lists in the last minute`);
		crashedAt = performance.now();
		await cloud.crash([crashingHost]);
		const elapsed = () => (performance.now() - crashedAt) / 1000;
		while (elapsed() < maxWaitSeconds && !(await apis.isReported(crashingHost))) await sleep(1000);
		const seconds = elapsed() < maxWaitSeconds ? elapsed() : Infinity;
		console.error(`${dist}, ${vmDisks}: reported after ${seconds.toFixed(0)} s`);
		if (seconds === Infinity) console.error((await cloud.runCycle()).text);
		return { listsPerMinute, seconds };
	} finally {
		stopChecks();
		await cloud.close();
		await Promise.all([apis.close(), broker.close()]);
	}
}
