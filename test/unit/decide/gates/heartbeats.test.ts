/** The gate `heartbeat`: when Nova's heartbeats contradict Consul (I1). */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decidePipelineFindings } from '../../../../handlers/lib/report/pipeline-check.ts';
import { createFencingSandbox, fencingIncidentOf } from '../../../fixtures/memory/fencing.ts';
import { incidentIn, runOneCycle } from '../../../fixtures/memory/sandbox.ts';
import {
	closedGatesOf,
	healthyExcept,
	overrideOf,
	planAfter,
	powerOffFencing,
	viewOf,
	type WorldSpec,
} from '../../../fixtures/memory/world.ts';

const unreachable = healthyExcept({ n1: 'down/down/down' });
const sendsHeartbeats: WorldSpec = { ...unreachable, heartbeats: { n1: -2 } };

test('an unreachable host whose heartbeats go on is held, and the check is critical', () => {
	const findings = decidePipelineFindings(planAfter(30, sendsHeartbeats));
	assert.deepEqual(
		findings.map(({ code, level }) => [code, level]),
		[['held-by-heartbeat', 2]],
	);
});

const cases: readonly (readonly [string, WorldSpec])[] = [
	['the last one may be older than its failure', { heartbeats: { n1: -26 } }],
	['it has lost only its storage', healthyExcept({ n1: 'up/up/down' })],
	['its health on the management network is unknown', healthyExcept({ n1: 'unknown/down/down' })],
	['the management network is not monitored', { settings: { heartbeatNetwork: 'other' } }],
	['an operator has run recover', { kv: { recover: { n1: overrideOf(900) } } }],
	[
		'we have just powered it off',
		{
			settings: { fencing: powerOffFencing },
			kv: { incidents: { n1: fencingIncidentOf('n1', -1) } },
		},
	],
];
for (const [reason, spec] of cases) {
	test(`heartbeats do not hold a host if ${reason}`, () => {
		assert.deepEqual(closedGatesOf(planAfter(30, { ...sendsHeartbeats, ...spec })), []);
	});
}

test('controllers that see heartbeats outvote one that cannot reach Nova', () => {
	const view = viewOf(sendsHeartbeats);
	assert.deepEqual(closedGatesOf(planAfter(30, unreachable, { c2: view, c3: view })), ['outvoted']);
});

for (const isUp of [true, false]) {
	test(`Nova is asked before the power-off, which ${isUp ? 'waits while' : 'begins once'} it has the service ${isUp ? 'up' : 'down'}`, async () => {
		const sandbox = createFencingSandbox();
		await runOneCycle(sandbox);
		sandbox.advanceSeconds(100);
		const updatedAt = sandbox.open().clock.now() - (isUp ? 5000 : 65_000);
		const { service } = sandbox.nova;
		assert.ok(service);
		sandbox.nova.service = { ...service, isUp, updatedAt };
		await runOneCycle(sandbox);
		assert.equal(incidentIn(sandbox)?.fencing?.offs, isUp ? undefined : 1);
	});
}
