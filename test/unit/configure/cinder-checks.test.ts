/** Tests the list of Cinder's pools in `validate --online` against the stand-in. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkPools } from '#cli/configure/cinder-checks.ts';
import { minimalConfig } from '#dev/docs/settings.ts';
import { cephPool, cinderPath } from '#test/support/stand-in/cinder.ts';
import { startStandIn } from '#test/support/stand-in/openstack.ts';

const matrixAlone = { fencing: { mode: 'none' }, vm_disks: 'shared' };

for (const [situation, { pools, status, keys }, expected] of [
	['a list', { pools: [cephPool] }, /^Cinder: lists 1 pool$/],
	['a refusal', { pools: [cephPool], status: 401 }, /^error: .*401.*service_type/],
	['an empty list', { pools: [] }, /^error: .*lists no pool/],
	['a cloud without Cinder', {}, /^$/],
	['a refusal if the matrix alone decides', { pools: [], status: 401, keys: matrixAlone }, /^$/],
] as [string, { pools?: (typeof cephPool)[]; status?: number; keys?: object }, RegExp][]) {
	test(`validate --online asks for Cinder's pools, and has no finding after ${situation}`, async (t) => {
		const standIn = await startStandIn(pools ? { pools } : {});
		t.after(standIn.close);
		if (status)
			standIn.forcedResponses.set(`${cinderPath}/scheduler-stats/get_pools`, { status, json: {} });
		const config = minimalConfig({ masakari: {}, ...keys });
		const run = { env: standIn.env, signal: t.signal };
		const { passed, findings, poolsError } = await checkPools(config, run);
		assert.match(poolsError ? `error: ${poolsError}` : passed.join(), expected);
		assert.deepEqual(findings, []);
	});
}

test('validate --online has a note if the credential may list the pools, but not the services', async (t) => {
	const standIn = await startStandIn({ pools: [cephPool] });
	t.after(standIn.close);
	standIn.forcedResponses.set(`${cinderPath}/os-services`, { status: 401, json: {} });
	const run = { env: standIn.env, signal: t.signal };
	const { notes, poolsError } = await checkPools(minimalConfig({ masakari: {} }), run);
	assert.match(notes?.[0]?.text ?? '', /401.*renew the credential/);
	assert.equal(poolsError, undefined);
});
