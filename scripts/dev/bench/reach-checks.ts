/**
 * Benchmarks what the storage reach checks of 1,000 hosts cost a controller. The agents of a single
 * compute host run all of these checks.
 */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { renderReachChecks } from '#cli/install/reach-checks-file.ts';
import { reachService } from '#core/model/reach-checks.ts';
import { consulGet, type NodeCheck } from '#test/support/consul/api.ts';
import { startCloud } from '#test/support/consul/cloud.ts';
import { eventually } from '#test/support/eventually.ts';
import { settings } from '#test/support/memory/world.ts';
import { ownCpuSeconds } from '#test/support/processes.ts';

const [hostCount, idleSeconds] = [1000, 60];
const checksPath = `/v1/health/checks/${reachService}?consistent`;

/** Returns the index of a catalog's checks. It grows with each write to any of them. */
async function readCatalogIndex(http: string): Promise<number> {
	const answer = await fetch(`${http}${checksPath}`, { signal: AbortSignal.timeout(60_000) });
	await answer.arrayBuffer();
	return Number(answer.headers.get('x-consul-index'));
}

/**
 * One controller gets the connections of all hosts, like each of the first two controllers of a
 * real cloud.
 */
export async function measureReachChecks() {
	const cloud = await startCloud({ controllers: 1, computes: 1 });
	const [controller, compute] = [cloud.host('controller-1'), cloud.host('compute-1')];
	const cpuSeconds = () => controller.agents.reduce((sum, { pid }) => sum + ownCpuSeconds(pid), 0);
	const measureIdleCpuPercent = async () => {
		const before = cpuSeconds();
		await sleep(idleSeconds * 1000);
		return (100 * (cpuSeconds() - before)) / idleSeconds;
	};
	const cpuPercentWithoutChecks = await measureIdleCpuPercent();
	const agents = { networks: { storage: { join: [controller.agent('storage').address] } } };
	const catalogUrls: string[] = [];
	let connectionsPerSecond = 0;
	for (const agent of compute.agents) {
		const [file] = renderReachChecks({ settings, agents }, agent.network, 'compute');
		if (file === undefined) continue;
		const [{ name, checks }] = JSON.parse(file.content).services;
		const services = Array.from({ length: hostCount }, (_, i) => {
			return { name, id: `host-${i}`, check: { ...checks[0], id: `host-${i}` } };
		});
		writeFileSync(join(agent.configDir, file.name), JSON.stringify({ services }));
		await agent.reload();
		const { http } = controller.agent(agent.network);
		const allPassing = async () =>
			((await consulGet(http, checksPath)) as NodeCheck[]).filter(
				({ Status }) => Status === 'passing',
			).length === hostCount;
		await eventually(allPassing, { timeoutMs: 600_000, everyMs: 5000, what: 'checks that pass' });
		catalogUrls.push(http);
		connectionsPerSecond += hostCount / Number.parseInt(checks[0].interval, 10);
	}
	const readIndexSum = async () =>
		(await Promise.all(catalogUrls.map(readCatalogIndex))).reduce((a, b) => a + b);
	const before = await readIndexSum();
	const cpuPercentWithChecks = await measureIdleCpuPercent();
	const catalogWrites = (await readIndexSum()) - before;
	await cloud.close();
	return {
		cpuPercentWithoutChecks,
		cpuPercentWithChecks,
		checks: hostCount * catalogUrls.length,
		connectionsPerSecond,
		catalogWrites,
	};
}
