/**
 * Tests whether an agent that hostmonitor did not install can load script checks. A reload first
 * drops all of the agent's services, and then aborts at a script check unless the agent was started
 * with script checks enabled. So such an agent must be restarted before it gets hostmonitor's
 * checks.
 */

import { existsSync } from 'node:fs';
import { ConfigError, messageOf } from '#core/errors.ts';
import { openConsul, readJson } from '#core/io/consul/consul-client.ts';
import { codeOf } from '#core/io/http/connection.ts';
import type { ConsulAddress } from '#core/schema/files/config.ts';
import { valueAt } from '#core/schema/validate.ts';

/**
 * Reads whether the agent at this address accepts script checks on a reload. Throws if an agent is
 * running but the setting cannot be read.
 */
export async function readScriptCheckSetting(
	{ tokenFile, ...address }: ConsulAddress,
	signal: AbortSignal,
): Promise<'allowed' | 'forbidden' | 'no-agent'> {
	const path = '/v1/agent/self';
	// A machine that is only used for rendering has neither tokens nor certificates.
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
			`cannot query the agent to learn whether it allows script checks: ${messageOf(error)}. No agent file was written. Check the agent, and its http_addr and token_file in the configuration`,
		);
	}
}
