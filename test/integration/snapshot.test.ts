/** Tests the snapshots that `snapshot-network` stores for a real Consul cluster. */

import assert from 'node:assert/strict';
import { before, describe, test } from 'node:test';
import type { Snapshot } from '#core/model/kv.ts';
import { expectOneLogLine } from '#test/support/bundle.ts';
import { startBarrierProxy } from '#test/support/clusters/barrier-proxy.ts';
import { rejoinUntilAlive } from '#test/support/consul/agent.ts';
import { eventually } from '#test/support/eventually.ts';
import { slow } from '#test/support/suites/slow.ts';
import { hasSerfHealth, openSharedCloud, readKey, type SharedCloud } from './shared-cloud.ts';

describe('snapshot-network', () => {
	let shared: SharedCloud;
	before(async () => {
		shared = await openSharedCloud();
	});

	const args = ['--network', 'storage'];
	const agentOf = (host: string) => shared.cloud.host(host).agent('storage');
	const readStored = () => readKey(shared, 'networks/storage');
	/** Runs the handler, and returns the snapshot's non-empty lists as host names by health. */
	const takeSnapshot = async () => {
		expectOneLogLine(await shared.run('handlers/snapshot-network', args), 0);
		const { up, down, left, vanished, unknown }: Snapshot = JSON.parse((await readStored()).text);
		const lists = Object.entries({ up, down, left, vanished, unknown });
		return Object.fromEntries(
			lists.flatMap(([state, addresses]) => {
				const hosts = Object.keys(addresses);
				return hosts.length > 0 ? [[state, hosts.join(' ')]] : [];
			}),
		);
	};
	const bothHosts = 'compute-1 compute-2';

	test('stores each host with its agent address, and Raft’s peers as servers', async () => {
		assert.deepEqual(await takeSnapshot(), { up: bothHosts });
		const { up, servers }: Snapshot = JSON.parse((await readStored()).text);
		assert.equal(up['compute-1'], `${agentOf('compute-1').address}:8321`);
		assert.deepEqual(servers, ['controller-1']);
	});

	test('writes nothing if nothing has changed', async () => {
		const before = await readStored();
		await takeSnapshot();
		assert.deepEqual(await readStored(), before);
	});

	test('of two concurrent writers one succeeds, and the other reads again', async () => {
		await shared.kv.clear();
		const proxy = await startBarrierProxy(shared.hub.http);
		const networks = Object.fromEntries(
			shared.controller.agents.map(({ network, http }) => [network, { http_addr: http }]),
		);
		const config = shared.writeConfig({
			networks: { ...networks, [shared.cloud.hub]: { http_addr: proxy.http } },
		});
		const writePattern = /^PUT \/v1\/kv\/hostmonitor\/networks\/storage\?cas=/;
		proxy.holdRequests(writePattern, 2);
		const runs = [1, 2].map(() => shared.run('handlers/snapshot-network', args, config));
		for (const result of await Promise.all(runs)) expectOneLogLine(result, 0);
		await proxy.close();
		const answers = proxy.exchanges.flatMap(({ requestLine, answer }) =>
			writePattern.test(requestLine) ? [answer.trim()] : [],
		);
		// Only the first two writes count: gossip may cause more a moment later.
		assert.deepEqual(answers.slice(0, 2).sort(), ['false', 'true']);
		assert.deepEqual(await takeSnapshot(), { up: bothHosts });
	});

	test('keeps a host in maintenance if it dies during `consul maint` (I4)', async () => {
		await agentOf('compute-1').runConsul('maint', '-enable');
		await shared.untilChecks('storage', 'compute-1', (checks) => checks.length > 1);
		await agentOf('compute-1').kill();
		await shared.untilChecks('storage', 'compute-1', hasSerfHealth('critical'));
		assert.deepEqual(await takeSnapshot(), { up: 'compute-2', down: 'compute-1' });
		assert.deepEqual(JSON.parse((await readStored()).text).maintenance, ['compute-1']);
	});

	test('lists a dead host that was forced to leave as left, even when gossip has forgotten it (I4)', async () => {
		const server = shared.controller.agent('storage');
		await server.runConsul('force-leave', 'compute-1');
		await shared.untilChecks('storage', 'compute-1', hasSerfHealth());
		assert.deepEqual(await takeSnapshot(), { up: 'compute-2', left: 'compute-1' });
		await server.runConsul('force-leave', '-prune', 'compute-1');
		await eventually(async () => !(await server.runConsul('members')).includes('compute-1'));
		assert.deepEqual(await takeSnapshot(), { up: 'compute-2', left: 'compute-1' });
	});

	// The catalog may list such a host again only when its leader next reconciles, after up to a minute.
	test('lists that host as up once it has joined again', slow, async () => {
		await agentOf('compute-1').start();
		await rejoinUntilAlive(agentOf('compute-1'), shared.controller.agent('storage'));
		await shared.untilChecks('storage', 'compute-1', hasSerfHealth('passing'));
		assert.deepEqual(await takeSnapshot(), { up: bothHosts });
		await agentOf('compute-1').runConsul('maint', '-disable');
	});
});
