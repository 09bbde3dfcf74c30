import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decideBaseline } from '../../../../handlers/lib/decide/recovery/baseline.ts';
import type {
	ComputeService,
	Evacuation,
} from '../../../../handlers/lib/decide/recovery/compute-service.ts';
import {
	mayReturn,
	nextReturn,
} from '../../../../handlers/lib/decide/recovery/return-to-service.ts';
import { reasons } from '../../../../handlers/lib/messages/reasons.ts';
import type { ClosedIncident } from '../../../../handlers/lib/model/incident.ts';
import { fallen, notifiedOf, now, storedOf, viewOf } from '../../../fixtures/memory/world.ts';

const disabled: ComputeService = {
	id: 'service-1',
	host: 'n1',
	isUp: false,
	isForcedDown: true,
	isEnabled: false,
	disabledReason: 'Masakari detected host failed.',
	updatedAt: now - 5000,
};
const inService = { ...disabled, isForcedDown: false, isEnabled: true, disabledReason: null };
const moved = (status: string): Evacuation => ({ vm: 'vm-1', status, to: 'n2' });

interface Given {
	readonly service?: Partial<ComputeService> | null;
	readonly evacuations?: readonly Evacuation[];
	readonly on_maintenance?: boolean;
}
const cases: readonly (readonly [name: string, given: Given, expected: string | RegExp])[] = [
	['a host that reports, and has no old copies, is enabled first', {}, 'enable'],
	['one whose old copies are removed is enabled', { evacuations: [moved('completed')] }, 'enable'],
	[
		'one that was moved back to from another host waits for nobody',
		{ evacuations: [moved('error'), moved('failed')] },
		'enable',
	],
	...['accepted', 'pre-migrating', 'done'].map(
		(status) =>
			[
				`one with an evacuation that is ${status} waits`,
				{ evacuations: [moved(status)] },
				`wait: ${reasons.oldCopies(1)}`,
			] as const,
	),
	[
		'one that has not reported since it is back waits',
		{ service: { updatedAt: now - 100_000 } },
		`wait: ${reasons.computeSilent}`,
	],
	['one that has never reported waits', { service: { updatedAt: null } }, /^wait/],
	[
		'one that an operator has disabled is refused',
		{ service: { disabledReason: 'bad memory' } },
		`refuse: ${reasons.disabledByOthers('n1', 'bad memory')}`,
	],
	[
		'so is one that was disabled without a reason',
		{ service: { disabledReason: null } },
		/^refuse/,
	],
	[
		'one that is enabled and forced down is enabled all the same',
		{ service: { isEnabled: true, disabledReason: null } },
		'enable',
	],
	['one that Nova has in service leaves maintenance', { service: inService }, 'end-maintenance'],
	['one that Nova does not list waits for its cell', { service: null }, /^wait/],
	['one that is in service stays so', { service: inService, on_maintenance: false }, 'done'],
];
for (const [name, { service, evacuations = [], on_maintenance = true }, expected] of cases) {
	test(name, () => {
		const host = { uuid: 'u', name: 'n1', on_maintenance, segment: 's', segment_enabled: true };
		const known = service === null ? null : { ...disabled, ...service };
		const step = nextReturn({ host, service: known, evacuations, backAt: now - 60_000, now });
		const said = 'why' in step ? `${step.kind}: ${step.why}` : step.kind;
		if (typeof expected === 'string') assert.equal(said, expected);
		else assert.match(said, expected);
	});
}

/** A recovered host that came back so many seconds ago. */
const backFor = (seconds: number, changes: Partial<ClosedIncident> = {}): ClosedIncident => ({
	...notifiedOf('n1', -seconds - 300),
	closed_at: now - seconds * 1000,
	reason: 'returned',
	...changes,
});
const unsure = { c1: { ...viewOf({}), hosts: { n1: fallen(30) } } };
for (const [name, may, kept] of [
	['has been back for ten minutes', true, { history: { x: backFor(600) } }],
	['has been back for less', false, { history: { x: backFor(599) } }],
	['has just fallen again', false, { history: { x: backFor(900) }, views: unsure }],
	['was returned already', false, { history: { x: backFor(900, { served_at: now }) } }],
	['was never recovered', false, {}],
	['came back a day ago', false, { history: { x: backFor(90_000) } }],
	['was forgotten', false, { history: { x: backFor(900, { reason: 'forgotten' }) } }],
	[
		'came back before anybody was told',
		false,
		{ history: { x: backFor(900, { state: 'fencing' }) } },
	],
	[
		'is only forced down',
		true,
		{ history: { x: backFor(900, { state: 'fencing', nova: { since: now, down_at: now } }) } },
	],
] as const) {
	test(`a host that ${name} ${may ? 'returns' : 'does not return'} by itself`, () => {
		assert.equal(mayReturn('n1', storedOf(kept), now), may);
	});
}

test('a host that was disabled before its recovery is refused', () => {
	const host = { uuid: 'u', name: 'n1', on_maintenance: true, segment: 's', segment_enabled: true };
	const before = { version: 1, at: now, disabled: { reason: null } } as const;
	assert.equal(
		nextReturn({ host, service: disabled, before, evacuations: [], backAt: 0, now }).kind,
		'refuse',
	);
});

test("before a recovery, a reason that only names Masakari is an operator's", () => {
	const noted = (disabledReason: string | null) =>
		decideBaseline({ ...disabled, disabledReason }, null, undefined, now).disabled;
	assert.deepEqual(noted('Masakari test, keep out'), { reason: 'Masakari test, keep out' });
	assert.equal(noted(disabled.disabledReason), undefined);
});
