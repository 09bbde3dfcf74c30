/** How large the files, lists and texts of operators may be. The schemas of all of them share these limits. */

/** Any file that an operator writes. The fence agents of 10,000 hosts take 1 to 2 MiB. */
export const maxFileMiB = 8;

/** The values that the aliases of one YAML file repeat: aliases of aliases multiply. */
export const maxRepeated = 300_000;

/** Levels of a YAML file, and options that refer to each other in masakarimonitors.conf. */
export const maxDepth = 64;

/** The entries of `hosts.include`, and of `hosts.exclude`. */
export const maxPatterns = 10_000;

/** Each network doubles the rows of the matrix. */
export const maxNetworks = 8;

/** The rows of a matrix file. */
export const maxRows = 1000;

/** The characters of a name: nodes, hosts, networks, controllers. Earlier releases refuse more in KV. */
export const maxName = 255;

/** The characters of a reason, an error, a path or an address. Earlier releases refuse more in KV. */
export const maxText = 4096;
