/** How names, ranges and patterns are expanded and matched against Consul's hosts. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { maxExpandedNames } from '#core/base/limits.ts';
import {
	expandRanges,
	hostMatcher,
	includedHosts,
	matchesOf,
	rekeyByHost,
} from '#core/model/host-match.ts';
import { fc } from '#test/support/fast-check.ts';
import { defaultHosts } from '#test/support/memory/world.ts';

const seeded = { seed: 26, numRuns: 300 };

for (const [expression, names] of [
	['n1, n2,', 'n1 n2'],
	['n[8:10]', 'n8 n9 n10'],
	['n[08:10].lab', 'n08.lab n09.lab n10.lab'],
	['n[1:5:2]', 'n1 n3 n5'],
	['r[1:2]-[a:b],gpu', 'r1-a r1-b r2-a r2-b gpu'],
	['n[1-2,7]', 'n1 n2 n7'],
	['n{1..3}', 'n1 n2 n3'],
	['r{1-2,a}', 'r1-2 ra'],
	['n[3:3]', 'n3'],
	// These are not ranges. They stay as they are, match no host, and are refused for that.
	['n[12]', 'n[12]'],
	['n[3:1]', 'n[3:1]'],
	['n[1:3', 'n[1:3'],
] as const) {
	test(`${expression} expands to ${names}`, () => {
		assert.deepEqual(expandRanges(expression), names.split(' '));
	});
}

test('an expression with too many names is not expanded', () => {
	assert.equal(expandRanges(`n[1:${maxExpandedNames}]`)?.length, maxExpandedNames);
	for (const expression of ['n[0:999999999]', 'n[1:999][1:999][1:999]', 'a[1:9000],b[1:9000]']) {
		assert.equal(expandRanges(expression), null, expression);
	}
});

const known = new Set(['n1', 'n1.lab', 'n2.example.org', 'n3', 'n5.east', 'n5.west', 'a-gpu.lab']);

for (const [name, hosts] of [
	['N1', ['n1']],
	['n1.lab.', ['n1.lab']],
	['n2', ['n2.example.org']],
	['n2.example', ['n2.example.org']],
	['n2.other.org', []],
	['n3.example.org', ['n3']],
	['n5', ['n5.east', 'n5.west']],
	['n', []],
	['?1', ['n1', 'n1.lab']],
	['*-GPU', ['a-gpu.lab']],
	['n.*', []],
] as const) {
	test(`${name} matches ${hosts.join(' and ') || 'no host'}`, () => {
		assert.deepEqual(hostMatcher(known)(name), hosts);
	});
}

test('an ambiguous name includes no host, and excludes all that it matches', () => {
	const included = (include: string[], exclude: string[]) => [
		...includedHosts(known, { ...defaultHosts, include, exclude }),
	];
	assert.deepEqual(included(['n[2:5]'], []), ['n2.example.org', 'n3']);
	assert.deepEqual(included(['n*'], ['n5', 'N1', 'n2,n3.example.org']), ['n1.lab']);
});

test('a host whose name cannot be stored in KV is not monitored', () => {
	const names = new Set(['__proto__', 'constructor', 'n'.repeat(256)]);
	assert.equal(includedHosts(names, defaultHosts).size, 0);
});

for (const [what, names, hosts] of [
	[
		'a short or qualified name refers to the only host that it matches',
		'n2 n3.lab.',
		'n2.example.org n3',
	],
	['a name that matches two hosts refers to neither', 'n5', 'n5'],
	['two names that match one host do not refer to it', 'n3.east n3.west', 'n3.east n3.west'],
	['an exact name keeps its host', 'n3.east n3', 'n3.east n3'],
	['a pattern refers to no host', 'a-*', 'a-*'],
] as const) {
	test(`in Masakari and fencing.yaml, ${what}`, () => {
		const entries = new Map(names.split(' ').map((name) => [name, name]));
		assert.equal([...rekeyByHost(entries, known).keys()].join(' '), hosts);
	});
}

const textOf = (letters: string) => fc.string({ unit: fc.constantFrom(...letters), minLength: 1 });

test('no expression causes an error, and an exact name matches only that host', async () => {
	const property = fc.property(
		textOf('a1:.,-[]{}'),
		textOf('a1:.,-[]{}*? '),
		(host, expression) => {
			const hosts = new Set([host, `${host}.a`, 'a']);
			assert.deepEqual(
				matchesOf([host.toUpperCase()], hosts).map((match) => match.hosts),
				[[host]],
			);
			assert.ok(
				matchesOf([expression], hosts).every((match) =>
					match.hosts.every((name) => hosts.has(name)),
				),
			);
		},
	);
	await fc.assert(property, seeded);
});

test('a pattern matches the same names as the equivalent regular expression', async () => {
	const property = fc.property(textOf('ab**?'), textOf('ab'), (pattern, host) => {
		const expression = new RegExp(`^${pattern.replaceAll('?', '.').replaceAll('*', '.*')}$`);
		assert.equal(hostMatcher(new Set([host]))(pattern).length === 1, expression.test(host));
	});
	await fc.assert(property, seeded);
});

test('no entry is lost when entries are rekeyed to their hosts', async () => {
	const names = fc.array(fc.constantFrom('a', 'a.', 'a.b', 'a.c', 'a.b.c', 'b'));
	const property = fc.property(names, names, (entryNames, hostNames) => {
		const entries = new Map(entryNames.map((name) => [name, name]));
		assert.deepEqual([...rekeyByHost(entries, new Set(hostNames)).values()], [...entries.keys()]);
	});
	await fc.assert(property, seeded);
});
