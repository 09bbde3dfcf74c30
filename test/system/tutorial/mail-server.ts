/** A mail server that accepts everything. The suite `events/receivers` has a real one, with TLS and a login. */

import { once } from 'node:events';
import { createServer } from 'node:net';
import { createInterface } from 'node:readline';

export async function startMailServer(
	address: string,
	onMail: (lines: readonly string[]) => void,
): Promise<void> {
	const server = createServer((socket) => {
		let mail: string[] | null = null;
		socket.write('220 ready\r\n');
		createInterface({ input: socket, crlfDelay: Infinity })
			.on('error', () => socket.destroy())
			.on('line', (line) => {
				if (mail && line !== '.') return void mail.push(line);
				if (mail) onMail(mail);
				mail = line === 'DATA' ? [] : null;
				socket.write(mail ? '354 go on\r\n' : '250 ok\r\n');
			});
	});
	await once(server.listen(25, address), 'listening');
}
