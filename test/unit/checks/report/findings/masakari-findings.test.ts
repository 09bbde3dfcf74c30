/**
 * Tests the findings of checks/masakari: permissions, the clock, segments and missing
 * notifications.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Finding } from '#checks/model/finding.ts';
import { checkOutput } from '#checks/report/check-output.ts';
import { finding } from '#checks/report/findings/findings.ts';
import {
	decideMasakariFindings,
	incidentsToLookUp,
	type NotificationLookUp,
	unknownNotificationFindings,
} from '#checks/report/findings/protection/masakari-findings.ts';
import type { KnownPermission, MasakariFacts, SegmentHost } from '#core/model/openstack.ts';
import { emptySnapshot } from '#core/model/snapshot.ts';
import { fc } from '#test/support/fast-check.ts';
import {
	allUpSnapshotsOf,
	type HealthByHost,
	hostNames,
	incidentOf,
	type KvContents,
	masakariOf,
	notificationRowOf,
	notifiedIncidentOf,
	now,
	overrideOf,
	readsOf,
	settings,
	storedOf,
	withSameHealth,
} from '#test/support/memory/world.ts';

/** Describes how a cloud of n1 and n2 differs from a healthy one. */
interface CloudSpec {
	readonly hosts?: HealthByHost;
	readonly kv?: KvContents;
	readonly unreadable?: readonly string[];
	readonly exclude?: readonly string[];
	readonly servers?: readonly string[];
	readonly segmentHosts?: Readonly<Record<string, Partial<SegmentHost>>>;
	readonly facts?: Partial<Extract<MasakariFacts, { ok: true }>>;
	/** If set, reading Masakari failed with this error. */
	readonly error?: string;
	readonly permission?: Partial<KnownPermission> | null;
}

const granted: KnownPermission = { asked_at: now, refusal: null, ends_at: null };

function findingsOf(spec: CloudSpec): Finding[] {
	const { hosts = {}, kv, unreadable = [], exclude = [], servers, segmentHosts = {} } = spec;
	const healthyReads = readsOf({ n1: 'up/up/up', n2: 'up/up/up', ...hosts }, unreadable);
	const reads = Object.fromEntries(
		Object.entries(healthyReads).map(([network, read]) => [
			network,
			read.ok && servers ? { ...read, unmonitored: new Set(servers) } : read,
		]),
	);
	const cloud = {
		settings: { ...settings, hosts: { ...settings.hosts, exclude } },
		reads,
		stored: storedOf(kv),
		now,
	};
	const known = masakariOf(['n1', 'n2', ...Object.keys(segmentHosts)], [], segmentHosts);
	const { error } = spec;
	const facts = error ? { ok: false as const, error } : { ...known, ...spec.facts };
	const permission = spec.permission === null ? null : { ...granted, ...spec.permission };
	return decideMasakariFindings(cloud, facts, permission);
}

const refused = (status: number) => ({ refusal: { status, error: `${status} No.` } });
const dayMs = 86_400_000;
const onMaintenance = { n1: { on_maintenance: true } };
const outOfService = finding('out-of-service', 1, { name: 'n1' });
const unseen = finding('segment-host-unseen', 1, {
	name: 'n1',
	segment: 'rack-1',
	networks: ['storage'],
});
const left = { storage: { ...emptySnapshot, left: { n7: '', 'rack 1': '' } } };

const cases: readonly (readonly [string, CloudSpec, ...Finding[]])[] = [
	['a healthy cloud has no findings', {}],
	[
		'an unreachable Masakari is critical',
		{ error: 'GET m:1/v1/segments: connection refused' },
		finding('masakari-unreadable', 2, { error: 'GET m:1/v1/segments: connection refused' }),
	],
	[
		'a user who may read but not notify is critical',
		{ permission: refused(403) },
		finding('masakari-refuses', 2, refused(403).refusal),
	],
	[
		'access rules that do not allow the POST are critical',
		{ permission: refused(401) },
		finding('masakari-refuses', 2, refused(401).refusal),
	],
	[
		'any other refusal of the POST is critical, and includes the error',
		{ permission: refused(500) },
		finding('masakari-refuses', 2, refused(500).refusal),
	],
	['an unknown permission causes no finding', { permission: null }],
	[
		'credentials that expire within two weeks are a warning',
		{ permission: { ends_at: now + 13 * dayMs } },
		finding('credentials-end', 1, { ends_at: now + 13 * dayMs }),
	],
	['credentials that expire later cause no finding', { permission: { ends_at: now + 15 * dayMs } }],
	[
		'a clock that is behind is critical',
		{ facts: { offsetMs: -6000 } },
		finding('clock-wrong', 2, { seconds: -6 }),
	],
	[
		'a clock that is ahead is critical',
		{ facts: { offsetMs: 7000 } },
		finding('clock-wrong', 2, { seconds: 7 }),
	],
	['a clock offset that the gate allows causes no finding', { facts: { offsetMs: -5000 } }],
	[
		"it is a warning if Masakari's time is unknown",
		{ facts: { offsetMs: null } },
		finding('clock-unknown', 1, {}),
	],
	[
		'a host that is up but on maintenance in Masakari is a warning',
		{ segmentHosts: onMaintenance },
		outOfService,
	],
	[
		'a host on maintenance is also a warning if it is down on a network that the matrix tolerates',
		{ segmentHosts: onMaintenance, hosts: { n1: 'down/up/up' } },
		outOfService,
	],
	[
		'a host on maintenance causes no finding if it has failed',
		{ segmentHosts: onMaintenance, hosts: { n1: 'up/up/down' } },
	],
	[
		'a host on maintenance causes no finding while its incident is open',
		{ segmentHosts: onMaintenance, kv: { incidents: { n1: notifiedIncidentOf('n1', -60) } } },
	],
	[
		'a host on maintenance causes no finding while its recovery runs',
		{
			segmentHosts: onMaintenance,
			facts: { rows: [notificationRowOf('n1', -60, { status: 'error' })] },
		},
	],
	[
		'a host on maintenance causes no finding during its maintenance in hostmonitor',
		{ segmentHosts: onMaintenance, kv: { maintenance: { n1: overrideOf(60) } } },
	],
	[
		'a host on maintenance is a warning once its own recovery and planned maintenance are over',
		{
			segmentHosts: onMaintenance,
			kv: { maintenance: { n1: overrideOf(-60) } },
			facts: {
				rows: [
					notificationRowOf('n1', -60, { status: 'finished' }),
					notificationRowOf('n1', -60, { event: 'STARTED' }),
					notificationRowOf('n2', -60),
				],
			},
		},
		outOfService,
	],
	[
		'a host of a segment that no network lists is a warning',
		{ segmentHosts: { n9: {} } },
		finding('segment-host-unknown', 1, { name: 'n9', segment: 'rack-1' }),
	],
	['a host that is missing on one network is a warning', { hosts: { n1: 'up/up/absent' } }, unseen],
	['a dead host is not told to start its missing agents', { hosts: { n1: 'absent/down/absent' } }],
	['a network that was never read causes no finding about any host', { unreadable: ['storage'] }],
	[
		'the last snapshot of a network is used while the network cannot be read',
		{
			unreadable: ['storage'],
			kv: { snapshots: { storage: { ...emptySnapshot, up: { n2: '' }, vanished: { n1: '' } } } },
		},
		unseen,
	],
	[
		'a host that the configuration excludes causes no finding',
		{ segmentHosts: { n9: {} }, exclude: ['n9'] },
	],
	[
		'a Consul server in a segment is a warning, because it is not monitored',
		{ segmentHosts: { c1: {} }, servers: ['c1'] },
		finding('segment-host-server', 1, { name: 'c1', segment: 'rack-1' }),
	],
	[
		'a monitored host in no segment is a warning that keeps the spelling of its name',
		{ hosts: { N7: 'up/up/up' } },
		finding('no-segment', 1, { name: 'N7' }, { segments: ['rack-1'] }),
	],
	[
		'a monitored host with a name that Masakari refuses is a warning, in a segment or not',
		{ hosts: withSameHealth(['Rack 1', 'Rack 2'], 'up/up/up'), segmentHosts: { 'Rack 1': {} } },
		finding('name-refused', 1, { name: 'Rack 1' }),
		finding('name-refused', 1, { name: 'Rack 2' }),
	],
	['hosts that left for good and are in no segment cause no finding', { kv: { snapshots: left } }],
	[
		'a name that matches two Masakari hosts is a warning, without advice to add or delete one',
		{ hosts: { N3: 'up/up/up' }, segmentHosts: { 'n3.east': {}, 'n3.west': {} } },
		finding('name-ambiguous', 1, { name: 'N3', names: ['n3.east', 'n3.west'] }),
	],
	[
		'a disabled segment is a warning that lists its monitored hosts',
		{
			segmentHosts: Object.fromEntries(
				['n1', 'n2', 'n3', 'n4', 'n5', 'n6', 'n9'].map((host) => [
					host,
					{ segment: 'rack 2', segment_enabled: false },
				]),
			),
			hosts: withSameHealth(['n3', 'n4', 'n5', 'n6'], 'up/up/up'),
			exclude: ['n9'],
		},
		finding('segment-disabled', 1, {
			segment: 'rack 2',
			names: ['n1', 'n2', 'n3', 'n4', 'n5', 'n6'],
		}),
	],
];
for (const [name, spec, ...expected] of cases) {
	test(name, () => assert.deepEqual(findingsOf(spec), expected));
}

const entryOf = (name: string, segment: string): SegmentHost => {
	return { uuid: 'u', name, segment, on_maintenance: true, segment_enabled: true };
};

test('each finding is one line and the output fits, whatever hosts and segments are called', async () => {
	const hostile = fc.oneof(
		fc.string({ unit: 'binary', minLength: 1, maxLength: 300 }),
		fc.constantFrom(
			'a\nb',
			'\u0000',
			'x\r\n\u001b[2J',
			"'; reboot; '",
			'-n',
			'\u2028',
			'__proto__',
		),
	);
	const entry = fc.tuple(hostile, hostile);
	await fc.assert(
		fc.property(fc.array(entry, { maxLength: 200 }), fc.array(hostile), (entries, nodes) => {
			const hosts = new Map(entries.map(([n, segment]) => [n.toLowerCase(), entryOf(n, segment)]));
			const reads = readsOf(
				withSameHealth([...nodes, ...entries.map(([name]) => name)], 'up/up/up'),
			);
			const stored = storedOf({ snapshots: allUpSnapshotsOf(reads) });
			const facts: MasakariFacts = { ...masakariOf([]), hosts };
			const found = decideMasakariFindings({ settings, reads, stored, now }, facts, granted);
			const { text } = checkOutput(found, '0 hosts', 'hostmonitor validate --online');
			const lines = text.split('\n');
			assert.ok((lines[0] ?? '').length < 80);
			assert.ok(Buffer.byteLength(text) < 4096, `${Buffer.byteLength(text)} bytes`);
			assert.doesNotMatch(lines.join(''), /[\p{Cc}\u2028\u2029]/u);
			const more = /(\d+)\D*hostmonitor validate --online$/.exec(lines.at(-1) ?? '');
			const abridged = lines.filter((line) => /^\w+: \d+ more finding/.test(line));
			const listed = lines.length - abridged.length - 1 - (more ? 1 : 0);
			assert.equal(listed + Number(more?.[1] ?? 0), found.length);
		}),
	);
});

test('a suggested command is safe to copy: each name in it is one shell argument', () => {
	const name = "$(reboot)'n1";
	const facts = { ...masakariOf([]), hosts: new Map([[name, entryOf(name, 'a; b')]]) };
	const cloud = { settings, reads: readsOf({ [name]: 'up/up/up' }), stored: storedOf(), now };
	const [found] = decideMasakariFindings(cloud, facts, granted);
	assert.match(found?.fix ?? '', /^hostmonitor return '\$\(reboot\)'\\''n1'$/);
});

const forged = { name: 'n1', uuid: 'row-n1-60', key: 'site/hosts/n1' };
for (const [name, lookUp, expected] of [
	['no finding if Masakari has the notification', { ok: true, source: 'uuid-n1' }, []],
	['no finding if Masakari does not answer', { ok: false }, []],
	['no finding if its host was added to the segment again', { ok: true, source: 'uuid-old' }, []],
	[
		'critical if Masakari has no such notification',
		{ ok: false, gone: true },
		[{ ...forged, foreign: false }],
	],
	[
		'critical if the notification belongs to another host',
		{ ok: true, source: 'uuid-n2' },
		[{ ...forged, foreign: true }],
	],
] satisfies readonly (readonly [string, NotificationLookUp, object[]])[]) {
	test(`an incident that is notified according to KV: ${name}`, () => {
		const stored = storedOf({ incidents: { n1: notifiedIncidentOf('n1', -60) } });
		const found = unknownNotificationFindings(
			new Map([['n1', lookUp]]),
			masakariOf(['n1', 'n2']),
			stored,
			'site',
		);
		assert.deepEqual(
			found,
			expected.map((why) => finding('notification-unknown', 2, why)),
		);
	});
}

test('only notified incidents are looked up in Masakari, and at most thirty', () => {
	const incidents = { n1: notifiedIncidentOf('n1', -60), n2: incidentOf('n2', -60) };
	assert.deepEqual(incidentsToLookUp(storedOf()), []);
	assert.deepEqual(
		incidentsToLookUp(storedOf({ incidents })).map(([host]) => host),
		['n1'],
	);
	const many = Object.fromEntries(
		hostNames(99).map((host) => [host, notifiedIncidentOf(host, -60)]),
	);
	assert.equal(incidentsToLookUp(storedOf({ incidents: many })).length, 30);
});
