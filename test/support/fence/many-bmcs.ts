/**
 * Thousands of IPMI BMCs for the real `fence_ipmilan`. Each has a port and a GUID of its own, and passes
 * its sessions on to one of a few simulators. So they are good only for reading: they share their power.
 */

import { randomUUID } from 'node:crypto';
import { createSocket, type RemoteInfo, type Socket } from 'node:dgram';
import { once } from 'node:events';
import { type Bmc, fenceOptionsFor, startBmc } from './bmc.ts';

const simulatorCount = 8;
const sessionLifetimeMs = 30_000;
const loopback = '127.0.0.1';

/** Get System GUID outside a session, and the beginning of its answer. */
const guidRequest = Buffer.from('0600ff07000000000000000000072018c881003748', 'hex');
const guidAnswerHead = Buffer.from('0600ff0700000000000000000018811c6320003700', 'hex');

async function startRelay(nextSimulator: () => Bmc | undefined) {
	const uuid = randomUUID();
	const guid = Buffer.from(uuid.replaceAll('-', ''), 'hex').reverse();
	const socket = createSocket('udp4').bind(0, loopback);
	await once(socket, 'listening');
	const sessions = new Map<number, { readonly upstream: Socket; readonly port: number }>();
	function openSession(client: RemoteInfo) {
		const upstream = createSocket('udp4').unref();
		upstream.on('message', (answer) => socket.send(answer, client.port, client.address));
		const session = { upstream, port: Number(nextSimulator()?.options['ipport']) };
		sessions.set(client.port, session);
		const end = () => sessions.delete(client.port) && upstream.close();
		setTimeout(end, sessionLifetimeMs).unref();
		return session;
	}
	socket.on('message', (message, client) => {
		if (message.equals(guidRequest))
			return socket.send([guidAnswerHead, guid], client.port, client.address);
		const { upstream, port } = sessions.get(client.port) ?? openSession(client);
		upstream.send(message, port, loopback);
	});
	return { socket, uuid, options: fenceOptionsFor(socket.address().port) };
}

export async function startManyBmcs(count: number) {
	const simulators = await Promise.all(Array.from({ length: simulatorCount }, () => startBmc()));
	let sessionCount = 0;
	const nextSimulator = () => simulators[sessionCount++ % simulatorCount];
	const bmcs = await Promise.all(Array.from({ length: count }, () => startRelay(nextSimulator)));
	return {
		bmcs,
		async close(): Promise<void> {
			for (const { socket } of bmcs) socket.close();
			await Promise.all(simulators.map((simulator) => simulator.close()));
		},
	};
}
