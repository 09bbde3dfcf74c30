/** Tokens of every kind that a real Keystone gives out. */

import assert from 'node:assert/strict';
import type { ContractTokens } from '../contract/contract.ts';
import { jsonOf, send } from '../fixtures/servers/raw-request.ts';
import { passwordOf } from '../harness/openstack/backends.ts';
import type { OpenStack } from '../harness/openstack/openstack.ts';
import { listAt, textAt } from '../harness/openstack/real-keystone.ts';

/** Makes a user who has only the role `member`, in the project `service`. */
export async function addMember({ authUrl, rest }: OpenStack, userName: string): Promise<void> {
	const find = async (kind: string, name: string) => {
		const found = await rest('GET', `${authUrl}/${kind}?name=${name}`);
		return textAt(listAt(found, kind)[0], 'id');
	};
	const [project, member] = await Promise.all([
		find('projects', 'service'),
		find('roles', 'member'),
	]);
	const user = { name: userName, domain_id: 'default', password: passwordOf(userName) };
	const made = await rest('POST', `${authUrl}/users`, { user });
	const powerless = textAt(made, 'user', 'id');
	await rest('PUT', `${authUrl}/projects/${project}/users/${powerless}/roles/${member}`);
}

/** Makes the user and the application credential that they take. */
export async function openTokens(stack: OpenStack): Promise<ContractTokens> {
	await addMember(stack, 'powerless');
	const fresh = () => stack.token('monitor', 'service');
	return {
		fresh,
		powerless: () => stack.token('powerless', 'service'),
		ruled: async () => tokenBy(stack.authUrl, await addCredential(stack, segmentsOnly)),
	};
}

/** Shows a token to every worker of Masakari: each has a cache of its own, and knows it without Keystone then. */
export async function showToken({ masakariUrl }: OpenStack, token: string): Promise<void> {
	const headers = { 'x-auth-token': token };
	const ask = () => send(`${masakariUrl}/segments`, { headers });
	await Promise.all(Array.from({ length: 10 }, ask));
}

/** An application credential, as Keystone gives it out. */
interface Credential {
	readonly id: unknown;
	readonly secret: unknown;
}

const segmentsOnly = {
	name: 'segments-only',
	access_rules: [{ service: 'instance-ha', method: 'GET', path: '/v1/segments' }],
};

/** One of the monitor's that may do nothing but what its rules allow. */
export async function addCredential(
	{ authUrl, rest, token }: OpenStack,
	application_credential: typeof segmentsOnly,
): Promise<Credential> {
	const found = await rest('GET', `${authUrl}/users?name=monitor`);
	const user = textAt(listAt(found, 'users')[0], 'id');
	const reply = await send(`${authUrl}/users/${user}/application_credentials`, {
		method: 'POST',
		headers: { 'x-auth-token': await token('monitor', 'service') },
		body: { application_credential },
	});
	assert.equal(reply.status, 201, reply.text);
	const at = (field: string) => jsonOf(reply, 'application_credential', field);
	return { id: at('id'), secret: at('secret') };
}

async function tokenBy(authUrl: string, application_credential: Credential): Promise<string> {
	const identity = { methods: ['application_credential'], application_credential };
	const body = { auth: { identity } };
	const reply = await send(`${authUrl}/auth/tokens`, { method: 'POST', body });
	assert.equal(reply.status, 201, reply.text);
	return String(reply.headers['x-subject-token']);
}
