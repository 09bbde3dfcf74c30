/** Tests for which hosts `hostmonitor rotate` waits, on real Consul. */

import assert from 'node:assert/strict';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { renderCertificateFingerprint } from '#cli/install/agent-config.ts';
import { readCertificates } from '#cli/install/authorities.ts';
import { dispatch } from '#cli/main.ts';
import { consulBinary } from '#test/support/consul/agent.ts';
import { untilConsulResponse } from '#test/support/consul/api.ts';
import { slow } from '#test/support/suites/slow.ts';
import { openSharedCloud } from './shared-cloud.ts';

test(
	'rotate waits for a host that was shut down cleanly, until it is forgotten',
	slow,
	async (t) => {
		const shared = await openSharedCloud();
		const { cloud, controller, hub } = shared;
		const [config, keys] = [shared.writeConfig(), join(controller.dir, 'keys')];
		const hostmonitor = async (...args: string[]) => {
			const [argv, env] = [[...args, '--config', config], { CONSUL_BIN: consulBinary() }];
			return (await dispatch({ argv, env, signal: t.signal, log: () => {} }, undefined, () => {}))
				.text;
		};
		const rotate = () => hostmonitor('rotate', 'ca', '--keys', keys);
		const takeSnapshots = () => shared.run('checks/pipeline', [], config);
		await hostmonitor(
			'render',
			'--role',
			'controller',
			'--certificates',
			keys,
			'--out',
			`${keys}-out`,
		);
		assert.match(await rotate(), /^Step 1 of 3/);
		// The step reaches all hosts but compute-1.
		for (const agent of [controller, cloud.host('compute-2')].flatMap(({ agents }) => agents)) {
			const { fingerprint } = await readCertificates(join(keys, agent.network), 'server');
			const { name, content } = renderCertificateFingerprint(fingerprint);
			writeFileSync(join(agent.configDir, name), content);
			t.after(() => rmSync(join(agent.configDir, name)));
			await agent.reload();
			// The agent itself would update the catalog only at its next full sync, within a minute or two.
			const NodeMeta = JSON.parse(content).node_meta;
			const body = JSON.stringify({ Node: agent.node, Address: agent.address, NodeMeta });
			assert.ok((await fetch(`${agent.http}/v1/catalog/register`, { method: 'PUT', body })).ok);
		}
		await takeSnapshots();
		await cloud.host('compute-1').leave();
		const untilUnlisted = (http: string, path: string) =>
			untilConsulResponse(http, path, (list) => !JSON.stringify(list).includes('compute-1'), {
				timeoutMs: 180_000,
			});
		for (const { http } of controller.agents) await untilUnlisted(http, '/v1/catalog/nodes');
		await takeSnapshots();
		await hub.runConsul('force-leave', '-prune', 'compute-1');
		await untilUnlisted(hub.http, '/v1/agent/members');
		await assert.rejects(rotate(), /management: compute-1 left/, 'only the snapshot lists it');

		await hostmonitor('forget', 'compute-1');
		await hub.runConsul('kv', 'delete', 'hostmonitor/networks/tenant');
		await assert.rejects(rotate(), /tenant: compute-1 left/, 'without a snapshot, gossip counts');

		await takeSnapshots();
		assert.match(await rotate(), /^Step 2 of 3/, 'it is forgotten, although gossip still lists it');
	},
);
