/** The steps that stories are made of, and how they are drawn. `world/steps.ts` has their effects. */

import { networks, type Setup } from './story.ts';

/** What the generator may know of a host, so that it draws only steps that have an effect. */
export type HostTrait =
	| 'powered'
	| 'running'
	| 'down-with-vms'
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
	/** What it has in common with other verbs, for `causes.ts`. By default it stands for itself. */
	readonly countsAs?: readonly string[];
	readonly isPossibleIn?: (setup: Setup) => boolean;
}

const [management, tenant, storage] = [['management'], ['tenant'], ['storage']];
const isFenced = ({ fencing }: Setup) => fencing !== 'none';
const blocks = ({ features }: Setup) => features.includes('block');
const outage = { on: 'cloud', lasts: [15, 900, 0.25] } as const;
const clockErrors = [-3600, -120, -20, 20, 40, 120, 3600];

const verbs = {
	// Hosts
	crash: { countsAs: [], on: 'host', lasts: [5, 600, 0.75], needs: 'powered', opens: true },
	panic: {
		countsAs: [],
		on: 'host',
		lasts: [60, 900, 0],
		needs: 'running',
		opens: true,
		isPossibleIn: ({ features }) => features.includes('kdump'),
	},
	'power-loss': {
		countsAs: [],
		on: 'host',
		rack: 0.12,
		lasts: [5, 600, 0.35],
		needs: 'powered',
		opens: true,
	},
	'power-loss-with-bmc': {
		countsAs: ['bmc-silent'],
		on: 'host',
		rack: 0.12,
		lasts: [5, 600, 0.5],
		opens: true,
		isPossibleIn: isFenced,
	},
	'link-down': {
		countsAs: [],
		on: 'host',
		rack: 0.4,
		lasts: [10, 600, 0.2],
		opens: true,
		networks: [networks, networks, networks, storage, storage, management],
	},
	'core-switch-down': {
		countsAs: [],
		on: 'host',
		lasts: [30, 300, 0],
		opens: true,
		seconds: [0, 50, 120],
	},
	firewall: {
		countsAs: ['agents-hang'],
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
	'clean-reboot': { countsAs: [], on: 'host', needs: 'running' },
	'shut-down': { countsAs: [], on: 'host', needs: 'running' },
	'ceph-route-changes': { on: 'host', needs: 'running', isPossibleIn: blocks },
	'bmc-ignores': { on: 'host', lasts: [60, 900, 0.7], isPossibleIn: isFenced },
	'bmc-silent': { on: 'host', lasts: [15, 900, 0.6], isPossibleIn: isFenced },
	'bmc-slow': { on: 'host', lasts: [60, 900, 0.7], seconds: [3, 8, 15], isPossibleIn: isFenced },

	// Services
	'nova-away': outage,
	'nova-slow': { countsAs: ['nova-away'], ...outage, seconds: [2, 6, 13] },
	'nova-clock-wrong': { on: 'cloud', lasts: [60, 900, 0.7], seconds: clockErrors },
	'rabbitmq-away': outage,
	'masakari-away': outage,
	'masakari-refuses': outage,
	'engine-away': { on: 'cloud', lasts: [60, 900, 0.6] },
	'ceph-monitors-away': { ...outage, isPossibleIn: blocks },
	'consul-stalls': {
		on: 'cloud',
		lasts: [8, 300, 0.2],
		networks: [management, management, tenant, storage],
	},
	'kv-lost': { on: 'cloud' },
	// A backup is taken at the beginning, and restored at the end.
	'kv-restored': { countsAs: ['kv-lost'], on: 'cloud', lasts: [30, 900, 0] },

	// Controllers
	'controller-reboot': { countsAs: ['consul-stalls'], on: 'controller' },
	'controller-crash': { countsAs: ['consul-stalls'], on: 'controller', lasts: [5, 600, 0.3] },
	'controller-link-down': {
		countsAs: ['consul-stalls'],
		on: 'controller',
		lasts: [10, 600, 0.2],
		networks: [networks, management, storage],
	},
	// The next process that acts on the host is killed before it gets the answer.
	'action-is-cut-short': { on: 'host' },
	'controller-loses-nova': { countsAs: ['nova-away'], on: 'controller', lasts: [15, 900, 0.5] },
	'clock-wrong': { on: 'controller', lasts: [60, 900, 0.7], seconds: clockErrors },

	// People
	maintenance: { on: 'host', lasts: [30, 900, 0.5] },
	'maintenance-that-expires': { countsAs: ['maintenance'], on: 'host', lasts: [120, 1800, 0] },
	pause: { on: 'cloud', lasts: [30, 900, 0.2] },
	recover: { on: 'host', needs: 'down-with-vms' },
	acknowledge: { on: 'host', needs: 'paged' },
	return: { on: 'host', needs: 'out-of-service' },
	'power-on': { countsAs: [], on: 'host', needs: 'dead' },
	'power-off-by-hand': { countsAs: [], on: 'host', needs: 'paged' },
	'start-vms': { on: 'host', needs: 'has-stopped-vms' },
	'delete-evacuated-vms': { on: 'host', needs: 'evacuated' },
	'disable-in-nova': { on: 'host' },
	'enable-in-nova': { on: 'host', needs: 'disabled' },
	'clear-in-masakari': { on: 'host', needs: 'out-of-service' },
} satisfies Record<string, Verb>;

export type VerbName = keyof typeof verbs;
export const vocabulary: Readonly<Record<VerbName, Verb>> = verbs;

export const verbsFor = (setup: Setup): VerbName[] =>
	(Object.keys(verbs) as VerbName[]).filter(
		(name) => vocabulary[name].isPossibleIn?.(setup) ?? true,
	);
