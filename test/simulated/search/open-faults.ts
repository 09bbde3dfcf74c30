/**
 * The faults of the product that are known and not mended. `npm run docs` copies their sentences into
 * the manual. An open fault is no excuse: its harm is still found and counted, but fails no search.
 */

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
		verbs: [
			['power-loss', 'link-down'],
			['bmc-silent', 'retire-host'],
		],
		sentence:
			'If several hosts of a small cloud fail at once, a controller can show `network-unreadable` although its Consul works.',
	},
	'hosts-are-cut-off-beside-a-crash-dump': {
		harm: 'false-finding/network-unreadable',
		sentence:
			'That false `network-unreadable` also shows if two hosts are cut off while a third writes a crash dump.',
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
};
