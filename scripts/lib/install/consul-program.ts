/** The program `consul` on this machine: it makes certificates, and says its version. */

import { execa } from 'execa';
import { ConfigError } from '../../../handlers/lib/errors.ts';
import type { Run } from '../../../handlers/lib/run.ts';
import type { ConsulVersion } from './agent-config.ts';

const runConsul = (args: readonly string[], { signal, env }: Run, cwd = '.') =>
	execa(env['CONSUL_BIN'] || 'consul', args, {
		cwd,
		cancelSignal: signal,
		timeout: 10_000,
		reject: false,
	});

/** Runs `consul tls` in this folder: it names its files itself. */
export async function consulTls(args: readonly string[], cwd: string, run: Run): Promise<void> {
	const result = await runConsul(['tls', ...args], run, cwd);
	if (!result.failed) return;
	const why = result.code === 'ENOENT' ? 'there is no consul on this host' : result.stderr;
	throw new ConfigError(`certificates cannot be made: consul tls ${args.join(' ')}: ${why}`);
}

/** Null if this machine has no Consul that says its version. */
export async function readConsulVersion(run: Run): Promise<ConsulVersion | null> {
	const { stdout = '' } = await runConsul(['version'], run);
	const [, major, minor, patch] = /^Consul v?(\d+)\.(\d+)\.(\d+)/.exec(stdout) ?? [];
	return major ? [Number(major), Number(minor), Number(patch)] : null;
}
