/**
 * Ansible writes all of a command's stdin before it reads any output. So a task must read all of
 * its stdin first. Otherwise the playbook hangs on two full pipes, or prints "Error executing
 * command" instead of the cause. These tests run the role's tasks on this machine, with more input
 * than a pipe holds.
 */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join, resolve } from 'node:path';
import { after, before, test } from 'node:test';
import { execa } from 'execa';

const root = resolve(import.meta.dirname, '../..');
const workDir = mkdtempSync(join(tmpdir(), 'hostmonitor-ansible-stdin-'));
const largeInput = '# more than a pipe holds\n'.repeat(8000);

before(() => execa(join(root, 'scripts/setup-ansible')));
after(() => rmSync(workDir, { recursive: true, force: true }));

/** Runs one task file of the role, asserts that it fails, and returns Ansible's output. */
async function runFailingTasks(tasks: string, vars: object, hosts = ['h1']): Promise<string> {
	const role = { name: join(root, 'scripts/ansible/roles/hostmonitor'), tasks_from: tasks };
	const play = { hosts: 'all', gather_facts: false, tasks: [{ import_role: role }] };
	const localVars = { ansible_python_interpreter: '{{ ansible_playbook_python }}' };
	const roleVars = {
		_hostmonitor_first: 'h1',
		_hostmonitor_work: workDir,
		_hostmonitor_settings: {},
	};
	writeFileSync(join(workDir, 'play.yml'), JSON.stringify([play]));
	writeFileSync(join(workDir, 'vars.json'), JSON.stringify({ ...localVars, ...roleVars, ...vars }));
	const args = ['-c', 'local', '-i', `${hosts},`, '-e', '@vars.json', 'play.yml'];
	const { exitCode, all } = await execa('ansible-playbook', args, {
		cwd: workDir,
		env: {
			ANSIBLE_HOME: workDir,
			ANSIBLE_TASK_TIMEOUT: '120',
			LC_ALL: 'C.UTF-8',
			PATH: [workDir, join(root, '.cache/ansible/bin'), process.env['PATH']].join(delimiter),
		},
		all: true,
		reject: false,
	});
	assert.equal(exitCode, 2, all);
	return all;
}

const writeFakeProgram = (name: string, text: string) =>
	writeFileSync(join(workDir, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });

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
