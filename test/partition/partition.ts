import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { setTimeout as pass } from 'node:timers/promises';
import { alive, type Member } from '../../handlers/lib/decide/network/reading.ts';
import { linePattern } from '../../handlers/lib/messages/findings.ts';
import type { Incident } from '../../handlers/lib/model/incident.ts';
import type { Snapshot } from '../../handlers/lib/model/kv.ts';
import { heldFor } from '../fixtures/clusters/held.ts';
import {
	forgetThePast,
	type InstalledCloud,
	type Size,
	startInstalled,
	waitTimeoutMs,
} from '../fixtures/clusters/installed-cloud.ts';
import { notified, posted, rowsOf } from '../fixtures/clusters/notified.ts';
import { consulGet } from '../harness/consul/api.ts';
import { computeNames } from '../harness/consul/cloud.ts';
import { eventually } from '../harness/eventually.ts';
import { makeNets, type Nets } from './nets.ts';

const networks = ['management', 'tenant', 'storage'];

/**
 * Scenes that wait for long take turns in CI: one of so many is played, by the number of commits. Without TURN, as in
 * `npm run test:partition`, all are.
 */
export function inTurn(index: number, all: number): { readonly skip: string | false } {
	const { TURN } = process.env;
	const isOn = TURN === undefined || Number(TURN) % all === index;
	return { skip: !isOn && 'it is played with another commit' };
}

/** A cloud of namespaces: hosts by name, each with a power button and a cable for each network. */
export interface PartitionCloud extends InstalledCloud {
	readonly nets: Nets;
	/** What a power cut is to a host: no link, no kernel, no agent. */
	powerOff(name: string): Promise<void>;
	powerOn(name: string): Promise<void>;
	/** Waits until every network's snapshot has the host in this list. */
	listed(host: string, list: 'up' | 'down' | 'left', ...on: readonly string[]): Promise<void>;
	/** Waits until the gossip of these controllers (default: of all) has lost the right compute hosts. */
	untilLost(
		network: string,
		isRight: (lost: readonly string[]) => boolean,
		...controllers: readonly string[]
	): Promise<void>;
	/** Waits until the check of every controller says all of this. */
	allSay(...said: readonly RegExp[]): Promise<void>;
	/** Waits until all hosts are up, and begins anew: see the function of this name. */
	forgetThePast(): Promise<void>;
	/** Waits until Masakari took exactly one notification of this host; gives the incident. */
	assertRecovered(host: string): Promise<Incident>;
	/** Masakari was told of exactly these hosts since the past was forgotten. */
	assertTold(...hosts: readonly string[]): void;
}

/** Starts a cloud on namespaces with the agent probe on, as on a real one. */
export async function startPartition(
	size: Omit<Size, 'place'>,
	settings: Readonly<Record<string, unknown>> = {},
): Promise<PartitionCloud> {
	const { controllers = 3 } = size;
	assert.ok(readdirSync('/run/netns'), 'npm run test:partition runs this');
	const servers = Array.from({ length: controllers }, (_, i) => `controller-${i + 1}`);
	const nets = await makeNets(networks, [...servers, ...computeNames(size.computes)]);
	const cloud = await startInstalled(
		{ ...size, place: nets },
		{ agent_probe: true, ...settings },
		{ address: nets.outside },
	);
	const computes = new Set(cloud.computes.map(({ name }) => name));
	let forgotten = 0;
	const told = () =>
		posted(cloud.masakari)
			.slice(forgotten)
			.map(({ notification }) => notification.hostname);

	const listed: PartitionCloud['listed'] = async (host, list, ...on) => {
		const isListed = (snapshot: Snapshot | undefined) => snapshot?.[list][host] !== undefined;
		const wanted = on.length > 0 ? on : networks;
		await cloud.until(`${host} ${list} on ${wanted.join(', ')}`, ({ snapshots }) =>
			wanted.every((network) => isListed(snapshots[network]?.value)),
		);
	};
	const untilLost: PartitionCloud['untilLost'] = async (network, isRight, ...only) => {
		for (const { name, agent } of cloud.controllers) {
			if (only.length > 0 && !only.includes(name)) continue;
			const look = async () => {
				const members = (await consulGet(agent(network).http, '/v1/agent/members')) as Member[];
				const lost = members.filter(({ Name, Status }) => Status !== alive && computes.has(Name));
				return isRight(lost.map(({ Name }) => Name));
			};
			const what = `gossip of ${network} at ${name}`;
			await eventually(look, { timeoutMs: waitTimeoutMs, everyMs: 500, what });
		}
	};
	return {
		...cloud,
		nets,
		listed,
		untilLost,
		forgetThePast: async () => {
			for (const { name } of cloud.computes) await listed(name, 'up');
			await forgetThePast(cloud);
			forgotten = posted(cloud.masakari).length;
		},
		powerOff: async (name) => {
			await nets.cut(name);
			await cloud.host(name).kill();
		},
		powerOn: async (name) => {
			await nets.mend(name);
			await cloud.host(name).start();
		},
		allSay: async (...said) => {
			await Promise.all(cloud.controllers.map((one) => cloud.says(one, ...said)));
		},
		assertRecovered: async (host) => {
			const incident = await cloud.until(`${host} reported`, notified(host));
			assert.equal(incident.uuid, rowsOf(cloud.masakari, host).at(-1));
			assert.equal(told().filter((name) => name === host).length, 1, `requests about ${host}`);
			return incident;
		},
		assertTold: (...hosts) => {
			assert.deepEqual(told().sort(), [...hosts].sort());
		},
	};
}

/**
 * Hosts behind one leaf switch, which dies, flaps, and is repaired port by port. A dead one is recovered 15 s after it
 * fell, so each phase lasts longer than that for somebody. Nobody may be reported.
 */
export async function failLeafSwitch(
	cloud: PartitionCloud,
	hosts: readonly string[],
	...on: readonly string[]
): Promise<void> {
	const { nets } = cloud;
	const all = (act: Nets['cut']) => Promise.all(hosts.map((host) => act(host, ...on)));
	await cloud.forgetThePast();
	await all(nets.cut);
	// Since it was confirmed, each controller's check has looked at it.
	await cloud.until(`${hosts.join(', ')} held`, (stored) =>
		hosts.every((host) => heldFor(30, host, 'together')(stored)),
	);
	await cloud.allSay(...hosts.map((host) => linePattern('held-by-together', 2, host)));
	await all(nets.mend);
	await pass(12_000);
	await all(nets.cut);
	await pass(20_000);
	for (const host of hosts) {
		await nets.mend(host, ...on);
		await pass(10_000);
	}
	for (const network of networks) await cloud.untilLost(network, (lost) => lost.length === 0);
	for (const host of hosts) await cloud.listed(host, 'up');
	cloud.assertTold();
}
