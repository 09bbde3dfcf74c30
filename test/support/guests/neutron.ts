/**
 * A flat network of Neutron on the lab's tenant switch. Open vSwitch forwards in user space, so it
 * needs no kernel module. There are no routers, security groups or DHCP.
 */

import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { authOptions, brokerUrl, commonSections, iniText } from '../openstack/backends.ts';
import type { OpenStack } from '../openstack/openstack.ts';
import { textAt } from '../openstack/real-keystone.ts';
import { createService, type Service, type Site } from '../openstack/service.ts';
import { networks } from './agents.ts';
import type { Machine } from './machine.ts';

/** `linux/init` has the same prefix. */
const addressOf = (number: number) => `192.0.2.${number}`;

/** Returns a host's Open vSwitch and its agent, in the order in which they must be started. */
export function createSwitchServices(site: Site, { name, root }: Machine): Service[] {
	const log = '/run/neutron-agent.log';
	const config = iniText({
		DEFAULT: { transport_url: brokerUrl(site), host: name, log_file: log, use_stderr: 'true' },
		ovs: { datapath_type: 'netdev', bridge_mappings: 'tenant:br-tenant' },
		securitygroup: { firewall_driver: 'noop' },
		...commonSections(site),
	});
	const daemon = (program: string, socket: string, ...script: string[]) =>
		createService(site, {
			name: `${program}-${name}`,
			command: ['sh', '-ec', script.join('\n')],
			isReady: () => existsSync(`${root()}/run/openvswitch/${socket}`),
		});
	return [
		daemon(
			'ovsdb-server',
			'db.sock',
			'mkdir -p /run/openvswitch',
			'[ -e /var/lib/ovs.db ] || ovsdb-tool create /var/lib/ovs.db',
			'exec ovsdb-server /var/lib/ovs.db --remote=punix:db.sock --remote=ptcp:6640:127.0.0.1',
		),
		daemon(
			'ovs-vswitchd',
			'br-tenant.mgmt',
			'ovs-vsctl --no-wait init -- --may-exist add-br br-tenant -- set bridge br-tenant datapath_type=netdev',
			// The kernel still gets this card's packets, so Consul's agent keeps its address there.
			`ovs-vsctl --no-wait --may-exist add-port br-tenant net${networks.indexOf('tenant')}`,
			'sysctl -q net.ipv4.conf.all.arp_ignore=1',
			'exec ovs-vswitchd --disable-system',
		),
		createService(site, {
			name: `neutron-agent-${name}`,
			command: [
				...['neutron-openvswitch-agent', '--config-file'],
				site.write(`conf/neutron-${name}.conf`, config),
			],
			// Neutron binds no port to a host whose agent has not reported.
			isReady: () => readFileSync(`${root()}${log}`, 'utf8').includes('iteration:0 completed'),
		}),
	];
}

/** Restarts Neutron's server with what agents need. VMs without ports are spared those processes. */
export async function enablePortBinding({ site, service }: OpenStack): Promise<void> {
	const options = iniText({
		DEFAULT: {
			rpc_workers: 1,
			notify_nova_on_port_status_changes: 'true',
			notify_nova_on_port_data_changes: 'true',
		},
		ml2: { type_drivers: 'local,flat', mechanism_drivers: 'openvswitch' },
		nova: authOptions(site, 'nova'),
	});
	appendFileSync(site.path('conf', 'neutron.conf'), options);
	await service('neutron-server').restart();
}

/** Creates the network, and gives this process an address in it. Returns a function that adds a port. */
export async function createNetwork({ site, rest }: OpenStack, tenantSwitch: string) {
	const create = async (kind: string, fields: object) => {
		const url = `${site.url('neutron')}/v2.0/${kind}s`;
		return textAt(await rest('POST', url, { [kind]: fields }), kind, 'id');
	};
	const network_id = await create('network', {
		'provider:network_type': 'flat',
		'provider:physical_network': 'tenant',
	});
	const cidr = `${addressOf(0)}/24`;
	await create('subnet', { network_id, cidr, ip_version: 4, enable_dhcp: false });
	await site.run(['ip', 'address', 'replace', `${addressOf(1)}/24`, 'dev', tenantSwitch]);
	// In user space, Open vSwitch would pass on checksums that the kernel has left to a card.
	await site.run(['ethtool', '--offload', tenantSwitch, 'tx', 'off']);
	let nextNumber = 0x10;
	return async () => {
		const number = nextNumber++;
		const [address, mac_address] = [addressOf(number), `fa:16:3e:00:00:${number.toString(16)}`];
		const fixed_ips = [{ ip_address: address }];
		return { id: await create('port', { network_id, mac_address, fixed_ips }), address };
	};
}
