/** The configuration and the commands in the hand-written pages are accepted by today's code. */

import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { parse } from 'yaml';
import { helpOf } from '#cli/cli/help.ts';
import { commands } from '#cli/main.ts';
import { readRepositoryFile, root } from '#cli/repository.ts';
import { parseYaml } from '#core/io/config/yaml.ts';
import { fencingYamlOptions, parseFencingFile } from '#core/schema/files/fencing-file.ts';
import { parseMatrix } from '#core/schema/files/matrix-file.ts';
import { minimalConfig, standardNetworks } from '#dev/docs/settings.ts';

const guides = readdirSync(join(root, 'docs')).filter((name) => name.endsWith('.md'));
const pilotForm = '.github/ISSUE_TEMPLATE/pilot.yml';
const pages = ['README.md', pilotForm, ...guides.map((name) => `docs/${name}`)].map((path) => ({
	path,
	text: readRepositoryFile(path),
}));
const roleDefaults = readRepositoryFile('scripts/ansible/roles/hostmonitor/defaults/main.yml');

/** By the comment in an example's first line, which names its file. Each throws if it is invalid. */
const parsers: Readonly<Record<string, (text: string) => unknown>> = {
	// Most examples show only some keys, so they are added to a minimal configuration.
	'# /etc/hostmonitor/hostmonitor.yaml': (text) => minimalConfig(parse(text)),
	'# /etc/hostmonitor/matrix.yaml': (text) =>
		parseMatrix(parseYaml('matrix.yaml', text), [...standardNetworks, 'storage2']),
	'# /etc/hostmonitor/fencing.yaml': (text) =>
		parseFencingFile(parseYaml('fencing.yaml', text, fencingYamlOptions)),
	"# policy.yaml of Masakari's API, of Nova's and of Cinder's": (text) => parse(text),
	'# /root/secrets.yml': (text) => parse(text),
	'# bmc-vault.yml': (text) => parse(text),
};

function checkAnsibleVariables(text: string): void {
	const names = text.match(/\bhostmonitor_\w+(?=:)/g) ?? assert.fail(`names no file:\n${text}`);
	for (const name of names) assert.match(roleDefaults, new RegExp(`^${name}:`, 'm'));
	// Ansible reads YAML 1.1, in which `off` is false.
	const { hostmonitor_config: keys, hostmonitor_fencing: mode } = parse(text, { version: '1.1' });
	minimalConfig({ ...(mode && { fencing: { mode } }), ...keys });
}

for (const { path, text } of pages) {
	const examples = text.match(/(?<=```yaml\n).*?(?=```)/gs);
	if (examples === null) continue;
	test(`each YAML example in ${path} is valid`, () => {
		for (const example of examples) {
			const [firstLine = ''] = example.split('\n');
			(parsers[firstLine] ?? checkAnsibleVariables)(example);
		}
	});
}

test('each hostmonitor command in a guide exists, with its options', () => {
	const commandLine = /(?<=`|^\$ |OS_CLOUD=\w+ |sudo |-- )hostmonitor ([a-z][a-z-]*)([^`#|\n]*)/gm;
	const shellLine = /^hostmonitor ([a-z][a-z-]*)([^#|\n]*)/gm;
	const used = pages.flatMap(({ text }) => [
		...text.matchAll(commandLine),
		...(text.match(/```sh\n.*?```/gs) ?? []).flatMap((block) => [...block.matchAll(shellLine)]),
	]);
	const invalid = used.filter(([, name = '', rest = '']) => {
		const command = commands[name];
		const options = rest.match(/--[\w-]+/g) ?? [];
		return !command || options.some((option) => !helpOf(name, command).includes(option));
	});
	assert.ok(used.length > 50);
	assert.deepEqual(
		invalid.map(([line]) => line),
		[],
	);
});
