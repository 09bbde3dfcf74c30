/**
 * Tests the parser of each kind of KV value, and how all entries below the prefix are sorted into
 * the stored state.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { viewCodec } from '#core/codecs/view.ts';
import type { KvEntry } from '#core/schema/kv/entry.ts';
import {
	parseBmcFaults,
	parseClosedIncident,
	parseHandlerRuns,
	parseHeldOutage,
	parseHostOverride,
	parseIncident,
	parseNotifyPermissions,
	parsePauses,
	parseSnapshot,
	parseStored,
	parseTotals,
	parseView,
} from '#core/schema/kv/stored.ts';
import type { KvValueParser, Parse } from '#core/schema/parse.ts';
import { key, parseErrorOf } from '#test/fixtures/samples/parse-error.ts';
import {
	afterJsonRoundTrip,
	allPaths,
	bmcFaults,
	closedIncident,
	handlerRuns,
	heldOutage,
	incident,
	isContainer,
	notifyPermissions,
	override,
	pauses,
	snapshot,
	totals,
	view,
	withChangeAt,
} from '#test/fixtures/samples/values.ts';
import { fc } from '#test/support/fast-check.ts';
import { hostNames, withSameHealth } from '#test/support/memory/world.ts';

interface ValueKind {
	readonly name: string;
	readonly sample: unknown;
	readonly parse: Parse<unknown>;
	/** Paths of keys that may be absent. */
	readonly optional?: readonly string[];
	/** Paths of objects with arbitrary keys, any of which may be absent. */
	readonly records?: readonly string[];
}

/** Returns a parser whose result is the stored form of the plain value. */
const storedAgain =
	<T>(parse: KvValueParser<T>): Parse<unknown> =>
	(value, name) =>
		JSON.parse(parse.stringify(parse(value, name)));

const fencingOptional = ['off_at', 'read_at', 'power', 'error', 'proven_at', 'doubt'];
const incidentOptional = [
	'fell_at',
	'outages',
	'fencing',
	'notified_at',
	'uuid',
	'masakari_status',
	'status_at',
	'recover',
	'acknowledged',
	'forgotten',
	'attempt/outcome',
	'attempt/error',
	...fencingOptional.map((name) => `fencing/${name}`),
];
const kinds: readonly ValueKind[] = [
	{
		name: 'a snapshot',
		sample: snapshot,
		parse: parseSnapshot,
		records: ['up', 'down', 'left', 'vanished', 'unknown', 'moving'],
	},
	{
		name: 'a view',
		sample: view,
		parse: storedAgain(parseView),
		optional: ['stands_back/host'],
		records: [
			'networks',
			'hosts',
			'watches',
			...['lives_on', 'outage', 'held'].map((name) => `hosts/n3/${name}`),
		],
	},
	{
		name: 'the record of handler runs',
		sample: handlerRuns,
		parse: parseHandlerRuns,
		records: ['ran'],
	},
	{
		name: 'the record of BMC faults',
		sample: bmcFaults,
		parse: storedAgain(parseBmcFaults),
		records: ['faults'],
	},
	{
		name: 'an incident',
		sample: incident,
		parse: storedAgain(parseIncident),
		optional: incidentOptional,
		records: ['vector', 'outages'],
	},
	{
		name: 'a closed incident',
		sample: closedIncident,
		parse: storedAgain(parseClosedIncident),
		optional: [...incidentOptional, 'started', 'started/error'],
		records: ['vector', 'outages'],
	},
	{
		name: 'a held outage',
		sample: heldOutage,
		parse: storedAgain(parseHeldOutage),
		records: ['held'],
	},
	{
		name: "an operator's override",
		sample: override,
		parse: parseHostOverride,
		optional: ['until'],
	},
	{
		name: 'the record of pauses',
		sample: pauses,
		parse: parsePauses,
		optional: ['pauses/deploy/until'],
		records: ['pauses'],
	},
	{
		name: 'the permission to notify',
		sample: notifyPermissions,
		parse: parseNotifyPermissions,
		optional: ['answers/0a1b/refusal', 'answers/0a1b/refusal/status'],
		records: ['answers'],
	},
	{
		name: 'the record of totals',
		sample: totals,
		parse: parseTotals,
		records: ['notifications', 'recoveries', 'fencing'],
	},
];

for (const { name, sample, parse, optional = [], records = [] } of kinds) {
	test(`${name} is read as it was written`, () => {
		assert.deepEqual(parse(afterJsonRoundTrip(sample), key), sample);
	});
	test(`${name} needs every key except the optional ones, and keeps unknown keys (I8)`, () => {
		for (const path of allPaths(sample)) {
			const isRecord = records.includes(path.join('/'));
			if (typeof path.at(-1) === 'string') {
				const without = afterJsonRoundTrip(withChangeAt(sample, path, () => undefined));
				const hasArbitraryKey = records.includes(path.slice(0, -1).join('/'));
				if (hasArbitraryKey || optional.includes(path.join('/'))) parse(without, key);
				else assert.match(parseErrorOf(parse, without), /has no "/, path.join('/'));
			}
			let isObject = false;
			const withUnknownKey = withChangeAt(sample, path, (old) => {
				isObject = isContainer(old) && !Array.isArray(old) && !isRecord;
				return isObject && isContainer(old) ? { ...old, surprise: 1 } : old;
			});
			if (isObject) assert.deepEqual(parse(withUnknownKey, key), withUnknownKey);
		}
	});
	test(`${name} with a field of the wrong type is refused with a short message (I8)`, () => {
		const kindOf = (value: unknown) => (Array.isArray(value) ? 'list' : typeof value);
		for (const path of allPaths(sample)) {
			const old = path.reduce<unknown>((v, step) => (isContainer(v) ? v[step] : v), sample);
			for (const other of [false, -1, 0.5, '', 'x'.repeat(5000), [{}], { a: 1 }]) {
				// Skip nullable fields: a readable network, for example, is null where an error would be
				// text.
				if (old === null || kindOf(other) === kindOf(old)) continue;
				parseErrorOf(
					parse,
					withChangeAt(sample, path, () => other),
				);
			}
		}
	});
	test(`${name} of a higher version is refused, with advice (I8)`, () => {
		const laterVersion = { ...Object(sample), version: 2 };
		assert.match(
			parseErrorOf(parse, laterVersion),
			/version 2.*Do not delete it\. Upgrade hostmonitor/,
		);
		parseErrorOf(parse, { ...laterVersion, version: '1' });
	});
	test(`no JSON makes the parser of ${name} throw anything but an InputError (I8)`, async () => {
		await fc.assert(fc.property(fc.jsonValue(), (value) => parseErrorOf(parse, value).length > 0));
	});
}

const refused: readonly (readonly [name: string, Parse<unknown>, unknown, expected: string])[] = [
	['text in place of an object', parseSnapshot, 'secret', 'is text, expected an object'],
	[
		'a name that is too long, without quoting it',
		parseSnapshot,
		{ ...snapshot, servers: ['c1', 'x'.repeat(256)] },
		'/servers/1 is too long, expected at most 255 characters',
	],
	[
		'a key of a mebibyte',
		parseView,
		{ ...view, hosts: { ['x'.repeat(1 << 20)]: view.hosts['n3'] } },
		'/hosts has a key that is too long, expected at most 255 characters',
	],
	[
		'an unknown health value',
		parseIncident,
		{ ...incident, vector: { storage: 'dead' } },
		'/vector/storage expected one of: up, down, left, unknown',
	],
	[
		"a time that is not in Masakari's format",
		parseIncident,
		{ ...incident, generated_times: ['2024-01-31 09:30'] },
		'/generated_times/0 expected a time such as 2024-01-31T09:30:00Z',
	],
	[
		'a reason of two lines',
		parseHostOverride,
		{ ...override, why: 'a\ncritical: b' },
		'/why expected text on one line',
	],
	[
		'a time that no Date can hold',
		parseHostOverride,
		{ ...override, until: 9e15 },
		'/until must be <= 8640000000000000',
	],
	[
		'a time that is infinite',
		parseHostOverride,
		JSON.parse(JSON.stringify(override).replace('"until":1', '"until":1e999')),
		'/until is not finite, expected a number',
	],
];
for (const [name, parse, value, expected] of refused) {
	test(`refuses ${name} (I8)`, () => {
		assert.equal(parseErrorOf(parse, value), expected);
	});
}
test('a snapshot of 10,000 hosts is accepted', () => {
	const value = afterJsonRoundTrip({
		...snapshot,
		down: withSameHealth(hostNames(10_000), '10.0.0.1'),
	});
	assert.equal(Object.keys(parseSnapshot(value, key).down).length, 10_000);
});

// All entries below the prefix

const entryOf = (Key: string, value: unknown, Session?: string): KvEntry => ({
	Key,
	Value: Buffer.from(typeof value === 'string' ? value : JSON.stringify(value)).toString('base64'),
	ModifyIndex: 7,
	Flags: 0,
	...(Session && { Session }),
});
test('each of our keys is sorted into its field, host names are decoded, and other keys are ignored', () => {
	const stored = parseStored(
		[
			entryOf('networks/storage', snapshot),
			entryOf('controllers/c1', view, 'session'),
			entryOf('handlers/c1', handlerRuns),
			entryOf('bmcs/c1', bmcFaults),
			entryOf('hosts/rack_3a_n3', incident),
			entryOf('history/20240131T093000Z-n3', closedIncident),
			entryOf('history/20240131T094000Z-n3', heldOutage),
			entryOf('maintenance/n__3', override),
			entryOf('recover/n3', override),
			entryOf('paused', pauses),
			entryOf('right-to-notify', notifyPermissions),
			entryOf('totals', totals),
			entryOf('lock', ''),
			// Folders that were created in Consul's UI.
			entryOf('controllers/', ''),
			entryOf('notes/', ''),
			// Keys of other releases.
			entryOf('notes', ''),
			entryOf('approved/n3', override),
			entryOf('hosts/n3/vms', '[]'),
			entryOf('paused/rack1', ''),
		],
		9,
	);
	assert.deepEqual(stored.unreadable, []);
	assert.deepEqual(stored.views['c1'], {
		value: viewCodec.decode(view),
		index: 7,
		session: 'session',
	});
	assert.deepEqual(stored.paused, { value: pauses, index: 7 });
	assert.deepEqual(
		[stored.incidents, stored.history, stored.heldOutages, stored.maintenance, stored.recover].map(
			(folder) => Object.keys(folder),
		),
		[['rack:n3'], ['20240131T093000Z-n3'], ['20240131T094000Z-n3'], ['n_3'], ['n3']],
	);
});
for (const [name, entry, expected] of [
	[
		'a value that is not JSON',
		entryOf('hosts/n1', '{'),
		{ key: 'hosts/n1', error: 'is not JSON: "{"', role: { kind: 'host', host: 'n1' } },
	],
	[
		'an empty view of a live controller',
		entryOf('controllers/c2', '', 'session'),
		{ key: 'controllers/c2', error: 'is empty', session: 'session', role: { kind: 'view' } },
	],
	[
		'a pause whose key has the wrong case',
		entryOf('Paused', pauses),
		{ key: 'Paused', error: 'is spelled paused here', role: { kind: 'pauses' } },
	],
	[
		'a hand-written key with an upper-case host name',
		entryOf('maintenance/N1', override),
		{
			key: 'maintenance/N1',
			error: 'is spelled maintenance/n1 here',
			role: { kind: 'host', host: 'n1' },
		},
	],
] as const) {
	test(`${name} is listed as unreadable, and does not affect other entries (I8)`, () => {
		const stored = parseStored([entry, entryOf('recover/n3', override)], 9);
		assert.deepEqual(stored.unreadable, [expected]);
		assert.deepEqual(Object.keys(stored.recover), ['n3']);
	});
}
test('a key called __proto__ does not set the prototype of a value', () => {
	const text = '{"version":1,"who":"a","why":"b","at":1,"__proto__":{"until":2}}';
	const value = parseHostOverride(JSON.parse(text), key);
	assert.equal(value.until, undefined);
	assert.equal(parseHostOverride.stringify(value, value), text);
});
test('a host may be called constructor', () => {
	const stored = parseStored([entryOf('maintenance/constructor', override)], 9);
	assert.deepEqual(Object.keys(stored.maintenance), ['constructor']);
	assert.equal(stored.incidents['constructor'], undefined);
});

test('a held lock without a valid timestamp counts as held since time 0', () => {
	const storedWithLock = (Value: string, Session = 's') => {
		const entry = {
			Key: 'lock',
			Value: Buffer.from(Value).toString('base64'),
			ModifyIndex: 7,
			Flags: 0,
		};
		return parseStored([{ ...entry, Session }], 7);
	};
	const validLock = JSON.stringify({ version: 1, controller: 'c1', at: 1_800_000_000_000 });
	assert.equal(storedWithLock(validLock).lockedAt, 1_800_000_000_000);
	assert.equal(storedWithLock(validLock, '').lockedAt, null, 'no session holds the lock');
	assert.equal(storedWithLock('mine').lockedAt, 0);
	assert.deepEqual(
		storedWithLock('mine').unreadable,
		[],
		'an invalid lock value is not listed, because no decision needs it',
	);
});
