/** What keeps `start_vms: auto` from starting a stopped VM on a host that is back. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { evaluateHost } from '#core/decide/host/evaluate.ts';
import { startObjections } from '#core/decide/vms/auto-start.ts';
import type { Annotations, EarlyReturn } from '#core/model/annotations.ts';
import type { ClosedIncident, Incident } from '#core/model/incident.ts';
import type { StartObjection, VmList } from '#core/model/vm-list.ts';
import {
	kvEntries,
	notifiedIncidentOf,
	now,
	overrideOf,
	worldOf,
} from '#test/support/memory/world.ts';

const stoppedList: VmList = {
	version: 1,
	name: 'n1',
	at: now - 900_000,
	back_at: now - 60_000,
	vms: [
		{ id: 'vm-1', name: 'vm-1', state: 'stopped', status: 'SHUTOFF', is_stopped_by_nova: true },
	],
};

interface Situation {
	readonly list?: Partial<VmList>;
	readonly recovery?: ClosedIncident;
	readonly incidents?: Record<string, Incident>;
	readonly annotations?: Partial<Annotations>;
}

const recoveryOf = (host: string, changes: Partial<ClosedIncident> = {}): ClosedIncident => ({
	...notifiedIncidentOf(host, -800, { masakari_status: 'finished' }),
	closed_at: now - 60_000,
	reason: 'returned',
	...changes,
});
const forcedDown = { nova: { since: now - 800_000 } };

function earlyReturnOfN2(changes: Partial<EarlyReturn> = {}): Situation {
	const at = now - 700_000;
	const n2 = { version: 1, opened_at: at, at, round: 0, offs: 0, next_try: at } as const;
	return { annotations: { 'early-return': kvEntries({ n2: { ...n2, ...changes } }) } };
}

const rows: readonly (readonly [string, Situation, StartObjection | null])[] = [
	['its host is only back', {}, null],
	['we have forced its host down', { recovery: recoveryOf('n1', forcedDown) }, 'forced-down'],
	[
		'that host has returned to service',
		{ recovery: recoveryOf('n1', { ...forcedDown, served_at: now }) },
		null,
	],
	['somebody else has disabled its host', { list: { is_disabled: true } }, 'disabled'],
	[
		'Masakari has disabled its host after our notification',
		{ list: { is_disabled: true }, recovery: recoveryOf('n1') },
		null,
	],
	[
		'another host may have old copies',
		{ annotations: { 'old-copies': kvEntries({ n2: { version: 1, name: 'n2', at: now } }) } },
		'old-copies',
	],
	['another host has run during its evacuation', earlyReturnOfN2(), 'old-copies'],
	['an operator has acknowledged that', earlyReturnOfN2({ acknowledged: overrideOf() }), null],
	[
		'that other host has returned to service',
		{ ...earlyReturnOfN2(), recovery: recoveryOf('n2', { served_at: now }) },
		null,
	],
	[
		'that other host has then failed again',
		{
			...earlyReturnOfN2(),
			recovery: recoveryOf('n2', { served_at: now }),
			incidents: { n2: notifiedIncidentOf('n2', 0) },
		},
		null,
	],
];

for (const [what, { list, recovery, incidents = {}, annotations }, objection] of rows) {
	test(`a stopped VM ${objection ? `is left as ${objection}` : 'may be started'} if ${what}`, () => {
		const world = worldOf({ kv: { incidents, history: recovery ? { recovery } : {} } });
		const stored = {
			...world.stored,
			annotations: { ...world.stored.annotations, ...annotations },
		};
		const facts = evaluateHost('n1', world);
		const found = startObjections(facts, { ...stoppedList, ...list }, { ...world, stored });
		assert.deepEqual(
			found.map((each) => each.objection),
			objection ? [objection] : [],
		);
	});
}
