import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { emptySnapshot } from '../../../handlers/lib/decide/network/snapshot.ts';
import type { Finding } from '../../../handlers/lib/model/finding.ts';
import type {
	KnownPermission,
	MasakariFacts,
	SegmentHost,
} from '../../../handlers/lib/model/openstack.ts';
import { reportText } from '../../../handlers/lib/report/check-output.ts';
import { finding } from '../../../handlers/lib/report/findings.ts';
import {
	decideMasakariFindings,
	findForged,
	reportedIncidents,
	type Said,
} from '../../../handlers/lib/report/masakari-check.ts';
import {
	all,
	type Hosts,
	hostNames,
	incidentOf,
	type Kept,
	masakariOf,
	notifiedOf,
	now,
	readsOf,
	rowOf,
	settings,
	snapshotsOf,
	storedOf,
	wordOf,
} from '../../fixtures/memory/world.ts';

/** A cloud of n1 and n2, and what of it is not as it should be. */
interface Given {
	readonly hosts?: Hosts;
	readonly kept?: Kept;
	readonly unreadable?: readonly string[];
	readonly exclude?: readonly string[];
	readonly servers?: readonly string[];
	readonly entries?: Readonly<Record<string, Partial<SegmentHost>>>;
	readonly facts?: Partial<Extract<MasakariFacts, { ok: true }>>;
	/** Why Masakari could not be read. */
	readonly error?: string;
	readonly right?: Partial<KnownPermission> | null;
}

const well: KnownPermission = { asked_at: now, refusal: null, ends_at: null };

function findings(given: Given): Finding[] {
	const { hosts = {}, kept, unreadable = [], exclude = [], servers, entries = {} } = given;
	const all = readsOf({ n1: 'up/up/up', n2: 'up/up/up', ...hosts }, unreadable);
	const reads = Object.fromEntries(
		Object.entries(all).map(([network, read]) => [
			network,
			read.ok && servers ? { ...read, unmonitored: new Set(servers) } : read,
		]),
	);
	const seen = {
		settings: { ...settings, hosts: { ...settings.hosts, exclude } },
		reads,
		stored: storedOf(kept),
		now,
	};
	const known = masakariOf(['n1', 'n2', ...Object.keys(entries)], [], entries);
	const { error } = given;
	const facts = error ? { ok: false as const, error } : { ...known, ...given.facts };
	const right = given.right === null ? null : { ...well, ...given.right };
	return decideMasakariFindings(seen, facts, right);
}

const refused = (status: number) => ({ refusal: { status, error: `${status} No.` } });
const day = 86_400_000;
const onMaintenance = { n1: { on_maintenance: true } };
const maintained = finding('out-of-service', 1, { name: 'n1' });
const unseen = finding('segment-host-unseen', 1, {
	name: 'n1',
	segment: 'rack-1',
	networks: ['storage'],
});
const left = { storage: { ...emptySnapshot, left: { n7: '', 'rack 1': '' } } };

const cases: readonly (readonly [string, Given, ...Finding[]])[] = [
	['a cloud that is well says nothing', {}],
	[
		'Masakari away is critical',
		{ error: 'GET m:1/v1/segments: connection refused' },
		finding('masakari-unreadable', 2, { error: 'GET m:1/v1/segments: connection refused' }),
	],
	[
		'a user who may read and not notify is critical',
		{ right: refused(403) },
		finding('masakari-refuses', 2, refused(403).refusal),
	],
	[
		'access rules without the POST are critical',
		{ right: refused(401) },
		finding('masakari-refuses', 2, refused(401).refusal),
	],
	[
		'a POST that ends otherwise is critical with what was said',
		{ right: refused(500) },
		finding('masakari-refuses', 2, refused(500).refusal),
	],
	['while nobody knows, nothing is said', { right: null }],
	[
		'credentials that end within two weeks warn',
		{ right: { ends_at: now + 13 * day } },
		finding('credentials-end', 1, { ends_at: now + 13 * day }),
	],
	['credentials that end later do not', { right: { ends_at: now + 15 * day } }],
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
	['a clock within what the gate allows is well', { facts: { offsetMs: -5000 } }],
	[
		'a Masakari that nobody tells the time of warns',
		{ facts: { offsetMs: null } },
		finding('clock-unknown', 1, {}),
	],
	['a host that is up and on maintenance warns', { entries: onMaintenance }, maintained],
	[
		'one that is down on a network that the matrix leaves alone warns, too',
		{ entries: onMaintenance, hosts: { n1: 'down/up/up' } },
		maintained,
	],
	['one that is down does not', { entries: onMaintenance, hosts: { n1: 'up/up/down' } }],
	[
		'nor one whose incident is open',
		{ entries: onMaintenance, kept: { incidents: { n1: notifiedOf('n1', -60) } } },
	],
	[
		'nor one whose recovery runs',
		{ entries: onMaintenance, facts: { rows: [rowOf('n1', -60, { status: 'error' })] } },
	],
	[
		'nor one that an operator has in maintenance here',
		{ entries: onMaintenance, kept: { maintenance: { n1: wordOf(60) } } },
	],
	[
		'one whose recovery and whose maintenance here are over does, whoever else is being recovered',
		{
			entries: onMaintenance,
			kept: { maintenance: { n1: wordOf(-60) } },
			facts: {
				rows: [
					rowOf('n1', -60, { status: 'finished' }),
					rowOf('n1', -60, { event: 'STARTED' }),
					rowOf('n2', -60),
				],
			},
		},
		maintained,
	],
	[
		'a host of a segment that no network knows warns',
		{ entries: { n9: {} } },
		finding('segment-host-unknown', 1, { name: 'n9', segment: 'rack-1' }),
	],
	['a host that one network does not see warns', { hosts: { n1: 'up/up/absent' } }, unseen],
	['a network that was never read says nothing of any host', { unreadable: ['storage'] }],
	[
		'what a network said before stands while it cannot be read',
		{
			unreadable: ['storage'],
			kept: { snapshots: { storage: { ...emptySnapshot, up: { n2: '' }, vanished: { n1: '' } } } },
		},
		unseen,
	],
	[
		'a host that the configuration excludes is meant to be',
		{ entries: { n9: {} }, exclude: ['n9'] },
	],
	[
		'a Consul server in a segment warns: nobody monitors it',
		{ entries: { c1: {} }, servers: ['c1'] },
		finding('segment-host-server', 1, { name: 'c1', segment: 'rack-1' }),
	],
	[
		'a monitored host in no segment warns in its own spelling',
		{ hosts: { N7: 'up/up/up' } },
		finding('no-segment', 1, { name: 'N7' }),
	],
	[
		'a monitored host whose name no notification may have warns, in a segment or not',
		{ hosts: all(['Rack 1', 'Rack 2'], 'up/up/up'), entries: { 'Rack 1': {} } },
		finding('name-refused', 1, { name: 'Rack 1' }),
		finding('name-refused', 1, { name: 'Rack 2' }),
	],
	['hosts that left for good and are in no segment are well', { kept: { snapshots: left } }],
	[
		'a name that fits two of Masakari warns, and nobody is told to add or delete a host',
		{ hosts: { N3: 'up/up/up' }, entries: { 'n3.east': {}, 'n3.west': {} } },
		finding('name-ambiguous', 1, { name: 'N3', names: ['n3.east', 'n3.west'] }),
	],
	[
		'a disabled segment warns with its monitored hosts',
		{
			entries: Object.fromEntries(
				['n1', 'n2', 'n3', 'n4', 'n5', 'n6', 'n9'].map((host) => [
					host,
					{ segment: 'rack 2', segment_enabled: false },
				]),
			),
			hosts: all(['n3', 'n4', 'n5', 'n6'], 'up/up/up'),
			exclude: ['n9'],
		},
		finding('segment-disabled', 1, {
			segment: 'rack 2',
			names: ['n1', 'n2', 'n3', 'n4', 'n5', 'n6'],
		}),
	],
];
for (const [name, given, ...expected] of cases) {
	test(name, () => assert.deepEqual(findings(given), expected));
}

const entryOf = (name: string, segment: string): SegmentHost => {
	return { uuid: 'u', name, segment, on_maintenance: true, segment_enabled: true };
};

test('whatever hosts and segments are called, each finding is one line, and all fit', () => {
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
	fc.assert(
		fc.property(fc.array(entry, { maxLength: 200 }), fc.array(hostile), (entries, nodes) => {
			const hosts = new Map(entries.map(([n, segment]) => [n.toLowerCase(), entryOf(n, segment)]));
			const reads = readsOf(all([...nodes, ...entries.map(([name]) => name)], 'up/up/up'));
			const stored = storedOf({ snapshots: snapshotsOf(reads) });
			const facts: MasakariFacts = { ...masakariOf([]), hosts };
			const found = decideMasakariFindings({ settings, reads, stored, now }, facts, well);
			const { text } = reportText(found, '0 hosts', 'hostmonitor validate --online');
			const lines = text.split('\n');
			assert.ok((lines[0] ?? '').length < 80);
			assert.ok(Buffer.byteLength(text) < 4096, `${Buffer.byteLength(text)} bytes`);
			assert.doesNotMatch(lines.join(''), /[\p{Cc}\u2028\u2029]/u);
			const more = /(\d+)\D*hostmonitor validate --online$/.exec(lines.at(-1) ?? '');
			const listed = lines.length - 1 - (more ? 1 : 0);
			assert.equal(listed + Number(more?.[1] ?? 0), found.length);
		}),
	);
});

test('a command can be copied: no name in it is more than one word to a shell', () => {
	const name = "$(reboot)'n1";
	const facts = { ...masakariOf([]), hosts: new Map([[name, entryOf(name, 'a; b')]]) };
	const seen = { settings, reads: readsOf({ [name]: 'up/up/up' }), stored: storedOf(), now };
	const [found] = decideMasakariFindings(seen, facts, well);
	assert.match(found?.fix ?? '', /^hostmonitor return '\$\(reboot\)'\\''n1'$/);
});

const forged = { name: 'n1', uuid: 'row-n1-60', key: 'site/hosts/n1' };
for (const [name, said, expected] of [
	['Masakari knows it', { ok: true, source: 'uuid-n1' }, []],
	['nobody answers', { ok: false }, []],
	['its host was added to the segment anew', { ok: true, source: 'uuid-old' }, []],
	['Masakari has no such notification', { ok: false, gone: true }, [{ ...forged, foreign: false }]],
	[
		'the notification is of another host',
		{ ok: true, source: 'uuid-n2' },
		[{ ...forged, foreign: true }],
	],
] satisfies readonly (readonly [string, Said, object[]])[]) {
	test(`an incident that KV calls reported: ${name}`, () => {
		const stored = storedOf({ incidents: { n1: notifiedOf('n1', -60) } });
		const found = findForged(new Map([['n1', said]]), masakariOf(['n1', 'n2']), stored, 'site');
		assert.deepEqual(
			found,
			expected.map((why) => finding('notification-unknown', 2, why)),
		);
	});
}

test('Masakari is asked about reported incidents only, and about thirty at most', () => {
	const incidents = { n1: notifiedOf('n1', -60), n2: incidentOf('n2', -60) };
	assert.deepEqual(reportedIncidents(storedOf()), []);
	assert.deepEqual(
		reportedIncidents(storedOf({ incidents })).map(([host]) => host),
		['n1'],
	);
	const many = Object.fromEntries(hostNames(99).map((host) => [host, notifiedOf(host, -60)]));
	assert.equal(reportedIncidents(storedOf({ incidents: many })).length, 30);
});
