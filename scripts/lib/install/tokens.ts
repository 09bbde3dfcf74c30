/** `hostmonitor tokens`: makes in Consul what the agents' files name. */

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ConsulError, messageOf } from '../../../handlers/lib/errors.ts';
import { type Consul, openConsul, readJson } from '../../../handlers/lib/io/consul-client.ts';
import type { CommandResult } from '../../../handlers/lib/run.ts';
import { parseAclRows } from '../../../handlers/lib/schema/answers/consul-answers.ts';
import { type Config, digest } from '../../../handlers/lib/schema/files/config.ts';
import { valueAt } from '../../../handlers/lib/schema/validate.ts';
import type { Call, Command } from '../cli/command.ts';
import { agentRules, controllerRules, hubReading, reading, serviceRules } from './acl.ts';
import { parseInstallation } from './installer-command.ts';
import type { Role } from './render.ts';
import { loadSecrets, type Secrets, tokens as uses } from './secrets.ts';

/** One token, and what it may do. */
interface Right {
	readonly use: string;
	readonly rules: string;
}

function rightsOf(role: Role, hosts: readonly string[], kvPrefix: string, isHub: boolean): Right[] {
	const controllers = role === 'controller' ? hosts : [];
	return [
		{ use: uses.shared, rules: isHub ? hubReading(kvPrefix) : reading },
		{ use: uses.service, rules: serviceRules },
		...hosts.map((host) => ({ use: uses.agent(host), rules: agentRules(host) })),
		...controllers.map((host) => ({
			use: uses.controller(host),
			rules: isHub ? controllerRules(kvPrefix, host) : reading,
		})),
	];
}

async function list(consul: Consul, path: string) {
	return parseAclRows(await readJson(consul, path), path);
}

const accessorOf = (secrets: Secrets, use: string) => secrets.token(`accessor of ${use}`);

/** Makes the policies and tokens that this network does not have; returns what was made. */
async function makeMissing(consul: Consul, rights: readonly Right[], secrets: Secrets) {
	const [policies, known] = [
		await list(consul, '/v1/acl/policies'),
		await list(consul, '/v1/acl/tokens'),
	];
	const put = (path: string, body: object) =>
		consul.call({ method: 'PUT', path, body: JSON.stringify(body) });
	const made: string[] = [];
	for (const { use, rules } of rights) {
		const name = `hostmonitor-${use.replaceAll(/[^\w-]/g, '-')}`;
		// So that a later version can tell whether its rules are there.
		const description = `made by hostmonitor, rules ${digest(rules)}`;
		const policy = policies.find(({ Name }) => Name === name);
		if (policy?.Description !== description) {
			const body = { Name: name, Description: description, Rules: rules };
			await put(policy ? `/v1/acl/policy/${policy.ID}` : '/v1/acl/policy', body);
			made.push(use);
		}
		const accessor = accessorOf(secrets, use);
		if (known.some(({ AccessorID }) => AccessorID === accessor)) continue;
		await put('/v1/acl/token', {
			AccessorID: accessor,
			SecretID: secrets.token(use),
			Description: use,
			Policies: [{ Name: name }],
		});
	}
	return made;
}

/** Makes a token of the next secret for each token of the old one, with the same policies. */
export async function copyTokens(consul: Consul, old: Secrets, next: Secrets): Promise<void> {
	const known = await list(consul, '/v1/acl/tokens');
	const ours = known.filter(
		({ AccessorID, Description: use }) =>
			use !== uses.management && AccessorID === accessorOf(old, use),
	);
	const management = { Description: uses.management, Policies: [{ Name: 'global-management' }] };
	for (const { Description, Policies } of [management, ...ours]) {
		const AccessorID = accessorOf(next, Description);
		if (known.some((one) => one.AccessorID === AccessorID)) continue;
		const body = JSON.stringify({
			AccessorID,
			SecretID: next.token(Description),
			Description,
			Policies,
		});
		await consul.call({ method: 'PUT', path: '/v1/acl/token', body });
	}
}

const anonymous = '00000000-0000-0000-0000-000000000002';

/** Deletes the tokens of the old secret. Returns the number of tokens that somebody else has made. */
export async function deleteTokens(consul: Consul, old: Secrets, now: Secrets): Promise<number> {
	let others = 0;
	for (const { AccessorID, Description } of await list(consul, '/v1/acl/tokens')) {
		if (AccessorID === anonymous || AccessorID === accessorOf(now, Description)) continue;
		const path = `/v1/acl/token/${AccessorID}`;
		// Consul has made the first management token itself, so only its secret tells.
		const secret = valueAt(await readJson(consul, path), '/SecretID');
		const isOld = [Description, uses.management].some((use) => secret === old.token(use));
		if (isOld) await consul.call({ method: 'DELETE', path });
		else others++;
	}
	return others;
}

/** This controller's agents, asked with the management token. That token is left among the keys. */
export async function openManaged(
	{ networks }: Config,
	keys: string,
	secrets: Secrets,
	{ signal }: Call,
) {
	const tokenFile = join(keys, 'management.token');
	await writeFile(tokenFile, secrets.token(uses.management), { mode: 0o600 });
	return Object.entries(networks).map(([network, address]) => {
		return { network, consul: openConsul({ ...address, tokenFile }, signal) };
	});
}

/** A new cluster takes some seconds to choose a leader, who makes the management token. */
async function untilReady(consul: Consul): Promise<void> {
	const until = performance.now() + 25_000;
	for (;;) {
		try {
			await list(consul, '/v1/acl/policies');
			return;
		} catch (error) {
			if (performance.now() > until) {
				const causes =
					'A new cluster begins once all controllers are installed, and knows only their keys';
				throw new ConsulError(`${messageOf(error)}. ${causes}`, { cause: error });
			}
			await sleep(500);
		}
	}
}

async function run(call: Call): Promise<CommandResult> {
	const { hosts, role, keys, config } = await parseInstallation(call);
	const { settings, kvPrefix } = config;
	const secrets = await loadSecrets(keys);
	const clusters = await openManaged(config, keys, secrets, call);
	const lines = await Promise.all(
		clusters.map(async ({ network, consul }) => {
			await untilReady(consul);
			const rights = rightsOf(role, hosts, kvPrefix, network === settings.hub);
			const made = await makeMissing(consul, rights, secrets);
			return made.map((use) => `made at ${network}: ${use}`);
		}),
	);
	return { text: lines.flat().join('\n') };
}

/** The rights of hosts that `hostmonitor installer` has set up, or will. */
export const tokens: Command = {
	usage: ['--role controller|compute --keys DIR HOST…'],
	summary: 'make the ACL tokens of these hosts',
	help: [
		'Makes the policies and tokens that the files of `hostmonitor installer` name, on all networks. It',
		'asks the agents of this controller, and waits until a new cluster has a leader. The management',
		'token is then in management.token beside the other keys: CONSUL_HTTP_TOKEN_FILE can name it.',
		'',
		'  --role ROLE  controller or compute',
		'  --keys DIR   the folder of `hostmonitor installer`',
	].join('\n'),
	run,
};
