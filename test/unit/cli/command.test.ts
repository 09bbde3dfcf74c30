/** Tests what follows from a command's declaration. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Command, defineCommand } from '#cli/cli/command.ts';
import { helpOf } from '#cli/cli/help.ts';
import { commands } from '#cli/main.ts';
import { operatorOf } from '#test/support/memory/operator.ts';
import { createSandbox } from '#test/support/memory/sandbox.ts';
import { healthyHosts } from '#test/support/memory/world.ts';

const tag = defineCommand({
	summary: 'tag a host',
	operands: { usage: 'HOST' },
	options: {
		add: { value: 'TAG', isRepeatable: true, help: ['add', 'this tag'] },
		owner: { value: 'NAME', isRequired: true, help: 'whose it is' },
	},
	help: ['Tags a host.'],
	run: async (_, { values: { add = [], owner = '' }, operands }) => ({
		output: [operands, owner, add.join('+')],
	}),
});

async function outputOf(command: Command, argv: string[], columns?: number): Promise<string> {
	const { text } = await command.run({
		argv,
		env: {},
		signal: new AbortController().signal,
		log: () => {},
		printToStderr: () => {},
		open: async () => operatorOf(createSandbox(healthyHosts)),
		screen: { terminal: columns ? { columns, hasColour: true } : null, showProgress: () => {} },
	});
	return text;
}

test('the declared options are parsed', async () => {
	assert.equal(
		await outputOf(tag, ['--add', 'a', 'n1', '--add=b', '--owner', 'ann']),
		'n1\nann\na+b',
	);
});

test('the usage and the help show the declared options', () => {
	assert.deepEqual(helpOf('tag', tag).split('\n\n').slice(0, -1), [
		'usage: hostmonitor tag HOST --owner NAME [--add TAG]...',
		'Tags a host.',
		'  --add TAG     add this tag\n  --owner NAME  whose it is',
	]);
});

for (const [line, isData] of [
	['status', false],
	['status --json', true],
	['explain n1 --json', true],
	['history --json', true],
	['metrics', true],
] as const) {
	test(`a terminal gets the output of ${line} ${isData ? 'unchanged' : 'wrapped'}`, async () => {
		const [name = '', ...argv] = line.split(' ');
		const command = commands[name] ?? assert.fail(name);
		assert.equal((await outputOf(command, argv, 20)) === (await outputOf(command, argv)), isData);
	});
}
