/** Size limits that several layers share: of the cloud, and of what operators write. */

// The cloud. `docs/known-issues.md#limits-of-size-and-speed` says what happens beyond each limit

/** The largest supported cloud, in monitored hosts. */
export const maxHosts = 5000;

/** The size of one value in Consul's KV. */
export const maxKvValueBytes = 512 * 1024;

/**
 * The probes of one observation, on all networks together. Each probe of a dead host takes an entry
 * in the kernel's neighbour table, which has 1,024 by default.
 */
export const maxProbes = 400;

// Files, lists and texts

/**
 * The size of any file that an operator writes. The fencing file for 10,000 hosts has 1 to 2 MiB.
 */
export const maxFileMiB = 8;

/** How many values the aliases of one YAML file may expand to. Nested aliases multiply. */
export const maxAliasExpansions = 300_000;

/**
 * The nesting depth of a YAML file, and of options that refer to each other in
 * masakarimonitors.conf.
 */
export const maxNestingDepth = 64;

/** The number of names that one expression, such as `n[1:4]`, expands to. */
export const maxExpandedNames = 10_000;

/** The number of entries in each of `hosts.include` and `hosts.exclude`. */
export const maxHostPatterns = 10_000;

/**
 * The number of keys and list items in hostmonitor.yaml, and in a matrix file. It exceeds what their
 * schemas allow: two full lists of host patterns, or 1,000 rows of eight networks.
 */
export const maxConfigEntries = 2 * maxHostPatterns + 5000;

/**
 * The same for any other YAML file. A fencing file for 10,000 hosts, each with a BMC and two
 * outlets, has about 200,000.
 */
export const maxFileEntries = 250_000;

/** The number of networks. Each one doubles the rows of the matrix. */
export const maxNetworks = 8;

/** The number of rows in a matrix file. */
export const maxMatrixRows = 1000;

/**
 * The length of the name of a node, host, network or controller. Earlier releases reject longer
 * ones in KV.
 */
export const maxNameLength = 255;

/**
 * The length of a reason, an error, a path or an address. Earlier releases reject longer ones in
 * KV.
 */
export const maxTextLength = 4096;

/** Consul accepts this many operations in one transaction. */
export const maxTransactionOperations = 64;
