/**
 * Derives all gossip keys and ACL tokens of a cloud from one secret, which is stored beside the
 * certificates.
 */

import { createHmac, randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ConfigError, messageOf } from '#core/base/errors.ts';

/**
 * Derives tokens and gossip keys. The same secret gives the same values on every run, also for
 * hosts that are added later.
 */
export interface Secrets {
	/**
	 * Returns the token for a purpose. The purpose is also its description in Consul. The token is
	 * the same on all networks.
	 */
	token(purpose: string): string;
	gossipKey(network: string): string;
}

/**
 * The purposes of the tokens. Each token is derived from this text, so changing a text changes the
 * token.
 */
export const tokenPurposes = {
	management: 'management',
	agentDefault: 'agents default',
	service: 'service hostmonitor',
	keystone: 'application credential in Keystone',
	keystoneStartingVms: 'application credential in Keystone that starts VMs',
	keystoneStartingVmsAsAdmin: 'application credential in Keystone that starts VMs as admin',
	/** Not a token, but a public fingerprint of the secret. */
	fingerprint: 'mark of this secret',
	agent: (host: string) => `agent of ${host}`,
	controller: (host: string) => `hostmonitor of ${host}`,
};

/** Formats the bytes as a UUID, the only format that Consul accepts for tokens. */
function toUuid(bytes: Buffer): string {
	const hex = bytes.toString('hex');
	const parts = [hex.slice(0, 8), hex.slice(8, 12), `4${hex.slice(13, 16)}`];
	return [...parts, `8${hex.slice(17, 20)}`, hex.slice(20, 32)].join('-');
}

export function secretsFrom(secret: string): Secrets {
	const derive = (purpose: string) => createHmac('sha256', secret).update(purpose).digest();
	return {
		token: (purpose) => toUuid(derive(`token ${purpose}`)),
		gossipKey: (network) => derive(`gossip ${network}`).toString('base64'),
	};
}

/** Reads a file that holds a key, a token or a certificate. Throws a ConfigError if that fails. */
export async function readKeyFile(path: string): Promise<string> {
	try {
		return await readFile(path, 'utf8');
	} catch (error) {
		throw new ConfigError(`${path} cannot be read: ${messageOf(error)}`);
	}
}

/** In the keys directory. */
export const secretFileName = 'secret';

/**
 * Loads the secret from this directory, and creates it if there is none. A dry run uses a new
 * secret without saving it.
 */
export async function loadOrCreateSecrets(
	directory: string,
	{ isDryRun = false, fileName = secretFileName } = {},
): Promise<Secrets> {
	const path = join(directory, fileName);
	const newSecret = randomBytes(32).toString('hex');
	if (isDryRun && !existsSync(path)) return secretsFrom(newSecret);
	try {
		await mkdir(directory, { recursive: true, mode: 0o700 });
		await writeFile(path, `${newSecret}\n`, { mode: 0o600, flag: 'wx' });
	} catch (error) {
		const alreadyExists = error instanceof Error && 'code' in error && error.code === 'EEXIST';
		if (!alreadyExists) throw new ConfigError(`${path} cannot be written: ${messageOf(error)}`);
	}
	const secret = (await readFile(path, 'utf8')).trim();
	if (secret.length < 32)
		throw new ConfigError(
			`${path} is damaged: it is too short. All gossip keys and ACL tokens are derived from it. Restore it from a backup`,
		);
	return secretsFrom(secret);
}
