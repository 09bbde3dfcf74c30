/** A simulated cloud with `storm.recover_after: 5m`, in which a rack loses its links. */

import assert from 'node:assert/strict';
import { Cloud } from '#cli/simulator/cloud.ts';
import { Programs } from '#cli/simulator/programs.ts';
import { hostNames } from '#test/simulated/scenarios/scenario.ts';
import { loadConfigFor } from '#test/simulated/search/world/setup.ts';

export const rack = hostNames(3);
export const [failsAt, dueAt] = [40, 340];
export const storage = ['storage'];

export interface Story {
	readonly hasCeph?: boolean;
	/** The networks that the rack loses. By default all. */
	readonly lost?: readonly string[];
	readonly change?: (cloud: Cloud) => unknown;
	/** Happens when a power-off is committed, and not yet sent. */
	readonly afterCommit?: (cloud: Cloud) => unknown;
	/** The hosts that lose them. By default `rack`. */
	readonly failed?: readonly string[];
	readonly otherSettings?: object;
	/** Whether the receiver of events accepts one at this time. Null for a cloud without a receiver. */
	readonly receives?: ((seconds: number) => boolean) | null;
	readonly hostCount?: number;
	/** By default c1, c2 and c3. A compute host among them is converged. */
	readonly controllers?: readonly string[];
	readonly until?: number;
}

export async function play({
	hasCeph = true,
	hostCount = 9,
	controllers,
	lost,
	failed = rack,
	otherSettings,
	receives = () => true,
	change,
	afterCommit,
	until = dueAt + 120,
}: Story) {
	const { settings } = await loadConfigFor(
		{
			fencing: 'power-off',
			features: ['recover-after', 'deletes-queues', ...(hasCeph ? (['block'] as const) : [])],
		},
		otherSettings,
	);
	const cloud = new Cloud(1, hostNames(hostCount), settings, controllers);
	const actions: { action: string; host: string; at: number }[] = [];
	cloud.journal.on('action', (action, host) =>
		actions.push({ action, host, at: cloud.time.seconds }),
	);
	for (const host of failed) cloud.networks.cut(host, failsAt, Infinity, lost);
	const pages: string[] = [];
	const pagedAt: number[] = [];
	const programs = new Programs(cloud);
	programs.eventError = () => (receives?.(cloud.time.seconds) ? null : 'the receiver is down');
	if (receives)
		programs.startChecks(({ level, text }) => {
			if (level !== 'critical') return;
			pages.push(text);
			pagedAt.push(cloud.time.seconds);
		});
	let rounds = 0;
	const startRound = cloud.startFencingProcess.bind(cloud);
	cloud.startFencingProcess = (name, job) => {
		if (rounds++ === 0) afterCommit?.(cloud);
		return startRound(name, job);
	};
	change?.(cloud);
	await cloud.time.runUntil(until);
	assert.deepEqual(cloud.bugs, []);
	const all = (name: string) => actions.filter(({ action }) => action === name);
	const hostsOf = (name: string) => [...new Set(all(name).map(({ host }) => host))].sort();
	return { cloud, actions, pages, pagedAt, rounds, all, hostsOf };
}

export const silenceBmcs = ({ power }: Cloud) =>
	Object.assign(power, { bmcReading: () => 'nothing' });

export function repair({ networks }: Cloud, hosts = rack): void {
	for (const host of hosts) networks.reconnect(host);
}
