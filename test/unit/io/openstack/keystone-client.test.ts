import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { inspect } from 'node:util';
import { MasakariError } from '../../../../handlers/lib/errors.ts';
import {
	issueToken,
	openAuthorize,
	requesterOf,
} from '../../../../handlers/lib/io/openstack/keystone-client.ts';
import {
	type Authorization,
	type Authorize,
	openGet,
} from '../../../../handlers/lib/io/openstack/masakari-lists.ts';
import {
	noTokenFile,
	openTokenFile,
	type TokenFile,
} from '../../../../handlers/lib/io/openstack/token-file.ts';
import {
	type CatalogService,
	decideEndpoint,
	endpointOf,
} from '../../../../handlers/lib/schema/answers/keystone-answers.ts';
import type { Cloud } from '../../../../handlers/lib/schema/files/clouds-file.ts';
import { now } from '../../../fixtures/memory/world.ts';
import { cloudAt, directory, secret } from '../../../fixtures/samples/clouds.ts';
import type { Answer } from '../../../fixtures/servers/json-server.ts';
import { catalogOf, type Keystone, startKeystone } from '../../../fixtures/servers/keystone.ts';
import { listen, type Peer, tlsFile } from '../../../fixtures/servers/loopback.ts';

const { signal } = new AbortController();
const limits = { signal, timeoutMs: 60_000, connectTimeoutMs: 60_000, now: () => now };
const domain = { id: 'default' };
const credential = { method: 'application_credential', id: 'a' } as const;

// --- One token

const user = { name: 'monitor', domain, password: secret };
const bodies: readonly (readonly [string, Partial<Cloud>, identity: object, scope?: object])[] = [
	['a user and a project by name', {}, { password: { user } }, { name: 'service', domain }],
	[
		'both by id',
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
		'an application credential by name, of its user',
		{ identity: { method: 'application_credential', name: 'a', user: { id: 'u' } } },
		{ application_credential: { name: 'a', user: { id: 'u' }, secret } },
	],
];
for (const [name, changes, identity, project] of bodies) {
	test(`asks Keystone for a token by ${name}`, async (t) => {
		const keystone = await startKeystone(t);
		await issueToken(cloudAt(keystone.url, changes), limits);
		const methods = Object.keys(identity);
		const auth = { identity: { methods, ...identity }, ...(project && { scope: { project } }) };
		assert.deepEqual(keystone.asked, [{ url: '/v3/auth/tokens', body: { auth } }]);
	});
}

test('where the cloud says where Masakari is, the catalog is asked for Nova alone', async (t) => {
	const keystone = await startKeystone(t);
	const cloud = cloudAt(keystone.url, { endpoint: 'http://m' });
	const { endpoint, nova } = await issueToken(cloud, limits);
	assert.deepEqual([endpoint, nova], ['http://m/v1', 'http://nova/v2.1']);
});

test('a token lives as long as Keystone says, and tells how far our clock is ahead of its', async (t) => {
	const behind = await startKeystone(t, 'http://m/v1/p', () => now - 900_000);
	assert.deepEqual(await issueToken(cloudAt(behind.url), limits), {
		version: 1,
		token: 't1',
		endpoint: 'http://m/v1/p',
		nova: 'http://nova/v2.1',
		expires_at: now + 3_600_000,
		offset_ms: 900_000,
	});
});

const fault = (code: number, message: string) => {
	return { status: code, json: { error: { code, message } } };
};
const until = { expires_at: '2026-11-22T13:00:00.000000Z' };
const headers = { 'X-Subject-Token': 'x' };
const repeated = `Invalid input for password: ${secret}`;
const refusals: readonly (readonly [string, Answer, string, Partial<Cloud>?])[] = [
	[
		'a wrong password',
		fault(401, 'The request you have made requires authentication.'),
		'does not take the credentials of cloud monitor: 401 The request you have made requires authentication.',
	],
	[
		'an application credential that it does not know',
		fault(404, 'Could not find Application Credential: a.'),
		'does not know the application credential of cloud monitor: 404 Could not find Application Credential: a.',
		{ identity: credential },
	],
	[
		'an address of something else',
		{ status: 404, raw: '<html>' },
		'no Keystone v3 there: 404 Not Found',
	],
	[
		'an address without a version',
		{ status: 300, json: { versions: {} } },
		'no Keystone v3 there: 300 Multiple Choices',
	],
	['a 400 that repeats the password (I7)', fault(400, repeated), 'gives no token: 400 Bad Request'],
	[
		'a 403 that repeats the password (I7)',
		fault(403, repeated),
		'gives no token: 403 Invalid input for password: ***',
	],
	["a proxy's page", { status: 503, raw: secret }, 'gives no token: 503 Service Unavailable'],
	['a 201 without a token', { json: { token: until } }, 'an answer without a token'],
	[
		'a token that no header can hold',
		{ json: { token: until }, headers: { 'X-Subject-Token': `a ${secret}` } },
		'an answer without a token',
	],
	[
		'a 201 that is a page',
		{ raw: '<html>', headers },
		'POST HOST/v3/auth/tokens: the answer is not JSON but text/html',
	],
	[
		'a token without an end',
		{ json: { token: {} }, headers },
		'its answer: /token has no "expires_at", expected a time such as 2024-01-31T09:30:00.000000',
	],
	[
		'a time that does not exist',
		{ json: { token: { expires_at: '2026-13-41T12:00:00Z' } }, headers },
		'expires_at is no time that exists',
	],
	[
		'a token without a catalog',
		{ json: { token: until }, headers },
		'the catalog has no service of type instance-ha, only: nothing',
	],
	[
		'an address with a password in the catalog (I7)',
		{ json: { token: { ...until, catalog: catalogOf(`http://u:${secret}@m/v1`) } }, headers },
		"instance-ha's url in the catalog is no address",
	],
];
for (const [name, instead, expected, changes] of refusals) {
	test(`says that it was Keystone, and why: ${name}`, async (t) => {
		const keystone = await startKeystone(t);
		keystone.instead = instead;
		const { host } = new URL(keystone.url);
		await assert.rejects(issueToken(cloudAt(keystone.url, changes), limits), (thrown) => {
			assert.ok(thrown instanceof MasakariError);
			assert.equal(thrown.message, `Keystone ${host}: ${expected.replace('HOST', host)}`);
			assert.ok(!inspect(thrown, { depth: 9, showHidden: true }).includes(secret), 'I7');
			return true;
		});
	});
}

const token = '{"token":{"expires_at":"2026-11-22T13:00:00.000000Z"}}';
const head = 'HTTP/1.1 201 Created\r\nContent-Type: application/json\r\nX-Subject-Token: t\r\n';
const secure: readonly (readonly [string, Cloud['tls'], boolean])[] = [
	['trusts the certificates of cacert', { caFile: tlsFile('ca.pem') }, true],
	['trusts no others', { caFile: tlsFile('other-ca.pem') }, false],
	['checks nothing where the cloud says so', { insecure: true }, true],
];
for (const [name, tls, isTrusted] of secure) {
	test(`Keystone behind TLS: ${name}, and sends no password to anybody else (I7)`, async (t) => {
		const server = await listen(t, 'https', ({ socket, spoken }) => {
			void spoken.then(() => socket.end(`${head}Content-Length: ${token.length}\r\n\r\n${token}`));
		});
		const cloud = cloudAt(`${server.url}/v3`, { endpoint: 'http://m/v1', tls });
		const issued = issueToken(cloud, limits);
		if (isTrusted) assert.equal((await issued).token, 't');
		else await assert.rejects(issued, /Keystone 127\.0\.0\.1:\d+: .*TLS: /);
		const received = server.peers.flatMap(({ chunks }) => chunks.map(String)).join('');
		assert.equal(received.includes(secret), isTrusted);
	});
}

// --- Tokens one after another

const tokenOf = ({ headers: shown }: Authorization) => shown['X-Auth-Token'];

/** A Keystone, a clock, and processes of one controller that share a directory. */
interface Scene {
	readonly keystone: Keystone;
	readonly clock: { now: number };
	readonly file: TokenFile;
	/** Another process. */
	start(): Authorize;
}

let scenes = 0;
async function open(t: TestContext, isKept = true): Promise<Scene> {
	const clock = { now };
	const keystone = await startKeystone(t, 'http://m:15868/v1', () => clock.now);
	const cloud = cloudAt(keystone.url, { tls: { caFile: '/ca.pem' } });
	const file = isKept ? openTokenFile(join(directory, `scene-${scenes++}`), cloud) : noTokenFile;
	const terms = { ...limits, now: () => clock.now };
	return { keystone, clock, file, start: () => openAuthorize(cloud, file, terms) };
}

test('a token is asked for once, shown with the address and the TLS files, and kept for the next run', async (t) => {
	const { keystone, start } = await open(t);
	const authorize = start();
	const first = await Promise.all(Array.from({ length: 8 }, authorize));
	const { onRefused: _, onMissing: __, ...shown } = first[0] ?? assert.fail();
	assert.deepEqual(shown, {
		endpoint: 'http://m:15868/v1',
		nova: 'http://nova/v2.1',
		headers: { 'X-Auth-Token': 't1' },
		tls: { caFile: '/ca.pem' },
		offsetMs: 0,
	});
	assert.equal(tokenOf(await start()()), 't1');
	assert.equal(keystone.asked.length, 1);
});

for (const [seconds, expected] of [
	[3539, 't1'],
	[3540, 't2'],
] as const) {
	test(`${seconds} s into its hour, a token ${expected === 't1' ? 'serves' : 'is renewed'}`, async (t) => {
		const { clock, start } = await open(t);
		const running = start();
		await running();
		clock.now += seconds * 1000;
		assert.equal(tokenOf(await start()()), expected);
		assert.equal(tokenOf(await running()), expected);
	});
}

test('a token that was refused is forgotten at once, for every process, and a late refusal costs nothing', async (t) => {
	const { keystone, file, start } = await open(t);
	const [one, other] = [start(), start()];
	const [early, late] = [await one(), await other()];
	const same = file.read() ?? assert.fail();
	early.onRefused?.();
	assert.equal(file.read(), null);
	file.write(same); // by a process that has not heard of it
	assert.equal(tokenOf(await one()), 't2');
	late.onRefused?.();
	assert.deepEqual([tokenOf(await one()), tokenOf(await other())], ['t2', 't2']);
	assert.equal(keystone.asked.length, 2);
});

test('where nothing can be kept, each process has its own token', async (t) => {
	const { start } = await open(t, false);
	const [one, other] = [start(), start()];
	assert.deepEqual(
		[tokenOf(await one()), tokenOf(await other()), tokenOf(await one())],
		['t1', 't2', 't1'],
	);
});

test('with Keystone away, the last minute of a token is used, but never one that was refused', async (t) => {
	const { clock, keystone, start } = await open(t);
	const authorize = start();
	await authorize();
	keystone.instead = { status: 503, raw: '<html>' };
	clock.now += 3_590_000;
	const last = await start()();
	assert.equal(tokenOf(last), 't1');
	clock.now += 6_000;
	await assert.rejects(start()(), /^HostmonitorError: Keystone .*: gives no token: 503/);
	clock.now -= 600_000;
	const { onRefused } = await authorize();
	onRefused?.();
	await assert.rejects(authorize(), /gives no token: 503/);
});

test('a clock that was wrong is compared with Keystone again in the next run, so that setting it helps', async (t) => {
	const { file, start } = await open(t);
	await start()();
	const kept = file.read() ?? assert.fail();
	file.write({ ...kept, offset_ms: 5000 });
	assert.equal((await start()()).offsetMs, 5000);
	file.write({ ...kept, offset_ms: 60_000 });
	const authorize = start();
	assert.deepEqual([(await authorize()).offsetMs, tokenOf(await authorize())], [0, 't2']);
});

// --- Who asks

const byPassword = {
	OS_USERNAME: 'm',
	OS_PASSWORD: secret,
	OS_PROJECT_ID: 'p',
	OS_DOMAIN_ID: 'd',
};
const byCredential = {
	OS_APPLICATION_CREDENTIAL_ID: 'a',
	OS_APPLICATION_CREDENTIAL_SECRET: secret,
};
const requester = ({ url }: Keystone, credentials: object) =>
	requesterOf(
		{ masakari: { auth: 'keystone' }, file: '/no/hostmonitor.yaml' },
		{ OS_AUTH_URL: url, ...credentials },
		signal,
	);

const ends = '2026-12-01T00:00:00.000000';
const endsAt = Date.parse('2026-12-01T00:00:00Z');
const lives: readonly (readonly [string, object, Keystone['more'], number | null])[] = [
	['a password that ends', byPassword, { user: { id: 'u', password_expires_at: ends } }, endsAt],
	['a password that does not', byPassword, { user: { id: 'u', password_expires_at: null } }, null],
	[
		'an application credential',
		byCredential,
		{ user: { id: 'u' }, application_credential: { id: 'a', expires_at: ends } },
		endsAt,
	],
	[
		'one that may not look at itself',
		byCredential,
		{ user: { id: 'u' }, application_credential: { id: 'a' } },
		null,
	],
];
for (const [name, credentials, more, end] of lives) {
	test(`the credentials' end, as Keystone tells it: ${name}`, async (t) => {
		const keystone = await startKeystone(t);
		keystone.more = more;
		assert.equal(await requester(keystone, credentials).credentialsEnd(), end);
		const own = credentials === byCredential ? ['/v3/users/u/application_credentials/a'] : [];
		const paths = keystone.asked.map(({ url }) => url);
		assert.deepEqual(paths, ['/v3/auth/tokens', ...own]);
	});
}

test('who asks is told by a digest that another user changes, and another password does not (I7)', async (t) => {
	const keystone = await startKeystone(t);
	const digestOf = (credentials: object) => requester(keystone, credentials).digest;
	assert.equal(digestOf(byPassword), digestOf({ ...byPassword, OS_PASSWORD: 'other' }));
	assert.notEqual(digestOf(byPassword), digestOf({ ...byPassword, OS_USERNAME: 'other' }));
	assert.notEqual(digestOf(byPassword), digestOf(byCredential));
});

// --- The catalog

const service = (type: string, ...endpoints: readonly string[]): CatalogService => ({
	type,
	endpoints: endpoints.map((text) => {
		const [where = '', region = '', url = ''] = text.split(' ');
		return { interface: where, region: region === '-' ? null : region, url };
	}),
});
const both = service(
	'instance-ha',
	'public R1 http://p1',
	'internal R1 http://i1',
	'public R2 http://p2',
);
const there = 'only: internal in R1, public in R1, public in R2';
const found: readonly (readonly [string, CatalogService[], string, string])[] = [
	[
		'the interface and the region that are wanted',
		[service('identity'), both],
		'public R2',
		'http://p2',
	],
	['no region where there is one', [both], 'internal', 'http://i1'],
	['which region', [both], 'public', 'instance-ha is in several regions, say which: R1, R2'],
	['the alias ha', [service('ha', 'public - http://ha')], 'public', 'http://ha'],
	[
		'another interface',
		[both],
		'admin R1',
		`instance-ha has no admin endpoint in region R1, ${there}`,
	],
	[
		'Masakari',
		[service('identity'), service('compute')],
		'public',
		'the catalog has no service of type instance-ha, only: compute, identity',
	],
];
for (const [name, catalog, wanted, expected] of found) {
	test(`the catalog is asked for ${name}: ${expected}`, () => {
		const [which, region] = wanted.split(' ');
		const at = which === 'admin' || which === 'internal' ? which : 'public';
		const endpoint = decideEndpoint(catalog, { interface: at, ...(region && { region }) });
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
	test(`an address of the catalog, ${url}, is ${expected ?? 'none'}`, () => {
		assert.equal(endpointOf(url), expected);
	});
}

const answers =
	(status: number, body: string, type = 'text/html') =>
	({ socket }: Peer) =>
		socket.once('data', () =>
			socket.end(
				`HTTP/1.1 ${status} No\r\nContent-Type: ${type}\r\nContent-Length: ${body.length}\r\n\r\n${body}`,
			),
		);
const oldPlaces: Readonly<Record<string, (peer: Peer) => void>> = {
	'the connection fails': ({ socket }) => socket.destroy(),
	'only a proxy answers': answers(503, '<html>'),
	'a web server shows its own page': answers(200, '<html>'),
	'another service knows no such path': answers(
		404,
		'{"error": {"message": "no route"}}',
		'application/json',
	),
};
for (const [what, answer] of Object.entries(oldPlaces)) {
	test(`the catalog is read anew, once, if ${what} where Masakari was`, async (t) => {
		const { keystone, file, start } = await open(t);
		const old = await listen(t, 'http', answer);
		const endpoint = `${old.url}/v1`;
		await start()();
		file.write({ ...(file.read() ?? assert.fail('no token')), endpoint });
		const authorize = start();
		const { tls: _, ...before } = await authorize();
		const get = openGet(async () => before, limits);
		for (let i = 0; i < 3; i++) await get('/segments').catch(() => null);
		assert.equal((await authorize()).endpoint, 'http://m:15868/v1');
		assert.equal((await start()()).endpoint, 'http://m:15868/v1', 'also in the next run');
		assert.equal(keystone.asked.length, 2);
	});
}

test('the token stays while Masakari and Keystone are both away', async (t) => {
	const { file, start } = await open(t);
	await start()();
	const { url } = await listen(t, 'http', ({ socket }) => socket.destroy());
	const authorize = openAuthorize(cloudAt(url), file, limits);
	await (await authorize()).onMissing?.();
	assert.deepEqual([tokenOf(await authorize()), file.read()?.token], ['t1', 't1']);
});
