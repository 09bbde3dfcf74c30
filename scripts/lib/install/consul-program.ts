/** Runs the local `consul` binary, to create certificates and to read its version. */

import { execa } from 'execa';
import { ConfigError } from '#core/base/errors.ts';
import type { Run } from '#core/process/run.ts';
import type { ConsulVersion } from './agent-config.ts';

const runConsul = (args: readonly string[], { signal, env }: Run, cwd = '.') =>
	execa(env['CONSUL_BIN'] || 'consul', args, {
		cwd,
		cancelSignal: signal,
		timeout: 60_000,
		reject: false,
	});

/** Runs `consul tls` in `cwd`, where it writes files under names of its own choice. */
export async function runConsulTls(args: readonly string[], cwd: string, run: Run): Promise<void> {
	const result = await runConsul(['tls', ...args], run, cwd);
	if (!result.failed) return;
	const reason =
		result.code === 'ENOENT'
			? 'consul was not found. Install it on this machine, or set CONSUL_BIN'
			: result.stderr || result.shortMessage;
	throw new ConfigError(`cannot create certificates: consul tls ${args.join(' ')}: ${reason}`);
}

/**
 * Returns the version of the local Consul, or null if there is none or its output is not
 * recognized.
 */
export async function readConsulVersion(run: Run): Promise<ConsulVersion | null> {
	const { stdout = '' } = await runConsul(['version'], run);
	const [, major, minor, patch] = /^Consul v?(\d+)\.(\d+)\.(\d+)/.exec(stdout) ?? [];
	return major ? [Number(major), Number(minor), Number(patch)] : null;
}
