/** The only tests that know the words of findings. All others hang on codes and facts. */

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import {
	codedText,
	codes,
	findingLine,
	linePattern,
	textForOthers,
} from '../../../handlers/lib/messages/findings.ts';
import { whatIfText } from '../../../handlers/lib/messages/holds.ts';
import {
	firstNames,
	healthText,
	overrideText,
	shellWord,
	shorten,
} from '../../../handlers/lib/messages/text.ts';
import { capLines, reportText, wellTexts } from '../../../handlers/lib/report/check-output.ts';
import { finding } from '../../../handlers/lib/report/findings.ts';
import { changeText, cycleText } from '../../../handlers/lib/report/journal.ts';
import { hostNames, wordOf } from '../../fixtures/memory/world.ts';
import { everyFinding } from '../../fixtures/samples/every-finding.ts';

test('a text is one line without control characters, and its cut shows', () => {
	assert.equal(shorten(' two\r\n lines\u0007 ', 20), 'two lines');
	assert.equal(shorten('x'.repeat(21), 20), `${'x'.repeat(19)}…`);
});
test('five names are told, and how many more there are', () => {
	assert.equal(firstNames(['a', 'b']), 'a, b');
	assert.equal(firstNames(hostNames(7)), 'n001, n002, n003, n004, n005 and 2 more');
});
test('a name in a command is one word for a shell', () => {
	for (const [name, word] of [
		['rack-1.a_b', 'rack-1.a_b'],
		['rack 1', "'rack 1'"],
		["it's", "'it'\\''s'"],
		['-rf', "'-rf'"],
		['', "''"],
	] as const) {
		assert.equal(shellWord(name), word);
	}
});

const failed = (level: 1 | 2, error = 'x') => finding('nova-unreadable', level, { error });
test('a check says in its first line how bad it is, and then why', () => {
	assert.deepEqual(reportText([], '3 hosts'), { exit: 0, text: '3 hosts' });
	assert.deepEqual(reportText([failed(1, 'down')], ''), {
		exit: 1,
		text: 'warning: 0 critical, 1 warning\nwarning: Nova: down [nova-unreadable]',
	});
	assert.equal(reportText([failed(1), failed(2)], '').exit, 2);
});
test('a check never says more than Consul keeps, and names the command that does', () => {
	const many = Array.from({ length: 900 }, () => failed(2, 'ü'.repeat(400)));
	const { text } = reportText(many, '', 'hostmonitor validate');
	const lines = text.split('\n');
	assert.ok(Buffer.byteLength(text) < 4096);
	assert.ok((lines[0]?.length ?? 99) < 80);
	assert.equal(lines.at(-1), `and ${902 - lines.length} more: hostmonitor validate`);
	assert.match(text, linePattern('nova-unreadable', 2), 'a line that is cut keeps its code');
	assert.deepEqual(capLines(['a', 'b']), ['a', 'b']);
});
test('a cloud that is well is one line under 80 characters', () => {
	assert.equal(reportText([], 'x'.repeat(200)).text.length, 79);
});

test('a network on which only a knock shows that the host lives says so', () => {
	const text = healthText({ tenant: 'down', storage: 'up' }, ['storage']);
	assert.equal(text, 'tenant down, storage up without its agent');
});
test('an override names who, until when, and why', () => {
	assert.equal(overrideText(wordOf()), 'ann: kernel update');
	assert.equal(overrideText(wordOf(60)), 'ann until 2026-11-22T12:01:00Z: kernel update');
});

test('each finding reads as in fixtures/samples/every-finding.txt', () => {
	const lines = readFileSync(
		new URL('../../fixtures/samples/every-finding.txt', import.meta.url),
		'utf8',
	);
	assert.deepEqual(everyFinding.map(codedText), lines.trimEnd().split('\n'));
});
test('the journal says what holds a host and offers no recover, since the host may live', () => {
	const holds = [{ gate: 'together', kind: 'stored', text: 'fell together with n2' }] as const;
	const line = changeText({ level: 'warn', kind: 'held', host: 'n1', holds });
	assert.equal(line, 'n1 is held by together (fell together with n2)');
});
test('each code has an example', () => {
	assert.deepEqual(new Set(everyFinding.map(({ code }) => code)), new Set(codes));
});
test('a sentence names its host, and has its command', () => {
	for (const { text, host, fix } of everyFinding) {
		assert.ok(text.includes(host ?? '') && text.includes(fix ?? ''), text);
	}
});
test('a line is found by its code, its level and a whole name', () => {
	const line = findingLine(finding('host-dead', 1, { name: 'n1-a' }));
	assert.match(line, linePattern('host-dead', 1, 'n1-a'));
	for (const other of [
		linePattern('host-lost'),
		linePattern('host-dead', 2),
		linePattern('host-dead', 1, 'n1'),
		linePattern('host-dead', 1, 'n1.a'),
	]) {
		assert.doesNotMatch(line, other);
	}
});
test("other controllers do not call a wrong clock this controller's", () => {
	assert.match(textForOthers(finding('clock-wrong', 2, { seconds: 95 })), /^its clock is 95 s/);
});
test('a living host is not said to have fallen', () => {
	const text = whatIfText({ kind: 'fell-together', others: ['n2'], power: null });
	assert.equal(text, 'would fall together with n2');
});
test('a check that passes says how much it watches, and what it leaves out', () => {
	const watched = { hosts: 23, networks: 3, inMaintenance: 1, isActing: false };
	assert.equal(
		wellTexts.pipeline(watched),
		'23 hosts on 3 networks (1 in maintenance, mode: observe)',
	);
	assert.equal(wellTexts.fencing({ total: 3, left: 2 }), '1 BMCs answer, 2 left to later runs');
});
test('a handler says in one line what a cycle came to', () => {
	const done = { notified: ['n1'], closed: ['n2'], fenced: [], elsewhere: true };
	assert.equal(
		cycleText({ due: 2, held: 2 }, done),
		'2 due, 2 held, notified n1, closed n2, the lock is elsewhere',
	);
});
