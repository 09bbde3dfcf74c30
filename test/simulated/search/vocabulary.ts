/** The steps that stories are made of, and how they are drawn. `world/steps.ts` has their effects. */

import { type Feature, networks, type Setup } from './story.ts';

/** What the generator may know of a host, so that it draws only steps that have an effect. */
export type HostTrait =
	/** It is not installed yet, or retired. */
	| 'absent'
	| 'powered'
	| 'running'
	| 'down-with-vms'
	/** It has VMs, and Nova has it down, so that Nova accepts their evacuation. It may still run. */
	| 'evacuable'
	| 'dead'
	| 'paged'
	| 'evacuated'
	| 'disabled'
	| 'out-of-service'
	| 'has-stopped-vms';

export interface Verb {
	readonly on: 'host' | 'controller' | 'cloud';
	/** The probability that it hits several hosts, as a switch or a power feed would. */
	readonly rack?: number;
	/** The range of its duration, and the probability that it lasts until the tail instead. */
	readonly lasts?: readonly [minSeconds: number, maxSeconds: number, open: number];
	readonly needs?: HostTrait;
	/** It can be the first step of a story. */
	readonly opens?: true;
	/** The choices for the step's fields of these names. */
	readonly networks?: readonly (readonly string[])[];
	readonly seconds?: readonly number[];
	/** What the cloud must have for it. */
	readonly requires?: readonly ('fencing' | Feature)[];
	/** What the clouds of its singles and pairs have besides. */
	readonly playedWith?: readonly Feature[];
}

const [management, tenant, storage] = [['management'], ['tenant'], ['storage']];
/** One card or one bond often carries both. */
const bond = ['management', 'tenant'];
const outage = { on: 'cloud', lasts: [15, 900, 0.25] } as const;
const byOwner = { on: 'host', playedWith: ['several-vms', 'auto-start'] } as const;
const lostPower = { on: 'host', lasts: [200, 900, 0.35], needs: 'running', opens: true } as const;
const lostWithRequest = { ...lostPower, playedWith: ['several-vms'] } as const;
const patchRun = { on: 'host', needs: 'running', playedWith: ['several-vms'] } as const;
const clockErrors = [-3600, -120, -20, 20, 40, 120, 3600];

const verbs = {
	// Hosts
	crash: { on: 'host', lasts: [5, 600, 0.75], needs: 'powered', opens: true },
	panic: {
		on: 'host',
		lasts: [60, 900, 0],
		needs: 'running',
		opens: true,
		requires: ['kdump'],
	},
	'power-loss': {
		on: 'host',
		rack: 0.12,
		lasts: [5, 600, 0.35],
		needs: 'powered',
		opens: true,
	},
	'power-loss-with-bmc': {
		on: 'host',
		rack: 0.12,
		lasts: [5, 600, 0.5],
		opens: true,
		requires: ['fencing'],
	},
	// An owner's request reaches Nova just afterwards, and waits in the host's queue.
	'power-loss-before-a-start': lostWithRequest,
	'power-loss-before-a-stop': lostWithRequest,
	// `gossip-revives-host` follows after the step's seconds.
	'power-loss-before-old-gossip': { ...lostPower, seconds: [20, 120] },
	// The host resets itself, and its nova-compute starts only when the step ends.
	'late-nova-compute': {
		on: 'host',
		rack: 0.12,
		lasts: [480, 2400, 0.2],
		needs: 'running',
		opens: true,
	},
	// An agent thaws that was frozen since before the host's death.
	'gossip-revives-host': { on: 'host', needs: 'dead', networks: [networks, networks, management] },
	'link-down': {
		on: 'host',
		rack: 0.4,
		lasts: [10, 600, 0.2],
		opens: true,
		networks: [networks, networks, networks, storage, storage, management, tenant, bond],
	},
	'switch-down-with-bmcs': {
		on: 'host',
		rack: 1,
		lasts: [200, 900, 0.5],
		opens: true,
		requires: ['block', 'block-after'],
	},
	'core-switch-down': {
		on: 'host',
		lasts: [30, 300, 0],
		opens: true,
		seconds: [0, 50, 120],
	},
	firewall: {
		on: 'host',
		rack: 0.1,
		lasts: [30, 900, 0.6],
		opens: true,
	},
	'agents-hang': {
		on: 'host',
		lasts: [30, 900, 0.3],
		needs: 'running',
		opens: true,
		networks: [networks, storage, management],
	},
	'clean-reboot': { on: 'host', needs: 'running' },
	'shut-down': { on: 'host', needs: 'running' },
	'ceph-route-changes': { on: 'host', needs: 'running', requires: ['block'] },
	'bmc-ignores': { on: 'host', lasts: [60, 900, 0.7], requires: ['fencing'] },
	// It says "off", as some do after their own reset.
	'bmc-stuck': {
		on: 'host',
		lasts: [60, 900, 0.7],
		requires: ['fencing'],
		playedWith: ['bmc-turns'],
	},
	// The BMCs of the step's host and of the next one get each other's address.
	'bmcs-swap': { on: 'host', lasts: [60, 900, 0.7], requires: ['fencing'] },
	'bmc-silent': { on: 'host', lasts: [15, 900, 0.6], requires: ['fencing'] },
	'bmc-slow': { on: 'host', lasts: [60, 900, 0.7], seconds: [3, 8, 15], requires: ['fencing'] },

	// Services
	'nova-away': outage,
	// Nova answers 401 to hostmonitor, and serves Masakari.
	'credential-refused': { on: 'cloud', lasts: [60, 2400, 0.25] },
	'nova-slow': { ...outage, seconds: [2, 6, 13] },
	'nova-clock-wrong': { on: 'cloud', lasts: [60, 900, 0.7], seconds: clockErrors },
	'rabbitmq-away': outage,
	'masakari-away': outage,
	'masakari-refuses': outage,
	'engine-away': { on: 'cloud', lasts: [60, 900, 0.6] },
	'engine-restart': { on: 'cloud' },
	// No host has room for an evacuated VM.
	'no-room': { on: 'cloud', lasts: [60, 1500, 0.25] },
	// The scheduler sees room, but each destination lacks a resource.
	'claims-are-refused': { on: 'cloud', lasts: [60, 1500, 0.25] },
	// The step's hosts are those of the cell.
	'cell-down': { on: 'host', rack: 1, lasts: [60, 900, 0.25] },
	// Nova's queries for VMs fail, and it answers with empty lists.
	'vm-lists-empty': outage,
	// The evacuations that begin while it lasts never end.
	'evacuation-hangs': { on: 'host', lasts: [60, 900, 0.25] },
	// Nova has records of an earlier outage, whose destination it no longer has.
	'evacuated-long-ago': { on: 'host' },
	'evacuated-long-ago-at-second-attempt': { on: 'host' },
	'ceph-monitors-away': { ...outage, requires: ['block'] },
	// Its placement groups are inactive. The story leaves out what that does to the VMs.
	'ceph-cannot-write': { ...outage, requires: ['block', 'block-after'] },
	'consul-stalls': {
		on: 'cloud',
		lasts: [8, 300, 0.2],
		networks: [management, management, tenant, storage],
	},
	// No event can be delivered.
	'receiver-away': { on: 'cloud', lasts: [600, 14_400, 0] },
	'kv-lost': { on: 'cloud' },
	// A backup is taken at the beginning, and restored at the end.
	'kv-restored': { on: 'cloud', lasts: [30, 900, 0] },

	// Controllers
	'controller-reboot': { on: 'controller' },
	'controller-crash': { on: 'controller', lasts: [5, 600, 0.3] },
	'controller-link-down': {
		on: 'controller',
		lasts: [10, 600, 0.2],
		networks: [networks, management, storage],
	},
	// The next process that acts on the host is killed before it gets the answer.
	'action-is-cut-short': { on: 'host' },
	'controller-loses-nova': { on: 'controller', lasts: [15, 900, 0.5] },
	'clock-wrong': { on: 'controller', lasts: [60, 900, 0.7], seconds: clockErrors },

	// People
	maintenance: { on: 'host', lasts: [30, 900, 0.5] },
	'maintenance-that-expires': { on: 'host', lasts: [120, 1800, 0] },
	pause: { on: 'cloud', lasts: [30, 900, 0.2] },
	recover: { on: 'host', needs: 'down-with-vms' },
	acknowledge: { on: 'host', needs: 'paged' },
	return: { on: 'host', needs: 'out-of-service' },
	'power-on': { on: 'host', needs: 'dead' },
	'power-off-by-hand': { on: 'host', needs: 'paged' },
	'start-vms': { on: 'host', needs: 'has-stopped-vms' },
	'delete-evacuated-vms': { on: 'host', needs: 'evacuated' },
	'disable-in-nova': { on: 'host' },
	'enable-in-nova': { on: 'host', needs: 'disabled' },
	'live-migration': { on: 'host', needs: 'running', seconds: [20, 150] },
	// A script drains the host, and reboots it if the exit code is 0. One migration may go wrong.
	drain: patchRun,
	'drain-with-a-failure': patchRun,
	'drain-with-a-hang': patchRun,
	'drain-with-a-late-end': patchRun,
	// An owner resizes a VM, and five minutes later confirms or reverts that.
	resize: { on: 'host', needs: 'running', seconds: [20, 150] },
	'reverted-resize': { on: 'host', needs: 'running', seconds: [20] },
	// The cloud begins without the step's host.
	'add-host': { on: 'host' },
	'retire-host': { on: 'host', needs: 'running' },
	'clear-in-masakari': { on: 'host', needs: 'out-of-service' },
	// An impatient operator runs it again and again while the step lasts.
	'restart-vms': { on: 'host', lasts: [60, 1800, 0], playedWith: ['several-vms'] },

	// Others, who do not tell hostmonitor
	// An operator runs `openstack server evacuate`, and does not look whether the host is off.
	'evacuate-by-hand': { on: 'host', rack: 0.3, needs: 'evacuable' },
	// It cuts the host's power, and evacuates through Nova's API once Nova has the host down.
	'other-monitor-evacuates': { on: 'host', needs: 'down-with-vms' },
	'clear-blocklist': { on: 'cloud', requires: ['block'] },
	// A dead host is given up once it is empty, and is retired with `forget`.
	'scrap-host': { on: 'host', needs: 'dead' },

	// Owners, each with one VM of the step's host
	'owner-stops-vm': byOwner,
	'owner-reboots-vm': byOwner,
	'owner-rebuilds-vm': byOwner,
	'owner-deletes-vm': byOwner,
	'guest-shuts-down': { ...byOwner, needs: 'running' },
} satisfies Record<string, Verb>;

export type VerbName = keyof typeof verbs;
export const vocabulary: Readonly<Record<VerbName, Verb>> = verbs;

export const verbNames = Object.keys(verbs) as VerbName[];

export const isPossibleIn = ({ fencing, features }: Setup, verb: VerbName): boolean =>
	(vocabulary[verb].requires ?? []).every((need) =>
		need === 'fencing' ? fencing !== 'none' : features.includes(need),
	);

/** Returns the features of the cloud in which these verbs are played. */
export const featuresFor = (names: readonly VerbName[]): Feature[] =>
	[
		...new Set(
			names.flatMap((name) => [
				...(vocabulary[name].requires ?? []),
				...(vocabulary[name].playedWith ?? []),
			]),
		),
	]
		.filter((need) => need !== 'fencing')
		.sort();

export const verbsFor = (setup: Setup): VerbName[] =>
	verbNames.filter((name) => isPossibleIn(setup, name));
