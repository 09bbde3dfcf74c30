/** Tests the parsers for durations and addresses. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { durationText } from '#cli/cli/tables.ts';
import {
	isWithinBounds,
	parseAgentOrigin,
	parseDuration,
	parseEndpoint,
	socketPathOf,
} from '#core/schema/primitives.ts';
import { fc } from '#test/support/fast-check.ts';

test('a duration is accepted in common spellings, if each number has a unit', () => {
	for (const text of [
		'90m',
		'90 min',
		'1h30m',
		'30m 1H',
		'1.5 hours',
		' 1 hour, 30 minutes ',
		'5400s',
	]) {
		assert.equal(parseDuration(text), 5_400_000, text);
	}
	assert.deepEqual(
		['500ms', '0s', '1d', '1 week'].map(parseDuration),
		[500, 0, 86_400_000, 604_800_000],
	);
	for (const text of [
		'',
		'15',
		's',
		'-1s',
		'1e3s',
		'1h30',
		'1:30',
		'1,5h',
		'1 month',
		'1M',
		'x 1h',
	]) {
		assert.equal(parseDuration(text), undefined, text);
	}
});
test('a formatted duration parses to the same value, and no text gives a negative or fractional one', async () => {
	const seeded = { seed: 26 };
	const roundTrip = fc.property(fc.nat(999), fc.nat(999), fc.nat(999), (h, m, s) => {
		const ms = ((h * 60 + m) * 60 + s) * 1000;
		assert.deepEqual([`${h}h ${m} min${s}s`, durationText(ms)].map(parseDuration), [ms, ms]);
	});
	await fc.assert(roundTrip, seeded);
	const neverNegative = fc.property(
		fc.string({ unit: fc.constantFrom(...'19hms .,-') }),
		(text) => {
			const ms = parseDuration(text) ?? 0;
			assert.ok(Number.isSafeInteger(ms) && ms >= 0);
		},
	);
	await fc.assert(neverNegative, seeded);
});
test('the bounds of a duration are inclusive', () => {
	const results = [999, 1000, 600_000, 600_001].map((ms) => isWithinBounds(ms, ['1s', '10m']));
	assert.deepEqual(results, [false, true, true, false]);
});

const origins: readonly (readonly [text: string, origin: string | undefined])[] = [
	['http://127.0.0.1:8500/', 'http://127.0.0.1:8500'],
	['HTTPS://Consul.example', 'https://consul.example'],
	['unix:///run/consul/x.sock', 'unix:///run/consul/x.sock'],
	['unix://run/x.sock', undefined],
	['http://h/v1', undefined],
	['http://user:secret@h', undefined],
	['http://h:99999', undefined],
	['h:8500', undefined],
];
for (const [text, origin] of origins) {
	test(`${text} is ${origin ? `the agent at ${origin}` : 'not a valid agent address'}`, () => {
		assert.equal(parseAgentOrigin(text), origin);
	});
}
test('the socket path is extracted from a unix address only', () => {
	assert.equal(socketPathOf('unix:///run/consul/x.sock'), '/run/consul/x.sock');
	assert.equal(socketPathOf('http://127.0.0.1:8500'), undefined);
});
test("an API's address may have a path, but no user and no query", () => {
	assert.equal(parseEndpoint('http://m:15868/v1/'), 'http://m:15868/v1');
	for (const text of ['http://m/v1?x=1', 'http://u:p@m/v1', 'unix:///x']) {
		assert.equal(parseEndpoint(text), undefined, text);
	}
});
