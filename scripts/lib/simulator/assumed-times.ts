/**
 * The durations that the simulator assumes for BMCs, Consul, Masakari and Nova, each with its
 * source. `hostmonitor rehearse` prints this table.
 */

export const assumedTimes = {
	bmc: {
		seconds: 2,
		what: 'response time of a BMC',
		source: 'estimate; yours may be faster or slower',
	},
	request: {
		seconds: 0.1,
		what: 'response time of Consul, Masakari and Nova',
		source: 'estimated maximum',
	},
	novaReport: {
		seconds: 10,
		what: 'interval of nova-compute heartbeats',
		source: "Nova's default report_interval",
	},
	novaDown: {
		seconds: 60,
		what: 'until Nova marks a failed host down',
		source: "Nova's default service_down_time",
	},
	recovery: {
		seconds: 8,
		what: 'evacuation of one VM',
		source: 'estimate; a guest then has to boot',
	},
	deadlyVm: {
		seconds: 300,
		what: 'until a faulty VM crashes its next host',
		source: 'estimate',
	},
	boot: { seconds: 240, what: 'reboot of a host after that crash', source: 'estimate' },
	crashKernel: {
		seconds: 20,
		what: 'from a panic until the crash kernel sends',
		source: 'estimate',
	},
	gossip: {
		seconds: 7,
		what: 'until gossip detects a failed host',
		source: 'measured with 24 hosts; larger clusters take longer',
	},
	fastGossip: {
		seconds: 3.5,
		what: 'the same, with faster gossip',
		source: 'measured with 24 hosts and fast-gossip.json',
	},
} as const;
