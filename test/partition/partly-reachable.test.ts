/** Hosts that only seem to have lost their storage, and one that dies beside them. All settings are the defaults. */

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as pass } from 'node:timers/promises';
import { linePattern } from '../../handlers/lib/messages/findings.ts';
import { renderReaches } from '../../scripts/lib/install/reach-checks-file.ts';
import { settings } from '../fixtures/memory/world.ts';
import { consulUntil, type NodeCheck } from '../harness/consul/api.ts';
import { inTurn, type PartitionCloud, startPartition } from './partition.ts';

/** Gives the compute hosts' agents their `reaches.json`, and waits until all of its checks pass. */
async function installReaches({ controllers, computes }: PartitionCloud): Promise<void> {
	const storage = { join: controllers.map((one) => one.agent('storage').address) };
	const agents = computes
		.flatMap((host) => host.agents)
		.map(async (agent) => {
			const [file] = renderReaches(
				{ settings, agents: { networks: { storage } } },
				agent.network,
				'compute',
			);
			if (file === undefined) return;
			writeFileSync(join(agent.configDir, file.name), file.content);
			await agent.reload();
			// serfHealth, and two controllers.
			const isWell = (checks: unknown) =>
				(checks as NodeCheck[]).filter(({ Status }) => Status === 'passing').length === 3;
			await consulUntil(agent.http, `/v1/health/node/${agent.node}?consistent`, isWell, {
				timeoutMs: 120_000,
			});
		});
	await Promise.all(agents);
}

test(
	'a hung agent, a new address and 40 s without a link are no death, and a crash beside them is',
	inTurn(0, 2),
	async (t) => {
		const computes = ['hung', 'moved', 'away', 'dead', 'well', 'witness'];
		const cloud = await startPartition({ computes, gossip: 'default' }, { confirm: '15s' });
		t.after(cloud.close);
		const { nets, host } = cloud;
		await installReaches(cloud);
		host('hung').agent('storage').pause();
		const moved = host('moved').agent('storage');
		await moved.stop();
		await moved.start(undefined, await nets.readdress('moved', 'storage'));
		await nets.cut('away', 'storage');
		const mended = pass(40_000).then(() => nets.mend('away', 'storage'));
		// Hosts that fall within 15 s of each other look like one switch.
		await pass(35_000);
		const diedAt = Date.now();
		await cloud.powerOff('dead');
		const { notified_at = 0 } = await cloud.assertRecovered('dead');
		t.diagnostic(`reported ${((notified_at - diedAt) / 1000).toFixed(0)} s after its death`);
		await mended;
		await cloud.listed('away', 'up');
		await cloud.allSay(linePattern('agent-dead', 2, 'hung'));
		// They are left alone because they live, and not because they hold each other.
		const views = await cloud.until('views', (stored) => Object.values(stored.views));
		const fell = views.flatMap(({ value }) =>
			['hung', 'moved'].filter((name) => value.hosts[name]?.fell),
		);
		assert.deepEqual(fell, []);
		cloud.assertTold('dead');
	},
);
