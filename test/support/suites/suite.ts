/** What describes a test suite. `table.ts` has the suites themselves. */

/**
 * When a suite runs without being named. Each tier includes those before it: `quick` is `npm test -- --quick`,
 * `default` is `npm test`, `ci` is `.ci/run`, `release` is `npm test -- --release`, and `weekly` is
 * `npm test -- --all`. Before the gate, a suite of the tier `changed` runs only if `--changed` selects it.
 */
export const tiers = ['quick', 'default', 'ci', 'changed', 'release', 'weekly'] as const;
export type Tier = (typeof tiers)[number];

export const isBefore = (tier: Tier, other: Tier): boolean =>
	tiers.indexOf(tier) < tiers.indexOf(other);

/** Shell commands that prepare a suite, in the order in which they run. Each may run again. */
export const setups = {
	consul: 'sh scripts/setup',
	build: 'npm run -s build',
	prometheus: 'sh test/support/setup/prometheus',
	receivers: 'sh test/support/setup/receivers',
	chromium: 'sh test/support/setup/chromium',
	python: 'sh test/support/setup/python',
	fencing: 'sh test/support/setup/fencing',
	fping: 'sh test/support/setup/fping',
	sushy: 'sh test/support/setup/sushy',
	ceph: 'sh test/support/setup/ceph',
	ansible: 'sh test/support/setup/ansible',
	hosts:
		'test/support/bin/hosts prepare && node --import tsx test/support/setup/builds.ts packages',
	previousRelease: 'node --import tsx test/support/setup/builds.ts previous-release',
	machine: 'sh test/support/setup/machine',
	namespaces: 'sh test/support/bin/partition true',
	openstack: 'sh test/support/bin/openstack true',
	guests: 'bash test/support/setup/guests',
	zed: 'OPENSTACK=zed sh test/support/bin/openstack true',
	newConsul: 'sh scripts/setup-consul 1.14.11 true',
	actionlint: 'sh test/support/setup/actionlint',
} as const;
export type Setup = keyof typeof setups;

export interface Row {
	readonly proves: string;
	/** The first tier that runs it. */
	readonly tier: Tier;
	readonly setup: readonly Setup[];
	/** A shell command, run in the repository's root. Arguments after `--` are appended. */
	readonly command: string;
	/**
	 * What the tiers before `wholeIn` run instead of the whole suite. Without a command of its own, the
	 * part is all tests that are not marked `slow`.
	 */
	readonly part?: { readonly wholeIn: Tier; readonly command?: string };
	/**
	 * Prefixes of the paths whose change selects the suite for `--changed`, beside those that
	 * `changed.ts` finds by itself. For a suite on real programs, they name the part of the product that
	 * it is there to prove.
	 */
	readonly covers: readonly string[];
	/** The cores that are reserved for it, or for each of its shards. A suite that mostly waits needs part of one. */
	readonly cores: number;
	/** Its files are divided between this many processes. Its command must use `loadTests`. */
	readonly shards?: number;
	/** Suites with the same value never run at the same time. */
	readonly exclusive?: 'hosts' | 'openstack' | 'site';
}

export interface Suite extends Row {
	/** The two never share the machine: even at a low priority, computing delays gossip enough to fail tests. */
	readonly kind: 'computing' | 'real-time';
}

/** A suite as one run has it: `command` is that of its part, if `isPart` is set. */
export interface ChosenSuite extends Suite {
	readonly name: string;
	readonly isPart: boolean;
	readonly env?: Readonly<Record<string, string>>;
}
