/**
 * Tests hosts that only appear to have lost storage, and one that really dies meanwhile. All
 * settings are the defaults.
 */

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { renderReachChecks } from '#cli/install/reach-checks-file.ts';
import { graceStartOf } from '#core/decide/host/state.ts';
import { type NodeCheck, untilConsulResponse } from '#test/support/consul/api.ts';
import { findingLinePattern } from '#test/support/findings.ts';
import { settings } from '#test/support/memory/world.ts';
import { type PartitionCloud, startPartitionCloud } from './partition.ts';

/**
 * Installs the reach checks (`reaches.json`) on the compute hosts' agents, and waits until they
 * pass.
 */
async function installReachChecks({ controllers, computes }: PartitionCloud): Promise<void> {
	const storage = { join: controllers.map((controller) => controller.agent('storage').address) };
	const agents = computes
		.flatMap((host) => host.agents)
		.map(async (agent) => {
			const [file] = renderReachChecks(
				{ settings, agents: { networks: { storage } } },
				agent.network,
				'compute',
			);
			if (file === undefined) return;
			writeFileSync(join(agent.configDir, file.name), file.content);
			await agent.reload();
			// Three checks: serfHealth, and one reach check for each of two controllers.
			const allPass = (checks: unknown) =>
				(checks as NodeCheck[]).filter(({ Status }) => Status === 'passing').length === 3;
			await untilConsulResponse(agent.http, `/v1/health/node/${agent.node}?consistent`, allPass, {
				timeoutMs: 120_000,
			});
		});
	await Promise.all(agents);
}

test('a hung agent, a new address and 40 s without a link cause no recovery, but a crash meanwhile does', async (t) => {
	const computes = ['hung', 'moved', 'away', 'dead', 'well', 'witness'];
	const cloud = await startPartitionCloud({ computes, gossip: 'default' }, { confirm: undefined });
	t.after(cloud.close);
	const { nets, host } = cloud;
	await installReachChecks(cloud);
	host('hung').agent('storage').pause();
	const moved = host('moved').agent('storage');
	await moved.stop();
	await moved.start(undefined, await nets.readdress('moved', 'storage'));
	await nets.cut('away', 'storage');
	const reconnected = sleep(40_000).then(() => nets.reconnect('away', 'storage'));
	// Hosts that fail within 15 s of each other look like one switch failure.
	await sleep(35_000);
	const diedAt = Date.now();
	await cloud.powerOff('dead');
	const { notified_at = 0 } = await cloud.untilReportedOnce('dead');
	t.diagnostic(`reported ${((notified_at - diedAt) / 1000).toFixed(0)} s after its death`);
	await reconnected;
	await cloud.untilListed('away', 'up');
	await cloud.untilAllChecksMatch(findingLinePattern('agent-dead', 2, 'hung'));
	// They must be left alone because they are up, not because the storm gate holds them.
	const views = await cloud.until('views', (stored) => Object.values(stored.views));
	const failed = views.flatMap(({ value }) =>
		['hung', 'moved'].filter((name) => graceStartOf(value.hosts.get(name))),
	);
	assert.deepEqual(failed, []);
	cloud.assertReportedExactly('dead');
});
