/** Compares the table of known fence agents with the metadata of Debian's. */

import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { execa } from 'execa';
import { knownAgents } from '#core/schema/files/known-agents.ts';
import { agentModulePath, fencingToolsDir } from '#test/support/fence/bmc.ts';

const folder = join(fencingToolsDir, 'usr/sbin');
const installed = readdirSync(folder).filter((name) => name.startsWith('fence_'));

/** Newer than fence-agents 4.12, so their rows rest on their source unless they are installed. */
const newer = ['fence_eaton_ssh', 'fence_shelly_gen2'];

/** Two are no Python, and two need a SOAP library that is not unpacked. */
const withoutMetadata = ['fence_ack_manual', 'fence_kdump', 'fence_ovh', 'fence_vmware_soap'];

/** Forks for each agent, which is ten times as fast as starting Python for each. */
const printMetadata = `
import fencing, os, requests, runpy, sys
for path in sys.argv[1:]:
    if os.fork() == 0:
        sys.argv = [path, '-o', 'metadata']
        runpy.run_path(path, run_name='__main__')
        sys.exit()
    os.wait()
    print('\\0', flush=True)
`;

test('the table has exactly the installed agents, and the newer ones', () => {
	assert.deepEqual([...knownAgents.keys()].sort(), [...new Set([...installed, ...newer])].sort());
});

test('each agent has the options that the table names, and requires no other selector', async () => {
	const names = installed.filter((name) => !withoutMetadata.includes(name));
	const args = ['-W', 'ignore', '-c', printMetadata, ...names.map((name) => join(folder, name))];
	const { stdout } = await execa('/usr/bin/python3', args, {
		env: { PYTHONPATH: agentModulePath },
	});
	const selectsNothing = /^(action|username|apikey|token|crn|region|vmtype)$/;
	const differences = names.flatMap((name, index) => {
		const xml = stdout.split('\0')[index] ?? '';
		const { required, optional, guess, guessesWith, passesSecretsTo } =
			knownAgents.get(name) ?? assert.fail(name);
		const selectors = [...required, ...optional];
		const parameters = [...xml.matchAll(/<parameter name="([\w.]+)"([^>]*)>/g)];
		const all = parameters.map(([, option]) => option);
		const needed = parameters.flatMap(([, option = '', rest = '']) =>
			rest.includes('required="1"') && !rest.includes('deprecated') ? [option] : [],
		);
		const guessOption = guessesWith?.source.match(/\w+/) ?? [];
		const isUsed = !guess || guessesWith !== undefined;
		return [
			...[...selectors, ...guessOption].filter((option) => !all.includes(option)),
			...needed.filter(
				(option) => isUsed && !selectors.includes(option) && !selectsNothing.test(option),
			),
			...Object.entries({ ipmitool_path: 'ipmitool', snmpget_path: 'net-snmp' })
				.filter(([option, receiver]) => all.includes(option) !== (passesSecretsTo === receiver))
				.map(([option]) => option),
			...(isUsed && !xml.includes('<action name="status"') ? ['status'] : []),
		].map((what) => `${name}: ${what}`);
	});
	assert.deepEqual(differences, []);
});
