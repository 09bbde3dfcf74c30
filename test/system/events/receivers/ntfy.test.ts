/** Tests `apprise` with real Apprise, and `webhook`, against a real ntfy with its default limits. */

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { before, test } from 'node:test';
import {
	eventOf,
	fileWith,
	freePort,
	groupEventOf,
	send,
	sendTest,
	startServer,
} from './servers.ts';

let address: string;
before(async () => {
	address = await startServer('usr/bin/ntfy', (port) => [
		...['serve', '--config', fileWith('')],
		...['--listen-http', `127.0.0.1:${port}`],
	]);
});

const urlOf = (topic: string, server = address) => `ntfy://${server}/${topic}?mode=private`;

/** Returns the line that includes a YAML file with this text. */
function includeYaml(text: string): string {
	const file = `${fileWith('')}.yml`;
	writeFileSync(file, text);
	return `include ${file}`;
}

async function messagesOf(topic: string): Promise<{ title: string; message: string }[]> {
	const lines = await (await fetch(`http://${address}/${topic}/json?poll=1`)).text();
	return lines.split('\n').flatMap((line) => (line ? [JSON.parse(line)] : []));
}

test('an alarm with 300 VMs arrives through Apprise, with its whole text', async () => {
	const event = eventOf();
	await send('apprise', urlOf('alarm'), event);
	const [arrived] = await messagesOf('alarm');
	assert.equal(arrived?.title, event.env['HOSTMONITOR_SUBJECT']);
	assert.ok(arrived?.message.startsWith(JSON.parse(event.stdin).text));
	assert.match(arrived?.message ?? '', /^300 VMs: "Bücher \\"0\\" 🚀", .* and 295 more$/m);
});

test('by level, an event reaches only the URLs with its tag, and the test event all', async () => {
	const urls = `critical = ${urlOf('pager')}\ncritical, warning = ${urlOf('chat')}\n`;
	await send('apprise', urls, eventOf({ level: 'warning' }), '--by-level');
	await send('apprise', urls, eventOf({ level: 'info' }), '--by-level');
	await sendTest('apprise', urls, '--by-level');
	const levelsAt = async (topic: string) =>
		(await messagesOf(topic)).map(({ title }) => title.replace(/^\w+ (\w+): (test)?.*/, '$1$2'));
	assert.deepEqual(await levelsAt('pager'), ['infotest']);
	assert.deepEqual(await levelsAt('chat'), ['warning', 'infotest']);
});

test('the test event also tries a URL that no level selects', async () => {
	const urls = `critical = ${urlOf('x')}\nbackup = ${urlOf('backup')}\n`;
	await assert.rejects(sendTest('apprise', urls, '--by-level'), /backup.*none of the tags/);
	assert.equal((await messagesOf('backup')).length, 1);
});

test('an alarm that Apprise sends to nobody is not delivered', async () => {
	const closed = urlOf('alarm', `127.0.0.1:${await freePort()}`);
	await assert.rejects(send('apprise', closed, eventOf()), /did not reach every URL/);
	await assert.rejects(send('apprise', urlOf('x'), eventOf(), '--by-level'), /the tag critical/);
	await assert.rejects(sendTest('apprise', `info = ${urlOf('x')}`, '--by-level'), /tag critical/);
});

test('without --by-level, a URL with a tag gets every event, also from an included YAML file', async () => {
	const included = includeYaml(`urls:\n  - ${urlOf('included')}:\n      - tag: oncall\n`);
	await sendTest('apprise', `# Was: ${urlOf('old')}\n\nops = ${urlOf('tagged')}\n${included}\n`);
	for (const topic of ['tagged', 'included']) assert.equal((await messagesOf(topic)).length, 1);
});

const missedReceivers: readonly (readonly [string, () => Promise<string>, RegExp])[] = [
	['is mistyped', async () => 'jsno://127.0.0.1/pager', /not loaded: .*on line 2/],
	[
		'shares a line',
		async () => `json://${address}/a, json://${address}/b`,
		/has 3 URLs, and Apprise finds 2/,
	],
	[
		'is a mistyped second key in YAML',
		async () => includeYaml(`urls:\n  - ${urlOf('y')}:\n    json:/127.0.0.1/pager:\n`),
		/not loaded: Ignored entry json:/,
	],
	['is in a missing file', async () => 'include /nonexistent', /not loaded: .*nonexistent/],
	[
		'is included too deeply',
		async () => `include ${fileWith(`${urlOf('y')}\ninclude deep`)}`,
		/not loaded: Recursion/,
	],
	[
		'is down',
		async () => urlOf('down', `127.0.0.1:${await freePort()}`),
		/Check \S+; ntfy:\S+\/down\S*: [^;]*$/,
	],
];
for (const [what, lineOf, named] of missedReceivers) {
	test(`the test event fails if one of Apprise's URLs ${what}, and names it`, async () => {
		const urls = `critical = ${urlOf('x')}\n${await lineOf()}\n`;
		await assert.rejects(sendTest('apprise', urls), named);
	});
}

test('a webhook names the URL that has failed by its position', async () => {
	const urls = `url = "http://${address}/x"\nurl = "http://127.0.0.1:${await freePort()}"`;
	await assert.rejects(sendTest('webhook', urls), /url (1, )?2 of 2/);
});

test('a webhook that refuses the size of an alarm gets it without its VMs and hosts', async () => {
	const [single, group] = [eventOf(), groupEventOf('r1')];
	for (const event of [single, group])
		await send('webhook', `url = "http://${address}/hook"`, event);
	assert.deepEqual(
		(await messagesOf('hook')).map(({ message }) => JSON.parse(message)),
		[
			{ ...JSON.parse(single.stdin), vms: null },
			{ ...JSON.parse(group.stdin), vms: null, hosts: null },
		],
	);
});
