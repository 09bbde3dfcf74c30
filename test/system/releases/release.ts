/**
 * What a release must stay compatible with, in the format of the files in `fixtures/released/`.
 * `capture.ts` writes those files, and `unit/repository/released.test.ts` compares them with today's code.
 */

import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { loadConfig } from '#core/io/config/load-config.ts';
import { registry } from '#core/schema/compile.ts';
import '#core/schema/kv/stored.ts';
import { renderWatchesAndChecks } from '#cli/install/agent-config.ts';
import { loadOrCreateSecrets, tokenPurposes } from '#cli/install/secrets.ts';
import { fromRoot } from '#cli/repository.ts';

/** The directory with one folder for each release, named after its commit. */
export const releasedDir = fromRoot('test/fixtures/released');

/** A line of `kv.jsonl`. */
export interface KvLine {
	readonly key: string;
	readonly value: unknown;
	readonly session?: boolean;
}

/** The watches and checks of a controller's hub agent, with every check enabled. */
export const hubAgentConfig = renderWatchesAndChecks({
	network: 'management',
	hub: 'management',
	kvPrefix: 'hostmonitor',
	configFile: '/etc/hostmonitor/hostmonitor.yaml',
	prefix: '/usr/lib/hostmonitor',
	node: '/usr/lib/hostmonitor/bin/node',
	hasFencing: true,
}).content;

interface Schema {
	readonly type?: string;
	readonly nullable?: boolean;
	readonly maxLength?: number;
	readonly const?: unknown;
	readonly enum?: readonly unknown[];
	readonly required?: readonly string[];
	readonly properties?: Readonly<Record<string, Schema>>;
	readonly additionalProperties?: Schema | boolean;
	readonly items?: Schema;
}

function* shapeLinesOf(path: string, schema: Schema): Generator<string> {
	const { type, maxLength, properties = {}, required = [] } = schema;
	const allowedValues = schema.enum ?? (type === undefined ? [schema.const] : []);
	for (const value of [...allowedValues, ...(schema.nullable ? [null] : [])])
		yield `${path} = ${value}`;
	if (allowedValues.length === 0) yield `${path}: ${type}${maxLength ? ` up to ${maxLength}` : ''}`;
	for (const [key, property] of Object.entries(properties)) {
		yield* shapeLinesOf(`${path}/${key}${required.includes(key) ? '' : '?'}`, property);
	}
	const itemSchema = schema.items ?? schema.additionalProperties;
	if (typeof itemSchema === 'object') yield* shapeLinesOf(`${path}/*`, itemSchema);
}

/**
 * Returns a line for each key and each enum value that a KV value can have, except in annotations.
 * Example: `incident-1/fencing?/mode = off`.
 */
export const storedShapes = (): string[] =>
	[...registry].flatMap(([name, { schema }]) =>
		/-\d$/.test(name) ? [...shapeLinesOf(name, schema)] : [],
	);

/** Returns the same lines for the files that operators write. */
export const fileShapes = (): string[] =>
	['config', 'matrix', 'fencing'].flatMap((name) => [
		...shapeLinesOf(name, registry.get(name)?.schema ?? {}),
	]);

/** Returns the digests of these configuration files, by file name. */
export async function readDigests(dir: string, files: readonly string[]) {
	const digestOf = async (file: string) =>
		[file, (await loadConfig(join(dir, file))).digest] as const;
	return Object.fromEntries(await Promise.all(files.map(digestOf)));
}

/**
 * Returns the tokens and gossip keys that are derived from the secret in this folder, by purpose.
 * New entries must be added at the end.
 */
export async function readDerivedSecrets(keys: string): Promise<Record<string, string>> {
	const { token, gossipKey } = await loadOrCreateSecrets(keys, { isDryRun: true });
	return {
		'tokens.management': token(tokenPurposes.management),
		'tokens.shared': token(tokenPurposes.agentDefault),
		'tokens.service': token(tokenPurposes.service),
		'tokens.keystone': token(tokenPurposes.keystone),
		'tokens.agent': token(tokenPurposes.agent('n1')),
		'tokens.controller': token(tokenPurposes.controller('n1')),
		'the gossip key of management': gossipKey('management'),
		'the gossip key of storage': gossipKey('storage'),
	};
}

/** Returns the sorted paths of all files below a directory. */
export const filesBelow = (dir: string): string[] =>
	readdirSync(dir, { recursive: true, withFileTypes: true })
		.flatMap((entry) => (entry.isFile() ? [join(entry.parentPath, entry.name)] : []))
		.sort();

/** Returns the lines of a folder's `SHA256SUMS`, as `sha256sum` writes them. */
export const readChecksumLines = (dir: string): string[] =>
	filesBelow(dir)
		.filter((file) => !file.endsWith('SHA256SUMS'))
		.map(
			(file) =>
				`${createHash('sha256').update(readFileSync(file)).digest('hex')}  ${relative(dir, file)}`,
		);
