/** Tests `alertmanager` against a real Alertmanager, which notifies a webhook of this test. */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { after, before, test } from 'node:test';
import type { Alert } from '#cli/receivers/schemas.ts';
import { eventually } from '#test/support/eventually.ts';
import {
	eventOf,
	fileWith,
	freePort,
	groupEventOf,
	send,
	sendTest,
	startServer,
	workDir,
} from './servers.ts';

type Notified = Alert & { readonly status: string };
const notified: Notified[] = [];
const pager = createServer(async (request, response) => {
	notified.push(...((await json(request)) as { alerts: Notified[] }).alerts);
	response.end();
});
let url: string;
let options: string;

before(async () => {
	await once(pager.listen(0, '127.0.0.1'), 'listening');
	const webhook = { url: `http://127.0.0.1:${(pager.address() as AddressInfo).port}` };
	const config = {
		global: { resolve_timeout: '1s' },
		route: { receiver: 'pager', group_by: ['...'], group_wait: '0s', group_interval: '1s' },
		receivers: [{ name: 'pager', webhook_configs: [webhook] }],
	};
	const address = await startServer('usr/bin/prometheus-alertmanager', (port) => [
		`--config.file=${fileWith(JSON.stringify(config))}`,
		`--storage.path=${workDir}/alertmanager`,
		'--cluster.listen-address=',
		`--web.listen-address=127.0.0.1:${port}`,
	]);
	url = `http://${address}/api/v2/alerts`;
	options = `url = "${url}"\n`;
	await eventually(async () => (await fetch(url)).ok);
});
after(() => pager.close().closeAllConnections());

const untilNotified = (status: string, label: string, value: string) =>
	eventually(
		() => notified.find((alert) => alert.status === status && alert.labels[label] === value),
		{ what: `${status} of ${value}`, timeoutMs: 120_000 },
	);

/** The kinds of a cloud's alerts that fire now. */
async function firingIn(cloud: string): Promise<string[]> {
	const alerts = (await (await fetch(`${url}?filter=cloud=${cloud}`)).json()) as Alert[];
	return alerts.map(({ labels }) => `${labels['kind']} ${labels['host'] ?? ''}`.trim()).sort();
}

const allClear = { kind: 'host-back', level: 'info', code: null, text: 'It is up.' } as const;

test('an alarm with 300 VMs fires beyond resolve_timeout, until its all-clear', async () => {
	const alarm = eventOf();
	const { id } = JSON.parse(alarm.stdin);
	await send('alertmanager', options, alarm, 'cloud=a');
	await send('alertmanager', options, alarm, 'cloud=other');
	const { labels, annotations } = await untilNotified('firing', 'event', id);
	assert.equal(labels['severity'], 'critical');
	assert.equal(annotations['description'], alarm.env['HOSTMONITOR_MESSAGE']);

	// An alert without an end of its own shows when resolve_timeout has passed.
	const headers = { 'Content-Type': 'application/json' };
	await fetch(url, { method: 'POST', headers, body: '[{ "labels": { "cloud": "timer" } }]' });
	await eventually(async () => (await firingIn('timer')).length === 0);
	assert.deepEqual(await firingIn('a'), ['host-waits compute-7']);

	await send('alertmanager', options, eventOf(allClear), 'cloud=a');
	assert.equal((await untilNotified('resolved', 'cloud', 'a')).labels['event'], id);
	assert.deepEqual(await firingIn('a'), ['host-back compute-7']);
	assert.deepEqual(await firingIn('other'), ['host-waits compute-7']);
});

test("a group's all-clear resolves its alert, and not that of another group", async () => {
	const [first, second] = [groupEventOf('r1'), groupEventOf('r2')];
	for (const alarm of [first, second]) await send('alertmanager', options, alarm, 'cloud=g');
	await untilNotified('firing', 'event', JSON.parse(first.stdin).id);
	await send('alertmanager', options, groupEventOf('r1', first), 'cloud=g');
	await untilNotified('resolved', 'event', JSON.parse(first.stdin).id);
	assert.deepEqual(await firingIn('g'), ['host-back', 'host-waits']);
});

test('if one Alertmanager is down, the other gets the alarm, and the event is sent again', async () => {
	const both = `url = "http://127.0.0.1:${await freePort()}/api/v2/alerts"\n${options}`;
	const alarm = eventOf();
	await assert.rejects(send('alertmanager', both, alarm, 'cloud=b'), { exitCode: 7 });
	assert.deepEqual(await firingIn('b'), ['host-waits compute-7']);
	await send('alertmanager', options, alarm, 'cloud=b');
	assert.deepEqual(await firingIn('b'), ['host-waits compute-7']);
});

test('Alertmanagers that hang keep no other from getting the alarm, nor an earlier one from its all-clear', async (t) => {
	const hanging = createServer(() => {});
	await once(hanging.listen(0, '127.0.0.1'), 'listening');
	t.after(() => hanging.close().closeAllConnections());
	const line = `url = "http://127.0.0.1:${(hanging.address() as AddressInfo).port}/api/v2/alerts"\n`;
	const sent = send('alertmanager', line.repeat(3) + options, eventOf(), 'cloud=h');
	await assert.rejects(sent, /\(url 1, 2, 3 of 4\)/);
	assert.deepEqual(await firingIn('h'), ['host-waits compute-7']);

	const alarm = groupEventOf('r1');
	await send('alertmanager', options, alarm, 'cloud=i');
	const allClear = groupEventOf('r1', alarm);
	await assert.rejects(send('alertmanager', `${options}\n${line.repeat(2)}`, allClear, 'cloud=i'));
	assert.deepEqual(await firingIn('i'), ['host-back']);
});

test('the test event causes a notification', async () => {
	await sendTest('alertmanager', options);
	await untilNotified('firing', 'kind', 'test');
});
