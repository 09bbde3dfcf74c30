/** Tests the dry-run KV of operator commands. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseHostOverride } from '../../../handlers/lib/schema/kv/stored.ts';
import { readStored } from '../../../handlers/lib/store.ts';
import { updateValue, withDryRunKv } from '../../../scripts/lib/cli/operator.ts';
import { createSandbox, put } from '../../fixtures/memory/effects.ts';
import { operatorOf } from '../../fixtures/memory/operator.ts';
import { quiet, wordOf } from '../../fixtures/memory/world.ts';

test('changes in a dry run can be read back there, and do not reach the real KV', async () => {
	const sandbox = createSandbox(quiet);
	put(sandbox, 'maintenance/n1', wordOf());
	const before = sandbox.kv.readAll();
	const dryRun = withDryRunKv(operatorOf(sandbox));
	await updateValue(dryRun, 'maintenance/n1', parseHostOverride, () => null);
	await updateValue(dryRun, 'maintenance/n2', parseHostOverride, () => wordOf());
	await updateValue(
		dryRun,
		'maintenance/n2',
		parseHostOverride,
		(override) => override && { ...override, why: 'x' },
	);
	const { maintenance } = await readStored(dryRun);
	assert.deepEqual(Object.keys(maintenance), ['n2']);
	assert.equal(maintenance['n2']?.value.why, 'x');
	assert.deepEqual(sandbox.kv.readAll(), before);
});
