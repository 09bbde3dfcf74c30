/**
 * Prepares the cloud whose secrets are markers, up to the operator's files for the playbook. h1 is the
 * controller, h2 and h3 are the compute hosts, and h4 is a PDU.
 */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { consulBinary } from '#test/support/consul/agent.ts';
import { provideFencePackages } from '../fence-packages.ts';
import { identityOf, setHardware } from '../hardware.ts';
import { type Hosts, sshKey } from '../hosts.ts';
import { startRabbitmq } from '../rabbitmq.ts';
import { markers } from './markers.ts';

const [bridge, controller, pdu] = ['10.77.0.1', '10.77.0.2', '10.77.0.5'];
const novaConf = `[DEFAULT]\ntransport_url = rabbit://nova:${markers.novaRabbitPassword}@${controller}:5672//\n`;
const passwordFile = '/etc/bmc-password';

/** The state of an outlet of an APC MasterSwitch, without the outlet's number. 1 is on, and 2 is off. */
const outletOid = '.1.3.6.1.4.1.318.1.1.4.4.2.1.3';
const snmpdConf = `rwcommunity ${markers.snmpCommunity}
createUser admin SHA ${markers.snmpAuthPassword} AES ${markers.snmpPrivPassword}
rwuser admin priv
override -rw ${outletOid}.1 integer 1
override -rw ${outletOid}.2 integer 1
`;

const sessions = ['10.77.0.3:0', '10.77.0.4:0'].map((addr) => ({
	entity_name: 'client.nova',
	addrs: { addrvec: [{ addr }] },
	socket_addr: { addr },
	caps: { text: 'profile rbd' },
}));
const cephAnswer = {
	quorum_names: ['a'],
	quorum_age: 3600,
	monmap: { fsid: 'a' },
	blocklist: {},
	health: { checks: {} },
	mgrmap: { available: true },
	pgmap: { pgs_by_state: [] },
};
/** Exists on h1 once the stand-in for `ceph` has run. */
export const cephProofFile = '/srv/ceph/has-run';
const cephStandIn = `#!/bin/sh
touch ${cephProofFile}
case "$*" in
*sessions) echo '${JSON.stringify(sessions)}' ;;
*) echo '${JSON.stringify(cephAnswer)}' ;;
esac
`;
const installCephStandIn = `set -e
	umask 022
	mkdir -p /srv/ceph-common/DEBIAN /srv/ceph-common/usr/bin
	install -d -m 777 /srv/ceph
	cd /srv/ceph-common
	cat >usr/bin/ceph
	chmod 755 usr/bin/ceph
	printf 'Package: ceph-common\\nVersion: 1\\nArchitecture: all\\n' >DEBIAN/control
	dpkg-deb -b . ../ceph-common.deb 2>&1
	dpkg -i ../ceph-common.deb 2>&1`;

export async function prepareHosts(hosts: Hosts, downloadDir: string): Promise<void> {
	const wanted = ['fence-agents', 'ipmitool', 'snmp', 'snmpd', 'curl', 'apprise'];
	await provideFencePackages(hosts, ['h1', 'h4'], downloadDir, wanted);
	const startPdu = `set -e
		cat >/srv/snmpd.conf
		apt-get -qq update
		apt-get -qq -y --no-install-recommends install snmpd </dev/null
		cp /srv/snmpd.conf /etc/snmp/snmpd.conf
		chown Debian-snmp /etc/snmp/snmpd.conf
		systemctl restart snmpd`;
	await hosts.sh('h4', startPdu, { input: snmpdConf });
	await hosts.sh('h1', installCephStandIn, { input: cephStandIn });
	const writePassword = `useradd --system --user-group consul && cat >${passwordFile} && chown consul ${passwordFile}`;
	await hosts.sh('h1', writePassword, { input: markers.ipmiScriptPassword });
	for (const number of [2, 3]) await setHardware(hosts, `h${number}`, identityOf(number));
	await startRabbitmq(hosts, 'h1', controller, ['h2', 'h3']);
	// /srv is not searched for secrets, so any other copy of Nova's password is a leak.
	const writeNovaConf =
		'mkdir -p /srv/kolla/nova-compute && cat >/srv/kolla/nova-compute/nova.conf';
	for (const host of ['h2', 'h3']) await hosts.sh(host, writeNovaConf, { input: novaConf });
}

const ipmi = (ipport: number, login: object) => ({
	agent: 'fence_ipmilan',
	options: { ip: bridge, ipport, lanplus: true, cipher: 3, username: 'admin', ...login },
});
const snmp = (plug: number, login: object) => ({
	agent: 'fence_apc_snmp',
	options: { ip: pdu, plug, ...login },
});
const redfishLogin = { username: 'admin', password: markers.redfishPassword, ssl_insecure: true };

/** A host is off only if all its outlets are, so one failure of h2 runs every agent's power-off. */
const outletsOfH2 = [
	ipmi(6232, { password: markers.ipmiPassword }),
	{ agent: 'fence_redfish', options: { ip: bridge, ...redfishLogin } },
	snmp(1, { community: markers.snmpCommunity }),
	snmp(2, {
		snmp_version: '3',
		username: 'admin',
		snmp_auth_prot: 'SHA',
		password: markers.snmpAuthPassword,
		snmp_priv_prot: 'AES',
		snmp_priv_passwd: markers.snmpPrivPassword,
	}),
];

/** Writes the operator's files into the playbook's folder, and returns their names. */
export function writeOperatorFiles(folder: string, packageFile: string): string[] {
	const vars = {
		ansible_user: 'root',
		ansible_ssh_private_key_file: sshKey,
		ansible_ssh_common_args: '-o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null',
		hostmonitor_consul: consulBinary(),
		hostmonitor_package: packageFile,
		hostmonitor_management_interface: 'host0',
		hostmonitor_storage_interface: 'host0',
		hostmonitor_matrix: join(folder, 'matrix.yaml'),
		hostmonitor_clouds: join(folder, 'clouds.yaml'),
		hostmonitor_admin: 'admin',
		node_config_directory: '/srv/kolla',
		hostmonitor_rabbitmq: { url: `http://${controller}:15672` },
		hostmonitor_fencing: 'power-off',
		hostmonitor_block: { key: markers.cephKey, mon_host: bridge },
		hostmonitor_events: ['/usr/lib/hostmonitor/events/apprise', '/etc/hostmonitor/events.apprise'],
		hostmonitor_events_curl: `url = "http://${bridge}:8080/${markers.webhookToken}"`,
		hostmonitor_events_apprise: `json://admin:${markers.apprisePassword}@${bridge}:8080`,
		hostmonitor_config: { vm_disks: 'shared', metrics_dir: '/var/lib/hostmonitor-metrics' },
	};
	const computeHosts = {
		h2: { ansible_host: '10.77.0.3', hostmonitor_bmc: { outlets: outletsOfH2 } },
		h3: {
			ansible_host: '10.77.0.4',
			hostmonitor_bmc: ipmi(6233, { password_script: `cat ${passwordFile}` }),
		},
	};
	const auth = {
		auth_url: `http://${bridge}:5000/v3`,
		username: 'admin',
		password: markers.adminPassword,
		user_domain_name: 'Default',
		project_name: 'admin',
		project_domain_name: 'Default',
	};
	const files = {
		'inventory.yml': JSON.stringify({
			control: { hosts: { h1: { ansible_host: controller } } },
			compute: { hosts: computeHosts },
			all: { vars },
		}),
		'clouds.yaml': JSON.stringify({ clouds: { admin: { auth } } }),
		'matrix.yaml': JSON.stringify({
			sequence: ['management', 'tenant', 'storage'],
			matrix: [{ health: ['down', 'down', 'down'], action: ['recovery'] }],
		}),
		'vault-password': markers.vaultPassword,
		'unevaluable.yml': `hostmonitor_events_curl: 'url = "http://${bridge}/${markers.webhookToken}{#"'\n`,
	};
	for (const [name, text] of Object.entries(files))
		writeFileSync(join(folder, name), text, { mode: 0o600 });
	return Object.keys(files);
}
