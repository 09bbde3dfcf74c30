/** What a refused probe shows of a host that Consul has lost (I15). */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decidePipelineFindings } from '#checks/report/findings/pipeline/pipeline-findings.ts';
import { decideProtection } from '#checks/report/status/protection.ts';
import { plan } from '#core/decide/plan.ts';
import {
	healthyExcept,
	planAfter,
	powerOffFencing,
	type WorldSpec,
	withViews,
} from '#test/support/memory/world.ts';

const refusing: WorldSpec = {
	...healthyExcept({ n1: 'down/down/down' }),
	probes: { 'n1/management': 'refused', 'n1/tenant': 'refused', 'n1/storage': 'refused' },
	heartbeats: { n1: { missed: 3 } },
};
const fenced = { settings: { fencing: powerOffFencing } };

const cases: readonly (readonly [string, WorldSpec, number, string])[] = [
	[
		'runs while Nova receives its heartbeats',
		{ heartbeats: { n1: { received: 1 } } },
		400,
		'none agent-dead 2',
	],
	['runs if Nova cannot tell', { heartbeats: {} }, 400, 'none agent-dead 2'],
	['is not called running without heartbeats', fenced, 200, 'undecided only-kernel-runs 1'],
	['is critical after five minutes', {}, 400, 'undecided only-kernel-runs 2'],
	[
		'has failed after five minutes if it can be powered off',
		fenced,
		400,
		'recovery to-be-reported 2',
	],
];
for (const [what, spec, seconds, expected] of cases) {
	test(`a host that only refuses the probes ${what}`, () => {
		const first = planAfter(seconds, { ...refusing, ...spec });
		const result = plan(withViews(first.world, { c1: first.view }));
		const found = decidePipelineFindings(result).find(({ host }) => host === 'n1');
		assert.equal(`${result.hosts.get('n1')?.verdict} ${found?.code} ${found?.level}`, expected);
	});
}

test('a host on which only the kernel answers is not protected', () => {
	const first = planAfter(200, refusing);
	const protection = decideProtection(plan(withViews(first.world, { c1: first.view })), []);
	assert.deepEqual([protection.get('n1')?.code, protection.get('n2')], ['only-kernel-runs', null]);
});
