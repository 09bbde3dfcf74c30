/**
 * The agents of fence-agents 4.12 and two later ones, from their metadata and source: which options select
 * the host, whether `off` can be a guess, and where secrets go. `test/system/fencing/known-agents.test.ts` compares it with the metadata.
 */

import { basename } from 'node:path';

export interface KnownAgent {
	/** Without one of these the agent addresses no host. It ignores what is in neither list. */
	readonly required: readonly string[];
	readonly optional: readonly string[];
	/** Why its `off` is no reading of the power. With `guessesWith`, only if that `name=value` is set. */
	readonly guess?: string;
	readonly guessesWith?: RegExp;
	/** The program in whose arguments it puts its secrets, where every local user could read them. */
	readonly passesSecretsTo?: SecretsReceiver | undefined;
}

type SecretsReceiver = 'ipmitool' | 'net-snmp' | 'its helper';

type Guess = Pick<KnownAgent, 'guess' | 'guessesWith'>;
const missingIsOff = 'reports off for a machine that it does not find';
const withMissingAsOff: Guess = { guess: missingIsOff, guessesWith: /^missing_as_off=/ };
const noPower: Guess = { guess: 'does not switch the power, and cannot read it' };
const onVmwareServer1: Guess = { guess: missingIsOff, guessesWith: /^vmware_type=server1$/i };
const withNetworkFencing: Guess = { ...noPower, guessesWith: /^network_fencing=/ };

/** Agents without `fence_`, their selecting options (`?`: optional), and their guess. */
const rows: readonly (readonly [agents: string, selectors: string, guess?: Guess])[] = [
	// BMCs. They ignore `plug`, unless `port_as_ip` makes it their address.
	['ipmilan ipmilanplus idrac ilo3 ilo4 ilo5 imm', 'ip target?'],
	['redfish', 'ip systems_uri?'],
	['alom amt drac ilo ilo2 ilo_mp ilo_ssh ilo3_ssh ilo4_ssh ilo5_ssh rsa rsb', 'ip'],
	['drac5', 'ip plug?'],
	// PDUs and chassis
	['apc lindypdu', 'ip plug switch?'],
	['apc_snmp cdu cyberpower_ssh eaton_snmp emerson eps ipdu netio powerman raritan', 'ip plug'],
	['raritan_px3 tripplite_snmp wti hds_cb ibmblade ilo_moonshot intelmodular', 'ip plug'],
	['eaton_ssh shelly_gen2', 'ip plug'],
	['bladecenter hpblade', 'ip plug', withMissingAsOff],
	['cisco_ucs', 'ip plug suborg?', withMissingAsOff],
	// Hypervisors and clouds
	['docker ibmz ldom pve vmware_rest vmware_soap vmware_vcloud', 'ip plug'],
	['vbox virsh', 'ip plug', withMissingAsOff],
	['zvmip', 'ip plug', { guess: missingIsOff }],
	['skalar', 'ip plug', { guess: 'reports off for a VM whose hypervisor does not answer' }],
	['vmware', 'ip plug vmware_datacenter?', onVmwareServer1],
	['rhevm', 'ip plug', { guess: 'reports off if the answer has no status' }],
	['lpar', 'ip plug managed', { guess: 'reports off for a partition that its HMC has lost' }],
	['xenapi', 'plug session_url'],
	['aliyun aws ibm_vpc', 'plug region?'],
	['azure_arm', 'plug resourceGroup? subscriptionId?', withNetworkFencing],
	['gce', 'plug zone? project?', { ...noPower, guessesWith: /^baremetalsolution=/ }],
	['ibm_powervs', 'plug instance'],
	['kubevirt', 'plug namespace? kubeconfig?'],
	['ironic', 'plug auth_url'],
	['openstack', 'plug? uuid?'],
	['ecloud', 'plug'],
	// No power control
	['crosslink', 'crosscableip', { guess: 'reports off if a ping gets no answer' }],
	['sbd', 'plug devices', { guess: 'reports off once it has written its request to a disk' }],
	['dummy', 'status_file?', { guess: 'reports what a file says' }],
	['ovh rcd_serial', '', { guess: 'cannot read the power' }],
	['brocade cisco_mds ifmib sanbox2', 'ip plug', noPower],
	['ack_manual compute evacuate heuristics_ping kdump mpath scsi', '', noPower],
];

const secretsReceivers: readonly (readonly [agents: RegExp, receiver: SecretsReceiver])[] = [
	[/^(ipmilan|ipmilanplus|idrac|ilo[345]|imm)$/, 'ipmitool'],
	[/_snmp$|^(cisco_mds|emerson|ibmblade|ifmib|intelmodular|ipdu|lindypdu)$/, 'net-snmp'],
	[/^vmware$/, 'its helper'],
];

export const knownAgents: ReadonlyMap<string, KnownAgent> = new Map(
	rows.flatMap(([agents, selectors, guess]) => {
		const required = selectors.match(/\w+(?= |$)/g) ?? [];
		const known = { required, optional: selectors.match(/\w+(?=\?)/g) ?? [], ...guess };
		return agents.split(' ').map((name) => {
			const [, passesSecretsTo] = secretsReceivers.find(([names]) => names.test(name)) ?? [];
			return [`fence_${name}`, { ...known, passesSecretsTo }] as const;
		});
	}),
);

/** Looks an agent up by its file name, in whichever folder it is. */
export const knownAgentAt = (path: string): KnownAgent | undefined =>
	knownAgents.get(basename(path, '.py'));
