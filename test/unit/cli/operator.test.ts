import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseHostOverride } from '../../../handlers/lib/schema/kv/stored.ts';
import { readStored } from '../../../handlers/lib/store.ts';
import { change, onTrial } from '../../../scripts/lib/cli/operator.ts';
import { createSandbox, put } from '../../fixtures/memory/effects.ts';
import { operatorOf } from '../../fixtures/memory/operator.ts';
import { quiet, wordOf } from '../../fixtures/memory/world.ts';

test('what is changed on trial can be read there, and nowhere else', async () => {
	const scene = createSandbox(quiet);
	put(scene, 'maintenance/n1', wordOf());
	const before = scene.kv.readAll();
	const trial = onTrial(operatorOf(scene));
	await change(trial, 'maintenance/n1', parseHostOverride, () => null);
	await change(trial, 'maintenance/n2', parseHostOverride, () => wordOf());
	await change(trial, 'maintenance/n2', parseHostOverride, (word) => word && { ...word, why: 'x' });
	const { maintenance } = await readStored(trial);
	assert.deepEqual(Object.keys(maintenance), ['n2']);
	assert.equal(maintenance['n2']?.value.why, 'x');
	assert.deepEqual(scene.kv.readAll(), before);
});
