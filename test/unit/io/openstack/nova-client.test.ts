/**
 * Tests the Nova client against a fake Nova: compute services, VMs and their actions, old
 * microversions, and failures.
 */

import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import { type TestContext, test } from 'node:test';
import { type Nova, openNova } from '#core/io/openstack/nova-client.ts';
import { listenUntilEnd } from '#test/support/servers/json-server.ts';

const signal = new AbortController().signal;
const limits = { signal, timeoutMs: 60_000, connectTimeoutMs: 60_000, now: Date.now };

/**
 * Nova 26's response for a host whose nova-compute had been killed, and whose VM Masakari had
 * evacuated.
 */
const service = {
	binary: 'nova-compute',
	host: 'n3',
	id: '9e5a9b23-d373-44f2-ba15-bea4fab4e16d',
	zone: 'nova',
	status: 'disabled',
	state: 'down',
	updated_at: '2026-12-17T11:03:32.955485',
	disabled_reason: 'Masakari detected host failed.',
	forced_down: false,
};
const migration = {
	id: 2,
	source_compute: 'n3',
	dest_compute: 'n1',
	source_node: 'n3',
	dest_node: 'n1',
	instance_uuid: '1e9fd2bc-5915-497d-b309-a0361709f8c0',
	status: 'done',
	migration_type: 'evacuation',
	created_at: '2026-12-17T11:03:36.499595',
	updated_at: '2026-12-17T11:03:43.026938',
};
const vm = {
	id: migration.instance_uuid,
	name: 'vm-n3',
	status: 'ACTIVE',
	metadata: {},
	addresses: {},
	progress: 0,
	updated: '2026-12-17T11:03:43Z',
	'OS-EXT-STS:task_state': null,
	'OS-EXT-SRV-ATTR:host': 'n1',
};

const fault = (name: string, code: number, message: string): Reply => {
	return [code, { [name]: { code, message } }];
};

type Reply = readonly [status: number, json: unknown];

/**
 * Starts a Nova that supports microversions up to 2.`maxMicroversion`. Returns its client and the
 * list of received requests.
 */
async function open(
	t: TestContext,
	maxMicroversion: number,
	replies: Readonly<Record<string, Reply>>,
) {
	const requests: string[] = [];
	const server = createServer(async (request, response) => {
		const chunks: Buffer[] = [];
		for await (const chunk of request) chunks.push(chunk);
		assert.equal(request.headers['x-auth-token'], 'secret');
		const version = String(request.headers['openstack-api-version']).replace('compute 2.', '');
		const call = `${request.method} ${request.url?.slice('/v2.1/'.length)}`;
		requests.push(`${version} ${call} ${Buffer.concat(chunks)}`.trim());
		const tooNew = fault('computeFault', 406, `Version 2.${version} is not supported by the API.`);
		const [status, json] =
			Number(version) > maxMicroversion ? tooNew : (replies[call] ?? [404, {}]);
		response.writeHead(status, { 'Content-Type': 'application/json' });
		response.end(JSON.stringify(json));
	});
	const nova = `${await listenUntilEnd(t, server)}/v2.1`;
	const authorization = { endpoint: '', nova, headers: { 'X-Auth-Token': 'secret' } };
	const openWith = (roles?: readonly string[]) =>
		openNova(async () => ({ ...authorization, roles }), limits);
	return { nova: openWith(['admin', 'member']), openWith, authorization, requests };
}

const readServiceCall = 'GET os-services?binary=nova-compute&host=n3';
const parsedService = {
	id: service.id,
	host: 'n3',
	isUp: false,
	isForcedDown: false,
	isEnabled: false,
	disabledReason: 'Masakari detected host failed.',
	updatedAt: Date.parse('2026-12-17T11:03:32.955Z'),
};

const parsedVm = {
	id: vm.id,
	name: vm.name,
	status: 'ACTIVE',
	fault: null,
	host: 'n1',
	updatedAt: Date.parse(vm.updated),
};

test("a dead host's service, VMs and evacuations are read", async (t) => {
	const failed = { ...migration, id: 1, status: 'error', dest_compute: null };
	const message = 'No valid host was found. ';
	const broken = { ...vm, status: 'ERROR', fault: { code: 500, created: 'x', message } };
	const { nova } = await open(t, 93, {
		[readServiceCall]: [200, { services: [service] }],
		'GET servers/detail?host=n3&all_tenants=1': [200, { servers: [broken, vm] }],
		'GET os-migrations?migration_type=evacuation&source_compute=n3': [
			200,
			{ migrations: [failed, migration] },
		],
	});
	assert.deepEqual(await nova.readService('n3'), { ok: true, value: parsedService });
	const { id } = vm;
	const updatedAt = Date.UTC(2026, 11, 17, 11, 3, 43, 26);
	const createdAt = Date.parse('2026-12-17T11:03:36.499Z');
	assert.deepEqual(await nova.readVms('n3'), {
		ok: true,
		value: [{ ...parsedVm, status: 'ERROR', fault: 'No valid host was found.' }, parsedVm],
	});
	assert.deepEqual(await nova.readEvacuations('n3'), {
		ok: true,
		value: [
			{ id: 2, vm: id, status: 'done', to: 'n1', createdAt, updatedAt },
			{ id: 1, vm: id, status: 'error', to: null, createdAt, updatedAt },
		],
	});
});

const listCall = 'GET servers/detail?host=n3&all_tenants=1';
const secondVm = { ...vm, id: service.id };
const pageOf = (row: object): Reply => [200, { servers: [row], servers_links: [{ rel: 'next' }] }];

test("a host's VMs are read from all pages, and a page that fails voids the list", async (t) => {
	const pages = { [listCall]: pageOf(vm), [`${listCall}&marker=${vm.id}`]: pageOf(secondVm) };
	const lastCall = `${listCall}&marker=${secondVm.id}`;
	const { nova } = await open(t, 93, { ...pages, [lastCall]: [200, { servers: [] }] });
	const list = await nova.readVms('n3');
	assert.deepEqual(list.ok && list.value.map(({ id }) => id), [vm.id, secondVm.id]);
	assert.equal((await (await open(t, 93, pages)).nova.readVms('n3')).ok, false);
});

test('an empty page ends a list of VMs only if the page before it can be read again', async (t) => {
	const { nova } = await open(t, 93, {
		[listCall]: [200, { servers: [vm, secondVm], servers_links: [{ rel: 'next' }] }],
		[`${listCall}&marker=${secondVm.id}`]: [200, { servers: [] }],
		[`${listCall}&marker=${vm.id}`]: [200, { servers: [] }],
	});
	const list = await nova.readVms('n3');
	assert.match(list.ok ? '' : list.error, /a page of a list of VMs is missing/);
});

test("a hypervisor's VMs leave out those of a similar name, and those that are soft-deleted", async (t) => {
	const hypervisors = [
		{ service: { host: 'n3' }, servers: [{ uuid: vm.id }, { uuid: secondVm.id }] },
		{ service: { host: 'n30' }, servers: [{ uuid: migration.instance_uuid.replace('1', '2') }] },
	];
	const { nova } = await open(t, 93, {
		'GET os-hypervisors/detail?hypervisor_hostname_pattern=n3&with_servers=true': [
			200,
			{ hypervisors },
		],
		'GET servers/detail?host=n3&deleted=true&status=SOFT_DELETED&all_tenants=1': [
			200,
			{ servers: [{ ...secondVm, status: 'SOFT_DELETED' }] },
		],
	});
	assert.deepEqual(await nova.readVmIds('n3'), { ok: true, value: [vm.id] });
});

test('a host is forced down, and returned to service, in one call each', async (t) => {
	const put = `PUT os-services/${service.id}`;
	const { nova, requests } = await open(t, 93, { [put]: [200, { service }] });
	assert.deepEqual(await nova.forceDown(parsedService), { ok: true, value: null });
	assert.deepEqual(await nova.returnToService(parsedService), { ok: true, value: null });
	assert.deepEqual(requests, [
		`53 ${put} {"forced_down":true}`,
		`53 ${put} {"forced_down":false,"status":"enabled"}`,
	]);
});

test('a Nova that is older than Pike is called with microversion 2.11', async (t) => {
	const { nova, requests } = await open(t, 42, {
		[readServiceCall]: [200, { services: [{ ...service, id: 7 }] }],
		'PUT os-services/force-down': [200, { service }],
		'PUT os-services/enable': [200, { service }],
	});
	assert.deepEqual(await nova.readService('n3'), {
		ok: true,
		value: { ...parsedService, id: '7' },
	});
	assert.ok((await nova.forceDown(parsedService)).ok);
	assert.ok((await nova.returnToService(parsedService)).ok);
	const host = '"host":"n3","binary":"nova-compute"';
	assert.deepEqual(requests, [
		`53 ${readServiceCall}`,
		`11 ${readServiceCall}`,
		`11 PUT os-services/force-down {${host},"forced_down":true}`,
		`11 PUT os-services/force-down {${host},"forced_down":false}`,
		`11 PUT os-services/enable {${host}}`,
	]);
});

const otherVm = { ...vm, id: service.id };
for (const [what, servers, expected] of [
	[
		'is read with its task',
		[{ ...vm, 'OS-EXT-STS:task_state': 'powering-on' }],
		{ ...parsedVm, task: 'powering-on' },
	],
	['that Nova does not list is null', [], null],
	['is not mistaken for another if Nova ignores the filter', [otherVm, vm], parsedVm],
] as const) {
	test(`a single VM ${what}`, async (t) => {
		const call = `GET servers/detail?uuid=${vm.id}&all_tenants=1`;
		const { nova } = await open(t, 93, { [call]: [200, { servers }] });
		assert.deepEqual(await nova.readVm(vm.id), { ok: true, value: expected });
	});
}

test('stopped VMs are read in pages, from a time in UTC', async (t) => {
	const { nova, requests } = await open(t, 93, {});
	await nova.readStoppedVms(0);
	await nova.readStoppedVms(0, vm.id);
	const call = '53 GET servers/detail?changes-since=1970-01-01T00%3A00%3A00.000Z&limit=200';
	const rest = 'all_tenants=1&status=SHUTOFF&status=ERROR';
	assert.deepEqual(requests, [`${call}&${rest}`, `${call}&marker=${vm.id}&${rest}`]);
});

test('an action has its user, its time in UTC, and whether it has failed', async (t) => {
	const stop = {
		action: 'stop',
		user_id: null,
		message: 'Error',
		start_time: '1970-01-01T00:00:01.000000',
	};
	const { nova } = await open(t, 93, {
		[`GET servers/${vm.id}/os-instance-actions`]: [200, { instanceActions: [stop] }],
	});
	const value = [{ name: 'stop', user: null, at: 1000, hasFailed: true }];
	assert.deepEqual(await nova.readActions(vm.id), { ok: true, value });
});

const actionCall = `POST servers/${vm.id}/action`;
const notAdminFailure = {
	ok: false,
	status: 403,
	error: 'not sent to Nova: without the role admin, an action can cost a VM its volumes',
};
const start = (nova: Nova) => nova.startVm({ id: vm.id, status: 'SHUTOFF' });
const reboot = (nova: Nova) => nova.startVm({ id: vm.id, status: 'ERROR' });
const evacuate = (nova: Nova) => nova.evacuateVm(vm.id);

test('an evacuation is not sent if its proof has expired by the time of the request', async (t) => {
	const { nova, requests } = await open(t, 96, { [actionCall]: [200, undefined] });
	assert.deepEqual([(await nova.evacuateVm(vm.id, () => false)).ok, requests], [false, []]);
});

for (const [what, act, status, body] of [
	['a start', start, 202, '{"os-start":null}'],
	['a start from ERROR', reboot, 202, '{"reboot":{"type":"HARD"}}'],
	['an evacuation', evacuate, 200, '{"evacuate":{}}'],
] as const) {
	test(`${what} is one POST at microversion 2.14, whose response has no body`, async (t) => {
		const { nova, requests } = await open(t, 96, { [actionCall]: [status, undefined] });
		assert.deepEqual(await act(nova), { ok: true, value: null });
		assert.deepEqual(requests, [`14 ${actionCall} ${body}`]);
	});

	test(`${what} is not sent unless the token is known to have the role admin`, async (t) => {
		const { openWith, requests } = await open(t, 96, { [actionCall]: [status, undefined] });
		for (const roles of [['hostmonitor', 'member'], [], undefined])
			assert.deepEqual(await act(openWith(roles)), notAdminFailure);
		assert.deepEqual(requests, []);
	});

	test(`${what} is not repeated after a 5xx`, async (t) => {
		for (const code of [500, 502, 503, 504]) {
			const { nova, requests } = await open(t, 93, {
				[actionCall]: fault('computeFault', code, 'No'),
			});
			assert.deepEqual(await act(nova), { ok: false, error: `Nova: ${code} No`, status: code });
			assert.equal(requests.length, 1);
		}
	});

	test(`${what} is not repeated after a broken connection, even one that was reused`, async (t) => {
		let postCount = 0;
		const server = createServer((request, response) => {
			if (request.method === 'GET')
				return void response.setHeader('Content-Type', 'application/json').end('{"services":[]}');
			postCount++;
			request.socket.destroy();
		});
		const authorization = { endpoint: '', nova: await listenUntilEnd(t, server), headers: {} };
		const nova = openNova(async () => ({ ...authorization, roles: ['admin'] }), limits);
		assert.deepEqual(await nova.readServices(), { ok: true, value: [] });
		assert.deepEqual([(await act(nova)).ok, postCount], [false, 1]);
	});
}

for (const [what, status, isTestAllowed, fault, sent] of [
	['accepts the token', 404, true, null, [true, true, true]],
	['refuses the token', 401, true, 'cinder-refuses', [true, false, false]],
	['is down behind its proxy', 503, true, 'unknown', [true, true, true]],
	['drops the connection', null, true, 'unknown', [true, true, true]],
	["cannot be asked with 0.8.0's credential", 401, false, 'cinder-untested', [true, true, true]],
] as const) {
	test(`if Cinder ${what}, ${sent[1] ? 'every action' : 'only a plain start'} is sent`, async (t) => {
		const { authorization, requests } = await open(t, 96, { [actionCall]: [202, undefined] });
		const server = createServer(({ socket }, response) =>
			status ? response.writeHead(status).end() : socket.destroy(),
		);
		const cinder = { url: await listenUntilEnd(t, server), is_test_allowed: isTestAllowed };
		const nova = openNova(async () => ({ ...authorization, roles: ['admin'], cinder }), limits);
		assert.equal(await nova.readTokenFault?.(), fault);
		const answers = [await start(nova), await reboot(nova), await evacuate(nova)];
		assert.deepEqual(
			answers.map(({ ok }) => ok),
			sent,
		);
		assert.equal(requests.length, sent.filter(Boolean).length);
	});
}

test('a token without the role admin is renewed before an action is refused', async (t) => {
	const { authorization, requests } = await open(t, 96, { [actionCall]: [202, undefined] });
	const roles = ['member'];
	const refreshCatalog = async () => void roles.push('admin');
	const authorize = async () => ({ ...authorization, roles: [...roles], refreshCatalog });
	assert.deepEqual(await reboot(openNova(authorize, limits)), { ok: true, value: null });
	assert.equal(requests.length, 1);
});

const migrationsRemainMessage =
	'Unable to force up host n1 as `done` evacuation migration records remain.';
for (const [what, reply, expected] of [
	['has no such host', [200, { services: [] }], { ok: true, value: null }],
	[
		'refuses the request',
		fault('badRequest', 400, migrationsRemainMessage),
		{ ok: false, error: `Nova: 400 ${migrationsRemainMessage}`, status: 400 },
	],
	[
		'rejects the token or its access rules',
		[401, { error: { code: 401, message: 'The request you have made requires authentication.' } }],
		{
			ok: false,
			error: 'Nova: 401 The request you have made requires authentication.',
			status: 401,
		},
	],
	[
		'sends an invalid response',
		[200, { services: [{}] }],
		{
			ok: false,
			error: 'Nova: GET /os-services?binary=nova-compute&host=n3: /services/0 has no "id"',
		},
	],
] as const) {
	test(`a Nova that ${what} gets one request, and the outcome is returned, not thrown`, async (t) => {
		const { nova, requests } = await open(t, 93, { [readServiceCall]: reply });
		assert.deepEqual(await nova.readService('n3'), expected);
		assert.equal(requests.length, 1);
	});
}

test('a Nova that is down, hangs, or is not in the catalog gives an error result in time', async (t) => {
	const hanging = createServer(() => {});
	const url = await listenUntilEnd(t, hanging);
	for (const [nova, expected] of [
		[null, /^Keystone's catalog has no endpoint for Nova$/],
		['http://127.0.0.1:9/v2.1', /^Nova: .*connection refused$/],
		[url, /^Nova: .*within 100 ms$/],
	] as const) {
		const authorize = async () => ({ endpoint: '', nova, headers: {} });
		const found = await openNova(authorize, { ...limits, timeoutMs: 100 }).readService('n3');
		assert.match(found.ok ? 'ok' : found.error, expected);
		assert.equal(!found.ok && found.isSlow === true, nova === url);
	}
});
