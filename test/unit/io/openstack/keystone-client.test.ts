/**
 * Tests the Keystone client against the stand-in: token requests, renewal and caching, and the
 * lookup of endpoints in the catalog.
 */

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { inspect } from 'node:util';
import { MasakariError } from '#core/base/errors.ts';
import type { Authorization, Authorize } from '#core/io/openstack/api-request.ts';
import { openAuthorize } from '#core/io/openstack/authorize.ts';
import { issueToken, loadMasakariIdentity } from '#core/io/openstack/keystone-client.ts';
import { openGet } from '#core/io/openstack/masakari-requests.ts';
import { noTokenFile, openTokenFile, type TokenFile } from '#core/io/openstack/token-file.ts';
import {
	type CatalogService,
	selectEndpoint,
	versionedEndpoint,
} from '#core/schema/answers/keystone-answers.ts';
import type { CloudConfig } from '#core/schema/files/clouds-file.ts';
import { cloudAt, directory, secret } from '#test/fixtures/samples/clouds.ts';
import { now } from '#test/support/memory/world.ts';
import { serveJson } from '#test/support/servers/json-server.ts';
import { listen, type Peer, tlsFile } from '#test/support/servers/loopback.ts';
import type { ApiResponse } from '#test/support/stand-in/http.ts';
import { catalogOf } from '#test/support/stand-in/keystone.ts';
import { type StandIn, startStandIn } from '#test/support/stand-in/openstack.ts';
import { extendTimeouts } from '#test/support/timeouts.ts';

const { signal } = new AbortController();
const limits = { signal, timeoutMs: 60_000, connectTimeoutMs: 60_000, now: () => now };
const domain = { id: 'default' };
const credential = { method: 'application_credential', id: 'a' } as const;
const loginPath = '/v3/auth/tokens';
const [passwordExpiry, credentialExpiry] = [Date.UTC(2036, 0), Date.UTC(2037, 0)];

const catalogWith = (masakariUrl: string) =>
	catalogOf({ identity: 'http://ks/v3', compute: 'http://nova', 'instance-ha': masakariUrl });

/** Starts the stand-in. The password of the user `u` expires, and so does its credential `a`. */
async function startKeystone(
	t: TestContext,
	masakariUrl = 'http://masakari:15868/v1/%p',
	clock = Date.now,
) {
	const account = { password: secret, role: 'admin' } as const;
	const standIn = await startStandIn({
		users: [
			{ ...account, name: 'monitor' },
			{ ...account, name: 'u', passwordExpiresAt: passwordExpiry },
		],
		now: clock,
	});
	t.after(standIn.close);
	const { keystone } = standIn;
	keystone.catalog = catalogWith(masakariUrl);
	keystone.credentials.push({
		id: 'a',
		name: 'a',
		secret,
		user: keystone.user('u'),
		expiresAt: credentialExpiry,
	});
	return standIn;
}

// --- Requesting one token

const user = { name: 'monitor', domain, password: secret };
const bodies: readonly (readonly [
	string,
	Partial<CloudConfig>,
	identity: object,
	scope?: object,
])[] = [
	['a user and a project by name', {}, { password: { user } }, { name: 'service', domain }],
	[
		'a user and a project by id',
		{ identity: { method: 'password', user: { id: 'u' }, project: { id: 'p' } } },
		{ password: { user: { id: 'u', password: secret } } },
		{ id: 'p' },
	],
	[
		'an application credential by id, without a project',
		{ identity: credential },
		{ application_credential: { id: 'a', secret } },
	],
	[
		'an application credential by name, with its user',
		{ identity: { method: 'application_credential', name: 'a', user: { id: 'u' } } },
		{ application_credential: { name: 'a', user: { id: 'u' }, secret } },
	],
];
for (const [name, changes, identity, project] of bodies) {
	test(`requests a token with ${name}`, async (t) => {
		const standIn = await startKeystone(t);
		await issueToken(cloudAt(standIn.keystoneUrl, changes), limits);
		const methods = Object.keys(identity);
		const auth = { identity: { methods, ...identity }, ...(project && { scope: { project } }) };
		assert.deepEqual(standIn.requests, [{ url: '/v3/auth/tokens', body: { auth } }]);
	});
}

test('a login is repeated after a server error', async (t) => {
	const issued = { token: { ...expiry, catalog: catalogWith('http://m') } };
	const answers = [{ status: 201, headers, json: issued }, fault(500, 'No database.')];
	const { endpoint } = await serveJson(t, () => answers.pop() ?? {});
	assert.equal((await issueToken(cloudAt(endpoint), limits)).token, 'x');
});

test("if the cloud overrides Masakari's endpoint, only Nova's is taken from the catalog", async (t) => {
	const standIn = await startKeystone(t);
	const cloud = cloudAt(standIn.keystoneUrl, { endpoint: 'http://m' });
	const { endpoint, nova } = await issueToken(cloud, limits);
	assert.deepEqual([endpoint, nova], ['http://m/v1', 'http://nova/v2.1']);
});

test("a token keeps the lifetime that Keystone gave it, and records our clock's offset from Keystone's", async (t) => {
	const slowClock = await startKeystone(t, 'http://m/v1/p', () => now - 900_000);
	assert.deepEqual(await issueToken(cloudAt(slowClock.keystoneUrl), limits), {
		version: 1,
		token: 't1',
		endpoint: 'http://m/v1/p',
		nova: 'http://nova/v2.1',
		expires_at: now + 3_600_000,
		offset_ms: 900_000,
		roles: ['admin'],
		volumes: null,
	});
});

const fault = (code: number, message: string) => {
	return { status: code, json: { error: { code, message } } };
};
const expiry = { expires_at: '2026-11-22T13:00:00.000000Z' };
const headers = { 'X-Subject-Token': 'x' };
const echoedPassword = `Invalid input for password: ${secret}`;
const refusals: readonly (readonly [string, ApiResponse, string, Partial<CloudConfig>?])[] = [
	[
		'a wrong password',
		fault(401, 'The request you have made requires authentication.'),
		'rejected the credentials of cloud monitor: 401 The request you have made requires authentication.',
	],
	[
		'an unknown application credential',
		fault(404, 'Could not find Application Credential: a.'),
		'cannot find the application credential of cloud monitor: 404 Could not find Application Credential: a.',
		{ identity: credential },
	],
	[
		'the address of another service',
		{ status: 404, raw: '<html>' },
		'auth_url is not a Keystone v3 endpoint: 404 Not Found',
	],
	[
		'an address without a version',
		{ status: 300, json: { versions: {} } },
		'auth_url is not a Keystone v3 endpoint: 300 Multiple Choices',
	],
	[
		'a 400 that echoes the password (I7)',
		fault(400, echoedPassword),
		'cannot issue a token: 400 Bad Request',
	],
	[
		'a 403 that echoes the password (I7)',
		fault(403, echoedPassword),
		'cannot issue a token: 403 Invalid input for password: ***',
	],
	[
		"a proxy's error page",
		{ status: 503, raw: secret },
		'cannot issue a token: 503 Service Unavailable',
	],
	['a 201 without a token', { json: { token: expiry } }, 'the response contains no token'],
	[
		'a token with characters that are invalid in a header',
		{ json: { token: expiry }, headers: { 'X-Subject-Token': `a ${secret}` } },
		'the response contains no token',
	],
	[
		'a 201 with an HTML page',
		{ raw: '<html>', headers },
		'POST HOST/v3/auth/tokens: expected a JSON response, got text/html',
	],
	[
		'a token without an expiry',
		{ json: { token: {} }, headers },
		'the response: /token has no "expires_at", expected a time such as 2024-01-31T09:30:00.000000',
	],
	[
		'an invalid expiry date',
		{ json: { token: { expires_at: '2026-13-41T12:00:00Z' } }, headers },
		'expires_at is not a valid time',
	],
	[
		'a token without a catalog',
		{ json: { token: expiry }, headers },
		'the catalog has no service of type instance-ha, only: nothing',
	],
	[
		'an address with a password in the catalog (I7)',
		{ json: { token: { ...expiry, catalog: catalogWith(`http://u:${secret}@m/v1`) } }, headers },
		"the catalog's URL for instance-ha is invalid",
	],
];
for (const [name, response, expected, changes] of refusals) {
	test(`the error names Keystone and the reason: ${name}`, async (t) => {
		const standIn = await startKeystone(t);
		standIn.forcedResponses.set(loginPath, { status: 201, ...response });
		const { host } = new URL(standIn.keystoneUrl);
		await assert.rejects(issueToken(cloudAt(standIn.keystoneUrl, changes), limits), (thrown) => {
			assert.ok(thrown instanceof MasakariError);
			assert.equal(thrown.message, `Keystone ${host}: ${expected.replace('HOST', host)}`);
			assert.ok(!inspect(thrown, { depth: 9, showHidden: true }).includes(secret), 'I7');
			return true;
		});
	});
}

const token = '{"token":{"expires_at":"2026-11-22T13:00:00.000000Z"}}';
const head = 'HTTP/1.1 201 Created\r\nContent-Type: application/json\r\nX-Subject-Token: t\r\n';
const tlsCases: readonly (readonly [string, CloudConfig['tls'], boolean])[] = [
	['trusts the certificates of cacert', { caFile: tlsFile('ca.pem') }, true],
	['trusts no other certificates', { caFile: tlsFile('other-ca.pem') }, false],
	['skips verification if the cloud is marked insecure', { insecure: true }, true],
];
for (const [name, tls, isTrusted] of tlsCases) {
	test(`Keystone behind TLS: ${name}, and sends the password only to a trusted server (I7)`, async (t) => {
		const server = await listen(t, 'https', ({ socket, requestStarted }) => {
			void requestStarted.then(() =>
				socket.end(`${head}Content-Length: ${token.length}\r\n\r\n${token}`),
			);
		});
		const cloud = cloudAt(`${server.url}/v3`, { endpoint: 'http://m/v1', tls });
		const issued = issueToken(cloud, limits);
		if (isTrusted) assert.equal((await issued).token, 't');
		else await assert.rejects(issued, /Keystone 127\.0\.0\.1:\d+: .*TLS: .*trusted CA.*cacert/);
		const received = server.peers.flatMap(({ chunks }) => chunks.map(String)).join('');
		assert.equal(received.includes(secret), isTrusted);
	});
}

// --- Renewing and caching tokens

const tokenOf = ({ headers: sentHeaders }: Authorization) => sentHeaders['X-Auth-Token'];

/** A Keystone, a clock, and the token cache that the processes of one controller share. */
interface Testbed {
	readonly standIn: StandIn;
	readonly clock: { now: number };
	readonly file: TokenFile;
	/** Simulates the start of another process. */
	start(): Authorize;
}

let testbedCount = 0;
async function openTestbed(t: TestContext, { isCached = true } = {}): Promise<Testbed> {
	extendTimeouts(t);
	const clock = { now };
	const standIn = await startKeystone(t, 'http://m:15868/v1', () => clock.now);
	const cloud = cloudAt(standIn.keystoneUrl, { tls: { caFile: '/ca.pem' } });
	const file = isCached
		? openTokenFile(join(directory, `testbed-${testbedCount++}`), cloud)
		: noTokenFile;
	const requestOptions = { ...limits, now: () => clock.now };
	return { standIn, clock, file, start: () => openAuthorize(cloud, file, requestOptions) };
}

test('a token is requested once, returned with the endpoints and the TLS files, and cached for the next run', async (t) => {
	const { standIn, start } = await openTestbed(t);
	const authorize = start();
	const first = await Promise.all(Array.from({ length: 8 }, authorize));
	const { discardToken: _, refreshCatalog: __, ...shown } = first[0] ?? assert.fail();
	assert.deepEqual(shown, {
		endpoint: 'http://m:15868/v1',
		nova: 'http://nova/v2.1',
		identity: cloudAt(standIn.keystoneUrl).authUrl,
		roles: ['admin'],
		volumes: null,
		headers: { 'X-Auth-Token': 't1' },
		tls: { caFile: '/ca.pem' },
		clockOffsetMs: 0,
	});
	assert.equal(tokenOf(await start()()), 't1');
	assert.equal(standIn.requests.length, 1);
});

for (const [seconds, expected] of [
	[3539, 't1'],
	[3540, 't2'],
] as const) {
	test(`${seconds} s into its hour, a token ${expected === 't1' ? 'is still used' : 'is renewed'}`, async (t) => {
		const { clock, start } = await openTestbed(t);
		const running = start();
		await running();
		clock.now += seconds * 1000;
		assert.equal(tokenOf(await start()()), expected);
		assert.equal(tokenOf(await running()), expected);
	});
}

test('a refused token is dropped immediately for every process, and a late refusal causes no further request', async (t) => {
	const { standIn, file, start } = await openTestbed(t);
	const [firstProcess, secondProcess] = [start(), start()];
	const [early, late] = [await firstProcess(), await secondProcess()];
	const refusedToken = file.read() ?? assert.fail();
	early.discardToken?.();
	assert.equal(file.read(), null);
	file.write(refusedToken); // by a process that has not seen the refusal
	assert.equal(tokenOf(await firstProcess()), 't2');
	late.discardToken?.();
	assert.deepEqual([tokenOf(await firstProcess()), tokenOf(await secondProcess())], ['t2', 't2']);
	assert.equal(standIn.requests.length, 2);
});

test('without a cache each process has its own token', async (t) => {
	const { start } = await openTestbed(t, { isCached: false });
	const [firstProcess, secondProcess] = [start(), start()];
	assert.deepEqual(
		[tokenOf(await firstProcess()), tokenOf(await secondProcess()), tokenOf(await firstProcess())],
		['t1', 't2', 't1'],
	);
});

test('while Keystone is down a token is used into its last minute, but never after it was refused', async (t) => {
	const { clock, standIn, start } = await openTestbed(t);
	const authorize = start();
	await authorize();
	standIn.forcedResponses.set(loginPath, { status: 503, raw: '<html>' });
	clock.now += 3_590_000;
	const last = await start()();
	assert.equal(tokenOf(last), 't1');
	clock.now += 6_000;
	await assert.rejects(start()(), /^HostmonitorError: Keystone .*: cannot issue a token: 503/);
	clock.now -= 600_000;
	const { discardToken } = await authorize();
	discardToken?.();
	await assert.rejects(authorize(), /cannot issue a token: 503/);
});

test('after a large clock offset the next run gets a new token, so that a corrected clock is noticed', async (t) => {
	const { file, start } = await openTestbed(t);
	await start()();
	const cached = file.read() ?? assert.fail();
	file.write({ ...cached, offset_ms: 5000 });
	assert.equal((await start()()).clockOffsetMs, 5000);
	file.write({ ...cached, offset_ms: 60_000 });
	const authorize = start();
	assert.deepEqual([(await authorize()).clockOffsetMs, tokenOf(await authorize())], [0, 't2']);
});

test('a cached token of 0.8.0 is still used, and a refresh shows its roles', async (t) => {
	const { file, start } = await openTestbed(t);
	await start()();
	const { roles: _, ...withoutRoles } = file.read() ?? assert.fail();
	file.write(withoutRoles);
	const authorize = start();
	const cached = await authorize();
	assert.deepEqual([cached.roles, tokenOf(cached)], [undefined, 't1']);
	await cached.refreshCatalog?.();
	assert.deepEqual((await authorize()).roles, ['admin']);
});

// --- The requester's identity

const byPassword = {
	OS_USERNAME: 'monitor',
	OS_PASSWORD: secret,
	OS_PROJECT_ID: 'p',
	OS_DOMAIN_ID: 'd',
};
const byCredential = {
	OS_APPLICATION_CREDENTIAL_ID: 'a',
	OS_APPLICATION_CREDENTIAL_SECRET: secret,
};
const requester = ({ keystoneUrl }: StandIn, credentials: object) =>
	loadMasakariIdentity(
		{ masakari: { auth: 'keystone' }, file: '/no/hostmonitor.yaml' },
		{ OS_AUTH_URL: keystoneUrl, ...credentials },
		signal,
	);

const credentialPath = '/v3/users/u/application_credentials/a';
const expiryCases: readonly (readonly [string, object, number | null, ApiResponse?])[] = [
	['a password that expires', { ...byPassword, OS_USERNAME: 'u' }, passwordExpiry],
	['a password that never expires', byPassword, null],
	['an application credential', byCredential, credentialExpiry],
	['an application credential that may not read itself', byCredential, null, fault(403, 'No.')],
];
for (const [name, credentials, expectedExpiry, refusal] of expiryCases) {
	test(`the expiry of the credentials is read from Keystone: ${name}`, async (t) => {
		const standIn = await startKeystone(t);
		if (refusal) standIn.forcedResponses.set(credentialPath, refusal);
		assert.equal(await requester(standIn, credentials).readCredentialsExpiry(), expectedExpiry);
		const paths = standIn.requests.map(({ url }) => url);
		assert.deepEqual(paths, [loginPath, ...(credentials === byCredential ? [credentialPath] : [])]);
	});
}

test("the requester's digest changes with the user, but not with the password (I7)", async (t) => {
	const standIn = await startKeystone(t);
	const digestOf = (credentials: object) => requester(standIn, credentials).digest;
	assert.equal(digestOf(byPassword), digestOf({ ...byPassword, OS_PASSWORD: 'other' }));
	assert.notEqual(digestOf(byPassword), digestOf({ ...byPassword, OS_USERNAME: 'other' }));
	assert.notEqual(digestOf(byPassword), digestOf(byCredential));
});

// --- The catalog

const service = (type: string, ...endpoints: readonly string[]): CatalogService => ({
	type,
	endpoints: endpoints.map((text) => {
		const [interfaceName = '', region = '', url = ''] = text.split(' ');
		return { interface: interfaceName, region: region === '-' ? null : region, url };
	}),
});
const twoRegions = service(
	'instance-ha',
	'public R1 http://p1',
	'internal R1 http://i1',
	'public R2 http://p2',
);
const availableEndpoints = 'only: internal in R1, public in R1, public in R2';
const lookupCases: readonly (readonly [string, CatalogService[], string, string])[] = [
	['an interface and a region', [service('identity'), twoRegions], 'public R2', 'http://p2'],
	['no region and a single match', [twoRegions], 'internal', 'http://i1'],
	[
		'no region and several matches',
		[twoRegions],
		'public',
		'instance-ha has endpoints in several regions. Set region_name to one of: R1, R2',
	],
	['the alias ha', [service('ha', 'public - http://ha')], 'public', 'http://ha'],
	[
		'a missing interface',
		[twoRegions],
		'admin R1',
		`instance-ha has no admin endpoint in region R1, ${availableEndpoints}`,
	],
	[
		'no Masakari in the catalog',
		[service('identity'), service('compute')],
		'public',
		'the catalog has no service of type instance-ha, only: compute, identity',
	],
];
for (const [name, catalog, selector, expected] of lookupCases) {
	test(`catalog lookup with ${name}: ${expected}`, () => {
		const [interfaceName, region] = selector.split(' ');
		const endpointInterface =
			interfaceName === 'admin' || interfaceName === 'internal' ? interfaceName : 'public';
		const endpoint = selectEndpoint(catalog, {
			interface: endpointInterface,
			...(region && { region }),
		});
		assert.equal(endpoint.ok ? endpoint.url : endpoint.error, expected);
	});
}

const urls: readonly (readonly [string, string | undefined])[] = [
	['http://m:15868/', 'http://m:15868/v1'],
	['https://m/instance-ha/v1/0123abcd', 'https://m/instance-ha/v1/0123abcd'],
	['https://m/vault', 'https://m/vault/v1'],
	['http://user:hunter2@m/v1', undefined],
	['m:15868/v1', undefined],
];
for (const [url, expected] of urls) {
	test(`the catalog URL ${url} becomes ${expected ?? 'undefined'}`, () => {
		assert.equal(versionedEndpoint(url), expected);
	});
}

const respondWith =
	(status: number, body: string, type = 'text/html') =>
	({ socket }: Peer) =>
		socket.once('data', () =>
			socket.end(
				`HTTP/1.1 ${status} No\r\nContent-Type: ${type}\r\nContent-Length: ${body.length}\r\n\r\n${body}`,
			),
		);
const oldEndpointBehaviours: Readonly<Record<string, (peer: Peer) => void>> = {
	'the connection fails': ({ socket }) => socket.destroy(),
	'only a proxy responds': respondWith(503, '<html>'),
	'a web server returns its own page': respondWith(200, '<html>'),
	'another service returns 404': respondWith(
		404,
		'{"error": {"message": "no route"}}',
		'application/json',
	),
};
for (const [what, onConnection] of Object.entries(oldEndpointBehaviours)) {
	test(`the catalog is refreshed once if ${what} at Masakari's old endpoint`, async (t) => {
		const { standIn, file, start } = await openTestbed(t);
		const old = await listen(t, 'http', onConnection);
		const endpoint = `${old.url}/v1`;
		await start()();
		file.write({ ...(file.read() ?? assert.fail('no token')), endpoint });
		const authorize = start();
		const { tls: _, ...staleAuthorization } = await authorize();
		const get = openGet(async () => staleAuthorization, limits);
		for (let i = 0; i < 3; i++) await get('/segments').catch(() => null);
		assert.equal((await authorize()).endpoint, 'http://m:15868/v1');
		assert.equal(
			(await start()()).endpoint,
			'http://m:15868/v1',
			'the next run uses the new endpoint too',
		);
		assert.equal(standIn.requests.length, 2);
	});
}

test('a Masakari that is only slow causes no login', async (t) => {
	const { url } = await listen(t, 'http');
	const refreshCatalog = t.mock.fn(async () => {});
	const authorize = async () => ({ endpoint: url, headers: {}, refreshCatalog });
	await assert.rejects(openGet(authorize, { ...limits, timeoutMs: 30 })('/segments'));
	const signal = AbortSignal.timeout(30);
	await assert.rejects(openGet(authorize, { ...limits, signal })('/segments'));
	assert.equal(refreshCatalog.mock.callCount(), 0);
});

test('the token stays in use while Masakari and Keystone are both down', async (t) => {
	const { file, start } = await openTestbed(t);
	await start()();
	const { url } = await listen(t, 'http', ({ socket }) => socket.destroy());
	const authorize = openAuthorize(cloudAt(url), file, limits);
	await (await authorize()).refreshCatalog?.();
	assert.deepEqual([tokenOf(await authorize()), file.read()?.token], ['t1', 't1']);
});
