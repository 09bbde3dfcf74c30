/**
 * A machine of the lab: mount, pid, ipc and uts namespaces on a copy-on-write disk with the Debian 13
 * of `test/support/setup/guests`. It has no kernel and no systemd: the lab starts its services.
 */

import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { execa } from 'execa';
import { root } from '#cli/repository.ts';
import { eventually } from '../eventually.ts';
import { withParentDeathSignal } from '../processes.ts';

/** Every machine can read this checkout, at the same path. */
export const checkout = root;
const debian = join(checkout, '.cache/guests/root');

/** The directories that all machines of a lab have in common. */
export interface LabDirs {
	/** Every machine can write to it, at the same path. */
	readonly sharedDir: string;
	readonly disksDir: string;
}

/** A machine, which keeps its disk while it is off. */
export interface Machine {
	readonly name: string;
	isOn(): boolean;
	/** Returns the prefix that runs a command on the machine. Throws while it is off. */
	enter(): readonly string[];
	/** Returns the path of the machine's `/`, as this process sees it. */
	root(): string;
	/** Runs a command, and returns its stdout. Throws if it fails. */
	run(...command: readonly string[]): Promise<string>;
	/** Writes a file that only root can read. */
	write(path: string, content: string): Promise<void>;
	start(): Promise<void>;
	/** Ends all of its processes at once. */
	kill(): Promise<void>;
}

/** The environment of commands on a machine. */
export const machineEnv = {
	PATH: '/usr/sbin:/usr/bin:/sbin:/bin',
	HOME: '/root',
	LC_ALL: 'C.UTF-8',
};

/** Creates a machine that is off. `enterNetwork` is the prefix that enters its network namespace. */
export function createMachine(
	name: string,
	{ sharedDir, disksDir }: LabDirs,
	enterNetwork: readonly string[] = [],
): Machine {
	let running: { readonly unshare: ChildProcess; readonly initPid: number } | undefined;
	const initPid = () => running?.initPid ?? assert.fail(`${name} is off`);
	// nsenter runs the command as its child, which would outlive it after a timeout.
	const enter = () => [
		...['nsenter', `--target=${initPid()}`, ...'-m -n -p -u -i -r -w'.split(' ')],
		...withParentDeathSignal([]),
	];
	const run = async (command: readonly string[], input = '') => {
		const options = { env: machineEnv, extendEnv: false, input, timeout: 300_000 };
		return (await execa('env', [...enter(), ...command], options)).stdout;
	};
	return {
		name,
		isOn: () => running !== undefined,
		enter,
		root: () => `/proc/${initPid()}/root`,
		run: (...command) => run(command),
		write: async (path, content) => {
			await run(
				['sh', '-c', 'mkdir -p "$(dirname "$0")" && umask 077 && cat >"$0"', path],
				content,
			);
		},
		start: async () => {
			assert.equal(running, undefined, `${name} is on already`);
			const [command = '', ...args] = withParentDeathSignal([
				...enterNetwork,
				...'unshare --mount --pid --uts --ipc --kill-child'.split(' '),
				...[join(import.meta.dirname, 'boot'), name, debian, join(disksDir, name)],
				...[sharedDir, checkout],
			]);
			const unshare = spawn(command, args, {
				env: machineEnv,
				stdio: ['ignore', 'ignore', 'pipe'],
			});
			const errors = text(unshare.stderr);
			const readBootedPid = () => {
				if (unshare.exitCode !== null) return 'failed';
				const children = `/proc/${unshare.pid}/task/${unshare.pid}/children`;
				const pid = Number.parseInt(readFileSync(children, 'utf8'), 10);
				return existsSync(`/proc/${pid}/root/run/booted`) && pid;
			};
			const pid = await eventually(readBootedPid, { everyMs: 20, what: `${name} booted` });
			if (pid === 'failed') throw new Error(`${name} did not boot: ${await errors}`);
			running = { unshare, initPid: pid };
		},
		kill: async () => {
			if (running === undefined) return;
			const ended = once(running.unshare, 'exit');
			// The kernel kills all processes of a pid namespace when its first one ends.
			process.kill(running.initPid, 'SIGKILL');
			running = undefined;
			await ended;
		},
	};
}
