/** The cloud of docs/tutorial.md on the test hosts: its names and addresses, and what its hosts have at first. */

import { identityOf, setHardware } from '../hosts/hardware.ts';
import type { Hosts } from '../hosts/hosts.ts';
import { startRabbitmq } from '../hosts/rabbitmq.ts';

export interface Member {
	/** Its name in the tutorial, which is also its hostname. */
	readonly name: string;
	/** Its name for `test/support/bin/hosts`. */
	readonly host: string;
	readonly number: number;
}

const membersOf = (role: string, offset: number): Member[] =>
	[1, 2, 3].map((n) => ({ name: `${role}-${n}`, host: `h${offset + n}`, number: offset + n }));

export const controllers = membersOf('control', 0);
export const computes = membersOf('compute', controllers.length);

export const bridgeAddress = '10.77.0.1';
/** On the storage network. */
export const cephAddress = '10.80.0.100';
/** That of control-1 on the management network, which runs the only node of RabbitMQ. */
export const internalAddress = '10.78.0.1';
export const keystonePort = 5000;
/** The port of the server behind the imitated `openstack` command. */
export const httpPort = 8080;
export const admin = { name: 'admin', password: 'open-sesame', role: 'admin' } as const;

export const sshAddressOf = ({ number }: Member) => `10.77.0.${number + 1}`;
/** The BMC of compute-3 has the address that the tutorial names. */
export const bmcAddressOf = ({ number }: Member) => `10.9.0.${number - controllers.length}`;

const writeFile = (hosts: Hosts, { host }: Member, path: string, input: string) =>
	hosts.sh(host, `umask 022; mkdir -p "$(dirname ${path})"; cat >${path}`, { input });

async function startUnit(hosts: Hosts, member: Member, unit: string, text: string): Promise<void> {
	const file = `${text}\n[Install]\nWantedBy=multi-user.target\n`;
	await writeFile(hosts, member, `/etc/systemd/system/${unit}.service`, file);
	await hosts.sh(member.host, `systemctl -q enable --now ${unit}`);
}

/** Gives a host its name and its three interfaces. Both must survive its power cycles. */
async function prepareHost(hosts: Hosts, member: Member): Promise<void> {
	const { name, host, number } = member;
	await hosts.sh(host, `echo ${name} >/etc/hostname && hostname ${name}`);
	// With a new MAC address after a boot, the other hosts would send to the old one for a while.
	const commands = ['br-mgmt', 'br-tenant', 'br-storage'].flatMap((link, index) => [
		`ip link add link host0 name ${link} address 02:00:00:00:0${index + 1}:0${number} type macvlan mode bridge`,
		`ip addr add 10.${78 + index}.0.${number}/24 dev ${link}`,
		`ip link set ${link} up`,
	]);
	const lines = [
		...[
			'[Unit]',
			'Before=network-online.target',
			'[Service]',
			'Type=oneshot',
			'RemainAfterExit=yes',
		],
		...['ip link set host0 up', ...commands].map((command) => `ExecStart=${command}`),
	];
	await startUnit(hosts, member, 'interfaces', lines.join('\n'));
}

const cephConf = `[global]\n\tmon_host = [v2:${cephAddress}:3300/0] [v2:${cephAddress}:3301/0]\n`;
const apiConf = (type: string) => `[keystone_authtoken]\nservice_type = ${type}\n`;

/** Below /etc/kolla, as kolla-ansible 22 places them. Masakari has its defaults, so all engines retry. */
const controllerFiles = {
	'masakari-api/masakari.conf': apiConf('instance-ha'),
	'masakari-engine/masakari.conf': '[DEFAULT]\n',
	'nova-api/nova.conf': apiConf('compute'),
	'cinder-volume/ceph/ceph.conf': cephConf,
	'cinder-volume/cinder.conf': `[DEFAULT]\nenabled_backends = rbd-1
[rbd-1]\nvolume_driver = cinder.volume.drivers.rbd.RBDDriver\nrbd_user = cinder\n`,
};
const computeFiles = {
	'nova-compute/ceph.conf': cephConf,
	'nova-compute/nova.conf': `[DEFAULT]\ntransport_url = rabbit://openstack:secret@${internalAddress}:5672//
[libvirt]\nimages_type = rbd\nrbd_user = nova
[service_user]\nsend_service_user_token = true\n`,
};

/** The host reaches the BMCs, and has a unit with the name of Masakari's own monitor. */
export async function prepareController(hosts: Hosts, member: Member): Promise<void> {
	await prepareHost(hosts, member);
	await hosts.sh(member.host, `ip addr add 10.9.0.${100 + member.number}/24 dev host0`);
	for (const [path, text] of Object.entries(controllerFiles))
		await writeFile(hosts, member, `/etc/kolla/${path}`, text);
	const monitor = 'kolla-masakari_hostmonitor-container';
	await startUnit(hosts, member, monitor, '[Service]\nExecStart=sleep infinity');
	const names = computes.map(({ name }) => name);
	if (member.number === 1) await startRabbitmq(hosts, member.host, internalAddress, names);
	else await hosts.sh(member.host, 'ln -s /usr/bin/true /usr/local/bin/docker');
}

/** The host has a BMC, and its VMs' disks in Ceph. */
export async function prepareCompute(hosts: Hosts, member: Member): Promise<void> {
	await prepareHost(hosts, member);
	const hardware = { ...identityOf(member.number), channels: { 1: bmcAddressOf(member) } };
	await setHardware(hosts, member.host, hardware);
	for (const [path, text] of Object.entries(computeFiles))
		await writeFile(hosts, member, `/etc/kolla/${path}`, text);
}
