import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { codes } from '../../../handlers/lib/messages/findings.ts';
import { helpOf } from '../../../scripts/lib/cli/help.ts';
import { commands } from '../../../scripts/lib/main.ts';
import { everyFinding } from '../../fixtures/samples/every-finding.ts';
import { anchorOf } from '../../harness/night/nights.ts';

const read = (path: string) => readFileSync(new URL(`../../../${path}`, import.meta.url), 'utf8');
const page = read('checks/README.md');
const headings = page.match(/^#+ .*$/gm) ?? [];

test('each code stands in one heading of the runbook, and no heading has another', () => {
	const named = headings.flatMap((heading) => heading.match(/(?<=`)\w[^`]*(?=`)/g) ?? []);
	assert.deepEqual(named.toSorted(), codes.toSorted());
});

/** Where the alerts of release 0.2.0 link to: people have copied them into their Prometheus. */
const released = [
	'a-host-is-dead-and-nobody-recovers-it',
	'a-recovery-did-not-work',
	'clock-is-nothing-tells-masakaris-time',
	'has-another-configuration',
	'no-controller-works',
	'recoveries-are-paused-by',
	'something-is-wrong-with-a-controller',
	'still-reports-to-nova-although-it-was-powered-off',
	'what-the-checks-say-and-what-to-do',
];

test('links into the runbook lead somewhere, also those of released alerts', () => {
	const anchors = [...headings.map(anchorOf), ...(page.match(/(?<=<a id=")[^"]+/g) ?? [])];
	const links = [...released, ...(page.match(/(?<=\]\(#)[^)]+/g) ?? [])];
	assert.deepEqual(
		links.filter((link) => !anchors.includes(link)),
		[],
	);
});

test('each code that the play names exists', () => {
	const lists = read('scripts/ansible/roles/hostmonitor/vars/main.yml').matchAll(
		/^hostmonitor_\w+_codes:\s+\[([^\]]*)\]$/gm,
	);
	const named = [...lists].flatMap(([, list = '']) => list.match(/[^\s,]+/g) ?? []);
	assert.ok(named.length > 0);
	assert.deepEqual(
		named.filter((code) => !codes.includes(code)),
		[],
	);
});

test('each command of ours that the runbook or a check names exists, with these options', () => {
	const fixes = everyFinding.flatMap(({ fix }) => fix ?? []);
	const said = [page.replaceAll(/\n */g, ' '), ...fixes].join('\n');
	const typed =
		said.match(/hostmonitor [a-z]+(?: (?:--?[\w-]+|'[^']*'|[A-Z\d][\w…]*|keys))*/g) ?? [];
	const wrong = typed.filter((line) => {
		const [, name = '', ...rest] = line.split(' ');
		const command = commands[name];
		const help = command ? helpOf(name, command) : '';
		return !command || rest.some((word) => word.startsWith('--') && !help.includes(word));
	});
	assert.ok(typed.length > 40);
	assert.deepEqual(wrong, []);
});
