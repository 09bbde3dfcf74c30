/** Message templates for findings about controllers, their Consul agents and KV. */

import { maxExpandedNames } from '../limits.ts';
import type { ControllerFindingFacts, EntryFault } from '../model/finding.ts';
import {
	countText,
	fixes,
	type MessageTemplates,
	nameListText,
	networksText,
	pauseText,
	shellQuote,
	shellQuotePath,
	unreadableKeyAdvice,
} from './text.ts';

const expiryText = (days: number): string =>
	days < 0
		? 'has expired'
		: `expires in ${days === 0 ? 'less than a day' : countText(days, 'day')}`;

const reinstall = 'run the Ansible playbook or the installer again';

const characterNames: readonly (readonly [RegExp, string])[] = [
	[/[“”„‘’‚«»]/, 'a typographic quote'],
	[/[\u2010-\u2015\u2212]/, 'a typographic dash'],
	[/\p{C}/u, 'an invisible character'],
];

/** Explains why an entry of `hosts` can match no host, and what to do. It has no final period. */
export function entryFaultText(fault: EntryFault): string {
	if (fault.kind === 'character') {
		const { character } = fault;
		const code = character.codePointAt(0)?.toString(16).toUpperCase().padStart(4, '0');
		const [, name = `the character ${character}`] =
			characterNames.find(([pattern]) => pattern.test(character)) ?? [];
		return `It has ${name} (U+${code}), which Masakari accepts in no host name. Retype it with letters, digits, . _ - and the wildcards * and ?`;
	}
	return fault.kind === 'too-many-names'
		? `It expands to more than ${maxExpandedNames} names. Use a smaller range, or a pattern with *`
		: 'It is not a valid range. Write it as n[01:12] or n{1,3}, with the lower bound first';
}

const showStatus = () => 'hostmonitor status';
const showAgents = () => "systemctl status 'consul@*'";
const showJournal = () => 'journalctl -t hostmonitor';

/** By finding code. */
export const controllerMessages: MessageTemplates<ControllerFindingFacts> = {
	'no-controller-works': {
		fix: showStatus,
		text: (_, fix) =>
			`No controller is running its checks. A host that fails now would not be evacuated. On each controller, run: ${fix}`,
	},
	'controller-silent': {
		fix: showStatus,
		text: ({ controller }, fix) =>
			`Controller ${controller} is not running its checks, or cannot write to Consul's KV. The other controllers decide without it. On ${controller}, run: ${fix}`,
	},
	'controller-cannot-notify': {
		fix: showStatus,
		text: ({ controller, error }, fix) =>
			`Controller ${controller} cannot notify Masakari: ${error}. Failed hosts are evacuated only if another controller can. On ${controller}, run: ${fix}`,
	},
	// A controller yields: after an error, it leaves recoveries to the others for a while.
	'stands-back': {
		text: ({ controller, error }) =>
			`${controller ? `Controller ${controller}` : 'This controller'} could not complete a recovery step (${error}). It lets the other controllers try first for up to 90 s, so the evacuation is delayed only if they fail too. If this repeats, fix that error.`,
	},
	'configuration-differs': {
		fix: () => 'hostmonitor validate',
		text: ({ controller }, fix) =>
			`Controller ${controller} has a different configuration from this one. They vote against each other, which can block an evacuation. To compare their digests, on both run: ${fix}`,
	},
	'hub-silent': {
		fix: showAgents,
		text: (_, fix) =>
			`The Consul cluster that stores the KV (usually management) is unreachable, has no quorum, or refuses requests. This controller cannot report failed hosts; if all controllers say so, none can. On each controller, run: ${fix}`,
	},
	'hub-unreadable': {
		fix: showAgents,
		text: ({ error }, fix) =>
			`Cannot use Consul's KV (${error}). This controller cannot report failed hosts without it; if all controllers say so, none can. On each controller, run: ${fix}`,
	},
	'network-unreadable': {
		fix: ({ network }) => `systemctl status consul@${shellQuote(network)}`,
		text: ({ network, controller, error }, fix) =>
			`${controller ? `Controller ${controller}` : 'This controller'} cannot query the Consul cluster on the ${network} network (${error}). It cannot tell which hosts have lost that network. Check its link to that network, then on ${controller || 'this controller'} run: ${fix}`,
	},
	'networks-lost': {
		fix: showAgents,
		text: ({ networks }, fix) =>
			`No controller can query Consul on ${networksText(networks)}. A host that fails now would not be evacuated. Check the switches, then on each controller run: ${fix}`,
	},
	'key-unreadable': {
		fix: ({ prefix, key }) => `consul kv get ${shellQuotePath(`${prefix}/${key}`)}`,
		text: ({ key, error }, fix) =>
			`The KV key ${key} cannot be parsed (${error}). Evacuations that depend on it are blocked. Save the output of ${fix} first. ${unreadableKeyAdvice(key)}`,
	},
	'key-too-new': {
		text: ({ key, error }) =>
			`A newer release wrote the KV key ${key} (${error}). This controller takes no action that depends on it, but one with that release still does. Do not delete the key. Upgrade this controller.`,
	},
	'lock-stuck': {
		fix: fixes.deleteKey,
		text: (_, fix) =>
			`The lock in KV has been held for over 2 min, longer than any controller needs it. No host can be evacuated. Once it is deleted, failed hosts may be powered off or evacuated at once. Unless somebody took it on purpose, run: ${fix}`,
	},
	paused: {
		fix: fixes.resume,
		text: (facts, fix) =>
			`Recoveries are paused (${pauseText(facts)}). No failed host is evacuated. When the pause ends, such hosts may be powered off or evacuated at once. If that work is done, run: ${fix}`,
	},
	'recover-ignored': {
		fix: fixes.deleteKey,
		text: ({ name }, fix) =>
			`The KV key recover/${name} does not expire within 15 min, or is dated in the future, so it was probably written by hand or with a wrong clock. It has no effect. To remove it, run: ${fix}`,
	},
	'watch-dead': {
		fix: () => "systemctl reload 'consul@*'",
		text: ({ watch }, fix) =>
			`The Consul watch handler ${watch} did not complete after a change. Failed hosts are still reported, some seconds later. To restart the watches on this controller, run: ${fix}`,
	},
	'step-failed': {
		fix: showJournal,
		text: ({ error }, fix) =>
			`A step of this controller's check failed (${error}). It is retried within 10 s. If this lasts for minutes, run: ${fix}`,
	},
	'check-failed': {
		fix: () => 'hostmonitor validate',
		text: ({ check }, fix) =>
			`The check hostmonitor-${check} ended with an error, so it did not do its work on this controller. To check the configuration, run: ${fix}`,
	},
	'check-late': {
		fix: showJournal,
		text: ({ check }, fix) =>
			`The check hostmonitor-${check} timed out, so it did not finish its work on this controller. Check this controller's load and disks, then run: ${fix}`,
	},
	'no-metrics': {
		text: ({ error }) =>
			`Cannot write the metrics (${error}). Prometheus gets no current values from this controller. Let the user consul write to metrics_dir.`,
	},
	'ca-ends': {
		fix: () => 'hostmonitor rotate ca --keys DIR',
		text: ({ network, days }, fix) =>
			`The CA certificate of the ${network} network ${expiryText(days)}. Without it the Consul agents cannot connect, and failed hosts may not be evacuated. Read docs/key-rotation.md, then run: ${fix}`,
	},
	'certificate-ends': {
		text: ({ network, days }) =>
			`The certificate of this controller's Consul agent on the ${network} network ${expiryText(days)}. Without it the agent cannot connect. To renew it, ${reinstall}.`,
	},
	'certificate-unreadable': {
		text: ({ network, error }) =>
			`Cannot read the certificate of this controller's Consul agent on the ${network} network (${error}). Its expiry is not monitored. To restore it, ${reinstall}.`,
	},
	'no-tls': {
		text: () =>
			'The Consul agents do not use TLS. Anyone who can reach a Consul server can take over its cluster. Enable TLS: see .github/SECURITY.md.',
	},
	'agent-port-open': {
		text: ({ network }) =>
			`The Consul agent of the ${network} network is reached over an unverified TCP port. A local user could take that port and steal hostmonitor's token. Set http_addr to a unix socket, or to https with ca_file.`,
	},
	'consul-vulnerable': {
		text: ({ network, version }) =>
			`Consul ${version} on the ${network} network has CVE-2021-37219. Any compute host can take over that cluster. Upgrade Consul.`,
	},
	'agent-names-differ': {
		text: ({ agents }) => {
			const names = Object.entries(agents).map(([network, name]) => `${name} on ${network}`);
			return `This controller's Consul agents have different node names (${names.join(', ')}). One machine would count as several hosts. Check each network's http_addr, then give the agents one node_name, or set networks.NAME.node_names.`;
		},
	},
	'datacenter-shared': {
		text: ({ networks, datacenter }) =>
			`The Consul clusters of ${networksText(networks)} have the same datacenter name, ${datacenter}. Swapped agent addresses would go unnoticed. Give each cluster its own name.`,
	},
	'keys-unknown': {
		text: ({ keys }) =>
			`This release ignores ${countText(keys.length, 'unknown KV key')} (${nameListText(keys)}). Hosts are evacuated regardless of such a key. If it was meant to hold a host, use hostmonitor maintenance.`,
	},
	'entry-fits-nobody': {
		text: ({ list, entry }) =>
			`The entry ${entry} in hosts.${list} matches no host, so it has no effect. A host that it was meant for is ${list === 'exclude' ? 'still' : 'not'} monitored. Check its spelling on every controller: entries are names, patterns with * and ?, or ranges such as n[1:4].`,
	},
	'entry-invalid': {
		text: ({ list, entry, fault }) =>
			`The entry ${entry} in hosts.${list} can match no host, so a host that it was meant for is ${list === 'exclude' ? 'still' : 'not'} monitored. ${entryFaultText(fault)}, on every controller.`,
	},
	'entry-ambiguous': {
		text: ({ list, entry, hosts }) =>
			`The entry ${entry} in hosts.${list} matches several hosts (${nameListText(hosts)}), so it ${list === 'exclude' ? 'excludes all' : 'includes none'} of them. Write the host's full name, on every controller.`,
	},
	'session-refused': {
		fix: () => 'hostmonitor render --acl',
		text: ({ error }, fix) =>
			`Consul refused to create a session (${error}). This controller cannot take the lock, so it cannot report failed hosts. For the policy that its token needs, run: ${fix}`,
	},
	'write-refused': {
		fix: () => 'hostmonitor render --acl',
		text: ({ keys, error }, fix) =>
			`This controller cannot write to Consul's KV (keys: ${nameListText(keys)}; ${error}). It may be unable to report failed hosts. For the policy that its token needs, run: ${fix}`,
	},
	'address-stray': {
		text: ({ name, network, address, expected, found }) =>
			`The ${network} agent of ${name} has the address ${address}, which belongs to the network of ${found}, not of ${expected}. A failure of its ${network} link would go unnoticed. Correct the interface in the Ansible inventory or in hostmonitor.yaml, then ${reinstall}. Only if you manage the agent yourself, correct its bind_addr.`,
	},
	'interface-missing': {
		text: ({ network, expected }) =>
			`This controller has no interface ${expected} with an address, so the Consul agent of the ${network} network cannot bind to it. Correct the interface in the Ansible inventory, or under agents.networks in hostmonitor.yaml.`,
	},
	// Healthy hosts do not answer TCP probes of their gossip port.
	'doors-silent': {
		text: ({ network, names }) =>
			`TCP probes of the gossip port get no answer on the ${network} network from ${nameListText(names)}, although Consul lists each as up. A false alarm of gossip could cause an evacuation. In the firewall, open TCP to the port that consul members shows for them on that network.`,
	},
	'reaches-missing': {
		text: ({ network, names, lacks }) =>
			`The ${network} agent of ${nameListText(names)} lacks the Consul checks of reaches.json, which test the host's other networks from the host itself. Without them, an agent's changed address could look like a lost network, and a running host could be evacuated. To add them, ${lacks ? "list the controllers' addresses in agents.networks.NETWORK.join, and follow docs/existing-consul.md#add-the-reachability-checks" : reinstall}.`,
	},
	'event-unsent': {
		fix: () => 'hostmonitor events --test',
		text: ({ id, controller, error, lost }, fix) =>
			`The event ${id} could not be delivered (${error}), and ${lost ? 'is no longer retried' : 'will be retried'}. You may have missed an alert. On ${controller}, run: ${fix}`,
	},
	'events-not-loaded': {
		text: () =>
			`Events are configured, but this controller's Consul agent lacks the check hostmonitor-events, so it sends none. To add the check, ${reinstall}.`,
	},
	'raft-refused': {
		text: ({ network }) =>
			`The token of the ${network} network may not list Consul's Raft peers. A compute host could claim to be a server, and escape monitoring. Add operator = "read" to the token's policy.`,
	},
	'autopilot-cleans': {
		fix: () => 'consul operator autopilot set-config -cleanup-dead-servers=false',
		text: ({ network }, fix) =>
			`Consul's autopilot removes dead servers on the ${network} network. A crashed server then looks cleanly shut down, and is not evacuated. With CONSUL_HTTP_ADDR set to an agent of that network, run: ${fix}`,
	},
	'autopilot-unknown': {
		fix: () => 'consul operator autopilot get-config',
		text: ({ network, error }, fix) =>
			`Cannot read Consul's autopilot settings on the ${network} network (${error}). If CleanupDeadServers is true, a crashed server is not evacuated. With CONSUL_HTTP_ADDR set to an agent of that network, run: ${fix}`,
	},
};
