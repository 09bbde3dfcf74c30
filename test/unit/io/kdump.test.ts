import assert from 'node:assert/strict';
import { createSocket } from 'node:dgram';
import { test } from 'node:test';
import { isKdumpMessage, openKdumpReceiver } from '#core/io/kdump.ts';

const message = '402a301b01000000';

test('a message of a crash kernel has its magic number and version, in either byte order', () => {
	const isValid = (hex: string) => isKdumpMessage(Buffer.from(hex, 'hex'));
	assert.deepEqual([message, '1b302a4000000001'].map(isValid), [true, true]);
	const others = ['', '402a301b', '402a301b02000000', '412a301b01000000', `${message}00`];
	assert.deepEqual(others.filter(isValid), []);
});

test('only the messages from the wanted addresses are received', async (t) => {
	const { receive, port, close } = await openKdumpReceiver<string>(0);
	t.after(close);
	const received = receive(new Map([['127.0.0.3', 'n3']]), 60_000);
	for (const address of ['127.0.0.2', '127.0.0.3']) {
		const socket = createSocket('udp4').bind(0, address);
		await new Promise((sent) => socket.send(Buffer.from(message, 'hex'), port, '127.0.0.1', sent));
		socket.close();
	}
	assert.deepEqual(
		(await received).map(({ sender }) => sender),
		['n3'],
	);
});
