/** Makes Nova's API as slow for the controllers as that of a busy cloud, on any machine. */

import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { execa } from 'execa';
import type { Site } from '../openstack/service.ts';

/**
 * Delays each request that comes from another machine, until the returned function is called.
 * Masakari and the tests run beside Nova, and are not affected.
 */
export async function slowDownNova(site: Site, delayMs: number): Promise<() => Promise<void>> {
	const [host, port] = [site.address, site.port('nova')];
	const clients: Socket[] = [];
	const proxy = createServer((client) => {
		clients.push(client);
		const nova = connect({ host, port });
		client.on('data', (bytes) => setTimeout(() => nova.write(bytes), delayMs));
		nova.pipe(client);
		for (const socket of [client, nova]) socket.on('error', () => {});
		client.on('close', () => nova.destroy());
	}).listen(0, host);
	await once(proxy, 'listening');
	const redirect = `tcp dport ${port} redirect to :${(proxy.address() as AddressInfo).port}`;
	const rules = `table ip slow { chain nova { type nat hook prerouting priority dstnat; ${redirect}; }; }`;
	await execa('nft', ['-f', '-'], { input: rules });
	return async () => {
		await execa('nft', ['delete', 'table', 'ip', 'slow']);
		proxy.close();
		// Without the rule no packet reaches these connections, so they would never end, and neither
		// would this process.
		for (const client of clients) client.destroy();
	};
}
