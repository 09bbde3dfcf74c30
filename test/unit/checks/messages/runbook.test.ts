/**
 * Checks that the runbook, docs/runbook.md, matches the finding codes, links and commands in use.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findingCodes } from '#checks/messages/findings.ts';
import { helpOf } from '#cli/cli/help.ts';
import { commands } from '#cli/main.ts';
import { anchorOf } from '#dev/docs/markdown.ts';
import { everyFinding } from '#test/fixtures/samples/every-finding.ts';
import { readText } from '#test/support/repository.ts';

const page = readText('docs/runbook.md');
const headings = page.match(/^#+ .*$/gm) ?? [];

test('each code is in exactly one heading of the runbook, and no heading has an unknown code', () => {
	const usedCodes = headings.flatMap((heading) => heading.match(/(?<=`)\w[^`]*(?=`)/g) ?? []);
	assert.deepEqual(usedCodes.toSorted(), findingCodes.toSorted());
});

test('each entry has Meaning, Impact, Diagnosis and Mitigation, in that order', () => {
	const entries = page.split(/^(?=##+ )/m).filter((section) => section.startsWith('### '));
	assert.ok(entries.length > 0);
	for (const entry of entries) {
		const parts = entry.match(/(?<=^\*\*)\w+(?=\.\*\* \S)/gm);
		assert.deepEqual(parts, ['Meaning', 'Impact', 'Diagnosis', 'Mitigation'], entry);
	}
});

test('each finding code is an anchor of the runbook, and its own links resolve', () => {
	const anchors = [...headings.map(anchorOf), ...(page.match(/(?<=<a id=")[^"]+/g) ?? [])];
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
