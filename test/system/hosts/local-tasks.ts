/** Runs single task files of the role on this machine, with stubs for the programs that they call. */

import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { after, before } from 'node:test';
import { execa } from 'execa';
import { root } from '#cli/repository.ts';
import { type AnsibleRelease, ansibleBinDir, provideVaultPassword } from './ansible-releases.ts';

export const roleDir = join(root, 'scripts/ansible/roles/hostmonitor');
export const workDir = mkdtempSync(join(tmpdir(), 'hostmonitor-ansible-tasks-'));
// Tasks outside the role look for its templates beside the playbook.
symlinkSync(join(roleDir, 'templates'), join(workDir, 'templates'));

before(() => execa(join(root, 'test/support/setup/ansible')));
after(() => rmSync(workDir, { recursive: true, force: true }));

export const writeFakeProgram = (name: string, text: string) =>
	writeFileSync(join(workDir, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });

export type Files = Readonly<Record<string, string>>;

/** Returns a new directory with these files. */
export function writeTree(files: Files): string {
	const dir = mkdtempSync(join(workDir, 'etc-'));
	for (const [path, text] of Object.entries(files)) {
		mkdirSync(dirname(join(dir, path)), { recursive: true });
		writeFileSync(join(dir, path), text);
	}
	return dir;
}

/**
 * Runs a task file and then `postTasks` on `hosts`, asserts the exit code, and returns Ansible's
 * output. `inventory` has the variables of these hosts, and of others that the run leaves out.
 * `options` are further arguments of `ansible-playbook`.
 */
export async function runTasks(
	expectedExitCode: 0 | 2,
	file: string,
	vars: object,
	{
		hosts = ['h1'],
		inventory = {},
		postTasks = [] as readonly object[],
		release = 'newest' as AnsibleRelease,
		options = [] as readonly string[],
	} = {},
): Promise<string> {
	const role = { name: roleDir, tasks_from: file, rolespec_validate: false };
	const play = { hosts, gather_facts: false, tasks: [{ import_role: role }, ...postTasks] };
	const localVars = { ansible_python_interpreter: '{{ ansible_playbook_python }}' };
	const roleVars = { _hostmonitor_first: 'h1', _hostmonitor_work: workDir };
	writeFileSync(join(workDir, 'play.yml'), JSON.stringify([play]));
	writeFileSync(join(workDir, 'vars.json'), JSON.stringify({ ...localVars, ...roleVars, ...vars }));
	const allHosts = { ...Object.fromEntries(hosts.map((host) => [host, {}])), ...inventory };
	writeFileSync(join(workDir, 'inventory.json'), JSON.stringify({ all: { hosts: allHosts } }));
	const args = ['-c', 'local', '-i', 'inventory.json', '-e', '@vars.json', ...options, 'play.yml'];
	const { exitCode, all } = await execa('ansible-playbook', args, {
		cwd: workDir,
		env: {
			...provideVaultPassword(workDir),
			ANSIBLE_HOME: workDir,
			ANSIBLE_TASK_TIMEOUT: '120',
			// Hides the OpenStack services of this machine from the role.
			HOSTMONITOR_PROC: workDir,
			LC_ALL: 'C.UTF-8',
			PATH: [workDir, ansibleBinDir(release), process.env['PATH']].join(delimiter),
		},
		all: true,
		reject: false,
	});
	assert.equal(exitCode, expectedExitCode, all);
	return all;
}
