/**
 * A minimal fake OpenStack: an embedded Masakari without a segment, and the Keystone and Nova calls
 * that hostmonitor uses. It is a separate process because it runs in another network namespace than
 * the tests.
 *
 * Arguments: ADDRESS PASSWORD HOST…
 * A line `set HOST` or `clear HOST` on stdin changes that host's maintenance in Masakari.
 */

import { randomUUID } from 'node:crypto';
import { createServer, type IncomingMessage } from 'node:http';
import { createInterface } from 'node:readline';
import { json } from 'node:stream/consumers';
import { catalogOf } from '#test/support/servers/keystone.ts';
import { apiErrorAnswer } from '#test/support/stand-in/masakari/answers.ts';
import { startMasakariApi } from '#test/support/stand-in/masakari/api.ts';

const [address = '', password = '', ...hosts] = process.argv.slice(2);
/** The role of each user. All users have the same password. */
const roles = new Map([
	['admin', 'admin'],
	['nobody', 'member'],
]);
/** User names by token. */
const tokens = new Map<unknown, string>();
const credentials: { readonly id: string; readonly name: string; readonly secret: string }[] = [];

const masakari = await startMasakariApi({
	address,
	port: 15868,
	hosts: [],
	authenticate: ({ headers }) => {
		const user = tokens.get(headers['x-auth-token']);
		if (user === undefined) return apiErrorAnswer(401, 'The request requires authentication.');
		const forbidden = ['segments:index', 'notifications:index', 'notifications:create'];
		return { project: '', forbidden: roles.get(user) === 'admin' ? [] : forbidden };
	},
});
// The event fires again whenever a row is updated. Only new rows are printed.
masakari.on('notification', ({ host, payload, updatedAt }) => {
	if (updatedAt === null) console.log(`${payload['event']} ${host.name}`);
});

createInterface(process.stdin).on('line', (line) => {
	const [verb, host = ''] = line.split(' ');
	masakari[verb === 'set' ? 'setMaintenance' : 'clearMaintenance'](host);
});

/** Returns the value at this path of a request body, as a string. */
const textAt = (value: unknown, ...keys: readonly string[]): string =>
	String(keys.reduce((inner, key) => Object(inner)[key], value));

/** Returns the user whose password or application credential is in this body. */
function userOf(body: unknown): string | undefined {
	const identity = ['auth', 'identity'];
	const [userPath, credentialPath] = [
		[...identity, 'password', 'user'],
		[...identity, 'application_credential'],
	];
	if (textAt(body, ...identity, 'methods') === 'password') {
		return textAt(body, ...userPath, 'password') === password
			? textAt(body, ...userPath, 'name')
			: undefined;
	}
	const isKnown = credentials.some(
		({ id, secret }) =>
			id === textAt(body, ...credentialPath, 'id') &&
			secret === textAt(body, ...credentialPath, 'secret'),
	);
	return isKnown ? 'admin' : undefined;
}

function tokenResponse(user: string) {
	const time = (ms: number) => new Date(Date.now() + ms).toISOString().replace('Z', '000Z');
	const times = { issued_at: time(0), expires_at: time(3_600_000) };
	const catalog = catalogOf(masakari.url, `http://${address}:5000/v2.1`);
	return { token: { ...times, catalog, user: { id: user }, roles: [{ name: roles.get(user) }] } };
}

async function answer({ method, url = '', headers }: IncomingMessage, body: unknown) {
	const { pathname, searchParams } = new URL(url, 'http://localhost');
	if (method === 'POST' && pathname === '/v3/auth/tokens') {
		const [user, token] = [userOf(body), randomUUID()];
		if (user === undefined) return { status: 401, value: {} };
		tokens.set(token, user);
		return { status: 201, value: tokenResponse(user), token };
	}
	const user = tokens.get(headers['x-auth-token']);
	if (user === undefined) return { status: 401, value: {} };
	if (pathname === '/v3/auth/tokens') return { status: 200, value: tokenResponse(user) };
	if (pathname === '/v2.1/os-services') {
		const state = { status: 'enabled', state: 'up', forced_down: false };
		const services = hosts.map((host, id) => {
			return { id, host, ...state, disabled_reason: null, updated_at: null };
		});
		return { status: 200, value: { services } };
	}
	if (method === 'POST') {
		const credentialPath = ['application_credential'];
		const created = { id: randomUUID(), name: textAt(body, ...credentialPath, 'name') };
		credentials.push({ ...created, secret: textAt(body, ...credentialPath, 'secret') });
		console.log('credential');
		return { status: 201, value: { application_credential: created } };
	}
	if (method === 'DELETE') {
		const index = credentials.findIndex(({ id }) => pathname.endsWith(`/${id}`));
		if (index < 0) return { status: 404, value: {} };
		credentials.splice(index, 1);
		console.log('credential deleted');
		return { status: 204, value: undefined };
	}
	const found = credentials.filter(({ name }) => name === (searchParams.get('name') ?? name));
	return { status: 200, value: { application_credentials: found } };
}

createServer(async (request, response) => {
	const body = request.method === 'POST' ? await json(request) : null;
	const { status, value, token } = await answer(request, body);
	response.writeHead(status, {
		'Content-Type': 'application/json',
		...(token && { 'X-Subject-Token': token }),
	});
	response.end(JSON.stringify(value));
}).listen(5000, address, () => console.log('listens'));
