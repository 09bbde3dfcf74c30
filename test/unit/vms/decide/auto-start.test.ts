/** What keeps `start_vms: auto` from starting a stopped VM on a host that is back. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { evaluateHost } from '#core/decide/host/evaluate.ts';
import type { ClosedIncident } from '#core/model/incident.ts';
import type { Evacuation } from '#core/model/openstack.ts';
import type { ListedVm, StartObjection, VmList } from '#core/model/vm-list.ts';
import { decideStarts, startObjections } from '#core/vms/decide/auto-start.ts';
import type { VmReading } from '#core/vms/decide/reading.ts';
import { notifiedIncidentOf, now, overrideOf, worldOf } from '#test/support/memory/world.ts';

const stoppedVm: ListedVm = {
	id: 'vm-1',
	name: 'vm-1',
	state: 'stopped',
	status: 'SHUTOFF',
	is_stopped_by_nova: true,
};
const stoppedList: VmList = {
	version: 1,
	name: 'n1',
	at: now - 900_000,
	back_at: now - 60_000,
	vms: [stoppedVm],
};

interface Situation {
	readonly list?: Partial<VmList>;
	readonly recovery?: ClosedIncident;
	readonly isForcedDown?: boolean;
	/** The VM of which another host that is up has an old copy. */
	readonly oldCopyOf?: string;
	readonly attempt?: Pick<Evacuation, 'status' | 'to' | 'isRefused'>;
}

const recoveryOf = (host: string): ClosedIncident => ({
	...notifiedIncidentOf(host, -800, { masakari_status: 'finished' }),
	closed_at: now - 60_000,
	reason: 'returned',
});
const stranded = { vms: [{ ...stoppedVm, status: 'ERROR', is_stranded: true }] };
const removedGuest = { id: 'vm-1', name: 'vm-1', hosts: ['n2'], acknowledged: overrideOf() };

const rows: readonly (readonly [string, Situation, StartObjection | null])[] = [
	['its host is only back', {}, null],
	['Nova has its host forced down', { isForcedDown: true }, 'forced-down'],
	['somebody else has disabled its host', { list: { is_disabled: true } }, 'disabled'],
	[
		'Masakari has disabled its host after our notification',
		{ list: { is_disabled: true }, recovery: recoveryOf('n1') },
		null,
	],
	['another host has its old copy', { oldCopyOf: 'vm-1' }, 'old-copies'],
	['another host has the old copy of another VM', { oldCopyOf: 'vm-2' }, null],
	[
		'an operator has removed its stray guest',
		{ list: { overlaps: [removedGuest] } },
		'stray-guest',
	],
	['it is in ERROR', { list: { vms: [{ ...stoppedVm, status: 'ERROR' }] } }, 'needs-repair'],
	[
		'its evacuation found no room',
		{ list: stranded, attempt: { status: 'error', to: null } },
		null,
	],
	[
		'a destination has refused it',
		{ list: stranded, attempt: { status: 'failed', to: 'n2', isRefused: true } },
		null,
	],
	[
		'a failed rebuild has taken its ports',
		{ list: stranded, attempt: { status: 'failed', to: 'n2' } },
		'needs-repair',
	],
];

for (const [what, situation, objection] of rows) {
	test(`a stopped VM ${objection ? `is left as ${objection}` : 'is started'} if ${what}`, () => {
		const { recovery, isForcedDown = false, oldCopyOf = '', attempt } = situation;
		const plain = worldOf({ kv: { history: recovery ? { recovery } : {} } });
		const world = { ...plain, settings: { ...plain.settings, startsVms: true as const } };
		const [facts, last] = [evaluateHost('n1', world), { ...stoppedList, ...situation.list }];
		const flags = { isUp: !isForcedDown, isForcedDown, isEnabled: true, disabledReason: null };
		const reading: VmReading = {
			service: { id: 'n1', host: 'n1', updatedAt: now, ...flags },
			onHost: (last.vms ?? []).map(({ id, name, status }) => ({ id, name, status, fault: null })),
			evacuations: attempt ? [{ id: 1, vm: 'vm-1', ...attempt }] : [],
			elsewhere: new Map(),
			logs: new Map([['vm-1', []]]),
		};
		const others = { world, services: new Map(), liveOldCopies: new Map([[oldCopyOf, 'n2']]) };
		const { list, allowed } = decideStarts({ facts, list: last, reading }, 'over', others);
		assert.deepEqual(
			[allowed.length, startObjections(facts, list, world).map((each) => each.objection)],
			objection ? [0, [objection]] : [1, []],
		);
	});
}
