/** Lets the user `nobody` poll a process list for secrets, with `poll_arguments.py`. */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { execa } from 'execa';
import { fromRoot } from '#cli/repository.ts';
import { eventually } from '#test/support/eventually.ts';
import type { Hosts } from '../hosts.ts';
import { type Secrets, spellingsOf } from './markers.ts';

export interface Poller {
	/** Resolves when the poller searches for these secrets, too. Rejects if it has ended. */
	watch(secrets: Secrets): Promise<void>;
	hasSeen(program: string): boolean;
	leaks(): string[];
	stop(): Promise<void>;
}

const source = readFileSync(join(import.meta.dirname, 'poll_arguments.py'), 'utf8');
const asNobody = ['setpriv', '--reuid=nobody', '--regid=nogroup', '--clear-groups'];

function startPoller(place: string, [file = '', ...args]: readonly string[]) {
	const command = [...args, ...asNobody, '/usr/bin/python3', '-I', '-c', source];
	const child = execa(file, command, { reject: false, stderr: 'inherit', buffer: false });
	const lines: string[] = [];
	createInterface(child.stdout).on('line', (line) => lines.push(line));
	const readyCount = () => lines.filter((line) => line === 'ready').length;
	const poller: Poller = {
		watch: async (secrets) => {
			const countBefore = readyCount();
			const entries = Object.entries(secrets).map(([name, text]) => [name, spellingsOf(text)]);
			child.stdin.write(`${JSON.stringify(Object.fromEntries(entries))}\n`);
			await eventually(() => readyCount() > countBefore, { what: `the poller on ${place}` });
		},
		hasSeen: (program) => lines.includes(`ran ${program}`),
		leaks: () =>
			lines
				.map((line) => line.split(' '))
				.filter(([kind]) => kind === 'leak')
				.map(([, name, program]) => `${name} in the arguments of ${program} on ${place}`),
		stop: async () => {
			child.stdin.end();
			await child;
		},
	};
	return { poller, pid: child.pid };
}

export const pollHost = (hosts: Hosts, host: string): Poller =>
	startPoller(host, hosts.commandOnBridge(fromRoot('test/support/bin/hosts'), 'exec', host)).poller;

/**
 * Ansible's control node is this machine. The poller gets a PID namespace, so that it sees no process
 * but those whose command line `commandInView` has made. They end with the poller.
 */
export function pollControlNode(hosts: Hosts) {
	const unshare = hosts.commandOnBridge('unshare', '--pid', '--fork', '--mount-proc');
	const { poller, pid } = startPoller('the control node', unshare);
	const namespaces = [`--pid=/proc/${pid}/ns/pid_for_children`, `--mount=/proc/${pid}/ns/mnt`];
	const commandInView = (cwd: string, ...command: readonly string[]) =>
		hosts.commandOnBridge('nsenter', ...namespaces, 'env', `--chdir=${cwd}`, ...command);
	return { poller, commandInView };
}
