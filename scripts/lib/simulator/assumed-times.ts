/**
 * The durations that the simulator assumes for BMCs, Consul, Masakari and Nova, each with its
 * source. `hostmonitor rehearse` prints this table.
 */

export const assumedTimes = {
	bmc: { seconds: 0.5, what: 'a BMC answers', source: 'a guess: yours may need seconds' },
	request: {
		seconds: 0.1,
		what: 'Consul, Masakari or Nova answers',
		source: 'a guess of the longest time',
	},
	novaReport: {
		seconds: 10,
		what: 'a host reports to Nova again',
		source: "Nova's default report_interval",
	},
	novaDown: {
		seconds: 60,
		what: 'Nova misses a dead host',
		source: "Nova's default service_down_time",
	},
	recovery: {
		seconds: 8,
		what: 'Masakari ends a recovery',
		source: 'a guess, which no result includes',
	},
	deadlyVm: {
		seconds: 300,
		what: 'a moved VM crashes its next host',
		source: 'a guess',
	},
	boot: { seconds: 240, what: 'a host boots again after that', source: 'a guess' },
	gossip: {
		seconds: 7,
		what: 'Consul notices a dead host',
		source: 'measured with 24 hosts; more take longer',
	},
	fastGossip: {
		seconds: 3.5,
		what: 'the same, with fencing',
		source: 'measured likewise, with fast-gossip.json',
	},
} as const;
