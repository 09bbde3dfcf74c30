/** Tests the steps that return a recovered host to service, and when that happens automatically. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { mayAutoReturn, nextReturnStep } from '#core/act/return/return-steps.ts';
import { reasons } from '#core/messages/reasons.ts';
import type { ClosedIncident } from '#core/model/incident.ts';
import type { ComputeService, Evacuation, Vm } from '#core/model/openstack.ts';
import { decideBaseline } from '#core/vms/decide/baseline.ts';
import {
	failedHostState,
	notifiedIncidentOf,
	now,
	storedOf,
	viewOf,
	withHosts,
} from '#test/support/memory/world.ts';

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
const alive = { updated_at: now, flags: '', after: 0, received: 1, missed: 0, witnesses: {} };
const moved = (status: string): Evacuation => ({ id: 1, vm: 'vm-1', status, to: 'n2' });
const running: Vm = { id: 'vm-1', name: 'web', status: 'ACTIVE', power: 'running', fault: null };
const lostRequest = [moved('completed'), moved('accepted')];
const losesGuest = `refuse: ${reasons.restartRemovesGuests(['web'])}`;

interface CaseInput {
	readonly service?: Partial<ComputeService> | null;
	readonly evacuations?: readonly Evacuation[];
	readonly vmsOnHost?: readonly Vm[];
	readonly on_maintenance?: boolean;
	readonly reserved?: true;
	readonly beats?: Partial<typeof alive>;
}
const cases: readonly (readonly [name: string, given: CaseInput, expected: string | RegExp])[] = [
	[
		'a host with a heartbeat and no old copies of VMs leaves maintenance first',
		{},
		'end-maintenance',
	],
	[
		'a host that has left maintenance, and whose old copies are removed, is enabled',
		{ evacuations: [moved('completed')], on_maintenance: false },
		'enable',
	],
	[
		'a host whose evacuations failed is enabled without waiting',
		{ evacuations: [moved('error'), moved('failed')], on_maintenance: false },
		'enable',
	],
	...['accepted', 'pre-migrating', 'done'].map(
		(status) =>
			[
				`a host with an evacuation that is ${status} waits`,
				{ evacuations: [moved(status)] },
				`wait: ${reasons.oldCopies(1)}`,
			] as const,
	),
	[
		'a host waits for the open record of an earlier attempt, because its next start would remove that VM again',
		{ evacuations: [moved('completed'), moved('pre-migrating')] },
		`wait: ${reasons.oldCopies(1)}`,
	],
	[
		'a host waits for the open record of a VM that is down on it',
		{ evacuations: lostRequest, vmsOnHost: [{ ...running, status: 'ERROR', power: 'shut-down' }] },
		`wait: ${reasons.oldCopies(1)}`,
	],
	[
		'a VM that runs in ERROR has to be drained too',
		{ evacuations: lostRequest, vmsOnHost: [{ ...running, status: 'ERROR' }] },
		'force-up',
	],
	[
		'a host that runs a VM with an open record is forced up, so that it can be drained',
		{ evacuations: lostRequest, vmsOnHost: [running] },
		'force-up',
	],
	[
		'such a host is then refused, and is not told to restart its nova-compute first',
		{
			evacuations: lostRequest,
			vmsOnHost: [running],
			service: { isForcedDown: false, isUp: true },
		},
		losesGuest,
	],
	[
		'such a host stays forced down while it has an old copy of another VM',
		{ evacuations: [...lostRequest, { ...moved('done'), vm: 'vm-2' }], vmsOnHost: [running] },
		losesGuest,
	],
	[
		'such a host does not pass for being in service after it was enabled by hand',
		{ evacuations: lostRequest, vmsOnHost: [running], service: inService, on_maintenance: false },
		losesGuest,
	],
	[
		'a host that has missed a heartbeat waits',
		{ beats: { missed: 1 } },
		`wait: ${reasons.noComputeHeartbeat}`,
	],
	['a host that never sent a heartbeat waits', { beats: { received: 0 } }, /^wait/],
	[
		'a host that an operator has disabled is refused',
		{ service: { disabledReason: 'bad memory' } },
		`refuse: ${reasons.disabledByOthers('bad memory')}`,
	],
	[
		'a host that was disabled without a reason is refused',
		{ service: { disabledReason: null } },
		/^refuse/,
	],
	[
		'a host that is enabled and forced down is enabled all the same',
		{ service: { isEnabled: true, disabledReason: null }, on_maintenance: false },
		'enable',
	],
	['a host that Nova has in service leaves maintenance', { service: inService }, 'end-maintenance'],
	[
		'a reserved host that was never forced down waits for its old copies too',
		{ reserved: true, service: { isForcedDown: false }, evacuations: [moved('done')] },
		/^wait/,
	],
	['a host that Nova does not list waits for its cell', { service: null }, /^wait/],
	[
		'a host that is in service is not changed',
		{ service: inService, on_maintenance: false },
		'done',
	],
];
for (const [name, given, expected] of cases) {
	const {
		service,
		evacuations = [],
		vmsOnHost = [],
		on_maintenance = true,
		reserved,
		beats,
	} = given;
	test(name, () => {
		const host = { uuid: 'u', name: 'n1', on_maintenance, segment: 's', segment_enabled: true };
		const listedService = service === null ? null : { ...disabled, ...service };
		const step = nextReturnStep({
			host: { ...host, ...(reserved && { reserved }) },
			service: listedService,
			evacuations,
			vmsOnHost,
			heartbeats: { ...alive, ...beats },
		});
		const actual = 'why' in step ? `${step.kind}: ${step.why}` : step.kind;
		if (typeof expected === 'string') assert.equal(actual, expected);
		else assert.match(actual, expected);
	});
}

/** The closed incident of a recovered host that came back `seconds` ago. */
const backFor = (seconds: number, changes: Partial<ClosedIncident> = {}): ClosedIncident => ({
	...notifiedIncidentOf('n1', -seconds - 300),
	closed_at: now - seconds * 1000,
	reason: 'returned',
	...changes,
});
const viewsWithFailure = { c1: withHosts(viewOf({}), { n1: failedHostState(30) }) };
for (const [name, isAllowed, kept] of [
	['has been back for ten minutes', true, { history: { x: backFor(600) } }],
	['has been back for less than ten minutes', false, { history: { x: backFor(599) } }],
	['has just failed again', false, { history: { x: backFor(900) }, views: viewsWithFailure }],
	['was returned already', false, { history: { x: backFor(900, { served_at: now }) } }],
	['was never recovered', false, {}],
	['came back a day ago', false, { history: { x: backFor(90_000) } }],
	['was forgotten', false, { history: { x: backFor(900, { reason: 'forgotten' }) } }],
	[
		'came back before Nova or Masakari was notified',
		false,
		{ history: { x: backFor(900, { state: 'fencing' }) } },
	],
	[
		'is only forced down',
		true,
		{ history: { x: backFor(900, { state: 'fencing', nova: { since: now, down_at: now } }) } },
	],
] as const) {
	test(`a host that ${name} ${isAllowed ? 'returns' : 'does not return'} automatically`, () => {
		assert.equal(mayAutoReturn('n1', storedOf(kept), now), isAllowed);
	});
}

test('the return of a host that was disabled before its recovery is refused', () => {
	const host = { uuid: 'u', name: 'n1', on_maintenance: true, segment: 's', segment_enabled: true };
	const before = { version: 1, at: now, disabled: { reason: null } } as const;
	assert.equal(nextReturnStep({ host, service: disabled, before, evacuations: [] }).kind, 'refuse');
});

test("before a recovery, a reason that merely mentions Masakari counts as an operator's", () => {
	const disabledInBaseline = (disabledReason: string | null) =>
		decideBaseline({ ...disabled, disabledReason }, undefined, undefined, now).disabled;
	assert.deepEqual(disabledInBaseline('Masakari test, keep out'), {
		reason: 'Masakari test, keep out',
	});
	assert.equal(disabledInBaseline(disabled.disabledReason), undefined);
});

test("nova-compute's own disabling is not an operator's, before or after a recovery", () => {
	const reason = 'AUTO: Connection to libvirt lost: 1';
	const selfDisabled = { ...disabled, disabledReason: reason };
	assert.equal(decideBaseline(selfDisabled, undefined, undefined, now).disabled, undefined);
	const host = {
		uuid: 'u',
		name: 'n1',
		on_maintenance: false,
		segment: 's',
		segment_enabled: true,
	};
	const returning = { host, evacuations: [], heartbeats: alive };
	assert.equal(nextReturnStep({ ...returning, service: selfDisabled }).kind, 'enable');
	// 0.4.0 stored the reason in the baseline.
	const before = { version: 1, at: now, disabled: { reason } } as const;
	assert.equal(nextReturnStep({ ...returning, service: disabled, before }).kind, 'enable');
});
