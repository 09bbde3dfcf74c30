/** Tests when the message of a crash kernel is a proof, and from which addresses it is taken. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withNonPowerProof } from '#core/decide/fencing/proof.ts';
import { kdumpCandidatesByAddress } from '#core/decide/host/crash-kernel.ts';
import { plan } from '#core/decide/plan.ts';
import { recoveryStepIn } from '#core/decide/steps.ts';
import type { CrashKernelMessage } from '#core/model/annotations.ts';
import type { World } from '#core/model/world.ts';
import { withNewAddress } from '#test/support/memory/new-address.ts';
import {
	closedGatesOf,
	healthyExcept,
	kvEntries,
	notifiedIncidentOf,
	now,
	planAfter,
	powerOffFencing,
	type WorldSpec,
	worldOf,
} from '#test/support/memory/world.ts';

const fencing = { ...powerOffFencing, kdump: true } as const;
const panicked: WorldSpec = {
	...healthyExcept({ n1: 'down/down/down' }),
	settings: { fencing, confirmMs: 45_000 },
	services: { ok: true, byHost: new Map() },
	heartbeats: { n1: { missed: 1 } },
};
const outage = { management: 100, tenant: 100, storage: 100 };

const withoutNova = { services: null, heartbeats: {} };

interface Case extends WorldSpec {
	readonly message?: Partial<CrashKernelMessage>;
}

/** Returns the plan for n1, which failed 10 s ago, after a message from its storage address. */
function planOf({ message, probes = {}, ...spec }: Case) {
	const { world } = planAfter(10, { ...panicked, ...spec });
	const value = { version: 1, at: now - 2000, network: 'storage', outage, ...message } as const;
	const annotations = { ...world.stored.annotations, 'crash-kernel': kvEntries({ n1: value }) };
	return plan({
		...world,
		probes: worldOf({ probes }).probes,
		stored: { ...world.stored, annotations },
	});
}

function isReported(given: Case): boolean {
	const step = recoveryStepIn(planOf(given).steps);
	return step?.kind === 'notify' && step.proof === 'crash-kernel';
}

test('a crash kernel replaces the grace period and the power-off', () => {
	assert.ok(isReported({}));
});
test('a crash kernel may refuse the probes on all networks, or without Nova on that of its message', () => {
	assert.ok(isReported({ probes: { 'n1/storage': 'refused', 'n1/tenant': 'refused' } }));
	assert.ok(isReported({ ...withoutNova, probes: { 'n1/storage': 'refused' } }));
});

for (const [what, given] of Object.entries<Case>({
	'kdump is not enabled': { settings: { fencing: powerOffFencing, confirmMs: 45_000 } },
	'the host is up on a network': healthyExcept({ n1: 'down/up/down' }),
	'the message is from an earlier outage': { message: { outage: { ...outage, tenant: 99 } } },
	'the message has expired': { message: { at: now - 41_000 } },
	'an agent answers a probe': { probes: { 'n1/storage': 'answered' } },
	'a kernel accepts a probe': { probes: { 'n1/tenant': 'accepted' } },
	'a probe is refused on another network, without Nova': {
		...withoutNova,
		probes: { 'n1/tenant': 'refused' },
	},
	'no heartbeat is overdue yet': { heartbeats: { n1: { missed: 0 } } },
	'a heartbeat came after the failure': {
		heartbeats: { n1: { received: 1, missed: 1 } },
		// Otherwise the gate `heartbeat` would hold the host, too.
		settings: { ...panicked.settings, heartbeatNetwork: 'other' },
	},
	'Nova cannot be read': { services: { ok: false, error: 'slow', reason: 'slow' }, heartbeats: {} },
})) {
	test(`a crash kernel is no proof if ${what}`, () => assert.ok(!isReported(given)));
}

test('a crash kernel opens no gate', () => {
	const together = planOf(healthyExcept({ n1: 'down/down/down', n2: 'down/down/down' }));
	assert.deepEqual([closedGatesOf(together), together.steps], [['together'], []]);
});

test('hosts that were reported for their crash kernels count towards the hourly limit', () => {
	const reported = (name: string) =>
		withNonPowerProof(
			notifiedIncidentOf(name, -600),
			'crash-kernel',
			{ controller: 'c1', now },
			'verify',
		);
	const incidents = { n2: reported('n2'), n3: reported('n3') };
	assert.deepEqual(closedGatesOf(planOf({ kv: { incidents } })), ['hourly-limit']);
});

const suspectsOf = (world: World) =>
	[...kdumpCandidatesByAddress(world)].map(([ip, { host }]) => [ip, host]);

test('messages are taken only from the address of a host that is down on all networks', () => {
	const hosts = healthyExcept({ n1: 'down/down/down', n2: 'down/up/down' });
	assert.deepEqual(suspectsOf(worldOf({ ...panicked, ...hosts })), [['n1', 'n1']]);
});

test('no message is taken for a host that Consul lists at a new address', () => {
	assert.deepEqual(suspectsOf(withNewAddress(worldOf(panicked), 'n1', 'tenant')), []);
});

test('no message is taken from an address that two hosts have had', () => {
	const world = worldOf(panicked);
	const tenant = { ...(world.snapshots['tenant'] ?? assert.fail()), vanished: { old: 'n1:8301' } };
	assert.deepEqual(suspectsOf({ ...world, snapshots: { ...world.snapshots, tenant } }), []);
});
