/** Message templates for findings about controllers, their Consul agents and KV. */

import type { ControllerFindingFacts } from '../model/finding.ts';
import {
	fixes,
	type MessageTemplates,
	nameListText,
	overrideText,
	shellQuote,
	shellQuotePath,
} from './text.ts';

/** By finding code. */
export const controllerMessages: MessageTemplates<ControllerFindingFacts> = {
	'no-controller-works': {
		fix: () => 'hostmonitor status',
		text: (_, fix) => `no controller works: type ${fix} on each`,
	},
	'controller-silent': {
		fix: () => 'hostmonitor status',
		text: ({ controller }, fix) => `controller ${controller} is silent: type ${fix} there`,
	},
	'controller-cannot-notify': { text: ({ controller, error }) => `on ${controller}: ${error}` },
	// A controller yields: after an error, it leaves recoveries to the others for a while.
	'stands-back': {
		text: ({ controller, error }) =>
			controller
				? `${controller} leaves recoveries to the others: ${error}`
				: `this controller leaves recoveries to the others for a while: ${error}`,
	},
	'configuration-differs': {
		fix: () => 'hostmonitor validate',
		text: ({ controller }, fix) =>
			`${controller} has another configuration: compare what ${fix} prints`,
	},
	'hub-silent': { text: () => 'no decisions: the hub does not answer' },
	'hub-unreadable': { text: ({ error }) => `KV: ${error}` },
	'network-unreadable': {
		text: ({ network, controller, error }) =>
			`${network} cannot be read${controller ? ` by ${controller}` : ''}: ${error}`,
	},
	'networks-lost': { text: ({ networks }) => `no controller can read ${networks.join(', ')}` },
	'key-unreadable': {
		fix: ({ prefix, key }) => `consul kv get ${shellQuotePath(`${prefix}/${key}`)}`,
		text: ({ key, error }, fix) =>
			`KV ${key}: ${error}: see it with ${fix}; say a pause or maintenance anew, delete any other`,
	},
	'key-too-new': { text: ({ key, error }) => `KV ${key}: ${error}` },
	'lock-stuck': {
		fix: fixes.deleteKey,
		text: (_, fix) => `somebody keeps the lock, so nobody is recovered: ${fix}`,
	},
	paused: {
		fix: ({ pause }) => `hostmonitor resume ${shellQuote(pause)}`,
		text: ({ said: override }, fix) => `recoveries are paused by ${overrideText(override)}: ${fix}`,
	},
	'recover-ignored': {
		fix: fixes.deleteKey,
		text: ({ name }, fix) =>
			`the key recover/${name} is ignored, it does not end within 15 min: ${fix}`,
	},
	'watch-dead': {
		fix: () => "systemctl reload 'consul@*'",
		text: ({ watch }, fix) =>
			`${watch} did not run after a change: its watch is dead, or it fails: ${fix}`,
	},
	'step-failed': { text: ({ error }) => `not done, tried again in 10 s: ${error}` },
	'check-failed': { text: ({ check }) => `${check}: cannot tell` },
	'check-late': { text: ({ check }) => `${check}: did not end in time` },
	'no-metrics': { text: ({ error }) => `no metrics: ${error}` },
	'ca-ends': {
		fix: () => 'hostmonitor rotate ca --keys DIR',
		text: ({ network, days }, fix) =>
			`${network}: the CA of all its agents ${days < 0 ? 'has ended' : `ends in ${days} days`}: ${fix}`,
	},
	'certificate-ends': {
		text: ({ network, days }) =>
			`${network}: its agent's certificate ${days < 0 ? 'has ended' : `ends in ${days} days`}: ` +
			'what installed the agents brings a new one if you run it again',
	},
	'certificate-unreadable': {
		text: ({ network, error }) => `${network}: its agent's certificate cannot be read: ${error}`,
	},
	'no-tls': {
		text: () =>
			'the agents talk without TLS: whoever reaches a server can take the cluster over: see .github/SECURITY.md',
	},
	'agent-port-open': {
		text: ({ network }) =>
			`${network}: any local user could take its agent's port, and get our token: ` +
			'use a unix socket, or https with ca_file',
	},
	'consul-vulnerable': {
		text: ({ network, version }) =>
			`${network}: Consul ${version} lets any compute host take the cluster over (CVE-2021-37219): upgrade it`,
	},
	'agent-names-differ': {
		text: ({ agents }) => {
			const names = Object.entries(agents).map(([network, name]) => `${name} on ${network}`);
			return `the agents of this host have different names: ${names.join(', ')}`;
		},
	},
	'datacenter-shared': {
		text: ({ networks, datacenter }) =>
			`${networks.join(', ')} are all called datacenter ${datacenter}: swapped ports would not be noticed`,
	},
	'keys-unknown': {
		text: ({ keys }) =>
			`KV has keys that this release does not know, and that hold nobody: ${nameListText(keys)}`,
	},
	'entry-fits-nobody': {
		text: ({ list, entry }) =>
			`hosts.${list}: ${entry} matches no host: it takes names, * and ?, and ranges such as n[1:4]`,
	},
	'entry-ambiguous': {
		text: ({ list, entry, hosts }) =>
			`hosts.${list}: ${entry} fits several hosts, say which: ${nameListText(hosts)}`,
	},
	'session-refused': {
		text: ({ error }) => `the hub gives no session, so this controller recovers nobody: ${error}`,
	},
	'write-refused': {
		text: ({ keys, error }) => `this controller cannot write ${nameListText(keys)} in KV: ${error}`,
	},
	'address-stray': {
		text: ({ name, network, address, expected, found }) =>
			`${name}: its agent of ${network} has ${address}, which is on ${found} and not on ${expected}: correct its bind_addr`,
	},
	'interface-missing': {
		text: ({ network, expected }) =>
			`${network}: this host has no interface ${expected} with an address: see agents.networks`,
	},
	// Healthy hosts do not answer TCP probes of their gossip port.
	'doors-silent': {
		text: ({ network, names }) =>
			`${network}: no answer to a knock at ${nameListText(names)}: open the gossip port for TCP`,
	},
	'reaches-missing': {
		text: ({ network, names }) =>
			`${network}: no checks of reaches.json on ${nameListText(names)}, so a changed address may look like a lost network: run what installed the agents again`,
	},
	'event-unsent': {
		fix: () => 'hostmonitor events --test',
		text: ({ id, controller, error, lost }, fix) =>
			`event ${id} ${lost ? 'is given up' : 'is tried again'}: ${error}: type ${fix} on ${controller}`,
	},
	'events-not-loaded': {
		text: () =>
			'this controller sends no events, since its agent lacks the check: run what installed the agents again',
	},
	'raft-refused': {
		text: ({ network }) =>
			`${network}: the token may not ask Raft, so a compute host could pass for a server, ` +
			'and not be monitored: add operator = "read" to its policy',
	},
	'autopilot-cleans': {
		fix: () => 'consul operator autopilot set-config -cleanup-dead-servers=false',
		text: ({ network }, fix) =>
			`${network}: autopilot makes dead servers look like a leave: ${fix}`,
	},
	'autopilot-unknown': {
		text: ({ network, error }) =>
			`${network}: whether autopilot makes dead servers look like a leave is not known: ${error}`,
	},
};
