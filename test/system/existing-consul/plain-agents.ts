/** A controller and a compute host whose Consul agents know nothing of hostmonitor, beside the stand-in for OpenStack. */

import { consulBinary } from '#test/support/consul/agent.ts';
import { eventually } from '#test/support/eventually.ts';
import { type Hosts, startHosts } from '../hosts/hosts.ts';

export const [controller, compute] = ['h1', 'h2'];
export const keystoneUrl = 'http://10.77.0.1:5000/v3';
const networks = ['management', 'tenant', 'storage'];

/** Starts an agent on each network, with Consul's default ports, and without script checks, TLS or ACLs. */
async function startPlainAgents(hosts: Hosts, host: string, hostNumber: number): Promise<void> {
	await hosts.copy(host, consulBinary(), '/usr/bin/consul');
	await hosts.sh(host, 'chmod 755 /usr/bin/consul; useradd --system consul');
	for (const [index, network] of networks.entries()) {
		const address = `10.${index}.0.1${hostNumber}`;
		const config = {
			datacenter: network,
			data_dir: `/var/lib/consul-${network}`,
			bind_addr: address,
			client_addr: address,
			addresses: { http: '127.0.0.1' },
			ports: { http: 8500 + 10 * index },
			...(host === controller
				? { server: true, bootstrap_expect: 1 }
				: { retry_join: [`10.${index}.0.11`], retry_interval: '1s' }),
		};
		const unit = `[Service]
			User=consul
			StateDirectory=consul-${network}
			ExecStart=/usr/bin/consul agent -config-dir /etc/consul.d/${network}`;
		const script = `set -e; umask 022
			ip address add ${address}/24 dev host0
			mkdir -p /etc/consul.d/${network}
			cat >/etc/consul.d/${network}/consul.json
			echo '${unit}' >/etc/systemd/system/consul-${network}.service
			systemctl start consul-${network}`;
		await hosts.sh(host, script, { input: JSON.stringify(config) });
	}
}

/** Returns once each cluster lists the compute host. */
export async function startPlainCloud(): Promise<Hosts> {
	const hosts = await startHosts(2, 'bookworm');
	hosts.startOnBridge('../existing-consul/openstack-beside-hosts.ts');
	await Promise.all([startPlainAgents(hosts, controller, 1), startPlainAgents(hosts, compute, 2)]);
	for (const port of [8500, 8510, 8520]) {
		const command = `consul catalog nodes -http-addr=127.0.0.1:${port} | grep ${compute}`;
		await eventually(() => hosts.sh(controller, command), { what: 'a cluster', everyMs: 2000 });
	}
	return hosts;
}
