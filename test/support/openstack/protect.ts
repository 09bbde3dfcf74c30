/** Has `hostmonitor protect` make an application credential in a real Keystone. */

import assert from 'node:assert/strict';
import { runBundle } from '../bundle.ts';
import type { OpenStack } from './openstack.ts';

interface CredentialRequest {
	/** The keys of hostmonitor.yaml that decide on the credential's rights. */
	readonly settings: object;
	readonly hosts: readonly string[];
	/** The cloud of the administrator who runs the command. The credential is of that one's project. */
	readonly cloud?: 'admin' | 'monitor';
	/** The name of the keys directory. */
	readonly keys?: string;
}

/** Returns the path of the clouds.yaml that the command has written. Its cloud is `monitor`. */
export async function createCredential(
	{ site, cloudsFile }: OpenStack,
	{ settings, hosts, cloud = 'admin', keys = 'keys' }: CredentialRequest,
): Promise<string> {
	const networks = { storage: { http_addr: 'http://127.0.0.1:8500' } };
	const config = JSON.stringify({ networks, masakari: { cloud: 'monitor' }, ...settings });
	const files = ['--config', site.write(`${keys}.yaml`, config), '--keys', site.path(keys)];
	const env = { OS_CLIENT_CONFIG_FILE: cloudsFile, OS_CLOUD: cloud };
	const args = ['protect', ...files, ...hosts];
	const { exitCode, all } = await runBundle('scripts/hostmonitor', args, 'null', env);
	assert.equal(exitCode, 0, all);
	return site.path(keys, 'clouds.yaml');
}
