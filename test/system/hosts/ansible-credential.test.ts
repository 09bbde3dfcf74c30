/** Tests what the role passes to `hostmonitor protect`, on this machine. */

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { runTasks, workDir, writeFakeProgram } from './local-tasks.ts';

test('protect gets start_vms of hostmonitor_config, and --renew if that is asked for', async () => {
	const log = join(workDir, 'protect.log');
	writeFakeProgram('consul', 'true');
	// It fails, so that the task ends before it writes below /etc.
	writeFakeProgram('hostmonitor', `{ echo "$*"; cat hostmonitor.yaml; } >${log}; exit 1`);
	const vars = {
		hostmonitor_controllers: ['h1'],
		hostmonitor_computes: ['h1'],
		hostmonitor_admin: 'admin',
		hostmonitor_config: { start_vms: 'auto' },
		hostmonitor_renew_credential: true,
		_hostmonitor_compute_facts: [{ _hostmonitor_own_segment: 'rack', _hostmonitor_host: 'h1' }],
		_hostmonitor_interfaces: {},
		_hostmonitor_work: join(workDir, 'work'),
		_hostmonitor_input_files: '',
	};
	const output = await runTasks(2, 'keys', vars);
	assert.match(output, /Check that the keys were created/);
	const received = readFileSync(log, 'utf8');
	assert.match(received, /^protect .*--keys keys .*--renew h1$/m);
	assert.match(received, /^start_vms: auto$/m);
});
