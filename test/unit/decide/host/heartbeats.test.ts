/** What counts as a heartbeat, and as a missed one (I14). */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readingOf, trackHeartbeats, withEarlierReading } from '#core/decide/host/heartbeats.ts';
import type { Heartbeats } from '#core/model/annotations.ts';
import type { Incident } from '#core/model/incident.ts';
import type { ComputeService } from '#core/model/openstack.ts';
import { upInNova } from '#test/support/memory/fencing.ts';
import {
	healthyExcept,
	kvEntries,
	notifiedIncidentOf,
	worldOf,
} from '#test/support/memory/world.ts';

/** The dates of n1 and of the witness n2 in seconds, and their other fields. Null if Nova is away. */
type Reading =
	[n1: number, n2: number, ofN1?: Partial<ComputeService>, ofN2?: Partial<ComputeService>] | null;

function countsAfter(readings: readonly Reading[]) {
	const { stored, settings, snapshots } = worldOf(healthyExcept({ n1: 'down/down/down' }));
	let hosts: Record<string, Heartbeats> = {};
	for (const reading of readings) {
		const byHost = new Map(
			(reading ? ([0, 1] as const) : []).map((i) => [
				`n${i + 1}`,
				{ ...upInNova, updatedAt: 1000 * (reading?.[i] ?? 0), ...reading?.[i === 0 ? 2 : 3] },
			]),
		);
		const services = reading
			? { ok: true as const, byHost }
			: ({ ok: false, error: '503', reason: 'away' } as const);
		const annotations = {
			...stored.annotations,
			heartbeats: kvEntries({ nova: { version: 1 as const, hosts } }),
		};
		const world = { settings, stored: { ...stored, annotations, snapshots: kvEntries(snapshots) } };
		hosts = Object.fromEntries(trackHeartbeats(['n1'], services, world));
	}
	return [hosts['n1']?.received, hosts['n1']?.missed];
}

const [down, disabled] = [{ isUp: false }, { isEnabled: false }];
const cases: readonly (readonly [string, Reading[], [received: number, missed: number]])[] = [
	['one date is no heartbeat, however recent', [[1e9, 5]], [0, 0]],
	[
		'a date that moves is a heartbeat',
		[
			[0, 5],
			[10, 15],
		],
		[1, 0],
	],
	[
		'a date that moves backwards is one, too: conductors differ',
		[
			[50, 5],
			[20, 15],
		],
		[1, 0],
	],
	[
		'an edit is no heartbeat',
		[
			[0, 5],
			[12, 15, disabled],
		],
		[0, 1],
	],
	[
		'a heartbeat is missed once a witness has sent two since',
		[
			[0, 5],
			[0, 15],
		],
		[0, 1],
	],
	[
		'the same holds for an interval of a minute',
		[
			[0, 5],
			[0, 5],
			[0, 5],
			[0, 65],
		],
		[0, 1],
	],
	[
		'a witness from before the last heartbeat has to send two more',
		[
			[8, 5],
			[8, 15],
		],
		[0, 0],
	],
	[
		'a witness within 2 s of the host shows nothing yet',
		[
			[10, 1],
			[10, 11],
			[10, 21],
		],
		[0, 0],
	],
	[
		"an edit of the witness's service is no heartbeat either",
		[
			[0, 5],
			[0, 9, {}, disabled],
		],
		[0, 0],
	],
	['a failed reading changes nothing', [[0, 5], [10, 15], null], [1, 0]],
	[
		'heartbeats count while Nova has the host up',
		[
			[0, 5],
			[10, 15],
			[10, 25],
			[10, 35],
			[10, 45],
		],
		[1, 3],
	],
	[
		'they end once Nova has it down, too',
		[
			[0, 5],
			[10, 15],
			[10, 25],
			[10, 35],
			[10, 45, down],
		],
		[0, 3],
	],
	[
		'they do not end while Nova has all hosts down',
		[
			[0, 5],
			[10, 15],
			[10, 15, down, down],
			[10, 95, down],
		],
		[1, 0],
	],
	['a host that Nova has down at the first reading is silent', [[0, 95, down]], [0, 3]],
];
test('a service without a date is silent', () =>
	assert.deepEqual(countsAfter([[0, 5, { updatedAt: null }]]), [0, 3]));

for (const [title, readings, expected] of cases)
	test(title, () => assert.deepEqual(countsAfter(readings), expected));

test('a reading that is older than KV adds no heartbeat, and none from before a power-off counts (I14)', () => {
	const world = worldOf(healthyExcept({ n1: 'down/down/down' }));
	const n1 = { ...readingOf({ ...upInNova, updatedAt: 20_000 }), after: 0, received: 2, missed: 0 };
	const heartbeats = kvEntries({
		nova: { version: 1 as const, hosts: { n1: { ...n1, witnesses: {} } } },
	});
	const services = {
		ok: true as const,
		byHost: new Map([['n1', { ...upInNova, updatedAt: 10_000 }]]),
	};
	const receivedWith = (incidents: Record<string, Incident>) => {
		const annotations = { ...world.stored.annotations, heartbeats };
		const stored = { ...world.stored, annotations, incidents: kvEntries(incidents) };
		return withEarlierReading(['n1'], services, { ...world, stored }).get('n1')?.received;
	};
	const fencing = { round: 1, offs: 1, readings: 3, failures: 0, proven_at: 30_000 };
	const provenOff = notifiedIncidentOf('n1', 0, { fencing } as Partial<Incident>);
	assert.deepEqual([receivedWith({}), receivedWith({ n1: provenOff })], [2, 0]);
});
