/**
 * `hostmonitor tokens`: creates in Consul the ACL policies and tokens that the agents' files refer
 * to. Also copies and deletes tokens for `hostmonitor rotate`.
 */

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ConsulError, messageOf } from '#core/base/errors.ts';
import { type Consul, openConsul, readJson } from '#core/io/consul/consul-client.ts';
import { parseAclRows } from '#core/schema/answers/consul-answers.ts';
import { type Config, digest } from '#core/schema/files/config.ts';
import { valueAt } from '#core/schema/validate.ts';
import { type Call, defineCommand, type Result, slowDeadlineSeconds } from '../cli/command.ts';
import type { Arguments, Options } from '../cli/options.ts';
import {
	agentRules,
	controllerRules,
	hiddenChecksRules,
	hubReadOnlyRules,
	readOnlyRules,
	serviceRules,
} from './acl.ts';
import { loadInstallArguments } from './installer-command.ts';
import { type Role, roles } from './render.ts';
import { loadOrCreateSecrets, type Secrets, tokenPurposes } from './secrets.ts';

/** A token's purpose, and the ACL rules of its policy. */
interface TokenSpec {
	readonly purpose: string;
	readonly rules: string;
}

type AclRows = ReturnType<typeof parseAclRows>;

const policyNameOf = (purpose: string) => `hostmonitor-${purpose.replaceAll(/[^\w-]/g, '-')}`;

function tokenSpecsFor(
	role: Role,
	hosts: readonly string[],
	kvPrefix: string,
	{ isHub, policies }: { readonly isHub: boolean; readonly policies: AclRows },
): TokenSpec[] {
	const controllers = role === 'controller' ? hosts : [];
	// A controller may also be named as a compute host. Its agent has to see the checks that it runs.
	const isController = (host: string) =>
		role === 'controller' ||
		policies.some(({ Name }) => Name === policyNameOf(tokenPurposes.controller(host)));
	return [
		{
			purpose: tokenPurposes.agentDefault,
			rules: `${isHub ? hubReadOnlyRules(kvPrefix) : readOnlyRules}\n${hiddenChecksRules}`,
		},
		{ purpose: tokenPurposes.service, rules: serviceRules },
		...hosts.map((host) => ({
			purpose: tokenPurposes.agent(host),
			rules: isController(host) ? agentRules(host) : `${agentRules(host)}\n${hiddenChecksRules}`,
		})),
		...controllers.map((host) => ({
			purpose: tokenPurposes.controller(host),
			rules: isHub ? controllerRules(kvPrefix, host) : readOnlyRules,
		})),
	];
}

async function listAcl(consul: Consul, path: string) {
	return parseAclRows(await readJson(consul, path), path);
}

const put = (consul: Consul, path: string, body: object) =>
	consul.call({ method: 'PUT', path, body: JSON.stringify(body) });

const accessorIdOf = (secrets: Secrets, purpose: string) => secrets.token(`accessor of ${purpose}`);

/**
 * Creates the policies and tokens that this network lacks, and updates outdated policies. Returns
 * the purposes whose policy was created or updated.
 */
async function ensurePoliciesAndTokens(
	consul: Consul,
	specs: readonly TokenSpec[],
	secrets: Secrets,
	policies: AclRows,
) {
	const existingTokens = await listAcl(consul, '/v1/acl/tokens');
	const changed: string[] = [];
	for (const { purpose, rules } of specs) {
		const name = policyNameOf(purpose);
		// The digest lets a later release detect that the rules are outdated.
		const description = `made by hostmonitor, rules ${digest(rules)}`;
		const policy = policies.find(({ Name }) => Name === name);
		if (policy?.Description !== description) {
			const body = { Name: name, Description: description, Rules: rules };
			await put(consul, policy ? `/v1/acl/policy/${policy.ID}` : '/v1/acl/policy', body);
			changed.push(purpose);
		}
		const accessor = accessorIdOf(secrets, purpose);
		if (existingTokens.some(({ AccessorID }) => AccessorID === accessor)) continue;
		await put(consul, '/v1/acl/token', {
			AccessorID: accessor,
			SecretID: secrets.token(purpose),
			Description: purpose,
			Policies: [{ Name: name }],
		});
	}
	return changed;
}

/** For each token of the old secret, creates one of the next secret with the same policies. */
export async function createSuccessorTokens(
	consul: Consul,
	old: Secrets,
	next: Secrets,
): Promise<void> {
	const existingTokens = await listAcl(consul, '/v1/acl/tokens');
	const ownTokens = existingTokens.filter(
		({ AccessorID, Description: purpose }) =>
			purpose !== tokenPurposes.management && AccessorID === accessorIdOf(old, purpose),
	);
	const management = {
		Description: tokenPurposes.management,
		Policies: [{ Name: 'global-management' }],
	};
	for (const { Description, Policies } of [management, ...ownTokens]) {
		const AccessorID = accessorIdOf(next, Description);
		if (existingTokens.some((token) => token.AccessorID === AccessorID)) continue;
		const SecretID = next.token(Description);
		await put(consul, '/v1/acl/token', { AccessorID, SecretID, Description, Policies });
	}
}

const anonymousAccessorId = '00000000-0000-0000-0000-000000000002';

/**
 * Deletes the tokens of the old secret. Tokens that hostmonitor did not create are left in place,
 * and counted in the result.
 */
export async function deleteOldTokens(
	consul: Consul,
	old: Secrets,
	current: Secrets,
): Promise<{ readonly foreignTokenCount: number }> {
	let foreignTokenCount = 0;
	for (const { AccessorID, Description } of await listAcl(consul, '/v1/acl/tokens')) {
		if (AccessorID === anonymousAccessorId || AccessorID === accessorIdOf(current, Description))
			continue;
		const path = `/v1/acl/token/${AccessorID}`;
		// Consul chose the accessor id of the initial management token itself, so only the secret id
		// identifies that token.
		const secret = valueAt(await readJson(consul, path), '/SecretID');
		const isOld = [Description, tokenPurposes.management].some(
			(purpose) => secret === old.token(purpose),
		);
		if (isOld) await consul.call({ method: 'DELETE', path });
		else foreignTokenCount++;
	}
	return { foreignTokenCount };
}

/**
 * Opens this controller's agents with the management token, which it also writes to
 * `management.token` in the keys directory.
 */
export async function saveManagementTokenAndOpenClusters(
	{ networks }: Config,
	keysDirectory: string,
	secrets: Secrets,
	{ signal }: Call,
) {
	const tokenFile = join(keysDirectory, 'management.token');
	await writeFile(tokenFile, secrets.token(tokenPurposes.management), { mode: 0o600 });
	return Object.entries(networks).map(([network, address]) => {
		return { network, consul: openConsul({ ...address, tokenFile }, signal) };
	});
}

/**
 * Waits until ACL requests work. A new cluster takes some seconds to elect a leader, which then
 * creates the management token.
 */
async function waitUntilAclsWork(consul: Consul): Promise<void> {
	const deadlineMs = performance.now() + 25_000;
	for (;;) {
		try {
			await listAcl(consul, '/v1/acl/policies');
			return;
		} catch (error) {
			if (performance.now() > deadlineMs) {
				const hint =
					'A new cluster elects a leader only after all controllers are installed. Check that they are, and that --keys names the keys directory they were installed with';
				throw new ConsulError(`${messageOf(error)}. ${hint}`, { cause: error });
			}
			await sleep(500);
		}
	}
}

const options = {
	role: { value: 'ROLE', offers: roles, help: 'controller or compute' },
	keys: {
		value: 'DIR',
		offers: 'directories',
		help: 'the keys directory of `hostmonitor installer`',
	},
} as const satisfies Options;

async function run(call: Call, args: Arguments<typeof options>): Promise<Result> {
	const { hosts, role, keysDirectory, config } = await loadInstallArguments(call, args);
	const { settings, kvPrefix } = config;
	const secrets = await loadOrCreateSecrets(keysDirectory);
	const clusters = await saveManagementTokenAndOpenClusters(config, keysDirectory, secrets, call);
	const lines = await Promise.all(
		clusters.map(async ({ network, consul }) => {
			await waitUntilAclsWork(consul);
			const policies = await listAcl(consul, '/v1/acl/policies');
			const specs = tokenSpecsFor(role, hosts, kvPrefix, {
				isHub: network === settings.hub,
				policies,
			});
			const changed = await ensurePoliciesAndTokens(consul, specs, secrets, policies);
			// The Ansible playbook takes any output for a change, and reloads the controllers' agents if
			// it contains "hostmonitor". So only the purpose may contain that word.
			return changed.map((purpose) => `${network}: set up the ACL policy and token "${purpose}"`);
		}),
	);
	return { output: lines.flat() };
}

/** Creates the tokens of hosts that `hostmonitor installer` has set up, or will set up. */
export const tokens = defineCommand({
	summary: 'create the Consul ACL policies and tokens of these hosts',
	options,
	operands: { usage: 'HOST…', offers: 'hosts' },
	usage: ({ keys }, operands) => [[`--role ${roles.join('|')}`, keys, operands]],
	deadlineSeconds: slowDeadlineSeconds,
	help: [
		[
			'Creates the ACL policies and tokens that the agents of these hosts need, in the Consul',
			'clusters of all networks. These are the tokens that `hostmonitor installer` puts into',
			"the agents' files. Run the command on a controller. If a cluster is new, it waits",
			"briefly for a leader to be elected. It also writes Consul's management token to",
			'DIR/management.token, which you can use as CONSUL_HTTP_TOKEN_FILE.',
		],
	],
	run,
});
