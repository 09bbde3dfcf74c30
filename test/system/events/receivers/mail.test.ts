/** Tests `mail` against aiosmtpd, which refuses a line of more than 998 bytes. */

import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, beforeEach, test } from 'node:test';
import { execa } from 'execa';
import { eventOf, fileWith, send, sendTest, startServer, workDir } from './servers.ts';

/** A line of the log of `smtp-server.py`. A login has other keys. */
interface ArrivedMail {
	readonly greeting: string;
	readonly sender: string;
	readonly recipients: readonly string[];
	readonly raw: string;
	readonly headers: Readonly<Record<string, string>>;
	readonly defects: readonly string[];
	readonly body: string;
}

const log = fileWith('');
const arrived = (): ArrivedMail[] =>
	readFileSync(log, 'utf8')
		.split('\n')
		.flatMap((line) => (line ? [JSON.parse(line)] : []));
const [certificate, key] = [join(workDir, 'cert.pem'), join(workDir, 'key.pem')];
let [plain, withTls] = ['', ''];

before(async () => {
	const request =
		'req -x509 -newkey ed25519 -nodes -subj /CN=smtp -addext subjectAltName=IP:127.0.0.1';
	await execa('openssl', [...request.split(' '), '-out', certificate, '-keyout', key]);
	const script = join(import.meta.dirname, 'smtp-server.py');
	const start = (...tls: readonly string[]) =>
		startServer('bin/python', (port) => [script, `${port}`, log, ...tls]);
	[plain, withTls] = await Promise.all([start(), start(certificate, key)]);
});
beforeEach(() => writeFileSync(log, ''));

const addresses = ['hm@example.org', 'ann@example.org'];

test('an ASCII subject that looks encoded arrives as it was written', async () => {
	const subject = 'n1 =?utf-8?Q?is_fine?=';
	const env = { HOSTMONITOR_SUBJECT: subject, HOSTMONITOR_MESSAGE: 'text' };
	await send('mail', `url = "smtp://${plain}"`, { ...eventOf(), env }, ...addresses);
	assert.equal(arrived()[0]?.headers['Subject'], subject);
});

test('an alarm with 300 VMs arrives unchanged, in short lines of ASCII, by bare addresses', async () => {
	const { stdin, env } = eventOf();
	const subject = `${env['HOSTMONITOR_SUBJECT']} ${'交换机 🚀 '.repeat(20)}=?utf-8?Q?x?=`;
	const body = `${env['HOSTMONITOR_MESSAGE']}\n.\n.a = b \n${'='.repeat(80)}`;
	await send(
		'mail',
		`url = "smtp://${plain}"`,
		{ stdin, env: { HOSTMONITOR_SUBJECT: subject, HOSTMONITOR_MESSAGE: body } },
		'Cloud Ops <hm@example.org>',
		'"Lee, Ann" <ann@example.org>,bo@example.org',
		'Jürgen <j@bücher.example>',
	);
	const [mail = assert.fail('no mail')] = arrived();
	assert.equal(mail.sender, 'hm@example.org');
	assert.deepEqual(mail.recipients, [
		'ann@example.org',
		'bo@example.org',
		'j@xn--bcher-kva.example',
	]);
	assert.equal(
		mail.headers['To'],
		'"Lee, Ann" <ann@example.org>, bo@example.org, Jürgen <j@xn--bcher-kva.example>',
	);
	assert.deepEqual([mail.headers['Subject'], mail.body, mail.defects], [subject, `${body}\n`, []]);
	assert.match(mail.raw, /^([ -~]{0,76}\r\n)+$/);
});

test('the greeting has a whole name or an address, unless the URL has a path', async () => {
	for (const path of ['', '/', '/chosen'])
		await send('mail', `url = "smtp://${plain}${path}"`, eventOf(), ...addresses);
	const [first = '', second, chosen] = arrived().map(({ greeting }) => greeting);
	assert.match(first, /^(\[[\d.]+\]|[\w-]+(\.[\w-]+)+)$/);
	assert.deepEqual([second, chosen], [first, 'chosen']);
});

test('an unknown CA is named, with the line that helps', async () => {
	const options = `url = "smtp://${withTls}"\nuser = "hm:secret"`;
	await assert.rejects(send('mail', options, eventOf(), ...addresses), /unknown CA.*cacert/);
});

test('a recipient that is refused or malformed does not keep the mail from the others', async () => {
	const options = `url = "smtp://${plain}"`;
	const to = ['left@example.org', 'ann at example.org', 'bo@example.org'];
	const { stderr } = await send('mail', options, eventOf(), ...addresses, ...to);
	assert.deepEqual(
		arrived().flatMap(({ recipients }) => recipients),
		['ann@example.org', 'bo@example.org'],
	);
	assert.match(stderr, /"ann at example.org" is not a mail address.*left@example.org did not get/s);
	const toNobody = send('mail', options, eventOf(), 'hm@example.org', 'left@a.org', 'left@b.org');
	await assert.rejects(toNobody, { exitCode: 55 });
});

test('the test event fails if one recipient does not get it, and names that one', async () => {
	for (const missed of ['left@example.org', 'ann at example.org']) {
		const sent = sendTest('mail', `url = "smtp://${plain}"`, ...addresses, missed);
		await assert.rejects(sent, new RegExp(`${missed}.*did not reach every recipient`, 's'));
	}
});

test('a password is sent only after STARTTLS', async () => {
	for (const options of [
		`url = "smtp://${plain}"\nuser = "hm:secret"\nssl`,
		`url = "smtp://hm:secret@${plain}"`,
	])
		await assert.rejects(send('mail', options, eventOf(), ...addresses), /offers no TLS/);
	assert.deepEqual(arrived(), []);
	const options = `url = "smtp://${withTls}"\nuser = "hm:secret"\ncacert = "${certificate}"`;
	await send('mail', options, eventOf(), ...addresses);
	assert.deepEqual(arrived()[0], { password: 'secret', tls: true });
	assert.equal(arrived().length, 2);
});

test("the test event arrives without a login, although the relay's certificate is unknown", async () => {
	await sendTest('mail', `url = "smtp://${withTls}"`, ...addresses);
	assert.match(arrived()[0]?.body ?? '', /^This is a test event.*and 250 more VMs/s);
});
