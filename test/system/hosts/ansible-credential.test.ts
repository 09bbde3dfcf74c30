/** Tests what the role passes to `hostmonitor protect`, and which passwords it renews, on this machine. */

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { execaSync } from 'execa';
import { runTasks, workDir, writeFakeProgram, writeTree } from './local-tasks.ts';

/** Returns what `protect` has printed. It then fails, so that the task ends before it writes below /etc. */
async function runUntilProtect(protect: string, vars: object) {
	const log = join(workDir, 'protect.log');
	writeFakeProgram('consul', 'true');
	writeFakeProgram('hostmonitor', `[ "$1" = protect ] || exit 0; { ${protect}; } >${log}; exit 1`);
	const output = await runTasks(2, 'keys', {
		hostmonitor_controllers: ['h1'],
		hostmonitor_computes: ['h1'],
		hostmonitor_admin: 'admin',
		_hostmonitor_compute_facts: [{ _hostmonitor_own_segment: 'rack', _hostmonitor_host: 'h1' }],
		_hostmonitor_interfaces: {},
		_hostmonitor_work: join(workDir, 'work'),
		_hostmonitor_input_files: '',
		...vars,
	});
	assert.match(output, /Check that the keys were created/);
	return readFileSync(log, 'utf8');
}

test('protect gets start_vms of hostmonitor_config, and --renew if that is asked for', async () => {
	const received = await runUntilProtect('echo "$*"; cat hostmonitor.yaml', {
		hostmonitor_config: { start_vms: 'auto' },
		hostmonitor_renew_credential: true,
	});
	assert.match(received, /^protect .*--keys keys .*--renew h1$/m);
	assert.match(received, /^start_vms: auto$/m);
});

for (const [rotation, outcome, password] of [
	['keys', 'replaces', /^[\da-f]{48}$/],
	['ca', 'keeps', /^old$/],
] as const) {
	test(`the rotation ${rotation} ${outcome} the password for RabbitMQ`, async () => {
		const keysDir = writeTree({ 'rabbitmq.password': 'old' });
		const archive = execaSync('tar', ['-cz', '-C', keysDir, '.'], { encoding: 'base64' });
		const received = await runUntilProtect('cat keys/rabbitmq.password', {
			hostmonitor_rotate: rotation,
			_hostmonitor_rabbitmq_plan: { section: { url: 'http://192.0.2.1:15672' } },
			_hostmonitor_input_files: `\n\n\n${archive.stdout}\n---\n`,
		});
		assert.match(received, password);
	});
}
