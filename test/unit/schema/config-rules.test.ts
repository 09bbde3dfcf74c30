/** Tests the rules for hostmonitor.yaml that go beyond its schema. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
	configErrorsOf,
	configWithStorageSameAs,
	minimalConfig,
	testInvalidConfigs,
} from '#test/fixtures/samples/config.ts';

testInvalidConfigs([
	{
		name: 'a block on an unknown network, and in mode verify',
		text: `${minimalConfig}fencing: { mode: verify, block: ceph }\n`,
		expected: [
			'6:33: fencing.block: "ceph" is not a configured network, expected one of: management, tenant, storage',
			'6:33: fencing.block: needs fencing.mode: power-off. Set that. Only hosts that have a BMC in fencing.yaml are powered off',
		],
	},
	{
		name: 'a block_after that is too short, and without a block',
		text: `${minimalConfig}fencing: { mode: power-off, block_after: 1m }\n`,
		expected: [
			'6:42: fencing.block_after: expected a duration with its unit, such as 15s, from 5m to 24h',
			'6:42: fencing.block_after: needs fencing.block. See docs/fencing.md#cephs-blocklist',
		],
	},
	{
		name: 'recover_after without fencing and Keystone',
		text: `${minimalConfig.replace(/masakari:.*/, 'masakari: { endpoint: http://m:15868, auth: none }')}storm: { recover_after: 5m }\n`,
		expected: [
			'6:25: storm.recover_after: needs fencing.mode: power-off. See docs/rack-failure.md',
			'6:25: storm.recover_after: needs Nova, which hostmonitor can only find through Keystone. Set masakari: { cloud: NAME }',
		],
	},
	{
		name: 'evacuate_vms: auto with local disks, and without fencing and Keystone',
		text: `${minimalConfig.replace('cloud: monitor', 'endpoint: "http://masakari/v1", auth: none')}evacuate_vms: auto\nfencing: { mode: none }\nvm_disks: local\n`,
		expected: [
			'6:15: evacuate_vms: auto needs fencing, which proves that a host is off. See docs/fencing.md',
			'6:15: evacuate_vms: auto needs vm_disks: shared or ask, because an evacuation erases local disks',
			'6:15: evacuate_vms: auto needs Nova, which hostmonitor can only find through Keystone. Set masakari: { cloud: NAME }',
		],
	},
	{
		name: 'evacuate_vms: auto with kept disks, and without forced_down',
		text: `${minimalConfig}evacuate_vms: auto\nfencing: { mode: verify, force_down: false }\nvm_disks: ask\n`,
		expected: [
			'6:15: evacuate_vms: auto with vm_disks: ask needs fencing.force_down, which keeps new VMs off a fenced host',
		],
	},
	{
		name: 'vm_disks: ask without Keystone',
		text: `${minimalConfig.replace('cloud: monitor', 'endpoint: "http://masakari/v1", auth: none')}vm_disks: ask\n`,
		expected: [
			'6:11: vm_disks: ask needs Nova, which hostmonitor can only find through Keystone. Set masakari: { cloud: NAME }',
		],
	},
	{
		name: 'a hub that is not a configured network',
		text: `${minimalConfig}hub: mgmt
`,
		expected: [
			'6:6: hub: "mgmt" is not a configured network, expected one of: management, tenant, storage',
		],
	},
	...['nosuch', 'storage'].map((other) => ({
		name: `same_as: ${other}, which has no agent`,
		text: configWithStorageSameAs(other),
		expected: [
			`4:23: networks.storage.same_as: "${other}" is not a network with its own Consul agent. Name one that has http_addr`,
		],
	})),
	{
		name: 'settings for the agent of a network that has none',
		text: `${configWithStorageSameAs('management')}agents: { networks: { storage: { interface: br0 } } }
`,
		expected: [
			'6:32: agents.networks.storage: has no agent of its own, because of same_as. Move these settings to agents.networks.management',
		],
	},
	{
		name: 'two networks behind one agent (I5)',
		text: minimalConfig.replace('8510"', '8500/"'),
		expected: [
			'3:24: networks.tenant.http_addr: is the same address as that of management. If the two networks share a link, replace it with same_as: management',
		],
	},
	{
		name: 'no network named storage and no matrix',
		text: minimalConfig.replace('storage', 'disks'),
		expected: [
			'2:3: networks: the default matrix needs a network named storage. Add that network, or set matrix_file',
		],
	},
	...['cloud: monitor, endpoint: "http://m/v1"', 'auth: none', 'endpoint: "http://m/v1"'].map(
		(keys) => ({
			name: `a masakari section with just ${keys}`,
			text: minimalConfig.replace('cloud: monitor', keys),
			expected: ['5:11: masakari: expected { cloud: NAME }, {} or { endpoint: URL, auth: none }'],
		}),
	),
]);

const addresses = [
	'127.0.0.1:8500',
	'ftp://127.0.0.1',
	'http://',
	'http://127.0.0.1:8500/v1',
	'http://127.0.0.1:8500?dc=a',
	'http://127.0.0.1:99999',
	'http://user:hunter2@127.0.0.1:8500',
];
for (const address of addresses) {
	test(`rejects the agent address ${address} without quoting it (I7, I8)`, async () => {
		const lines = await configErrorsOf(minimalConfig.replace('http://127.0.0.1:8510', address));
		assert.deepEqual(lines, [
			'3:24: networks.tenant.http_addr: expected an address such as unix:///run/consul/management.sock or http://127.0.0.1:8500, without user, path or query',
		]);
	});
}
