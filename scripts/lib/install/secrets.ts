/** Gossip keys and ACL tokens of a cloud: all are made from one secret, which is kept beside the certificates. */

import { createHmac, randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ConfigError, messageOf } from '../../../handlers/lib/errors.ts';

/** The same secret gives the same keys and tokens on every run, also for hosts that come later. */
export interface Secrets {
	/** What this token is for is its description in Consul. It is the same on all networks. */
	token(what: string): string;
	gossipKey(network: string): string;
}

/** What the tokens are for. */
export const tokens = {
	management: 'management',
	shared: 'agents default',
	service: 'service hostmonitor',
	keystone: 'application credential in Keystone',
	/** No token: everybody may see it. */
	mark: 'mark of this secret',
	agent: (host: string) => `agent of ${host}`,
	controller: (host: string) => `hostmonitor of ${host}`,
};

/** Consul takes only UUIDs as tokens. */
function toUuid(bytes: Buffer): string {
	const hex = bytes.toString('hex');
	const parts = [hex.slice(0, 8), hex.slice(8, 12), `4${hex.slice(13, 16)}`];
	return [...parts, `8${hex.slice(17, 20)}`, hex.slice(20, 32)].join('-');
}

/** All keys and tokens that follow from this secret. */
export function secretsFrom(secret: string): Secrets {
	const derive = (what: string) => createHmac('sha256', secret).update(what).digest();
	return {
		token: (what) => toUuid(derive(`token ${what}`)),
		gossipKey: (network) => derive(`gossip ${network}`).toString('base64'),
	};
}

/** A file with a key, a token or a certificate. */
export async function readKeyFile(path: string): Promise<string> {
	try {
		return await readFile(path, 'utf8');
	} catch (error) {
		throw new ConfigError(`${path} cannot be read: ${messageOf(error)}`);
	}
}

/** The secret in this folder, which is made if there is none; on trial it is not written. */
export async function loadSecrets(
	directory: string,
	isTrial = false,
	name = 'secret',
): Promise<Secrets> {
	const path = join(directory, name);
	const fresh = randomBytes(32).toString('hex');
	if (isTrial && !existsSync(path)) return secretsFrom(fresh);
	try {
		await mkdir(directory, { recursive: true, mode: 0o700 });
		await writeFile(path, `${fresh}\n`, { mode: 0o600, flag: 'wx' });
	} catch (error) {
		const isThere = error instanceof Error && 'code' in error && error.code === 'EEXIST';
		if (!isThere) throw new ConfigError(`${path} cannot be written: ${messageOf(error)}`);
	}
	const secret = (await readFile(path, 'utf8')).trim();
	if (secret.length < 32) throw new ConfigError(`${path} is damaged: take it from a backup`);
	return secretsFrom(secret);
}
