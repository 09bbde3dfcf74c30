/** Deletes the queues of 24 hosts in three virtual hosts of RabbitMQ's stand-in, of which the first may hang. */

import { setTimeout as sleep } from 'node:timers/promises';
import { incidentCodec } from '#core/codecs/incident.ts';
import {
	type LargeInstallation,
	largeCloudNames,
} from '#test/support/clusters/large-installation.ts';
import { notifiedIncidentOf } from '#test/support/memory/world.ts';
import { startBroker } from '../broker.ts';

const names = largeCloudNames(24);
const vhosts = ['cell1', 'cell2', 'cell3'] as const;

/**
 * Runs an executable that deletes the queues. Returns the seconds until its process has ended, and until the other
 * two virtual hosts had no queue of those hosts, which may be Infinity.
 */
async function timeDeletion(
	cloud: LargeInstallation,
	hangs: boolean,
	executable: string,
	...args: string[]
) {
	const { api, rabbitmq } = await startBroker(cloud);
	api.granted.clear();
	for (const [number, vhost] of vhosts.entries()) {
		const own = names.filter((_, i) => i % vhosts.length === number);
		api.queues.set(vhost, new Set(['scheduler', ...own.map((name) => `compute.${name}`)]));
		api.granted.add(vhost);
	}
	for (const name of hangs ? names : [])
		for (const queue of [`compute.${name}`, `compute-alt.${name}`])
			api.forcedResponses.set(`/api/queues/${vhosts[0]}/${queue}`, new Promise(() => {}));
	cloud.configure({ rabbitmq });

	const startedAt = performance.now();
	let hasEnded = false;
	const run = cloud.runWithin(120, executable, ...args).finally(() => {
		hasEnded = true;
	});
	const areGone = () => vhosts.slice(1).every((vhost) => api.queues.get(vhost)?.size === 1);
	while (!areGone() && !hasEnded) await sleep(5);
	const goneSeconds = areGone() ? (performance.now() - startedAt) / 1000 : Infinity;
	return { goneSeconds, endSeconds: (await run.finally(api.close)).wallSeconds };
}

export const timeHandler = (cloud: LargeInstallation, { hangs }: { hangs: boolean }) =>
	timeDeletion(cloud, hangs, 'handlers/delete-queues', ...names);

/** The hosts have been reported, and still have their queues, when the check `masakari` meets the hanging virtual host. */
export async function timeCheck(cloud: LargeInstallation) {
	await cloud.runCycle();
	await cloud.crash(names);
	for (const network of ['management', 'tenant', 'storage'])
		await cloud.run('handlers/snapshot-network', '--network', network);
	await cloud.runCycle();
	for (const host of names) {
		const incident = incidentCodec.encode(
			notifiedIncidentOf(host, 0, { masakari_status: 'finished' }),
		);
		await cloud.kv.put(`hosts/${host}`, JSON.stringify(incident));
	}
	const times = await timeDeletion(cloud, true, 'checks/masakari');
	if (times.goneSeconds === Infinity)
		console.error('The check has left queues in the other virtual hosts');
	return times;
}
