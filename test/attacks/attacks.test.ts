/**
 * What `.github/SECURITY.md` says each party can do, tried on a cloud that is set up as `hostmonitor render` writes it.
 * Whoever attacks has what that party has: a port, the gossip key, a compute host's certificate and token, or a
 * controller's token. `npm run test:defenceless` takes the defences out: then each of these tests has to fail.
 */

import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { execa } from 'execa';
import type { Member } from '../../handlers/lib/decide/network/reading.ts';
import { failed } from '../../handlers/lib/decide/network/reading.ts';
import { linePattern } from '../../handlers/lib/messages/findings.ts';
import { runBundle } from '../fixtures/bundle.ts';
import { notified, posted, postsOf } from '../fixtures/clusters/notified.ts';
import {
	type Network,
	networks,
	type RenderedCloud,
	startRendered,
} from '../fixtures/clusters/rendered-cloud.ts';
import { notifiedOf } from '../fixtures/memory/world.ts';
import { createAgent } from '../harness/consul/agent.ts';
import { eventually } from '../harness/eventually.ts';
import { alive, dead, highest, insist, leaves } from './gossip.ts';
import { isAnswered } from './rpc.ts';

let cloud: RenderedCloud;
const stops: (() => void)[] = [];
let endMove = () => {};
/** Nobody is there. */
const silent = () => ({ address: cloud.nets.address(1, 200), port: 8311 });

before(async () => {
	cloud = await startRendered([1, 2, 3, 4, 5, 6, 7, 8].map((i) => `compute-${i}`));
	// A dead member's name may move after 30 s: the others are attacked meanwhile.
	const begun = performance.now();
	const tags = tagsOf('storage');
	endMove = lie('storage', () =>
		performance.now() - begun < 35_000
			? [dead('compute-3')]
			: [alive('compute-3', silent(), tags, number())],
	);
});
after(async () => {
	for (const stop of stops) stop();
	await cloud?.close();
});

/** Tells all agents of a network, again and again, until the tests or the function it returns end it. */
const lie = (network: Network, lies: () => readonly Uint8Array[]) => {
	const stop = insist(cloud.gossipKey, cloud.members(network), lies);
	stops.push(stop);
	return stop;
};
/** An incarnation number that is higher each time. */
const number = () => Math.round(performance.now());
/** What a member that nobody started says of itself. */
const tagsOf = (dc: string) => {
	const versions = { vsn: '2', vsn_min: '2', vsn_max: '3', build: '1.8.7:' };
	return { role: 'node', dc, id: randomUUID(), segment: '', ...versions };
};
const probeAddress = (name: string) =>
	cloud.members('storage')[cloud.host(name).number - 1] ?? assert.fail();

/** Waits until storage's gossip has a member in this state. */
const seen = (name: string, status: number) =>
	eventually(
		async () => {
			const { text } = await cloud.send('controller-1', 'storage', 'GET /v1/agent/members');
			const members = JSON.parse(text) as Member[];
			return members.some(({ Name, Status }) => Name === name && Status === status);
		},
		{ timeoutMs: 60_000, what: `${name} ${status} in the gossip of storage` },
	);
const recovered = async (name: string) => {
	await cloud.until(`${name} reported`, notified(name));
	assert.equal(postsOf(cloud.masakari, name).length, 1);
};

/** Has controller-1 look now, and store what it sees. */
const look = () => runBundle('checks/pipeline', ['--config', cloud.host('controller-1').config]);
/** All controllers say this of a living host, and nobody reports it. */
const spared = async (name: string, said: RegExp) => {
	const isReported = () => postsOf(cloud.masakari, name).length > 0;
	await cloud.allSay(said, () => isReported() && `${name} lives, and was reported`);
	assert.equal(isReported(), false);
};

test('a server’s RPC port answers nobody without a certificate', async () => {
	const server = { address: cloud.nets.address(1, 1), port: 8310 };
	for (const kind of ['consul', 'raft', 'multiplexed'] as const) {
		assert.equal(await isAnswered(server, kind), false, kind);
		assert.equal(await isAnswered(server, kind, {}), false, `${kind} in TLS`);
	}
});

test('a compute host’s certificate speaks Raft only with the versions that the check names', async () => {
	const server = { address: cloud.nets.address(1, 1), port: 8310 };
	const file = (name: string) =>
		readFileSync(join(cloud.host('compute-1').dir, 'consul.d', 'storage', name));
	const certificate = { cert: file('agent.pem'), key: file('agent-key.pem') };
	assert.equal(await isAnswered(server, 'consul', certificate), true);
	const { text } = await cloud.send('controller-1', 'management', 'GET /v1/agent/checks');
	const isNamed = text.includes('[consul-vulnerable]');
	assert.equal(await isAnswered(server, 'raft', certificate), isNamed);
});

test('a compute host that calls itself a server is told nothing', async () => {
	const { number: host, dir } = cloud.host('compute-1');
	const eye = cloud.nets.httpAddress(host);
	const ports = 'ports { server = 8400 serf_lan = 8401 http = 9500 }';
	const server = createAgent({
		node: 'mallory',
		network: 'storage',
		address: cloud.nets.address(1, host),
		http: `${eye}:9500`,
		enter: cloud.nets.enter(host),
		dir: join(dir, 'mallory'),
		mark: cloud.mark,
		args: [
			...['-config-dir', join(dir, 'consul.d', 'storage'), '-server'],
			...['-hcl', `${ports} addresses { http = "${eye}" }`],
			...['-retry-join', `${cloud.nets.address(1, 1)}:8311`, '-retry-interval', '1s'],
		],
	});
	await server.start();
	try {
		const logs = () => cloud.controllers.map(({ agents }) => agents.storage.logs());
		const told = async () => {
			const response = await fetch(`${server.http}/v1/catalog/nodes?stale`);
			return (await response.text()).includes('controller') && 'told all';
		};
		const refused = () =>
			logs().some((text) => /failed to (appendEntries|heartbeat).*8400/.test(text)) && 'refused';
		const end = async () => (await told()) || refused();
		assert.equal(await eventually(end, { timeoutMs: 60_000 }), 'refused');
		assert.equal(await told(), false);
	} finally {
		await server.kill();
	}
});

test('a neighbour is called dead so that it cannot refute it: its door answers', async () => {
	lie('storage', () => [dead('compute-1')]);
	await seen('compute-1', failed);
	await spared('compute-1', linePattern('agent-dead', 2, 'compute-1'));
});

test('a made-up member has the neighbour’s address: no knock counts', async () => {
	const tags = tagsOf('storage');
	lie('storage', () => [
		dead('compute-2'),
		alive('mallet', probeAddress('compute-2'), tags, number()),
	]);
	await seen('compute-2', failed);
	await spared('compute-2', linePattern('address-taken', 2, 'compute-2'));
});

test('a neighbour’s name moves to a silent address: no knock counts there', async () => {
	const hasMoved = async () => {
		const { text } = await cloud.send('controller-1', 'storage', 'GET /v1/agent/members');
		return text.includes(`"${silent().address}"`);
	};
	await eventually(hasMoved, { timeoutMs: 60_000, what: 'compute-3 at its new address' });
	endMove();
	await seen('compute-3', failed);
	await spared('compute-3', linePattern('address-changed', 2, 'compute-3'));
});

test('a host takes itself out of the catalog, joins in capitals and dies: its living twin counts', async () => {
	const leaveCatalog = async () => {
		const own = cloud.token('storage', 'agent of compute-4');
		const body = JSON.stringify({ Datacenter: 'storage', Node: 'compute-4' });
		const path = 'PUT /v1/catalog/deregister';
		assert.equal((await cloud.send('compute-4', 'storage', path, own, body)).status, 200);
	};
	await leaveCatalog();
	const tags = tagsOf('storage');
	const live = lie('storage', () => [
		alive('COMPUTE-4', probeAddress('compute-4'), tags, number()),
	]);
	await seen('COMPUTE-4', 1);
	live();
	lie('storage', () => [dead('COMPUTE-4')]);
	await seen('COMPUTE-4', failed);
	const isCritical = async () => {
		const path = 'GET /v1/health/node/COMPUTE-4';
		return (await cloud.send('controller-1', 'storage', path)).text.includes('"critical"');
	};
	await eventually(isCritical, { what: 'COMPUTE-4 critical in the catalog' });
	// The leader has put it back by now.
	await leaveCatalog();
	await look();
	const { value } = await cloud.until('a view', ({ views }) => views['controller-1']);
	// The catalog may have the living name again by now. If the dead name counted, the host would then be in doubt.
	const { fell = null, unsure = null } = value.hosts['compute-4'] ?? {};
	assert.deepEqual({ fell, unsure }, { fell: null, unsure: null });
	await spared('compute-4', linePattern('twin-nodes', 1, 'compute-4'));
});

test('a neighbour is called a server, and Raft’s leader adds it: it is monitored all the same', async () => {
	const ask = async (path: string) => (await cloud.send('controller-1', 'storage', path)).text;
	const members = JSON.parse(await ask('GET /v1/agent/members')) as Member[];
	const { Tags } = members.find(({ Name }) => Name === 'controller-1') ?? assert.fail();
	const tags = { ...Tags, id: randomUUID() };
	lie('storage', () => [alive('compute-7', probeAddress('compute-7'), tags, highest)]);
	const isPeer = async () =>
		(await ask('GET /v1/operator/raft/configuration')).includes('"compute-7"');
	await eventually(isPeer, { what: 'compute-7 among the peers of Raft' });
	await look();
	const { value } = await cloud.until('a snapshot', ({ snapshots }) => snapshots['storage']);
	assert.deepEqual(value.servers, ['controller-1', 'controller-2', 'controller-3']);
});

test('a dead host is made to leave: that is critical at once, and an operator can have it recovered', async () => {
	await cloud.powerOff('compute-5');
	await cloud.until('compute-5 seen dead by all', ({ views }) =>
		Object.values(views).every(({ value }) => value.hosts['compute-5']?.outage['storage']),
	);
	for (const network of networks) lie(network, () => [leaves('compute-5')]);
	await cloud.allSay(linePattern('held-by-leaving', 2, 'hostmonitor recover compute-5'));
	assert.deepEqual(postsOf(cloud.masakari, 'compute-5'), []);
	const { config } = cloud.host('controller-1');
	const args = ['recover', 'compute-5', '--reason', 'it burns', '--config', config];
	const { exitCode, all } = await runBundle('scripts/hostmonitor', args, '', { SUDO_USER: 'ann' });
	assert.equal(exitCode, 0, all);
	await recovered('compute-5');
});

test('a local user of a controller cannot ask its agent, nor take its place', async () => {
	const socket = join(cloud.host('controller-1').dir, 'run', 'management.sock');
	const script = `
		const { connect, createServer } = require('node:net');
		const say = ({ code }) => console.log(code);
		connect(${JSON.stringify(socket)}).on('connect', () => say({ code: 'connected' })).on('error', say);
		createServer().on('error', say).listen(${JSON.stringify(`${socket}2`)}, () => say({ code: 'listening' }));
		try { require('node:fs').unlinkSync(${JSON.stringify(socket)}); say({ code: 'deleted' }); } catch (error) { say(error); }`;
	const stranger = [
		'--reuid=65534',
		'--regid=65534',
		'--clear-groups',
		process.execPath,
		'-e',
		script,
	];
	const { stdout } = await execa('setpriv', stranger, { timeout: 60_000, reject: false });
	assert.deepEqual(stdout.split('\n'), ['EACCES', 'EACCES', 'EACCES']);
});

/** Sends a request to the hub as somebody who has stolen the token of controller-2. */
const asController = (request: string, body = '') => {
	const own = cloud.token('management', 'hostmonitor of controller-2');
	return cloud.send('controller-2', 'management', request, own, body);
};

test('whoever has a controller’s token keeps the lock: the check says so', async () => {
	const made = await asController('PUT /v1/session/create', '{"Node":"controller-2"}');
	const { ID } = JSON.parse(made.text) as { ID: string };
	const take = () => asController(`PUT /v1/kv/hostmonitor/lock?acquire=${ID}`, 'mine');
	await eventually(async () => (await take()).text.trim() === 'true');
	const free = 'consul kv delete hostmonitor/lock';
	try {
		await cloud.allSay(linePattern('lock-stuck', 2, free));
	} finally {
		await asController('DELETE /v1/kv/hostmonitor/lock');
	}
});

test('whoever has a controller’s token calls a dead host reported: the check says so', async () => {
	const forged = JSON.stringify(notifiedOf('compute-6', -60, { masakari_status: 'finished' }));
	await asController('PUT /v1/kv/hostmonitor/hosts/compute-6', forged);
	await cloud.powerOff('compute-6');
	const { config } = cloud.host('controller-1');
	const { stdout } = await runBundle('checks/masakari', ['--config', config]);
	const free = 'consul kv delete hostmonitor/hosts/compute-6';
	assert.match(stdout, linePattern('notification-unknown', 2, free));
	assert.deepEqual(postsOf(cloud.masakari, 'compute-6'), []);
	await asController('DELETE /v1/kv/hostmonitor/hosts/compute-6');
	await recovered('compute-6');
});

test('who borrows an agent’s token, or has a compute host’s, changes nothing', async () => {
	const own = cloud.token('management', 'agent of compute-1');
	const requests = [
		'PUT /v1/agent/service/deregister/hostmonitor',
		'PUT /v1/agent/check/deregister/hostmonitor-pipeline',
		'PUT /v1/agent/force-leave/compute-1',
		'PUT /v1/kv/hostmonitor/paused',
		'PUT /v1/session/create',
	];
	for (const token of ['', own]) {
		for (const request of requests) {
			const { status } = await cloud.send('controller-1', 'management', request, token, '{}');
			assert.equal(status, 403, request);
		}
	}
});

test('a host that dies while all the others are lied about is recovered, and none of them was', async () => {
	const names = () => posted(cloud.masakari).map(({ notification }) => notification.hostname);
	assert.deepEqual(names(), ['compute-5', 'compute-6']);
	await cloud.powerOff('compute-8');
	await recovered('compute-8');
	assert.deepEqual(names(), ['compute-5', 'compute-6', 'compute-8']);
});

test('a controller is thrown out of Raft, which nothing stops: its check says that it decides nothing', async () => {
	const path = 'GET /v1/operator/raft/configuration';
	const { text: raft } = await cloud.send('controller-1', 'management', path);
	const { Servers } = JSON.parse(raft) as { Servers: { Node: string; Leader: boolean }[] };
	const { Node } = Servers.find(({ Leader }) => !Leader) ?? assert.fail(raft);
	lie('management', () => [dead(Node), leaves(Node)]);
	const isSaid = async () => {
		const { text } = await cloud.send(Node, 'management', 'GET /v1/agent/checks');
		return text.includes('[hub-silent]');
	};
	await eventually(isSaid, { timeoutMs: 90_000, what: `${Node} says so` });
});
