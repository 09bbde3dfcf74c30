/** The operator's own OpenStack credentials, for what the monitor's credentials may not do. */

import { UsageError } from '#core/base/errors.ts';
import { loadCloud } from '#core/io/openstack/credentials.ts';
import { openAuthorize } from '#core/io/openstack/keystone-client.ts';
import { type Nova, openNova } from '#core/io/openstack/nova-client.ts';
import { noTokenFile } from '#core/io/openstack/token-file.ts';
import type { Run } from '#core/process/run.ts';

/** Loads the cloud that OS_CLOUD or the other OS_* variables name. */
export function loadOwnCloud(env: Run['env']) {
	if (!env['OS_CLOUD'] && !env['OS_AUTH_URL']) {
		throw new UsageError(
			'the credentials of an OpenStack administrator are missing. Set OS_CLOUD, or source an openrc file',
		);
	}
	return loadCloud(undefined, env).cloud;
}

/** Logs in, and throws if Keystone refuses. The token is never written to the monitor's cache. */
export async function openOwnNova({ env, signal }: Run): Promise<Nova> {
	const requestOptions = { signal, timeoutMs: 60_000, connectTimeoutMs: 3_000, now: Date.now };
	const authorize = openAuthorize(loadOwnCloud(env), noTokenFile, requestOptions);
	await authorize();
	return openNova(authorize, requestOptions);
}
