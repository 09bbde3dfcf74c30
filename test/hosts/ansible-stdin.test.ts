/**
 * Ansible writes all of a command's stdin before it reads any output. So a task has to read all of it, and first: else the
 * play hangs on two full pipes, or says "Error executing command" instead of the cause. These tasks run on this machine,
 * with more than a pipe holds.
 */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join, resolve } from 'node:path';
import { after, before, test } from 'node:test';
import { execa } from 'execa';

const root = resolve(import.meta.dirname, '../..');
const work = mkdtempSync(join(tmpdir(), 'hostmonitor-ansible-stdin-'));
const plenty = '# more than a pipe holds\n'.repeat(8000);

before(() => execa(join(root, 'scripts/setup-ansible')));
after(() => rmSync(work, { recursive: true, force: true }));

/** Plays one file of the role's tasks, which has to fail, and returns what was said. */
async function refusalOf(tasks: string, vars: object, hosts = ['h1']): Promise<string> {
	const role = { name: join(root, 'scripts/ansible/roles/hostmonitor'), tasks_from: tasks };
	const play = { hosts: 'all', gather_facts: false, tasks: [{ import_role: role }] };
	const local = { ansible_python_interpreter: '{{ ansible_playbook_python }}' };
	const ours = { hostmonitor_first: 'h1', hostmonitor_work: work, hostmonitor_settings: {} };
	writeFileSync(join(work, 'play.yml'), JSON.stringify([play]));
	writeFileSync(join(work, 'vars.json'), JSON.stringify({ ...local, ...ours, ...vars }));
	const args = ['-c', 'local', '-i', `${hosts},`, '-e', '@vars.json', 'play.yml'];
	const { exitCode, all } = await execa('ansible-playbook', args, {
		cwd: work,
		env: {
			ANSIBLE_HOME: work,
			ANSIBLE_TASK_TIMEOUT: '120',
			LC_ALL: 'C.UTF-8',
			PATH: [work, join(root, '.cache/ansible/bin'), process.env['PATH']].join(delimiter),
		},
		all: true,
		reject: false,
	});
	assert.equal(exitCode, 2, all);
	return all;
}

const program = (name: string, text: string) =>
	writeFileSync(join(work, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });

test('keys that cannot be kept: the cause is said', async () => {
	const vars = { hostmonitor_keys: join(work, 'none/keys'), hostmonitor_to_keep: plenty };
	assert.match(await refusalOf('keep', vars), /cannot be written on this machine: .*keys\.new/);
});

test('a first controller that has no room for the keys: the cause is said', async () => {
	program('consul', 'true');
	const vars = { hostmonitor_work: join(work, 'play.yml/work'), hostmonitor_told: plenty };
	const said = await refusalOf('keys', vars);
	assert.match(said, /Not a directory/);
});

test("a large cloud's installers are written, up to one that cannot be", async () => {
	program(
		'hostmonitor',
		'case "$*" in *h3) echo "h3 has no address" >&2 && exit 1 ;; esac; head -c 100000 /dev/zero',
	);
	const vars = {
		hostmonitor_settings: { plenty },
		hostmonitor_controllers: ['h1'],
		hostmonitor_host: '{{ inventory_hostname }}',
	};
	assert.match(await refusalOf('agents', vars, ['h1', 'h2', 'h3', 'h4']), /h3 has no address/);
});

test('an installer that ends early: the cause is said', async () => {
	const installer = Buffer.from(`echo 'no program consul' >&2\nexit 1\n${plenty}`);
	const vars = {
		hostmonitor_installers: { stdout_lines: [`h1 ${installer.toString('base64')}`] },
		hostmonitor_role: 'compute',
		hostmonitor_expected: ['h1'],
	};
	assert.match(await refusalOf('install', vars), /Not done: h1.*no program consul/);
});
