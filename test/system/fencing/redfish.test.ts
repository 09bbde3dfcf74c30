/** Tests the real fence_redfish against a BMC on loopback that has one system, or several. */

import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { before, type TestContext, test } from 'node:test';
import { execa } from 'execa';
import { loadFencing } from '#core/io/config/load-config.ts';
import { openBmcOwners } from '#core/io/fence/bmc-owner.ts';
import { openFence } from '#core/io/fence/fence-agents.ts';
import { inDirectory } from '#test/fixtures/samples/config.ts';
import { agentModulePath, fencingToolsDir } from '#test/support/fence/bmc.ts';
import { listenUntilEnd } from '#test/support/servers/json-server.ts';

const [agent, pem] = [inDirectory('fence_redfish'), inDirectory('bmc.pem')];
const systems = '/redfish/v1/Systems';
const uuidOf = (id: string) => `4c4c4544-0042-3510-8052-b4c04f4d4e3${id}`;

before(async () => {
	const python = `/usr/bin/python3 -W ignore ${fencingToolsDir}/usr/sbin/fence_redfish`;
	writeFileSync(agent, `#!/bin/sh\nPYTHONPATH=${agentModulePath} exec ${python}\n`, {
		mode: 0o755,
	});
	const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=bmc';
	await execa('openssl', [...request.split(' '), '-keyout', pem, '-out', pem]);
});

/** The BMC redirects its root, and lists one system on each page. `hosts` has each host's own options. */
async function startBmc(
	t: TestContext,
	ids: readonly string[],
	hosts: Record<string, object>,
	identities: Record<string, object> = {},
) {
	const off: string[] = [];
	const answerTo = (url: string) => {
		const [, page = '0'] = url.split('?page=');
		const [id, action] = url.split('/').slice(4);
		if (!url.startsWith(systems)) return { Systems: { '@odata.id': systems } };
		if (id === undefined) {
			const next = Number(page) + 1;
			const nextLink = next < ids.length ? `${systems}?page=${next}` : undefined;
			const Members = [{ '@odata.id': `${systems}/${ids[next - 1]}` }];
			return { Members, 'Members@odata.nextLink': nextLink };
		}
		if (action) off.push(id);
		const Actions = { '#ComputerSystem.Reset': { target: `${url}/Reset` } };
		const identity = { UUID: uuidOf(id), SerialNumber: `SN-${id}`, SKU: `TAG-${id}` };
		return { ...identity, PowerState: off.includes(id) ? 'Off' : 'On', Actions };
	};
	const key = readFileSync(pem);
	const server = createServer({ key, cert: key }, ({ url = '', headers }, response) => {
		if (headers.authorization !== `Basic ${btoa('fence:secret')}`) response.writeHead(401).end();
		else if (url === '/redfish/v1') response.writeHead(308, { Location: `${url}/` }).end();
		else response.end(JSON.stringify(answerTo(url)));
	});
	const ip = new URL(await listenUntilEnd(t, server)).host;
	const defaults = { agent, options: { ip, login: 'fence', passwd: 'secret', ssl_insecure: true } };
	const entries = Object.entries(hosts).map(([host, options]) => [
		host,
		{ options, identity: identities[host] },
	]);
	const file = inDirectory('fencing.yaml');
	writeFileSync(file, JSON.stringify({ defaults, hosts: Object.fromEntries(entries) }), {
		mode: 0o600,
	});
	const limits = { timeoutMs: 60_000, signal: t.signal };
	const readOwners = async () => {
		const { owners, read } = openBmcOwners(loadFencing(file));
		for (const host of Object.keys(hosts)) await read(host, limits);
		return Object.fromEntries(owners);
	};
	const isOn = (host: string) => openBmcOwners(loadFencing(file)).readWithPower(host, limits);
	return { off, fence: openFence(file, limits), readOwners, isOn };
}

test('the only system of a BMC is powered off without systems_uri', async (t) => {
	const n1 = { passwd: 'unused', passwd_script: 'echo secret' };
	const { fence, off } = await startBmc(t, ['a'], { n1 });
	assert.deepEqual(await fence.powerOff('n1'), { ok: true });
	assert.deepEqual([await fence.readPower('n1'), off], [{ kind: 'off' }, ['a']]);
});

test('of several systems, only the one in systems_uri is powered off (I10)', async (t) => {
	const hosts = { n1: {}, n2: { 'systems-uri': `${systems}/a` } };
	const { fence, off } = await startBmc(t, ['a', 'b'], hosts);
	assert.match(
		JSON.stringify(await fence.readPower('n1')),
		/systems_uri: \S+\/a\W+serial SN-a.*systems_uri: \S+\/b\W+serial SN-b/,
	);
	assert.deepEqual([(await fence.powerOff('n1')).ok, off], [false, []]);
	assert.deepEqual([(await fence.powerOff('n2')).ok, off], [true, ['a']]);
});

test('the only system is not used if another host names it', async (t) => {
	const { fence } = await startBmc(t, ['a'], { n1: {}, n2: { systems_uri: `${systems}/a` } });
	assert.match(JSON.stringify(await fence.readPower('n1')), /same BMC or outlet as n2/);
});

test("each host's identity selects its own of several systems", async (t) => {
	const identities = { n1: { uuid: uuidOf('b').toUpperCase() }, n2: { serial: 'tag-a' } };
	const { fence, off, readOwners } = await startBmc(t, ['a', 'b'], { n1: {}, n2: {} }, identities);
	assert.deepEqual(await readOwners(), { n1: 'n1', n2: 'n2' });
	assert.deepEqual([(await fence.powerOff('n1')).ok, off], [true, ['b']]);
	assert.deepEqual(await fence.readPower('n2'), { kind: 'on' });
});

for (const identities of [undefined, { n1: { uuid: uuidOf('a') } }]) {
	test(`a BMC at rest tells its power without a fence agent, ${identities ? 'with' : 'without'} identities`, async (t) => {
		const { isOn, off } = await startBmc(t, ['a'], { n1: {} }, identities);
		const before = await isOn('n1');
		off.push('a');
		assert.deepEqual([before, await isOn('n1')], [true, false]);
	});
}

test('of two hosts that name a BMC with one system, only its owner uses it (I10)', async (t) => {
	const identities = { n1: { uuid: uuidOf('b') }, n2: { uuid: uuidOf('a') } };
	const { fence, off } = await startBmc(t, ['a'], { n1: {}, n2: {} }, identities);
	assert.deepEqual([(await fence.powerOff('n1')).ok, off], [false, []]);
	assert.deepEqual(await fence.readPower('n2'), { kind: 'on' });
});

test('two swapped systems are named, and a BMC that refuses the login says nothing', async (t) => {
	const [n1, n2, n3] = ['b', 'a', 'c'].map((id) => ({ systems_uri: `${systems}/${id}` }));
	const hosts = { n1: { ...n1 }, n2: { ...n2 }, n3: { ...n3, passwd: 'wrong' } };
	const identities = { n1: { uuid: uuidOf('a') }, n2: { uuid: uuidOf('b') } };
	const { readOwners } = await startBmc(t, ['a', 'b', 'c'], hosts, identities);
	assert.deepEqual(await readOwners(), { n1: 'n2', n2: 'n1' });
});

for (const [what, n1, cause] of [
	['a wrong password', { passwd: 'wrong' }, /Check the user.* the password/],
	[
		'a self-signed certificate',
		{ ssl_insecure: false },
		/certificate is not trusted.*ssl_insecure/,
	],
] as const) {
	for (const [who, options] of [
		['the systems for fence_redfish cannot be listed', n1],
		['fence_redfish exited with 1', { ...n1, systems_uri: `${systems}/a` }],
	] as const) {
		test(`${what} cuts no power, and is named: ${who}`, async (t) => {
			const { fence, off } = await startBmc(t, ['a'], { n1: options });
			const result = await fence.powerOff('n1');
			assert.deepEqual(off, []);
			assert.match(result.ok ? '' : result.error, new RegExp(`^off: ${who}: .*${cause.source}`));
		});
	}
}
