/** Scenarios with `fencing.kdump`. A crash kernel sends its first message 20 s after the panic. */

import {
	crash,
	enableWatches,
	fencingOptions,
	n01Reported,
	type Scenario,
	type Script,
} from './scenario.ts';

const fencing = { ...fencingOptions.settings.fencing, kdump: true } as const;
const options = { settings: { fencing } };

/** The hosts panic at these times, and their crash kernels bring up only this network. */
const panics =
	(times: Readonly<Record<string, number>>, network = 'management'): Script =>
	(cloud) => {
		enableWatches(cloud);
		for (const [host, at] of Object.entries(times)) {
			cloud.machine(host).crashKernelNetworks = [network];
			cloud.machine(host).fail('dumping', at);
		}
	};

const keepsPower = { expected: n01Reported, forcedDown: ['n01'], options };
const isFencedAsUsual = { until: 200, expected: [['n01', 100, 45]], options } as const;
const fenced = { poweredOff: ['n01'], forcedDown: ['n01'] };

export const crashKernelScenarios: readonly Scenario[] = [
	{
		name: 'kdump: a host panics: reported within 10 s of the first message',
		until: 130,
		script: panics({ n01: 100 }),
		...keepsPower,
	},
	{
		name: 'kdump: the crash kernel refuses probes on the storage network: it keeps its power',
		until: 400,
		script: panics({ n01: 100 }, 'storage'),
		...keepsPower,
	},
	{
		name: 'kdump: a host panics in a cloud without fencing: reported within 10 s of the first message',
		until: 130,
		script: panics({ n01: 100 }),
		expected: n01Reported,
		options: { settings: { fencing: { mode: 'none', kdump: true } } },
	},
	{
		name: 'kdump: two hosts panic together: both are held',
		until: 400,
		script: panics({ n01: 100, n02: 100 }),
		expected: [],
		options,
	},
	{
		name: 'kdump: one host after the other panics, in mode verify: the hourly limit holds the third',
		until: 1000,
		script: panics({ n01: 100, n02: 500, n03: 900 }),
		expected: [
			['n01', 100],
			['n02', 500],
		],
		forcedDown: ['n01', 'n02'],
		options: { settings: { fencing: { ...fencing, mode: 'verify' } } },
	},
	{
		name: "kdump: messages come from another host's address: the failed host is fenced as usual",
		script: (cloud) => {
			enableWatches(cloud);
			crash(cloud);
			cloud.crashKernels.send('n02.management', 100, 200);
		},
		...isFencedAsUsual,
		...fenced,
	},
	{
		name: 'kdump: messages are forged for a host whose agents hang: not reported',
		until: 300,
		script: (cloud) => {
			enableWatches(cloud);
			cloud.networks.hang('n01', 100);
			cloud.crashKernels.send('n01.management', 100, 300);
		},
		expected: [],
		options,
	},
];
