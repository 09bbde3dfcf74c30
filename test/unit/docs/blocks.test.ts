/** Each block of commands in the manual can be pasted whole: it changes nothing after a refusal, or before its output was read. */

import assert from 'node:assert/strict';
import { globSync } from 'node:fs';
import { test } from 'node:test';
import { readRepositoryFile, root } from '#cli/repository.ts';

/** These cannot be refused. */
const preparing = /^(export |unset |sleep |\. |\w+=\S+$|\w+\(\) |(\w+=\S+ )+\w+=\S+$)/;
/** These only show something, or build in the checkout. Any other command counts as a change. */
const harmless =
	/^((ssh \S+ sudo )?\S*hostmonitor(\.js)? (status|explain|vms|history|validate|rehearse)\b|openstack [\w -]* list\b|journalctl |fping |go version|npm )/;
/** The operator has to read what these print, whatever their exit code is. */
const preview = /--dry-run|\bopenstack [\w -]* list\b/;

/** Returns the parts of a block that the shell runs whatever has become of the one before. */
function statementsOf(block: string): string[] {
	const joined = block
		.replaceAll(/<<'END'(.*?)\n.*?\nEND$/gms, '$1')
		.replaceAll(/(^|\s)# .*/gm, '')
		.replaceAll(/(\\|&&)\s*\n\s*/g, '$1 ')
		.replaceAll(/\bfor \w+ in .*?\bdone\b/gs, (loop) => loop.replaceAll('\n', ' '));
	return joined.split('\n').flatMap((line) => line.trim() || []);
}

/** Returns the commands that a paste would run although it should have stopped. */
function unguardedCommandsOf(block: string): string[] {
	const statements = statementsOf(block).filter((one) => !preparing.test(one));
	const commands = statements.flatMap((statement) => statement.split(' && '));
	const afterPreview = commands.filter((_, i) =>
		commands.slice(0, i).some((one) => preview.test(one)),
	);
	const afterRefusal = statements.slice(1).flatMap((statement) => statement.split(' && '));
	return [...new Set([...afterRefusal, ...afterPreview])].filter((one) => !harmless.test(one));
}

for (const [block, unguarded] of [
	['hostmonitor drain n1\nssh n1 reboot', ['ssh n1 reboot']],
	['hostmonitor drain n1 &&    # why\n  ssh n1 reboot\nhostmonitor status', []],
	['hostmonitor recover n1 --dry-run &&\n  hostmonitor recover n1', ['hostmonitor recover n1']],
] as const)
	test(`the rule finds ${unguarded.length} unguarded commands in ${JSON.stringify(block)}`, () => {
		assert.deepEqual(unguardedCommandsOf(block), unguarded);
	});

test('no block of commands goes on to a change after a refusal, a dry run or a list', () => {
	const pages = globSync(['README.md', 'docs/*.md', 'docs/reference/*.md'], { cwd: root });
	const blocks = pages.flatMap((page) =>
		[...readRepositoryFile(page).matchAll(/```sh\n(.*?)```/gs)].map(([, text = '']) => ({
			page,
			text,
		})),
	);
	assert.ok(blocks.length > 50);
	assert.deepEqual(
		blocks.flatMap(({ page, text }) => unguardedCommandsOf(text).map((one) => `${page}: ${one}`)),
		[],
	);
});
