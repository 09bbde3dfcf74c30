/**
 * The Consul ACL rules that agents and controllers need, and the commands that create the policies
 * and tokens.
 */

import { networksToReach, reachService } from '../../../handlers/lib/decide/host/reach-checks.ts';
import { escapeForKey } from '../../../handlers/lib/model/names.ts';
import type { Config } from '../../../handlers/lib/schema/files/config.ts';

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

/** Allows registering a host's reach checks. */
const reachCheckRules = `service "${reachService}" { policy = "write" }`;

/** Allows an agent to write its own node, and to register its reach checks. */
export const agentRules = (host: string) => `node "${host}" { policy = "write" }
service_prefix "" { policy = "read" }
${reachCheckRules}`;

/** Allows registering the service that holds hostmonitor's own checks. */
export const serviceRules = 'service "hostmonitor" { policy = "write" }';

/**
 * Allows a controller to write the shared keys, its own view and its own sessions, but not those of
 * other controllers.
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
session "${node}" { policy = "write" }`;
};

/**
 * Returns the commands that create the policies and tokens of every network. An operator reviews
 * and runs them.
 */
export function aclSetupCommandsText({ kvPrefix, settings, networks }: Config): string {
	const parts = settings.networks.map((network) => {
		const isHub = network === settings.hub;
		const policy = (name: string, rules: string) =>
			`consul acl policy create -name ${name} -rules - <<'RULES'\n${rules}\nRULES`;
		// Consul allows no dot in a policy name or in a node identity.
		const perNodeCommands = (purpose: string, rules: string) => {
			const name = `"${purpose}-$(echo "$NODE" | tr . -)"`;
			return [
				policy(name, rules).replace("<<'RULES'", '<<RULES'),
				`consul acl token create -description "${purpose} of $NODE" -policy-name ${name}`,
			];
		};
		const controller = [
			`# for each controller; its secret goes into token_file of ${network}, 0640 root:consul`,
			...perNodeCommands(
				'hostmonitor',
				isHub ? controllerRules(kvPrefix, '$NODE', '$NODE') : readOnlyRules,
			),
		];
		const service = [
			'# registers the check; its secret goes into agents.service_token_file',
			policy('hostmonitor-service', serviceRules),
			'consul acl token create -description "service hostmonitor" -policy-name hostmonitor-service',
		];
		const reachChecks = [
			`# registers the hosts' own checks; its secret goes into agents.networks.${network}.reaches_token_file`,
			policy(reachService, reachCheckRules),
			`consul acl token create -description "service ${reachService}" -policy-name ${reachService}`,
		];
		return [
			`### ${network}`,
			`export CONSUL_HTTP_ADDR=${networks[network]?.httpAddr}`,
			'# once; keep its secret: export CONSUL_HTTP_TOKEN=SECRET',
			'consul acl bootstrap',
			'',
			'# lent by every agent to any local process: it reads, and no more',
			policy('hostmonitor-read', isHub ? hubReadOnlyRules(kvPrefix) : readOnlyRules),
			'consul acl token create -description "agents default" -policy-name hostmonitor-read',
			'# on each host: consul acl set-agent-token default SECRET',
			'',
			`# for each host; NODE is its node name`,
			...perNodeCommands('agent', agentRules('$NODE')),
			'# on that host: consul acl set-agent-token agent SECRET',
			'',
			...controller,
			...(isHub ? ['', ...service] : []),
			...(networksToReach(settings.matrix, network).length > 0 ? ['', ...reachChecks] : []),
		].join('\n');
	});
	const header = [
		"# Agents start with `acl { enabled = true, default_policy = 'deny', enable_token_persistence = true }`.",
		'# Run this on a controller, a block at a time. NODE is a node name in lower case,',
		'# SECRET what a command printed.',
	];
	return [...header, '', parts.join('\n\n')].join('\n');
}
