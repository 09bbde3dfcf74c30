/** What the checks cost by which a thousand hosts say that they reach storage. One host's agents run all of them. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { reachService } from '../../../handlers/lib/decide/host/reach-checks.ts';
import { renderReaches } from '../../../scripts/lib/install/reach-checks-file.ts';
import { settings } from '../../fixtures/memory/world.ts';
import { consulGet, type NodeCheck } from '../consul/api.ts';
import { startCloud } from '../consul/cloud.ts';
import { eventually } from '../eventually.ts';
import { ownSeconds } from '../processes.ts';

const [hosts, restSeconds] = [1000, 60];
const path = `/v1/health/checks/${reachService}?consistent`;

/** It moves with each write to any check of that catalog. */
async function readIndex(http: string): Promise<number> {
	const answer = await fetch(`${http}${path}`, { signal: AbortSignal.timeout(60_000) });
	await answer.arrayBuffer();
	return Number(answer.headers.get('x-consul-index'));
}

/** One controller gets the connections of all hosts, as each of the first two does in a cloud. */
export async function measureReaches() {
	const cloud = await startCloud({ controllers: 1, computes: 1 });
	const [controller, compute] = [cloud.host('controller-1'), cloud.host('compute-1')];
	const used = () => controller.agents.reduce((sum, { pid }) => sum + ownSeconds(pid), 0);
	const measureRest = async () => {
		const before = used();
		await sleep(restSeconds * 1000);
		return (100 * (used() - before)) / restSeconds;
	};
	const without = await measureRest();
	const agents = { networks: { storage: { join: [controller.agent('storage').address] } } };
	const asking: string[] = [];
	let connections = 0;
	for (const agent of compute.agents) {
		const [file] = renderReaches({ settings, agents }, agent.network, 'compute');
		if (file === undefined) continue;
		const [{ name, checks }] = JSON.parse(file.content).services;
		const services = Array.from({ length: hosts }, (_, i) => {
			return { name, id: `host-${i}`, check: { ...checks[0], id: `host-${i}` } };
		});
		writeFileSync(join(agent.configDir, file.name), JSON.stringify({ services }));
		await agent.reload();
		const { http } = controller.agent(agent.network);
		const isWell = async () =>
			((await consulGet(http, path)) as NodeCheck[]).filter(({ Status }) => Status === 'passing')
				.length === hosts;
		await eventually(isWell, { timeoutMs: 600_000, everyMs: 5000, what: 'checks that pass' });
		asking.push(http);
		connections += hosts / Number.parseInt(checks[0].interval, 10);
	}
	const readIndexes = async () =>
		(await Promise.all(asking.map(readIndex))).reduce((a, b) => a + b);
	const before = await readIndexes();
	const withChecks = await measureRest();
	const writes = (await readIndexes()) - before;
	await cloud.close();
	return { without, withChecks, checks: hosts * asking.length, connections, writes };
}
