/**
 * The stand-in for OpenStack behind a model of a busy Nova, whose figures are assumed. Like the real one,
 * it finishes a request although its client has left.
 */

import { once } from 'node:events';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { catalogOf } from '#test/support/stand-in/keystone.ts';
import { newServer } from '#test/support/stand-in/nova/state.ts';
import { crashingHost, type OpenApis, rack } from './held-rack.ts';

const [workerCount, listMs, vmsPerHost] = [8, 1000, 100];

/** Whether a request lists all VMs of a host. */
export const isListOfVms = (url: string): boolean =>
	/\/servers\/detail\?host=/.test(url) && !url.includes('status=');

export const openSlowNova: OpenApis = async ({ openStack }) => {
	openStack.nova.servers = [...rack, crashingHost].flatMap((host, i) =>
		Array.from({ length: vmsPerHost }, (_, n) =>
			newServer(i * vmsPerHost + n + 1, host, 64, { imageId: null }),
		),
	);
	const { origin, pathname } = new URL(openStack.novaUrl);
	const freeAt = Array.from({ length: workerCount }, () => 0);
	let listCount = 0;
	const proxy = createServer(async (incoming, outgoing) => {
		const { method, url = '', headers } = incoming;
		if (isListOfVms(url)) listCount++;
		const worker = freeAt.indexOf(Math.min(...freeAt));
		const doneAt = Math.max(Date.now(), freeAt[worker] ?? 0) + (isListOfVms(url) ? listMs : 0);
		freeAt[worker] = doneAt;
		await sleep(Math.max(0, doneAt - Date.now()), undefined, { ref: false });
		if (outgoing.destroyed) return;
		const upstream = request(`${origin}${url}`, { method, headers }, (answer) =>
			answer.pipe(outgoing.writeHead(answer.statusCode ?? 502, answer.headers)),
		);
		incoming.pipe(upstream.on('error', () => outgoing.destroy()));
	});
	await once(proxy.listen(0, '127.0.0.1'), 'listening');
	openStack.keystone.catalog = catalogOf({
		identity: openStack.keystoneUrl,
		compute: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}${pathname}`,
		'instance-ha': openStack.masakari.url,
	});
	return {
		countLists: () => listCount,
		isReported: async (name) =>
			openStack.masakari.notifications.some(({ host }) => host.name === name),
		close: async () => proxy.close().closeAllConnections(),
	};
};
