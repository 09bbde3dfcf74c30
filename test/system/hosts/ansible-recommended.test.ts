/** Tests which files the role makes of `hostmonitor_recommended`, and for each kind of cabling. */

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { parse } from 'yaml';
import { loadConfig } from '#core/io/config/load-config.ts';
import { parseYaml } from '#core/io/config/yaml.ts';
import { fencingYamlOptions, parseFencingFile } from '#core/schema/files/fencing-file.ts';
import { minimalConfig } from '#dev/docs/settings.ts';
import { readRecommended, storages } from '#test/support/recommended.ts';
import { slow } from '#test/support/suites/slow.ts';
import { runTasks, workDir } from './local-tasks.ts';

const addresses = { management: '10.0.0.1', tenant: '10.1.0.1', storage: '10.2.0.1' };

/** Renders the files of the controller h1 for the compute host h2, and loads them. */
async function render(variables: object) {
	const vars = {
		hostmonitor_controllers: ['h1'],
		hostmonitor_computes: ['h2'],
		hostmonitor_management_interface: 'eth0',
		hostmonitor_tenant_interface: 'eth1',
		hostmonitor_storage_interface: 'eth2',
		vault_bmc_password: 'a',
		vault_ceph_key: `AQ${'A'.repeat(36)}==`,
		vault_pdu_community: 'c',
		_hostmonitor_python: 'python3',
		_hostmonitor_etc: workDir,
		_hostmonitor_earlier_names: {},
		_hostmonitor_read_paths: [],
		_hostmonitor_bmc_hosts: ['h2'],
		_hostmonitor_machines: { h2: { address: '10.9.0.2' } },
		...variables,
	};
	const inventory = {
		h1: { _hostmonitor_addresses: { ...addresses, storage2: '10.3.0.1' } },
		h2: { pdu_address: '10.9.1.1', pdu_outlet: 7 },
	};
	const postTasks = Object.entries({
		'hostmonitor.yaml': '{{ _hostmonitor_settings | to_nice_yaml }}',
		'masakari.conf': "{{ lookup('template', 'masakari.conf.j2') or '' }}",
		'matrix.yaml': '{{ _hostmonitor_derived_matrix }}',
		'fencing.yaml': "{{ lookup('template', 'fencing.yaml.j2') }}",
	}).map(([name, content]) => ({ copy: { content, dest: join(workDir, name), mode: '0600' } }));
	await runTasks(0, 'openstack-settings', vars, { inventory, postTasks });
	const read = (name: string) => readFileSync(join(workDir, name), 'utf8');
	return {
		config: await loadConfig(join(workDir, 'hostmonitor.yaml')),
		masakariConf: read('masakari.conf'),
		keys: parse(read('hostmonitor.yaml')),
		readFencing: () =>
			parseFencingFile(parseYaml('fencing.yaml', read('fencing.yaml'), fencingYamlOptions)),
	};
}

const login = {
	hostmonitor_bmc_username: 'a',
	hostmonitor_bmc_password: '{{ vault_bmc_password }}',
};
const [pdus = ''] =
	/^hostmonitor_bmc_defaults:\n +fallback[^`]+/m.exec(
		readFileSync('docs/install-ansible.md', 'utf8'),
	) ?? [];
const secondProofs = {
	ceph: { hostmonitor_block: { key: '{{ vault_ceph_key }}', mon_host: '10.2.0.1' } },
	block: parse(pdus),
	nfs: {},
};

/** The lines that the manual leaves to the operator. No host is read here, so nothing proves shared disks. */
const leftToOperator = { hostmonitor_kdump: true, hostmonitor_config: { vm_disks: 'shared' } };
const configurations = [
	...storages.map((storage) => [storage, 'yaml', {}] as const),
	['ceph', 'fullYaml', leftToOperator] as const,
	['nfs', 'fullYaml', leftToOperator] as const,
];

for (const [storage, lines, ownVariables] of configurations) {
	const withWhat = lines === 'yaml' ? 'alone' : 'with kdump and shared disks';
	test(`the variable for ${storage} ${withWhat} gives the manual's settings`, slow, async () => {
		const { [lines]: yaml, masakari } = readRecommended(storage);
		const { config, readFencing, masakariConf } = await render({
			...login,
			...secondProofs[storage],
			...ownVariables,
			hostmonitor_recommended: storage,
		});
		for (const [key, value] of masakari)
			assert.ok(masakariConf.includes(`\n${key} = ${value}\n`), key);
		const decisive = ({ settings }: typeof config) => {
			const { fencing, storm, gracePeriodMs, startsVms, evacuatesVms, holdsForDisks } = settings;
			return { fencing, storm, gracePeriodMs, startsVms, evacuatesVms, holdsForDisks };
		};
		assert.deepEqual(decisive(config), decisive(minimalConfig(parse(yaml))));
		assert.equal(readFencing().get('h2')?.fallback.length, storage === 'block' ? 1 : 0);
	});
}

test("the operator's variables are merged over the recommended ones", slow, async () => {
	const { keys } = await render({
		...login,
		hostmonitor_recommended: 'nfs',
		hostmonitor_grace_period: '99s',
		hostmonitor_config: { storm: { per_hour: 5 } },
	});
	assert.deepEqual(
		[keys.grace_period, keys.storm, keys.fencing],
		['99s', { recover_after: '10m', per_hour: 5 }, { mode: 'power-off' }],
	);
});

const cablings = [
	['two fabrics', { hostmonitor_storage2_interface: 'eth3' }, 'storage/storage2', 4],
	['Fibre Channel', { hostmonitor_storage_interface: 'none' }, 'management/tenant', 1],
] as const;
for (const [title, variables, networks, rowCount] of cablings) {
	test(`with ${title}, a host is evacuated only if ${networks} are all down`, slow, async () => {
		const { sequence, actions } = (await render(variables)).config.settings.matrix;
		const rows = Object.keys(actions).filter((row) => actions[row] === 'recovery');
		assert.equal(sequence.slice(0, 2).join('/'), networks);
		assert.deepEqual(
			rows.map((row) => row.split('/', 2).join('/')),
			Array(rowCount).fill('down/down'),
		);
	});
}

test('without further variables, both safe answers are written', slow, async () => {
	const agentOf = (name: string) => ({
		http_addr: `unix:///run/consul/${name}.sock`,
		token_file: '/etc/hostmonitor/consul.token',
	});
	const entries = Object.entries(addresses);
	const sites = entries.map(([name, at], i) => [name, { interface: `eth${i}`, join: [at] }]);
	assert.deepEqual((await render({})).keys, {
		networks: Object.fromEntries(entries.map(([name]) => [name, agentOf(name)])),
		mode: 'act',
		masakari: { cloud: 'monitor' },
		fencing: { mode: 'verify' },
		vm_disks: 'ask',
		agents: { controllers: 1, networks: Object.fromEntries(sites) },
	});
});
