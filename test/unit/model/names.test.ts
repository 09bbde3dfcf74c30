/** Conversions between node names, host names and KV keys. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
	escapeForKey,
	hostIdOf,
	hostNameOfNode,
	isValidNotificationName,
	nameOfKey,
} from '#core/model/names.ts';
import { groupEntries } from '#core/schema/kv/stored-keys.ts';
import { fc } from '#test/support/fast-check.ts';

const rules: readonly (readonly [node: string, rule: string | undefined, host: string])[] = [
	['Compute-1', undefined, 'Compute-1'],
	['compute-1-stor', '*-stor', 'compute-1'],
	['Compute-1-STOR', '*-stor', 'Compute-1'],
	['stor.compute-1.example', 'stor.*.example', 'compute-1'],
	['compute-1', '*-stor', 'compute-1'],
	['-stor', '*-stor', '-stor'],
	['aba', 'ab*ba', 'aba'],
];
for (const [node, rule, host] of rules) {
	test(`the node ${node} is the host ${host} if the network's rule is ${rule ?? 'not given'}`, () => {
		assert.equal(hostNameOfNode(node, rule), host);
	});
}

test('Masakari accepts a name of 1 to 255 ASCII letters, digits, dots, dashes and underscores', () => {
	for (const name of ['n', 'Compute-1.rack_2.example', '-._', 'n'.repeat(255)]) {
		assert.ok(isValidNotificationName(name), name);
	}
	for (const name of ['', 'n'.repeat(256), 'rack 1', 'n1\n', 'n/1', 'n:1', 'ñ1', '\u212a1']) {
		assert.ok(!isValidNotificationName(name), name);
	}
});

const keys: readonly (readonly [name: string, key: string])[] = [
	['Compute-1.example', 'compute-1.example'],
	['a_b', 'a__b'],
	['a:b', 'a_3a_b'],
	['a/b', 'a_2f_b'],
	['.hidden', '_2e_hidden'],
	['ñ', '_f1_'],
	['😀', '_1f600_'],
];
for (const [name, key] of keys) {
	test(`the host ${name} has the key ${key}`, () => {
		assert.equal(escapeForKey(name), key);
		assert.equal(nameOfKey(key), name.toLowerCase());
	});
}
test('a key has only characters that Consul accepts, and decodes to its host', async () => {
	await fc.assert(
		fc.property(fc.string({ unit: 'binary' }), (name) => {
			const host = hostIdOf(name);
			assert.match(escapeForKey(host), /^([a-z0-9_-][a-z0-9._-]*)?$/);
			assert.equal(nameOfKey(escapeForKey(host)), host);
			assert.ok(
				host === '' ||
					groupEntries([
						{ Key: `hosts/${escapeForKey(host)}`, Value: null, ModifyIndex: 1, Flags: 0 },
					]).byFolder.has('hosts'),
			);
		}),
		{ seed: 26 },
	);
});
test('decoding a key that was written by hand does not throw', () => {
	for (const key of ['_ffffff_', '_', '__proto__', 'a_zz_b']) assert.ok(nameOfKey(key).length > 0);
});
