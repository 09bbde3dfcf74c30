/** Real Debian hosts with systemd, as `scripts/hosts` boots them. */

import { type ChildProcess, spawn } from 'node:child_process';
import { resolve } from 'node:path';
import { execa, execaSync } from 'execa';
import { atExit, dyingWithParent } from '../harness/processes.ts';

const script = resolve(import.meta.dirname, '../../scripts/hosts');

/** Some hosts of one Debian: `h1`, `h2` and so on. */
export interface Hosts {
	/** Runs a shell's text there, and gives what it prints. A bad end throws. */
	sh(host: string, text: string, options?: { readonly input?: string }): Promise<string>;
	/** Puts a file of this machine there. */
	copy(host: string, from: string, to: string): Promise<void>;
	/** Cuts its power. */
	powerOff(host: string): Promise<void>;
	powerOn(host: string): Promise<void>;
	/** Runs a file of this folder beside the hosts, at 10.77.0.1, until they end. */
	beside(file: string): void;
	/** What runs a command of this machine there. */
	commandBeside(...command: readonly string[]): string[];
	close(): Promise<void>;
}

/** The key with which root of each host lets us in. */
export const sshKey = resolve(import.meta.dirname, '../../.cache/hosts/key');

/** Boots them, and ends them with this process at the latest. */
export async function startHosts(count: number, suite: 'bookworm' | 'trixie'): Promise<Hosts> {
	const env = { HOSTS_SUITE: suite, HOSTS_NET: `${suite}-${process.pid}` };
	const down = atExit(() => execaSync(script, ['down'], { env }));
	await execa(script, ['up', String(count)], { env, timeout: 600_000 });
	const run = (host: string, text: string, more = {}) =>
		execa(script, ['exec', host, 'sh', '-c', text], { env, timeout: 300_000, ...more });
	const programs: ChildProcess[] = [];
	return {
		sh: async (host, text, options = {}) => (await run(host, text, options)).stdout,
		copy: async (host, from, to) => {
			await run(host, `cat >"${to}"`, { inputFile: from });
		},
		powerOff: async (host) => void (await execa(script, ['kill', host], { env })),
		powerOn: async (host) => void (await execa(script, ['start', host], { env })),
		beside: (file) => {
			const path = resolve(import.meta.dirname, file);
			const run = [script, 'exec', '0', process.execPath, '--import', 'tsx', path];
			const [command = '', ...args] = dyingWithParent(run);
			programs.push(spawn(command, args, { env: { ...process.env, ...env }, stdio: 'inherit' }));
		},
		commandBeside: (...command) => {
			const settings = Object.entries(env).map(([name, value]) => `${name}=${value}`);
			return ['env', ...settings, script, 'exec', '0', ...command];
		},
		close: async () => {
			for (const one of programs) one.kill();
			await execa(script, ['down'], { env });
			down();
		},
	};
}
