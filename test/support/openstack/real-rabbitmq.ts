/** hostmonitor's login in the real RabbitMQ, and what tests do there as its administrator. */

import assert from 'node:assert/strict';
import { passwordOf, runOnBroker } from './backends.ts';
import type { Site } from './service.ts';

const username = 'hostmonitor';

/** The last of the manual's three commands. */
export const grantCommand = (vhost: string): string =>
	`rabbitmqctl set_permissions -p ${vhost} ${username} '^compute(-alt)?\\.' '^$' '^$'`;

/** Creates the user with the manual's three commands, and returns the section `rabbitmq` for it. */
export async function addRabbitmqLogin(site: Site) {
	const commands = [
		`echo ${passwordOf(username)} | rabbitmqctl add_user ${username}`,
		`rabbitmqctl set_user_tags ${username} management`,
		grantCommand('/'),
	];
	await runOnBroker(site, commands.join(' && '));
	const password_file = site.write('conf/rabbitmq.password', `${passwordOf(username)}\n`);
	return { url: site.url('rabbitApi'), password_file };
}

/** Sends a request to the management API as the administrator. Throws if it fails. */
export async function callAsAdmin(site: Site, method: string, path: string, body?: object) {
	const response = await fetch(`${site.url('rabbitApi')}/api/${path}`, {
		method,
		headers: { authorization: `Basic ${btoa('guest:guest')}`, 'content-type': 'application/json' },
		...(body && { body: JSON.stringify(body) }),
	});
	assert.ok(response.ok, `${method} ${path}: ${response.status} ${await response.text()}`);
}

/** Returns how many messages each queue has. It does not use the API, whose counts are seconds old. */
export async function readQueues(site: Site, vhost = '/'): Promise<Map<string, number>> {
	const list = `rabbitmqctl list_queues -p ${vhost} --formatter json name messages`;
	const rows: { name: string; messages: number }[] = JSON.parse(await runOnBroker(site, list));
	return new Map(rows.map(({ name, messages }) => [name, messages]));
}

/** Stops the management API until `during` is over. The broker goes on serving Nova. */
export async function whileApiIsDown(site: Site, during: () => Promise<void>): Promise<void> {
	await runOnBroker(site, 'rabbitmq-plugins disable rabbitmq_management');
	await during().finally(() => runOnBroker(site, 'rabbitmq-plugins enable rabbitmq_management'));
}

/** Runs the manual deletion that an alert or a command has printed. Its exit code is only that of its last attempt. */
export async function runPrintedDeletion(site: Site, text: string): Promise<void> {
	const command = /`(for v in .*?)`/.exec(text)?.[1] ?? assert.fail(text);
	await runOnBroker(site, `${command}; true`);
}
