/**
 * An agent that people keep. A reload drops all its services first, and ends at a script check unless the agent was
 * started with such checks allowed. So it gets our checks only after that start.
 */

import { existsSync } from 'node:fs';
import { ConfigError, messageOf } from '../../../handlers/lib/errors.ts';
import { codeOf } from '../../../handlers/lib/io/connection.ts';
import { openConsul, readJson } from '../../../handlers/lib/io/consul-client.ts';
import type { ConsulAddress } from '../../../handlers/lib/schema/files/config.ts';
import { valueAt } from '../../../handlers/lib/schema/validate.ts';

/** Whether the agent at this address takes script checks by a reload. One that runs and does not tell is an error. */
export async function readScriptChecks(
	{ tokenFile, ...address }: ConsulAddress,
	signal: AbortSignal,
): Promise<'allowed' | 'forbidden' | 'no-agent'> {
	const path = '/v1/agent/self';
	// A machine that only renders has neither tokens nor certificates.
	const token = tokenFile && existsSync(tokenFile) ? { tokenFile } : {};
	const tls = Object.values(address.tls).every(existsSync) ? address.tls : {};
	try {
		const consul = openConsul({ ...address, ...token, tls }, signal);
		const self = await readJson(consul, path, { timeoutMs: 15_000 });
		return valueAt(self, '/DebugConfig/EnableLocalScriptChecks') === true ? 'allowed' : 'forbidden';
	} catch (error) {
		const code = error instanceof Error ? codeOf(error.cause) : '';
		if (code === 'ENOENT' || code === 'ECONNREFUSED') return 'no-agent';
		throw new ConfigError(
			`nothing was written, since the agent does not say whether it allows script checks: ${messageOf(error)}`,
		);
	}
}
