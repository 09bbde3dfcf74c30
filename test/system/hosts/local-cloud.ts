/** Runs the role's checks of a small cloud on this machine: from the hosts' files to the decision whether it may act. */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import type { AnsibleRelease } from './ansible-releases.ts';
import {
	type Files,
	roleDir,
	runTasks,
	workDir,
	writeFakeProgram,
	writeTree,
} from './local-tasks.ts';

interface Options {
	readonly release?: AnsibleRelease;
	/** The variables of single hosts. */
	readonly inventory?: object;
}

const renderedFile = join(workDir, 'rendered.yaml');

/** Returns the hostmonitor.yaml of the last run that has passed the checks. */
export const readRendered = () => parse(readFileSync(renderedFile, 'utf8'));

/**
 * h1 is the controller, h2 the compute host, and s1 runs only cinder-volume. s2 is unreachable. All hosts have
 * the same `files` below /etc. Among them, `hostmonitor.yaml` and `fencing.yaml` are the installed ones.
 */
export function checkCloud(exitCode: 0 | 2, files: Files, more: object, options: Options = {}) {
	const etc = writeTree(files);
	writeFakeProgram(
		'ip',
		'[ "$2" != route ] || echo "$4 dev eth1 src 10.2.0.$(printenv OWN || echo 50)"',
	);
	writeFakeProgram('python-in-play', 'OWN=21 exec python3 "$@"');
	writeFakeProgram('no-ssh', 'exit 255');
	const vars = {
		hostmonitor_controllers: ['h1'],
		hostmonitor_computes: ['h2'],
		hostmonitor_management_interface: 'eth0',
		hostmonitor_storage_interface: 'eth1',
		hostmonitor_rabbitmq: 'none',
		_hostmonitor_host: '{{ inventory_hostname }}',
		_hostmonitor_own_interfaces: { management: 'eth0', tenant: 'eth0', storage: 'eth1' },
		_hostmonitor_addresses: { management: '10.0.0.21', storage: '10.2.0.21' },
		_hostmonitor_bindable: { stdout: '{}' },
		_hostmonitor_volume_hosts: ['s1'],
		_hostmonitor_read_paths: [join(etc, 'pasted.yml')],
		_hostmonitor_inventory_config: {},
		_hostmonitor_python: 'python-in-play',
		_hostmonitor_etc: etc,
		_hostmonitor_installed_config: join(etc, 'hostmonitor.yaml'),
		_hostmonitor_installed_fencing: join(etc, 'fencing.yaml'),
		...more,
	};
	const inventory = {
		s1: {},
		s2: { ansible_connection: 'ssh', ansible_ssh_executable: join(workDir, 'no-ssh') },
		...options.inventory,
	};
	const content = '{{ _hostmonitor_settings | to_nice_yaml }}';
	const postTasks = [
		...['fencing-file', 'open-points'].map((file) => ({
			import_role: { name: roleDir, tasks_from: file, rolespec_validate: false },
			any_errors_fatal: true,
		})),
		{ hostmonitor_print: { text: '{{ _hostmonitor_masakari_lines }}' }, run_once: true },
		{ set_fact: { _hostmonitor_adds_derived: true } },
		{ copy: { dest: renderedFile, content, mode: '0600' }, run_once: true },
	];
	const { release = 'newest' } = options;
	return runTasks(exitCode, 'summary', vars, {
		hosts: ['h1', 'h2'],
		inventory,
		postTasks,
		release,
	});
}
