/**
 * The faults of the product that are known and not mended. `npm run docs` copies their sentences into
 * the manual. An open fault is no excuse: its harm is still found and counted, but fails no search.
 */

import { reasons } from '#core/messages/reasons.ts';
import type { Harm } from './oracles/verdicts.ts';
import type { Setup } from './story.ts';
import type { VerbName } from './vocabulary.ts';

/** Which stories show a fault: by default those with the harm, verbs and features of its own story. */
export interface Signature {
	readonly harm: Harm;
	/** Other harms that follow from the same cause. */
	readonly furtherHarms?: readonly Harm[];
	/** For each step, in any order, the verbs that can take its place. */
	readonly verbs?: readonly (readonly VerbName[])[];
	/** Set if the violation's text names the cause. Any story with that text then counts. */
	readonly text?: string;
	/** Set if the cause needs this mode. */
	readonly fencing?: Setup['fencing'];
}

export interface OpenFault extends Signature {
	/** What an operator would see, and what it takes. */
	readonly sentence: string;
}

/** By the name of the shrunk story in `open-faults/` that shows it. */
export const openFaults: Readonly<Record<string, OpenFault>> = {
	'kv-is-lost-while-a-host-is-shut-down': {
		harm: 'silent-outage/host-is-down',
		furtherHarms: ['silent-outage/host-runs'],
		verbs: [['shut-down', 'clean-reboot'], ['kv-lost']],
		sentence:
			'If KV is lost while a host is shut down with running VMs, and the host stays off, it causes only the warning `segment-host-unknown`, and no page. If it boots, the 25 minutes until the page begin again.',
	},
	'guest-shuts-down-just-after-its-move': {
		harm: 'needless/revived',
		sentence:
			'If a guest shuts itself down within seconds of its evacuation, it counts as down, and `restart-vms` starts it.',
	},
	'controllers-reboot-during-a-long-crash-dump': {
		harm: 'silent-outage/host-is-down',
		sentence:
			'If most controllers reboot while a converged host writes a long crash dump, the five minutes after which that host pages begin again.',
	},
	'most-hosts-of-a-small-cloud-fail': {
		harm: 'false-finding/network-unreadable',
		text: reasons.noProbeAnswered,
		sentence:
			'If most hosts of a small cloud fail at once, a controller can show `network-unreadable` although its Consul works.',
	},
	'host-fails-as-another-returns-without-an-agent': {
		harm: 'false-finding/held-by-together',
		sentence:
			'If a host fails just after an evacuated one has returned with a hanging storage agent, it is held as if both had failed together.',
	},
	'host-dies-with-its-bmc-without-a-quorum': {
		harm: 'not-recovered/never-reported',
		sentence:
			'A host that dies with its BMC while Consul has no quorum can drop out of the catalog. It pages as `host-lost`, but is not blocked or reported.',
	},
	'host-dies-with-its-bmc-as-servers-boot': {
		harm: 'not-recovered/never-reported',
		sentence: 'The same happens if it dies just as most Consul servers boot.',
	},
	'two-converged-hosts-lose-storage': {
		harm: 'not-recovered/never-reported',
		sentence:
			'After two converged controllers have lost storage and one is back, that network can stay unreadable. Failed hosts then page, but are not reported.',
	},
	'core-switch-fails-during-a-clean-reboot': {
		harm: 'silent-outage/host-runs',
		sentence:
			'If the core switch fails during a clean reboot, the page about the stopped VMs can come after 28 minutes instead of 25.',
	},
	'host-boots-while-rabbitmq-is-away': {
		harm: 'silent-outage/host-runs',
		verbs: [['crash', 'power-loss'], ['rabbitmq-away']],
		sentence:
			'If a host crashes and boots while RabbitMQ is down, the page about its VMs can come after 12 minutes instead of 10.',
	},
	'reported-host-boots-behind-a-firewall': {
		harm: 'silent-outage/host-runs',
		sentence:
			"If Masakari's engine restarts during an evacuation, and the host boots unseen by Consul, its stopped VMs cause no page until the recovery counts as stalled.",
	},
	'hidden-host-dies-before-rabbitmq': {
		harm: 'silent-outage/host-is-down',
		sentence:
			"A page that says that a host's VMs probably run is not corrected if the host has died, and Nova cannot show that because RabbitMQ or its cell is down.",
	},
	'boot-loop-begins-behind-a-firewall': {
		harm: 'silent-outage/host-is-down',
		furtherHarms: ['silent-outage/host-runs'],
		sentence: 'Nor is that page corrected while the host crashes after each boot.',
	},
	'vm-is-deleted-as-its-host-fails-again': {
		harm: 'silent-outage/host-is-down',
		sentence:
			'A VM whose deletion is stuck on a dead host counts as deleted. If Masakari moves it and leaves it stopped, nothing says so.',
	},
	'core-switch-fails-just-after-a-boot': {
		harm: 'false-vms/all-clear',
		sentence:
			"If the core switch fails within a minute of a host's boot, the host can get an all-clear before Nova shows its VMs as stopped. They page then.",
	},
	'guest-shuts-down-behind-a-dead-port': {
		harm: 'needless/revived',
		sentence:
			'If all guests of a host shut themselves down while it is cut off from Consul and from Nova, that looks like a boot, and `start_vms: auto` starts them.',
	},
	'guest-shuts-down-as-consul-loses-its-host-again': {
		harm: 'needless/revived',
		sentence:
			'It also starts a guest that shuts itself down just as Consul loses its running host a second time, for a few seconds.',
	},
	'guest-shuts-down-as-an-evacuation-fails': {
		harm: 'false-vms/running-vms-called-down',
		sentence:
			'A guest that shuts itself down just after its host is back can cause a page, which says that it may have done so.',
	},
	'reported-host-returns-and-is-retired': {
		harm: 'false-vms/running-vms-called-down',
		sentence:
			'If you empty a reported host that is back before Masakari has given up, `recovery-failed` pages although no VM is down.',
	},
	'agents-hang-just-after-a-repair': {
		harm: 'false-vms/heard-host-called-down',
		text: 'failed a second time',
		sentence:
			'If Consul loses an evacuated host again just after its boot, the host can page as `died-again` although it sends heartbeats.',
	},
	'host-with-a-wrong-bmc-boots-behind-a-firewall': {
		harm: 'false-vms/heard-host-called-down',
		sentence:
			"A host with another host's BMC in `fencing.yaml` is still called powered off if it boots unseen by Consul.",
	},
	'tenant-cluster-stalls-again-and-again': {
		harm: 'silent-outage/no-tenant-network',
		sentence:
			'While the Consul cluster of the tenant network stalls every few minutes, a host that has lost that network is not named.',
	},
	'storage-cluster-stalls-before-a-block': {
		harm: 'not-recovered/never-reported',
		sentence:
			'If the storage cluster stalls while a host that has died with its BMC is being fenced, that host can stay held despite `block_after`. It pages.',
	},
};
