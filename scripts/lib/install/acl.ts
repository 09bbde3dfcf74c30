/**
 * The Consul ACL rules that agents and controllers need, and the commands that create the policies
 * and tokens.
 */

import { escapeForKey } from '#core/model/names.ts';
import { networksToReach, reachService } from '#core/model/reach-checks.ts';
import type { Config } from '#core/schema/files/config.ts';

/**
 * Allows reading health, members and Raft peers. It must allow no writes: it is the agent's default
 * token, which any local process can use.
 */
export const readOnlyRules = `node_prefix "" { policy = "read" }
service_prefix "" { policy = "read" }
agent_prefix "" { policy = "read" }
operator = "read"`;

/** On the hub, the default token may also read the snapshots, because a watch waits on them. */
export const hubReadOnlyRules = (kvPrefix: string) => `${readOnlyRules}
key_prefix "${kvPrefix}/networks/" { policy = "read" }`;

/**
 * For the tokens that a compute host has, because the output of our checks names other hosts' VMs. Its
 * agent's own token needs this too: a transaction reads a check without the right to read its node.
 * A denial overrides a token's other policies, so this is only for a token that we create.
 */
export const hiddenChecksRules = 'service "hostmonitor" { policy = "deny" }';

/** Allows registering a host's reach checks. */
export const reachCheckRules = `service "${reachService}" { policy = "write" }`;

/** Allows an agent to write its own node, and to register its reach checks. */
export const agentRules = (host: string) => `node "${host}" { policy = "write" }
service_prefix "" { policy = "read" }
${reachCheckRules}`;

/** Allows registering the service that holds hostmonitor's own checks. */
export const serviceRules = 'service "hostmonitor" { policy = "write" }';

/**
 * Allows a controller to write the shared keys, and its own view, ledger, link report and sessions,
 * but not those of other controllers.
 */
export const controllerRules = (
	kvPrefix: string,
	node: string,
	ownKey = escapeForKey(node),
): string => {
	return `${readOnlyRules}
key_prefix "${kvPrefix}/" { policy = "write" }
key_prefix "${kvPrefix}/controllers/" { policy = "read" }
key "${kvPrefix}/controllers/${ownKey}" { policy = "write" }
key_prefix "${kvPrefix}/handlers/" { policy = "read" }
key "${kvPrefix}/handlers/${ownKey}" { policy = "write" }
key_prefix "${kvPrefix}/outages/" { policy = "read" }
key "${kvPrefix}/outages/${ownKey}/" { policy = "write" }
key_prefix "${kvPrefix}/links/" { policy = "read" }
key "${kvPrefix}/links/${ownKey}/" { policy = "write" }
session "${node}" { policy = "write" }`;
};

/** The shell's version of `escapeForKey`, for the characters that host names have. */
const ownKeyInShell = `$(echo "\${HOST_NAME:-$NODE}" | tr A-Z a-z | sed s/_/__/g)`;

/** Without each of these options, `consul acl token update` removes what the token has of that kind. */
const keepExistingRights =
	'-merge-policies -merge-roles -merge-service-identities -merge-node-identities';

/**
 * Returns the commands that create the policies and tokens of every network. An operator reviews
 * and runs them. They only add things. Whatever could take a right from another program is a comment,
 * and follows its condition.
 */
export function aclSetupCommandsText({ kvPrefix, settings, networks }: Config): string {
	const parts = settings.networks.map((network) => {
		const isHub = network === settings.hub;
		const policy = (name: string, rules: string) =>
			`consul acl policy create -name ${name} -rules - <<'RULES'\n${rules}\nRULES`;
		// Consul allows no dot in a policy name or in a node identity.
		const perNodeCommands = (purpose: string, rules: string, furtherOptions = '') => {
			const name = `"${purpose}-$(echo "$NODE" | tr . -)"`;
			return [
				policy(name, rules).replace("<<'RULES'", '<<RULES'),
				`consul acl token create -description "${purpose} of $NODE" -policy-name ${name}${furtherOptions}`,
			];
		};
		const controller = [
			`# For each controller. Save the SecretID in the file that networks.${network}.token_file names (0640 root:consul).`,
			...perNodeCommands(
				'hostmonitor',
				isHub ? controllerRules(kvPrefix, '$NODE', ownKeyInShell) : readOnlyRules,
			),
		];
		const service = [
			'# Once: the token that registers the health checks. Save the SecretID in the file that agents.service_token_file names.',
			policy('hostmonitor-service', serviceRules),
			'consul acl token create -description "service hostmonitor" -policy-name hostmonitor-service',
		];
		const reachChecks = [
			`# Once: the token that registers the hosts' reachability checks. Save the SecretID in the file that agents.networks.${network}.reaches_token_file names.`,
			policy(reachService, reachCheckRules),
			`consul acl token create -description "service ${reachService}" -policy-name ${reachService}`,
		];
		return [
			`### ${network}`,
			`export CONSUL_HTTP_ADDR=${networks[network]?.httpAddr}`,
			'# Once, unless the cluster has a management token already. Keep the SecretID, which is that token, and run: export CONSUL_HTTP_TOKEN=SECRET',
			'consul acl bootstrap',
			'',
			"# Once: the agents' default token. Any local process can use it, so it is read-only.",
			policy('hostmonitor-read', isHub ? hubReadOnlyRules(kvPrefix) : readOnlyRules),
			"# Compute hosts have this token too, and hostmonitor's checks name other hosts' VMs.",
			policy('hostmonitor-hide-checks', hiddenChecksRules),
			'consul acl token create -description "agents default" -policy-name hostmonitor-read -policy-name hostmonitor-hide-checks',
			'# Only in a new cluster, run on each host: consul acl set-agent-token default SECRET',
			"# In an existing cluster, add only hostmonitor-read to the default token of the controllers' agents instead:",
			`#   consul acl token update -id ACCESSOR -policy-name hostmonitor-read ${keepExistingRights}`,
			'# Compare `consul acl token read -id ACCESSOR` before and after that. Consul 1.15 and later warn that these',
			'# options are deprecated, and from 1.17 the update may drop templated policies, which you must then add again.',
			'',
			'# For each host, with NODE set to its node name. Skip this block in an existing cluster.',
			'# For a controller, leave out hostmonitor-hide-checks, because its agent keeps those checks up to date.',
			...perNodeCommands('agent', agentRules('$NODE'), ' -policy-name hostmonitor-hide-checks'),
			'# Only in a new cluster, run on that host: consul acl set-agent-token agent SECRET',
			'',
			...controller,
			...(isHub ? ['', ...service] : []),
			...(networksToReach(settings.matrix, network).length > 0 ? ['', ...reachChecks] : []),
		].join('\n');
	});
	const header = [
		'# The agents must run with `acl { enabled = true, default_policy = "deny", enable_token_persistence = true }`.',
		'# Run these commands on a controller, one block at a time. Set NODE to a node name, exactly as `consul members` spells it.',
		"# If node_names maps a controller's node to another host name, also set HOST_NAME to that.",
		'# Replace SECRET with the SecretID that the command next to it prints.',
		'#',
		'# An existing cluster is one whose agents already work with ACLs. Do not run set-agent-token there:',
		"# it replaces the agent's token, and other programs would lose their rights. Follow the comments for",
		'# such a cluster instead. ACCESSOR is the AccessorID of the default token. If the agents have none,',
		'# it is that of the anonymous token, 00000000-0000-0000-0000-000000000002. See docs/install-manual.md#acls.',
	];
	return [...header, '', parts.join('\n\n')].join('\n');
}
