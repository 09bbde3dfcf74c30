/** Tests the reading of Cinder's pools against the stand-in. */

import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { openAuthorize } from '#core/io/openstack/authorize.ts';
import { readPools } from '#core/io/openstack/cinder-client.ts';
import { loadCloud } from '#core/io/openstack/credentials.ts';
import { noTokenFile } from '#core/io/openstack/token-file.ts';
import { cephFsid, cephPool, cinderPath, lvmPoolOn } from '#test/support/stand-in/cinder.ts';
import {
	monitorUser,
	type StandInOptions,
	startStandIn,
} from '#test/support/stand-in/openstack.ts';

async function open(t: TestContext, options: StandInOptions) {
	const standIn = await startStandIn(options);
	t.after(standIn.close);
	const { cloud } = loadCloud(undefined, standIn.env);
	const limits = { signal: t.signal, timeoutMs: 10_000, connectTimeoutMs: 2000, now: Date.now };
	const authorize = openAuthorize(cloud, noTokenFile, limits);
	return { standIn, read: () => readPools(authorize, t.signal) };
}

test('each pool has its protocol, one of Ceph its fsid, and one of LVM its host', async (t) => {
	const odd = { name: 'c1@odd#1', capabilities: {} };
	const { read } = await open(t, { pools: [cephPool, lvmPoolOn('n1'), odd] });
	assert.deepEqual(await read(), {
		ok: true,
		pools: [
			{ name: 'c1@rbd-1#rbd-1', protocol: 'ceph', fsid: cephFsid },
			{ name: 'n1@lvm-1#lvm-1', protocol: 'iSCSI', server: 'n1' },
			{ name: 'c1@odd#1', protocol: 'unknown protocol' },
		],
	});
});

for (const [location, fsid] of [
	['ceph::F1:cinder:volumes', 'f1'],
	[`ceph:/var/lib/ceph/${cephFsid}/${'long/'.repeat(50)}a:b.conf:f1:cinder:volumes`, 'f1'],
	['ceph:cinder:volumes', undefined],
	[undefined, undefined],
]) {
	test(`the location ${location?.slice(0, 30)} has the fsid ${fsid}`, async (t) => {
		const capabilities = { storage_protocol: 'ceph', location_info: location };
		const { read } = await open(t, { pools: [{ name: 'a', capabilities }] });
		const pools = [{ name: 'a', protocol: 'ceph', ...(fsid && { fsid }) }];
		assert.deepEqual(await read(), { ok: true, pools });
	});
}

test('a volume service without a pool is a backend of unknown kind, unless its cluster has one', async (t) => {
	const { standIn, read } = await open(t, { pools: [{ ...cephPool, name: 'all@rbd#rbd' }] });
	standIn.cinder.services = [
		{ host: 'c1@rbd', cluster: 'all@rbd' },
		{ host: 'c1@nfs', cluster: 'all@nfs' },
		{ host: 'c2@nfs', cluster: 'all@nfs' },
		{ host: 'n1@lvm' },
	];
	assert.deepEqual(await read(), {
		ok: true,
		pools: [
			{ name: 'all@rbd#rbd', protocol: 'ceph', fsid: cephFsid },
			{ name: 'all@nfs', protocol: null },
			{ name: 'n1@lvm', protocol: null },
		],
	});
});

test('if only the services are refused, the reading has the pools, and says so', async (t) => {
	const { standIn, read } = await open(t, { pools: [cephPool] });
	standIn.forcedResponses.set(`${cinderPath}/os-services`, { status: 401, json: {} });
	assert.match(JSON.stringify(await read()), /"ok":true.*c1@rbd-1.*"servicesError":".*401/);
});

test('a catalog without Cinder means that there are no volumes', async (t) => {
	assert.deepEqual(await (await open(t, {})).read(), { ok: true, pools: null });
});

test('a Cinder that only another interface reaches is not taken for none', async (t) => {
	const { standIn, read } = await open(t, {});
	const endpoints = [{ interface: 'admin', region: 'RegionOne', url: standIn.novaUrl }];
	standIn.keystone.catalog = [...standIn.keystone.catalog, { type: 'volumev3', endpoints }];
	assert.equal((await read()).ok, false);
});

test('a role that may not list pools is named as the cause', async (t) => {
	const { read } = await open(t, {
		pools: [cephPool],
		users: [{ ...monitorUser, role: 'reader' }],
	});
	assert.match(JSON.stringify(await read()), /403, Cinder's policy/);
});

for (const [status, json] of [
	[200, {}],
	[401, {}],
	[404, { pools: [] }],
	[503, {}],
] as const) {
	test(`the answer ${status} ${JSON.stringify(json)} is a failure`, async (t) => {
		const { standIn, read } = await open(t, { pools: [cephPool] });
		standIn.forcedResponses.set(`${cinderPath}/scheduler-stats/get_pools`, { status, json });
		assert.equal((await read()).ok, false);
	});
}
