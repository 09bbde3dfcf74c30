/** The real Consul clusters that all integration tests of a process share. */

import assert from 'node:assert/strict';
import { renameSync } from 'node:fs';
import { join } from 'node:path';
import { after } from 'node:test';
import { type BundleResult, runBundle } from '#test/support/bundle.ts';
import { type HubKv, openHubKv } from '#test/support/clusters/hub-kv.ts';
import type { Agent } from '#test/support/consul/agent.ts';
import {
	type NodeCheck,
	untilAliveInGossip,
	untilConsulResponse,
} from '#test/support/consul/api.ts';
import { type Cloud, type Host, startCloud } from '#test/support/consul/cloud.ts';

/** A Masakari address on which nothing listens, for tests that need no Masakari. */
export const unreachableMasakari = { endpoint: 'http://127.0.0.1:9/v1', auth: 'none' };

/**
 * One controller, `compute-1` and `compute-2` on three networks. No watches or checks are
 * installed.
 */
export interface SharedCloud {
	readonly cloud: Cloud;
	readonly controller: Host;
	/** The hub agent of `controller-1`. */
	readonly hub: Agent;
	readonly kv: HubKv;
	/** Writes a new configuration file with these settings, and returns its path. */
	writeConfig(settings?: Readonly<Record<string, unknown>>): string;
	/** Runs a bundle as an agent of the controller would. */
	run(bundle: string, args?: readonly string[], config?: string): Promise<BundleResult>;
	/** Waits until the host's checks in this network's catalog satisfy `matches`. */
	untilChecks(
		network: string,
		host: string,
		matches: (checks: readonly NodeCheck[]) => boolean,
	): Promise<void>;
}

let started: Promise<SharedCloud> | undefined;
after(async () => {
	await (await started)?.cloud.close();
});

/** Starts the cloud on the first call. Every call makes all hosts healthy again and empties KV. */
export async function openSharedCloud(): Promise<SharedCloud> {
	started ??= start();
	const shared = await started;
	const { cloud, controller, kv } = shared;
	const stoppedAgents = cloud.computes.flatMap(({ agents }) => agents.filter(({ pid }) => !pid));
	await Promise.all(stoppedAgents.map((agent) => agent.start()));
	// An agent answers before it has rejoined, and the catalog may not have noticed that it was gone.
	for (const agent of stoppedAgents) {
		const server = controller.agent(agent.network);
		await untilAliveInGossip(agent.http, server.node);
		await untilAliveInGossip(server.http, agent.node);
	}
	// `consul maint` adds a check, so a single check means that the host is not in maintenance.
	const isHealthy = (checks: readonly NodeCheck[]) =>
		hasSerfHealth('passing')(checks) && checks.length === 1;
	for (const { name, agents } of cloud.computes) {
		await Promise.all(agents.map(({ network }) => shared.untilChecks(network, name, isHealthy)));
	}
	await kv.clear();
	return shared;
}

async function start(): Promise<SharedCloud> {
	const cloud = await startCloud({ controllers: 1, computes: 2, gossip: 'fast' });
	const controller = cloud.host('controller-1');
	const hub = controller.agent(cloud.hub);
	let fileCount = 0;
	const writeConfig: SharedCloud['writeConfig'] = (settings) => {
		const file = join(controller.dir, `config-${++fileCount}.yaml`);
		renameSync(controller.writeConfig({ masakari: unreachableMasakari, ...settings }), file);
		return file;
	};
	const defaultConfig = writeConfig();
	return {
		cloud,
		controller,
		hub,
		kv: openHubKv(hub.http),
		writeConfig,
		run: (bundle, args = [], config = defaultConfig) =>
			runBundle(bundle, ['--config', config, ...args], '[]'),
		untilChecks: async (network, host, matches) => {
			const path = `/v1/health/node/${host}?consistent`;
			const { http } = controller.agent(network);
			await untilConsulResponse(http, path, (body) => matches(body as NodeCheck[]));
		},
	};
}

/** Whether serfHealth has this status or, without an argument, is absent. */
export const hasSerfHealth =
	(status?: 'passing' | 'critical') =>
	(checks: readonly NodeCheck[]): boolean =>
		checks.find(({ CheckID }) => CheckID === 'serfHealth')?.Status === status;

/** Reads a key, and fails if it does not exist. */
export async function readKey({ kv }: SharedCloud, key: string) {
	return (await kv.get(key)) ?? assert.fail(`there is no ${key}`);
}
