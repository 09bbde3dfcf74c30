/**
 * Generates the table of every right that hostmonitor needs in OpenStack, Consul, RabbitMQ and Ceph.
 * The rights come from the code that grants them, and only their purposes are written here.
 */

import { apiCalls } from '#cli/configure/access-rules.ts';
import {
	agentRules,
	controllerRules,
	hiddenChecksRules,
	hubReadOnlyRules,
	reachCheckRules,
	readOnlyRules,
	serviceRules,
} from '#cli/install/acl.ts';
import { readRepositoryFile } from '#cli/repository.ts';
import { cinderListRules } from '#core/io/openstack/cinder-client.ts';
import { cinderTestRule } from '#core/io/openstack/token-faults.ts';
import { code, requireDescriptions, table } from './markdown.ts';
import { minimalConfig } from './settings.ts';

type Row = readonly [system: string, right: string, purpose: string];
type Service = keyof typeof apiCalls;
type ApiCall = (typeof apiCalls)[Service][number];

const thisFile = 'scripts/dev/docs/rights.ts';
const codeList = (items: readonly string[]): string => items.map(code).join(', ');

const serviceNames: Readonly<Record<Service, string>> = {
	'instance-ha': 'Masakari',
	compute: 'Nova',
	placement: 'Placement',
	identity: 'Keystone',
};

const findingHosts = "Finding each host's failover segment";
const followingNotifications = 'Following a recovery';
const forecast = 'The capacity forecast';
const actionLog =
	'Reading who has stopped a VM, and why an evacuation has failed. The latter needs Nova 21 (Ussuri)';
const withActionsOnVms = 'Only with `start_vms: auto` or `evacuate_vms: auto`';

/** Neighbouring calls with the same purpose share a row. */
const callPurposes: Readonly<Record<ApiCall, string>> = {
	'GET /segments': findingHosts,
	'GET /segments/*/hosts': findingHosts,
	'PUT /segments/*/hosts/*': 'Returning a host to service',
	'GET /notifications': followingNotifications,
	'GET /notifications/*': followingNotifications,
	'POST /notifications': 'Notifying Masakari of a failed host',
	'GET /os-services': 'Reading the heartbeats and the state of `nova-compute`',
	'PUT /os-services/*': 'Setting `forced_down`, and returning a host to service',
	'GET /os-migrations': 'Following evacuations',
	'GET /servers/detail': 'Listing the VMs of all projects, and their lifetimes',
	'GET /os-hypervisors/detail': 'Making sure that a host has no VM, and the capacity forecast',
	'GET /os-aggregates': forecast,
	'GET /os-server-groups': forecast,
	'GET /servers/*/os-instance-actions': actionLog,
	'GET /servers/*/os-instance-actions/*': actionLog,
	'POST /servers/*/action': `${withActionsOnVms}: starting, rebooting and evacuating VMs`,
	'GET /allocation_candidates': forecast,
	'GET /users/*/application_credentials/*': 'Warning before the credential expires',
	'GET /projects': 'Showing the names of projects. Without this right, you get their ids',
};

function openStackRows(): Row[] {
	requireDescriptions(Object.values(apiCalls).flat(), Object.keys(callPurposes), thisFile);
	const rows = (Object.keys(apiCalls) as Service[]).flatMap((service) => {
		const calls: readonly ApiCall[] = apiCalls[service];
		return [...new Set(calls.map((call) => callPurposes[call]))].map((purpose): Row => {
			const callsOfRow = calls.filter((call) => callPurposes[call] === purpose);
			return [serviceNames[service], codeList(callsOfRow), purpose];
		});
	});
	const cinderCall = code(`${cinderTestRule.method} ${cinderTestRule.path}`);
	const cinderPurpose = `${withActionsOnVms}: testing that Cinder accepts the credential`;
	const poolsCall = codeList(cinderListRules.map(({ method, path }) => `${method} ${path}`));
	const poolsPurpose =
		"Finding hosts that serve volumes, and volumes that Ceph's blocklist cannot protect";
	return [...rows, ['Cinder', poolsCall, poolsPurpose], ['Cinder', cinderCall, cinderPurpose]];
}

/** Groups Consul's ACL rules by what they allow. Throws on a rule of another form, which would be missing. */
function aclText(rules: string): string {
	const resources = new Map<string, string[]>();
	for (const line of rules.split('\n')) {
		const [, resource, policy] = /^(.+?)(?: \{ policy)? = "(\w+)"(?: \})?$/.exec(line) ?? [];
		if (!resource || !policy) throw new Error(`${thisFile}: cannot read the ACL rule ${line}`);
		resources.getOrInsert(policy, []).push(resource);
	}
	return [...resources].map(([policy, names]) => `**${policy}** ${codeList(names)}`).join('; ');
}

function consulRows(): Row[] {
	const { kvPrefix } = minimalConfig();
	/** Leaves out the rules that the first row has, because every token of its kind has them. */
	const beyondReading = (rules: string) => rules.replace(`${readOnlyRules}\n`, '');
	const policies: readonly (readonly [rules: string, purpose: string])[] = [
		[readOnlyRules, "Each controller's token and the agents' default token, in every cluster"],
		[
			beyondReading(controllerRules(kvPrefix, 'NODE', 'NODE')),
			"Each controller's token in the management cluster: storing hostmonitor's state, but not as another controller",
		],
		[
			beyondReading(hubReadOnlyRules(kvPrefix)),
			'The default token in the management cluster: the watches that start hostmonitor',
		],
		[agentRules('NODE'), "Each agent's own token"],
		[serviceRules, "The token that registers hostmonitor's health checks"],
		[reachCheckRules, 'The token that registers the reachability checks'],
		[
			hiddenChecksRules,
			"The compute hosts' agent tokens and the default token that hostmonitor creates, because the checks name tenants' VMs",
		],
	];
	return policies.map(([rules, purpose]) => ['Consul', aclText(rules), purpose]);
}

/** Returns the first group of a pattern in a file that is not TypeScript. Throws if it is missing. */
function readDefinition(path: string, pattern: RegExp): string {
	const definition = pattern.exec(readRepositoryFile(path))?.[1];
	if (definition === undefined) throw new Error(`${thisFile}: ${path} does not match ${pattern}`);
	return definition;
}

function rabbitMqRows(): Row[] {
	const script = 'scripts/ansible/roles/hostmonitor/files/rabbitmq_user.py';
	const tags: string[] = JSON.parse(readDefinition(script, /^TAGS = (.+)$/m));
	const permissions = [
		...readDefinition(script, /^PERMISSIONS = (.+)$/m).matchAll(/"(\w+)": r?"([^"]*)"/g),
	].map(([, kind, pattern = '']) => `**${kind}** ${code(pattern)}`);
	return [
		['RabbitMQ', `The tag ${codeList(tags)}`, 'Listing queues through the management API'],
		[
			'RabbitMQ',
			permissions.join('; '),
			"Deleting a dead host's queue, in the virtual host of each cell of Nova",
		],
	];
}

/** The operator creates Ceph's user. So its capabilities are those with which the tests use a real Ceph. */
function cephRow(): Row {
	const capabilities = readDefinition(
		'test/support/ceph/tiny-ceph',
		/key client\.hostmonitor --cap mon '([^']+)'$/m,
	);
	return [
		'Ceph',
		`**mon** ${codeList(capabilities.split(', '))}`,
		"Only with `fencing.block`: editing the blocklist, and listing Ceph's clients",
	];
}

export function rightsTable(): string {
	const rows = [...openStackRows(), ...consulRows(), ...rabbitMqRows(), cephRow()];
	return table(['System', 'Right', 'Needed for'], rows);
}
