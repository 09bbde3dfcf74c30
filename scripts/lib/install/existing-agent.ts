/** Asks an agent that hostmonitor did not install for the settings on which our files depend. */

import { existsSync } from 'node:fs';
import { ConfigError, messageOf } from '#core/base/errors.ts';
import { openConsul, readJson } from '#core/io/consul/consul-client.ts';
import { codeOf } from '#core/io/http/connection.ts';
import type { ConsulAddress } from '#core/schema/files/config.ts';
import { valueAt } from '#core/schema/validate.ts';

function readSelf({ tokenFile, ...address }: ConsulAddress, signal: AbortSignal) {
	// A machine that is only used for rendering has neither tokens nor certificates.
	const token = tokenFile && existsSync(tokenFile) ? { tokenFile } : {};
	const tls = Object.values(address.tls).every(existsSync) ? address.tls : {};
	const consul = openConsul({ ...address, ...token, tls }, signal);
	return readJson(consul, '/v1/agent/self', { timeoutMs: 15_000 });
}

/** Returns the agent's gossip port, or null if it does not answer. */
export async function readGossipPort(
	address: ConsulAddress,
	signal: AbortSignal,
): Promise<number | null> {
	try {
		const port = valueAt(await readSelf(address, signal), '/Member/Port');
		return typeof port === 'number' ? port : null;
	} catch {
		return null;
	}
}

/**
 * Reads whether the agent accepts script checks on a reload. A reload first drops all of the agent's
 * services, and then aborts at a script check unless the agent was started with those enabled. Throws
 * if an agent is running but the setting cannot be read.
 */
export async function readScriptCheckSetting(
	address: ConsulAddress,
	signal: AbortSignal,
): Promise<'allowed' | 'forbidden' | 'no-agent'> {
	try {
		const self = await readSelf(address, signal);
		return valueAt(self, '/DebugConfig/EnableLocalScriptChecks') === true ? 'allowed' : 'forbidden';
	} catch (error) {
		const code = error instanceof Error ? codeOf(error.cause) : '';
		if (code === 'ENOENT' || code === 'ECONNREFUSED') return 'no-agent';
		throw new ConfigError(
			`cannot query the agent to learn whether it allows script checks: ${messageOf(error)}. No agent file was written. Check the agent, and its http_addr and token_file in the configuration`,
		);
	}
}
