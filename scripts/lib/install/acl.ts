/** The rights that agents and controllers need, and the commands that give them. */

import { networksToReach, reachService } from '../../../handlers/lib/decide/host/reach-checks.ts';
import { keyOf } from '../../../handlers/lib/model/names.ts';
import type { Config } from '../../../handlers/lib/schema/files/config.ts';

/** Reads health, members and Raft's peers, and writes nothing: any local process may borrow it from the agent. */
export const reading = `node_prefix "" { policy = "read" }
service_prefix "" { policy = "read" }
agent_prefix "" { policy = "read" }
operator = "read"`;

/** The agents' default token at the hub also reads the snapshots, which a watch waits for. */
export const hubReading = (kvPrefix: string) => `${reading}
key_prefix "${kvPrefix}/networks/" { policy = "read" }`;

/** Registers the checks by which a host says which networks it reaches. */
const reachRules = `service "${reachService}" { policy = "write" }`;

/** An agent writes its own node, and those checks. */
export const agentRules = (host: string) => `node "${host}" { policy = "write" }
service_prefix "" { policy = "read" }
${reachRules}`;

/** Registers the service whose checks show how hostmonitor is. */
export const serviceRules = 'service "hostmonitor" { policy = "write" }';

/** A controller writes what all share, its own view and its own sessions, and nobody else's. */
export const controllerRules = (kvPrefix: string, node: string, own = keyOf(node)): string => {
	return `${reading}
key_prefix "${kvPrefix}/" { policy = "write" }
key_prefix "${kvPrefix}/controllers/" { policy = "read" }
key "${kvPrefix}/controllers/${own}" { policy = "write" }
key_prefix "${kvPrefix}/handlers/" { policy = "read" }
key "${kvPrefix}/handlers/${own}" { policy = "write" }
session "${node}" { policy = "write" }`;
};

/** The policies and commands for every network, to be read and run by an operator. */
export function aclText({ kvPrefix, settings, networks }: Config): string {
	const parts = settings.networks.map((network) => {
		const isHub = network === settings.hub;
		const policy = (name: string, rules: string) =>
			`consul acl policy create -name ${name} -rules - <<'RULES'\n${rules}\nRULES`;
		// Consul takes a dot neither in a policy's name nor in a node identity.
		const ofNode = (what: string, rules: string) => {
			const name = `"${what}-$(echo "$NODE" | tr . -)"`;
			return [
				policy(name, rules).replace("<<'RULES'", '<<RULES'),
				`consul acl token create -description "${what} of $NODE" -policy-name ${name}`,
			];
		};
		const controller = [
			`# for each controller; its secret goes into token_file of ${network}, 0640 root:consul`,
			...ofNode('hostmonitor', isHub ? controllerRules(kvPrefix, '$NODE', '$NODE') : reading),
		];
		const service = [
			'# registers the check; its secret goes into agents.service_token_file',
			policy('hostmonitor-service', serviceRules),
			'consul acl token create -description "service hostmonitor" -policy-name hostmonitor-service',
		];
		const reaches = [
			`# registers the hosts' own checks; its secret goes into agents.networks.${network}.reaches_token_file`,
			policy(reachService, reachRules),
			`consul acl token create -description "service ${reachService}" -policy-name ${reachService}`,
		];
		return [
			`### ${network}`,
			`export CONSUL_HTTP_ADDR=${networks[network]?.httpAddr}`,
			'# once; keep its secret: export CONSUL_HTTP_TOKEN=SECRET',
			'consul acl bootstrap',
			'',
			'# lent by every agent to any local process: it reads, and no more',
			policy('hostmonitor-read', isHub ? hubReading(kvPrefix) : reading),
			'consul acl token create -description "agents default" -policy-name hostmonitor-read',
			'# on each host: consul acl set-agent-token default SECRET',
			'',
			`# for each host; NODE is its node name`,
			...ofNode('agent', agentRules('$NODE')),
			'# on that host: consul acl set-agent-token agent SECRET',
			'',
			...controller,
			...(isHub ? ['', ...service] : []),
			...(networksToReach(settings.matrix, network).length > 0 ? ['', ...reaches] : []),
		].join('\n');
	});
	const head = [
		"# Agents start with `acl { enabled = true, default_policy = 'deny', enable_token_persistence = true }`.",
		'# Run this on a controller, a block at a time. NODE is a node name in lower case,',
		'# SECRET what a command printed.',
	];
	return [...head, '', parts.join('\n\n')].join('\n');
}
