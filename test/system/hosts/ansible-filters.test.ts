/** Tests the role's filter plugins on this machine, with the oldest and the newest ansible-core. */

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { before, test } from 'node:test';
import { execa } from 'execa';
import { ansibleBinDir, installOldestAnsible, unevaluableVariables } from './ansible-releases.ts';
import { runTasks } from './local-tasks.ts';

before(installOldestAnsible);

test('the filters that are plain functions pass their own tests', async () => {
	const tests = join(import.meta.dirname, 'test_filters.py');
	await execa(join(ansibleBinDir('oldest'), 'python3'), ['-B', tests]);
});

const entryWith = (ip: string) => ({ hostmonitor_bmc: { options: { password: 's3cret', ip } } });

for (const release of ['oldest', 'newest'] as const) {
	test(`the ${release} ansible-core names each variable for fencing that fails, with its cause and without its value`, async () => {
		const inventory = {
			h1: { ...unevaluableVariables, ...entryWith('10.9.0.1') },
			h2: entryWith("{{ 'bmc' | tool_address }}"),
			h3: entryWith('{{ bmc_address }}'),
			h4: { hostmonitor_bmc: '{{ set_on_other_hosts }}' },
		};
		const vars = {
			hostmonitor_controllers: ['h1'],
			hostmonitor_computes: Object.keys(inventory),
			hostmonitor_bmc_username: "{{ lookup('tool_secret', 's3cret') }}",
			hostmonitor_bmc_password: '{{ vault_bmc_password }}',
			hostmonitor_bmc_defaults: { options: { password: 's3cret{{' } },
			_hostmonitor_has_fencing: true,
		};
		const output = await runTasks(2, 'machines', vars, { inventory, release });
		for (const cause of [
			/hostmonitor_bmc_username cannot be evaluated: it uses the unknown lookup tool_secret\./,
			/hostmonitor_bmc_password cannot be evaluated: it uses an undefined variable, vault_bmc_/,
			/hostmonitor_bmc_defaults cannot be evaluated: it is not a valid template/,
			/hostmonitor_bmc cannot be evaluated for h2: it uses the unknown filter or test tool_address/,
			/hostmonitor_bmc cannot be evaluated for h3: it uses an undefined variable/,
		])
			assert.match(output, cause);
		assert.doesNotMatch(output, /s3cret|h4|for h1/);
	});
}
