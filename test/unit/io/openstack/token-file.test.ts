/** Tests the file that caches the Keystone token between runs. */

import assert from 'node:assert/strict';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import {
	cacheDirProblem,
	identityDigest,
	openTokenFile,
	type TokenFile,
} from '#core/io/openstack/token-file.ts';
import type { CachedToken } from '#core/schema/answers/keystone-answers.ts';
import { cloudAt, directory, secret } from '#test/fixtures/samples/clouds.ts';

const cloud = cloudAt('http://ks/v3');
const cached: CachedToken = {
	version: 1,
	token: 'tttt',
	expires_at: 5,
	offset_ms: null,
	endpoint: 'http://m/v1',
	nova: null,
};

/** Opens a token cache in a separate directory for each test. */
function open(name: string): { folder: string; path: string; file: TokenFile } {
	const folder = join(directory, name);
	return {
		folder,
		path: join(folder, `token-${identityDigest(cloud)}.json`),
		file: openTokenFile(folder, cloud),
	};
}

test('a cached token is read back, from a file that only its owner can read', () => {
	const { file, folder, path } = open('new');
	assert.equal(file.read(), null);
	file.write(cached);
	assert.deepEqual(file.read(), cached);
	assert.equal(fs.statSync(folder).mode & 0o777, 0o700);
	assert.equal(fs.statSync(path).mode & 0o777, 0o600);
	assert.deepEqual(fs.readdirSync(folder), [`token-${identityDigest(cloud)}.json`]);
	assert.equal(cacheDirProblem(folder), null);
});

test('each identity has its own digest, which does not depend on the secret (I7)', () => {
	const digestWith = (changes: object) => identityDigest(cloudAt('http://ks/v3', changes));
	const digests = [
		identityDigest(cloud),
		identityDigest(cloudAt('http://other/v3')),
		digestWith({ region: 'R1' }),
		digestWith({ interface: 'internal' }),
		digestWith({ endpoint: 'http://m/v1' }),
		digestWith({ tls: { insecure: true } }),
		digestWith({ identity: { method: 'application_credential', id: 'a' } }),
		digestWith({ identity: { method: 'application_credential', id: 'b' } }),
	];
	assert.equal(new Set(digests).size, digests.length);
	assert.equal(digestWith({ secret: 'other', description: 'other' }), identityDigest(cloud));
	for (const name of digests) assert.match(name, /^[0-9a-f]{16}$/);
});

const broken: readonly (readonly [string, (path: string) => void])[] = [
	['that is truncated', (path) => fs.writeFileSync(path, JSON.stringify(cached).slice(0, 30))],
	[
		'of another version',
		(path) => fs.writeFileSync(path, JSON.stringify({ ...cached, version: 2 })),
	],
	['that others can read', (path) => fs.chmodSync(path, 0o644)],
	['that its group can read', (path) => fs.chmodSync(path, 0o640)],
	[
		'that is a symbolic link',
		(path) => {
			fs.renameSync(path, `${path}.real`);
			fs.symlinkSync(`${path}.real`, path);
		},
	],
];
for (const [index, [name, corrupt]] of broken.entries()) {
	test(`a file ${name} is a cache miss, and is replaced on the next write`, () => {
		const { file, path } = open(`broken-${index}`);
		file.write(cached);
		corrupt(path);
		assert.equal(file.read(), null);
		file.write(cached);
		assert.deepEqual(file.read(), cached);
		assert.equal(fs.lstatSync(path).mode & 0o7777, 0o600);
	});
}

test('a file of another user is a cache miss, and a directory of another user is not written to', (t) => {
	const { file, folder, path } = open('foreign');
	file.write(cached);
	const { getuid = () => 0 } = process;
	process.getuid = () => 12_345;
	t.after(() => {
		process.getuid = getuid;
	});
	assert.equal(file.read(), null);
	assert.equal(cacheDirProblem(folder), 'belongs to another user');
	file.drop(cached.token);
	file.write({ ...cached, token: 'other' });
	process.getuid = getuid;
	assert.deepEqual(file.read(), cached, path);
});

test('a token is dropped only if it is still the cached one', () => {
	const { file, path } = open('drop');
	file.write(cached);
	file.drop('other');
	assert.deepEqual(file.read(), cached);
	file.drop(cached.token);
	assert.equal(fs.existsSync(path), false);
	file.drop(cached.token);
});

test('an unusable directory caches nothing, and the reason is reported', () => {
	const { file, folder, path } = open('open-to-all');
	fs.mkdirSync(folder);
	fs.chmodSync(folder, 0o777);
	file.write(cached);
	assert.equal(fs.existsSync(path), false);
	assert.equal(cacheDirProblem(folder), 'is writable by other users, expected mode 0700');
	const missingPath = join(directory, 'none');
	assert.equal(
		cacheDirProblem(missingPath),
		'does not exist (hostmonitor creates it if it has the permission)',
	);
	fs.writeFileSync(missingPath, secret);
	assert.equal(cacheDirProblem(missingPath), 'is not a directory');
	const cacheBelowFile = openTokenFile(join(missingPath, 'deeper'), cloud);
	cacheBelowFile.write(cached);
	cacheBelowFile.drop(cached.token);
	assert.equal(cacheBelowFile.read(), null);
});
