/** Tests the wording of messages. All other tests rely only on the codes and facts of findings. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findingCodes, findingLine, textForPeers } from '#checks/messages/findings.ts';
import type { Situation } from '#checks/model/finding.ts';
import { checkOutput, fitLinesToOutputLimit, passingTexts } from '#checks/report/check-output.ts';
import { finding } from '#checks/report/findings/findings.ts';
import { whatIfCauseText } from '#core/messages/hold-causes.ts';
import { changeText, cycleText } from '#core/messages/journal.ts';
import {
	healthText,
	nameListText,
	overrideText,
	shellQuote,
	shorten,
} from '#core/messages/text.ts';
import { everyFinding } from '#test/fixtures/samples/every-finding.ts';
import { stepsFor } from '#test/fixtures/samples/steps.ts';
import { findingLinePattern } from '#test/support/findings.ts';
import { hostNames, overrideOf } from '#test/support/memory/world.ts';

test('shorten gives one line without control characters, and marks a truncation', () => {
	assert.equal(shorten(' two\r\n lines\u0007 ', 20), 'two lines');
	assert.equal(shorten('x'.repeat(21), 20), `${'x'.repeat(19)}…`);
});
test('shorten splits no character, and escapes those that change the direction of text', () => {
	assert.equal(shorten('ab🚀cd', 4), 'ab…');
	assert.equal(shorten('שלום \u202eabc', 20), 'שלום \\u202eabc');
	assert.equal(overrideText({ ...overrideOf(), why: 'a\u061cb' }), 'ann: a\\u061cb');
});
test('a list shows five names, and counts the rest', () => {
	assert.equal(nameListText(['a', 'b']), 'a, b');
	assert.equal(nameListText(hostNames(7)), 'n001, n002, n003, n004, n005 and 2 more');
});
test('a name in a command is quoted as one shell argument', () => {
	for (const [name, quoted] of [
		['rack-1.a_b', 'rack-1.a_b'],
		['rack 1', "'rack 1'"],
		["it's", "'it'\\''s'"],
		['-rf', "'-rf'"],
		['', "''"],
	] as const) {
		assert.equal(shellQuote(name), quoted);
	}
});

const novaFinding = (level: 1 | 2, error = 'x') => finding('nova-unreadable', level, { error });
test('the output of a check starts with a summary, followed by the findings, worst first', () => {
	assert.deepEqual(checkOutput([], '3 hosts'), { exit: 0, text: '3 hosts' });
	const [warning, critical] = [novaFinding(1), novaFinding(2)];
	assert.deepEqual(checkOutput([warning], ''), {
		exit: 1,
		text: `warning: 1 warning\n${findingLine(warning)}`,
	});
	const { exit, text } = checkOutput([warning, warning, critical], '');
	assert.equal(exit, 2);
	assert.deepEqual(text.split('\n').slice(0, 2), [
		'critical: 1 critical finding, 2 warnings',
		findingLine(critical),
	]);
});
test('the output of a check fits into what Consul keeps, and names the command that lists the rest', () => {
	const many = Array.from({ length: 900 }, () => novaFinding(2, 'ü'.repeat(400)));
	for (const findings of [many, everyFinding]) {
		const { text } = checkOutput(findings, '', 'hostmonitor validate');
		assert.ok(Buffer.byteLength(text) < 4096);
		assert.match(text, /^.{1,79}\n.*, run: hostmonitor validate$/s);
	}
	assert.deepEqual(fitLinesToOutputLimit(['a', 'b']), ['a', 'b']);
});
test('many findings of one code do not hide the code or the host of another', () => {
	const many = hostNames(100).map((name) => finding('vms-run-twice', 2, { name }));
	const { text } = checkOutput([...many, finding('host-dead', 2, { name: 'last' })], '');
	assert.ok(text.includes(findingLine(many[0] ?? assert.fail())));
	assert.match(text, findingLinePattern('host-dead', 2, 'last'));
});
test('a long line loses only evidence, and never ends that in half a command', () => {
	const found = finding('return-waits', 1, {
		name: 'n1',
		error: `${'x. '.repeat(60)}If so, run: ${'y '.repeat(50)}`,
	});
	assert.match(findingLine(found, 100), /x\. … It gets no VMs .* Next: .* \[return-waits\]$/);
});
test('a long line ends its evidence with a whole sentence', () => {
	const found = finding('return-waits', 1, { name: 'n1', error: 'It was not sent. '.repeat(30) });
	assert.match(findingLine(found, 100), /not sent\. … It gets no VMs /);
});
test('every finding about a held host says how many VMs are affected, or that this is unknown', () => {
	for (const { code, why } of everyFinding) {
		if (!('dead' in why) || !why.dead) continue;
		assert.match(finding(code, 2, why, { vms: 14 }).summary, /: 14 VMs /);
		assert.match(finding(code, 2, why, { vms: null }).summary, /: VMs \(count unknown\) /);
	}
});
const withoutStorage = {
	name: 'n1',
	dead: true,
	only: { storage: 'down' },
	holds: [{ gate: 'together', kind: 'fell-together', others: ['n2'], power: null }],
} as const;
for (const [caveat, pattern, applies, appliesNot] of [
	['the loss of local disks', /erases local disks/, {}, { hasSharedDisks: true }],
	['a power-off by hand', /power n1 off/, {}, stepsFor('held-by-together', withoutStorage, 'bmc')],
	[
		'an evacuated host that may run',
		/^power off n7, or evacuated VMs.* Then /,
		{ unfencedHosts: ['n7'] },
		{},
	],
] as const) {
	test(`${caveat} is mentioned only if it applies`, () => {
		const adviceIn = (situation: Situation) => {
			const { next, details } = finding('held-by-together', 2, withoutStorage, {
				...stepsFor('held-by-together', withoutStorage, 'by-hand'),
				...situation,
			});
			return `${next} ${details}`;
		};
		assert.match(adviceIn(applies), pattern);
		assert.doesNotMatch(adviceIn(appliesNot), pattern);
	});
}
test('no finding advises turning a guard off', () => {
	for (const { text, details } of everyFinding)
		assert.doesNotMatch(
			`${text} ${details}`,
			/(agent_probe|tls|verify|force_down): false|insecure/,
		);
});
test('recover is suggested only after a condition, and never for a host that is up everywhere', () => {
	for (const { details, why } of everyFinding) {
		if (!details.includes('hostmonitor recover')) continue;
		assert.match(details, /[Oo]nly if [^.]*, run: [^.]*hostmonitor recover/);
		assert.ok(!('dead' in why) || why.dead, details);
	}
});
test('the output of a passing check is one line under 80 characters', () => {
	assert.equal(checkOutput([], 'x'.repeat(200)).text.length, 79);
});

test('a network on which only a probe shows the host as up is marked as without agent', () => {
	const text = healthText({ tenant: 'down', storage: 'up' }, ['storage']);
	assert.equal(text, 'tenant down, storage up (but Consul has lost its agent)');
});
test('the text of an override has its author, its end and its reason', () => {
	assert.equal(overrideText(overrideOf()), 'ann: kernel update');
	assert.equal(overrideText(overrideOf(60)), 'ann until 2026-11-22T12:01:00Z: kernel update');
});

test('the journal names the gates of a held host, but does not suggest recover: it may be up', () => {
	const holds = [{ gate: 'together', kind: 'stored', text: 'it failed with n2' }] as const;
	const line = changeText({ level: 'warn', kind: 'held', host: 'n1', holds });
	assert.equal(line, 'n1 is not evacuated: it failed with n2 [held-by-together]');
});
test('each finding code has an example', () => {
	assert.deepEqual(new Set(everyFinding.map(({ code }) => code)), new Set(findingCodes));
});
test('each message contains its host and its command', () => {
	for (const { text, details, host, fix } of everyFinding) {
		assert.ok(text.includes(host ?? '') && (text + details).includes(fix ?? ''), text);
	}
});
test('linePattern matches by code, level and whole name', () => {
	const line = findingLine(finding('host-dead', 1, { name: 'n1-a' }));
	assert.match(line, findingLinePattern('host-dead', 1, 'n1-a'));
	for (const other of [
		findingLinePattern('host-lost'),
		findingLinePattern('host-dead', 2),
		findingLinePattern('host-dead', 1, 'n1'),
		findingLinePattern('host-dead', 1, 'n1.a'),
	]) {
		assert.doesNotMatch(line, other);
	}
});
test('the text of a wrong clock for other controllers does not contain "this controller"', () => {
	assert.match(textForPeers(finding('clock-wrong', 2, { seconds: 95 })), /^its clock is 95 s/);
});
test('a what-if text does not state that the host has failed', () => {
	const text = whatIfCauseText({ kind: 'fell-together', others: ['n2'], power: null });
	assert.match(text, /^it would fail at about the same time as n2/);
});
test('a passing check prints how much it monitors, and what it leaves out', () => {
	const counts = { hosts: 23, networks: 3, inMaintenance: 1, isActing: false };
	assert.equal(
		passingTexts.pipeline(counts),
		'23 hosts on 3 networks (1 in maintenance, mode: observe)',
	);
	assert.equal(passingTexts.fencing({ total: 3, left: 2 }), '1 BMC answers, 2 left to later runs');
});
test('a handler summarises a cycle in one line', () => {
	const result = {
		notified: ['n1'],
		closed: ['n2'],
		attemptedFenceOrForceDown: ['n3'],
		isLeftToAnotherRun: true,
	};
	assert.equal(
		cycleText({ failed: 2, held: 2 }, result),
		'hosts: 2 failed, 2 held; notified Masakari of n1; attempted to fence n3; closed the incident of n2; another run holds the lock',
	);
});
test('VMs that have moved and are stopped need a start, and no evacuation', () => {
	const vms = { total: 2, running: 0, failed: 0, why: [] };
	const facts = { name: 'n1', uuid: 'u', status: 'finished', vms } as const;
	const { summary, step } = finding('recovery-failed', 2, facts);
	assert.match(summary, /VMs have moved but are stopped/);
	assert.equal(step, 'start-moved-vms');
});

test('a host that is back within minutes of its notification is not promised an evacuation', () => {
	const holds = [{ gate: 'masakari', kind: 'too-soon', until: Date.UTC(2026, 0, 1) }] as const;
	const { outlook, next } = finding('held-by-masakari', 1, { name: 'n1', holds, dead: false });
	assert.match(outlook, /until 2026-01-01/);
	assert.match(next, /^nothing/);
});
