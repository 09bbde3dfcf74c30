/**
 * Ansible writes all of a command's stdin before it reads any output. So a task must read all of
 * its stdin first. Otherwise the playbook hangs on two full pipes, or prints "Error executing
 * command" instead of the cause. These tests run the role's tasks on this machine, with more input
 * than a pipe holds.
 */

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { runTasks, workDir, writeFakeProgram } from './local-tasks.ts';

const largeInput = '# more than a pipe holds\n'.repeat(8000);

/** Runs one task file of the role, asserts that it fails, and returns Ansible's output. */
const runFailingTasks = (file: string, vars: object, hosts = ['h1']) =>
	runTasks(2, file, { _hostmonitor_settings: {}, ...vars }, { hosts });

test('if the keys cannot be saved, the output names the cause', async () => {
	const vars = { hostmonitor_keys: join(workDir, 'none/keys'), _hostmonitor_to_keep: largeInput };
	assert.match(await runFailingTasks('save-keys', vars), /cannot be written .*keys\.new/);
});

test("if the first controller cannot create the keys' directory, the output names the cause", async () => {
	writeFakeProgram('consul', 'true');
	const vars = {
		_hostmonitor_work: join(workDir, 'play.yml/work'),
		_hostmonitor_input_files: largeInput,
	};
	const output = await runFailingTasks('keys', vars);
	assert.match(output, /Not a directory/);
});

test('if one installer of a large cloud cannot be generated, the output names the cause', async () => {
	writeFakeProgram(
		'hostmonitor',
		'case "$*" in *h3) echo "h3 has no address" >&2 && exit 1 ;; esac; head -c 100000 /dev/zero',
	);
	const vars = {
		_hostmonitor_settings: { plenty: largeInput },
		_hostmonitor_nova_facts: { notes: {} },
		hostmonitor_controllers: ['h1'],
		_hostmonitor_host: '{{ inventory_hostname }}',
	};
	assert.match(
		await runFailingTasks('agents', vars, ['h1', 'h2', 'h3', 'h4']),
		/h3 has no address/,
	);
});

test('if an installer exits before it has read its input, the output names the cause', async () => {
	const installer = Buffer.from(`echo 'no program consul' >&2\nexit 1\n${largeInput}`);
	const vars = {
		_hostmonitor_installers: { stdout_lines: [`h1 ${installer.toString('base64')}`] },
		_hostmonitor_role: 'compute',
		_hostmonitor_expected: ['h1'],
	};
	assert.match(await runFailingTasks('install', vars), /failed on h1.*no program consul/);
});
