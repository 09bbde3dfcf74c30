/** The two emergency stops, `pause` and `mode: observe`. */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { runCheckCycle } from '#core/cycle/cycle.ts';
import { loadKvConfig, openModeReader } from '#core/io/config/load-config.ts';
import { createCephSandbox } from '#test/support/memory/ceph.ts';
import { runOperatorCommand } from '#test/support/memory/operator.ts';

const directory = mkdtempSync(join(tmpdir(), 'hostmonitor-stop-'));
after(() => rmSync(directory, { recursive: true }));
const file = join(directory, 'hostmonitor.yaml');

const valid = `networks:
  management: { same_as: storage }
  storage: { http_addr: "http://localhost:8501" }
  tenant: { http_addr: "http://localhost:8502" }
# A comment.
masakari: { cloud: monitor }
kv_prefix: ours
`;

test('a running process sees each change of the mode, and takes a broken file for observe', async () => {
	const readMode = openModeReader(file);
	const modes: string[] = [];
	for (const line of ['', 'mode: observe', 'mode: act', 'mode: observ', 'mode: [']) {
		writeFileSync(file, `${valid}${line}\n`);
		modes.push(await readMode());
	}
	assert.deepEqual(modes, ['act', 'observe', 'act', 'observe', 'observe']);
});

const mistakes: readonly (readonly [string, string])[] = [
	['a wrong value', `${valid}mode: observ\n`],
	['an unknown key', `mdoe: observe\n${valid}`],
	['broken YAML', `mode: [observe\n${valid}storm: {\n`],
	['an error in another network', valid.replace('tenant: { http_addr', 'tenant: { htp_addr')],
	['a missing matrix', `${valid}matrix_file: nowhere.yaml\n`],
];

for (const [title, text] of mistakes) {
	test(`pause finds KV in a configuration with ${title}`, () => {
		writeFileSync(file, text);
		const config = loadKvConfig(file);
		assert.deepEqual([config?.settings.hub, config?.kvPrefix], ['storage', 'ours']);
	});
}

test('pause does not guess where KV is if the hub is mistyped', () => {
	writeFileSync(file, `${valid}hub: managment\n`);
	assert.equal(loadKvConfig(file), null);
});

test('pause names a host that is already powered off', async () => {
	const sandbox = createCephSandbox();
	sandbox.bmcs['n1'] = { power: 'on' };
	await sandbox.runCephCycles(10);
	const output = await runOperatorCommand(sandbox, 'pause', '--reason', 'stop');
	assert.match(output, /^Already powered off: n1\.$/m);
});

test('status and explain on a controller that observes say which others still act', async () => {
	const sandbox = createCephSandbox('up/up/up', { mode: 'observe' });
	await sandbox.runCephCycles(1);
	const { settings } = sandbox.open();
	await runCheckCycle(sandbox.open('c2', { settings: { ...settings, mode: 'act' } }));
	const stillActing = /Only observing: c1\. Still acting: c2\./;
	assert.match(await runOperatorCommand(sandbox, 'status'), stillActing);
	const explained = await runOperatorCommand(sandbox, 'explain', 'n1');
	assert.match(explained, stillActing);
	assert.match(explained, /If it failed now: evacuated/);
});
