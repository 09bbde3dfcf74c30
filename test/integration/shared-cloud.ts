/** Real Consul clusters that all integration tests of a process share: each finds all hosts well. */

import assert from 'node:assert/strict';
import { renameSync } from 'node:fs';
import { join } from 'node:path';
import { after } from 'node:test';
import { type Ran, runBundle } from '../fixtures/bundle.ts';
import { type HubKv, openHubKv } from '../fixtures/clusters/hub-kv.ts';
import type { Agent } from '../harness/consul/agent.ts';
import { consulUntil, type NodeCheck } from '../harness/consul/api.ts';
import { type Cloud, type Host, startCloud } from '../harness/consul/cloud.ts';

/** Nothing listens there: for what needs no Masakari. */
export const noMasakari = { endpoint: 'http://127.0.0.1:9/v1', auth: 'none' };

/** One controller, `compute-1` and `compute-2` on three networks; nothing runs there by itself. */
export interface SharedCloud {
	readonly cloud: Cloud;
	readonly controller: Host;
	/** The agent of `controller-1` at the hub. */
	readonly hub: Agent;
	readonly kv: HubKv;
	/** A configuration of the controller with these settings, in a file of its own. */
	configure(settings?: Readonly<Record<string, unknown>>): string;
	/** Runs a bundle with such a configuration as an agent of the controller does. */
	run(bundle: string, args?: readonly string[], config?: string): Promise<Ran>;
	/** Waits until this network's catalog says so of the host's checks. */
	until(
		network: string,
		host: string,
		wanted: (checks: readonly NodeCheck[]) => boolean,
	): Promise<void>;
}

let started: Promise<SharedCloud> | undefined;
after(async () => {
	await (await started)?.cloud.close();
});

/** The first test that asks starts it. Each one that does finds every host well, and nothing in KV. */
export async function openSharedCloud(): Promise<SharedCloud> {
	started ??= start();
	const shared = await started;
	const { cloud, kv } = shared;
	const dead = cloud.computes.flatMap(({ agents }) => agents.filter(({ pid }) => !pid));
	await Promise.all(dead.map((agent) => agent.start()));
	// Nobody is in `consul maint` either: that is a check, too.
	const isWell = (checks: readonly NodeCheck[]) => serf('passing')(checks) && checks.length === 1;
	for (const { name, agents } of cloud.computes) {
		await Promise.all(agents.map(({ network }) => shared.until(network, name, isWell)));
	}
	await kv.clear();
	return shared;
}

async function start(): Promise<SharedCloud> {
	const cloud = await startCloud({ controllers: 1, computes: 2, gossip: 'fast' });
	const controller = cloud.host('controller-1');
	const hub = controller.agent(cloud.hub);
	let files = 0;
	const configure: SharedCloud['configure'] = (settings) => {
		const file = join(controller.dir, `config-${++files}.yaml`);
		renameSync(controller.configure({ masakari: noMasakari, ...settings }), file);
		return file;
	};
	const usual = configure();
	return {
		cloud,
		controller,
		hub,
		kv: openHubKv(hub.http),
		configure,
		run: (bundle, args = [], config = usual) =>
			runBundle(bundle, ['--config', config, ...args], '[]'),
		until: async (network, host, wanted) => {
			const path = `/v1/health/node/${host}?consistent`;
			const { http } = controller.agent(network);
			await consulUntil(http, path, (body) => wanted(body as NodeCheck[]), { timeoutMs: 60_000 });
		},
	};
}

/** serfHealth is in this state, or is not there at all. */
export const serf =
	(status?: 'passing' | 'critical') =>
	(checks: readonly NodeCheck[]): boolean =>
		checks.find(({ CheckID }) => CheckID === 'serfHealth')?.Status === status;

/** What KV holds under a key that has to be there. */
export async function storedAt({ kv }: SharedCloud, key: string) {
	return (await kv.get(key)) ?? assert.fail(`there is no ${key}`);
}
