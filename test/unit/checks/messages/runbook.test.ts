/**
 * Checks that the runbook, docs/runbook.md, matches the finding codes, links and commands in use.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findingCodes } from '#checks/messages/findings.ts';
import { helpOf } from '#cli/cli/help.ts';
import { commands } from '#cli/main.ts';
import { anchorOf } from '#dev/docs/markdown.ts';
import { quotedAlert } from '#dev/docs/runbook.ts';
import { everyFinding } from '#test/fixtures/samples/every-finding.ts';
import { readText } from '#test/support/repository.ts';

const page = readText('docs/runbook.md');
const headings = page.match(/^#+ .*$/gm) ?? [];

test('each code is in exactly one heading of the runbook, and no heading has an unknown code', () => {
	const usedCodes = headings.flatMap((heading) => heading.match(/(?<=`)\w[^`]*(?=`)/g) ?? []);
	assert.deepEqual(usedCodes.toSorted(), findingCodes.toSorted());
});

test("each code's entry begins with the block that quotes its alert and its level", () => {
	const entryStart = (code: string) =>
		new RegExp(`^### \`${code}\`\n\n<!-- generated: alert ${code} -->$`, 'm');
	assert.deepEqual(
		findingCodes.filter((code) => !entryStart(code).test(page)),
		[],
	);
});

test('a search of the page for a code in brackets, as an alert has it, finds its entry', () => {
	assert.deepEqual(
		findingCodes.filter((code) => !page.includes(` [${code}]\n`)),
		[],
	);
});

test('each entry has written steps', () => {
	const withoutSteps = /generated: alert \S+ -->\n\n.*\n\n<!-- end generated -->\n+(#|$)/g;
	assert.equal(page.match(withoutSteps), null);
});

test('a quoted alert has only its summary, and the levels of all its samples', () => {
	const quote = quotedAlert('lock-stuck', everyFinding) ?? '';
	assert.match(quote, /^> \*\*Critical:\*\* [^.]+\. \[lock-stuck\]$/);
	assert.match(quotedAlert('certificate-ends', everyFinding) ?? '', /\*Warning or critical:\*/);
	assert.equal(quotedAlert('no-such-code', everyFinding), undefined);
});

test('each finding code is an anchor of the runbook, and its own links resolve', () => {
	const anchors = headings.map(anchorOf);
	const links = [...findingCodes, ...(page.match(/(?<=\]\(#)[^)]+/g) ?? [])];
	assert.deepEqual(
		links.filter((link) => !anchors.includes(link)),
		[],
	);
});

test('each code that the Ansible role uses exists', () => {
	const lists = readText('scripts/ansible/roles/hostmonitor/vars/main.yml').matchAll(
		/^_hostmonitor_\w+_codes:\s+\[([^\]]*)\]$/gm,
	);
	const usedCodes = [...lists].flatMap(([, list = '']) => list.match(/[^\s,]+/g) ?? []);
	assert.ok(usedCodes.length > 0);
	assert.deepEqual(
		usedCodes.filter((code) => !findingCodes.includes(code)),
		[],
	);
});

test('each hostmonitor command in the runbook or in a finding exists, with its options', () => {
	const fixes = everyFinding.flatMap(({ fix }) => fix ?? []);
	const code = page.match(/```.*?```|`[^`]+`/gs) ?? [];
	const text = [...code, ...fixes].join('\n');
	const commandLines =
		text.match(/hostmonitor [a-z][a-z-]*(?: (?:--?[\w-]+|'[^']*'|[A-Z\d][\w…]*|keys))*/g) ?? [];
	const invalid = commandLines.filter((line) => {
		const [, name = '', ...rest] = line.split(' ');
		const command = commands[name];
		const help = command ? helpOf(name, command) : '';
		return (
			!command || rest.some((argument) => argument.startsWith('--') && !help.includes(argument))
		);
	});
	assert.ok(commandLines.length > 40);
	assert.deepEqual(invalid, []);
});
