/** What a real network says of its hosts, as `snapshot-network` stores it. */

import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { Snapshot } from '../../handlers/lib/model/kv.ts';
import { lineOf } from '../fixtures/bundle.ts';
import { startGateProxy } from '../fixtures/clusters/gate-proxy.ts';
import { eventually } from '../harness/eventually.ts';
import { openSharedCloud, type SharedCloud, serf, storedAt } from './shared-cloud.ts';

describe('snapshot-network', () => {
	let shared: SharedCloud;
	before(async () => {
		shared = await openSharedCloud();
	});

	after(() => agentOf('compute-1').consul('maint', '-disable'));

	const args = ['--network', 'storage'];
	const agentOf = (host: string) => shared.cloud.host(host).agent('storage');
	const stored = () => storedAt(shared, 'networks/storage');
	/** Runs it, and gives the hosts that are listed then; `both` are the two of this cloud. */
	const look = async () => {
		lineOf(await shared.run('handlers/snapshot-network', args), 0);
		const { up, down, left, vanished, unknown }: Snapshot = JSON.parse((await stored()).text);
		const lists = Object.entries({ up, down, left, vanished, unknown });
		return Object.fromEntries(
			lists.flatMap(([state, doors]) => {
				const hosts = Object.keys(doors);
				return hosts.length > 0 ? [[state, hosts.join(' ')]] : [];
			}),
		);
	};
	const both = 'compute-1 compute-2';

	test('stores each host with its door, and Raft’s peers as servers', async () => {
		assert.deepEqual(await look(), { up: both });
		const { up, servers }: Snapshot = JSON.parse((await stored()).text);
		assert.equal(up['compute-1'], `${agentOf('compute-1').address}:8321`);
		assert.deepEqual(servers, ['controller-1']);
	});

	test('writes nothing if nothing has changed', async () => {
		const before = await stored();
		await look();
		assert.deepEqual(await stored(), before);
	});

	test('keeps a host in maintenance that dies in `consul maint` (I4)', async () => {
		await agentOf('compute-1').consul('maint', '-enable');
		await shared.until('storage', 'compute-1', (checks) => checks.length > 1);
		await agentOf('compute-1').kill();
		await shared.until('storage', 'compute-1', serf('critical'));
		assert.deepEqual(await look(), { up: 'compute-2', down: 'compute-1' });
		assert.deepEqual(JSON.parse((await stored()).text).maintenance, ['compute-1']);
	});

	test('lists a dead host that was forced to leave as left, even when gossip has forgotten it (I4)', async () => {
		const server = shared.controller.agent('storage');
		await server.consul('force-leave', 'compute-1');
		await shared.until('storage', 'compute-1', serf());
		assert.deepEqual(await look(), { up: 'compute-2', left: 'compute-1' });
		await server.consul('force-leave', '-prune', 'compute-1');
		await eventually(async () => !(await server.consul('members')).includes('compute-1'));
		assert.deepEqual(await look(), { up: 'compute-2', left: 'compute-1' });
	});

	test('of two that write at once, one does, and the other looks again', async () => {
		await agentOf('compute-1').start();
		await shared.until('storage', 'compute-1', serf('passing'));
		const proxy = await startGateProxy(shared.hub.http);
		const networks = Object.fromEntries(
			shared.controller.agents.map(({ network, http }) => [network, { http_addr: http }]),
		);
		const config = shared.configure({
			networks: { ...networks, [shared.cloud.hub]: { http_addr: proxy.http } },
		});
		const write = /^PUT \/v1\/kv\/hostmonitor\/networks\/storage\?cas=/;
		proxy.gather(write, 2);
		const runs = [1, 2].map(() => shared.run('handlers/snapshot-network', args, config));
		for (const ran of await Promise.all(runs)) lineOf(ran, 0);
		await proxy.close();
		const answers = proxy.passed.flatMap(({ asked, answer }) =>
			write.test(asked) ? [answer.trim()] : [],
		);
		// Gossip may have more news a moment later.
		assert.deepEqual(answers.slice(0, 2).sort(), ['false', 'true']);
		assert.deepEqual(await look(), { up: both });
	});
});
