/** Hosts are renamed, or get other addresses. Each command that a line offers is typed. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runCycle } from '../../../../handlers/lib/cycle.ts';
import { evaluateHost } from '../../../../handlers/lib/decide/host/evaluate.ts';
import {
	alive,
	decideReading,
	failed,
	left,
} from '../../../../handlers/lib/decide/network/reading.ts';
import { emptySnapshot } from '../../../../handlers/lib/decide/network/snapshot.ts';
import type { Snapshot } from '../../../../handlers/lib/model/kv.ts';
import { decideFindings } from '../../../../handlers/lib/report/pipeline-check.ts';
import { decideProtection } from '../../../../handlers/lib/report/protection.ts';
import { createSandbox, run } from '../../../fixtures/memory/effects.ts';
import { operate } from '../../../fixtures/memory/operator.ts';
import {
	all,
	networks,
	planAfter,
	readingOf,
	settings,
	worldOf,
} from '../../../fixtures/memory/world.ts';

type Node = readonly [name: string, address: string, status: number];

/** A cloud in which n1 and n2 were up at the addresses `n1` and `n2`. Now every network has n2, and these nodes. */
function cloudWith(nodes: Node[]) {
	const scene = createSandbox(all(['n1', 'n2'], 'up/up/up'));
	const { open } = scene;
	const everybody = (): Node[] => [['c1', 'c1', alive], ['n2', 'n2', alive], ...nodes];
	const read = (before: Snapshot = emptySnapshot) => {
		const members = everybody().map(([Name, Addr, Status]) => ({
			Name,
			Addr,
			Status,
			Port: 8301,
			Tags: null,
		}));
		const checks = members.map(({ Name, Status }) => {
			return {
				Node: Name,
				CheckID: 'serfHealth',
				Status: Status === alive ? 'passing' : 'critical',
				ModifyIndex: 9,
			};
		});
		const peers = [{ node: 'c1', address: 'c1' }];
		return decideReading({ members, checks, peers, filtered: false }, 'c1', settings.hosts, before);
	};
	scene.open = (self) =>
		open(self, {
			readNetworks: async ({ snapshots }) =>
				Object.fromEntries(networks.map((n) => [n, read(snapshots[n]?.value)])),
			probe: async (door) =>
				everybody().some(([, at, status]) => at === door && status === alive)
					? 'answered'
					: 'silent',
		});
	const check = async () => (await runCycle(scene.open(), { isCheck: true })).planned;
	const type = (fix: string | null = '') => operate(scene, ...(fix ?? '').split(' ').slice(1));
	return { scene, check, type };
}

const renamed: Node[] = [
	['n1', 'n1', failed],
	['new', 'n1', alive],
];

test('the old name of a renamed host is not recovered, unless somebody has seen it without power (I1)', async () => {
	const { scene, check } = cloudWith(renamed);
	await check();
	await assert.rejects(operate(scene, 'recover', 'n1', '--reason', 'paged'), /Nothing was changed/);
	assert.match(
		await operate(scene, 'recover', 'n1', '--is-off', '--reason', 'seen'),
		/Masakari is told/,
	);
});

test('the old name of a renamed host stays forgotten, although gossip keeps it', async () => {
	const { check, type } = cloudWith(renamed);
	const [found] = decideFindings(await check());
	assert.equal(found?.code, 'address-taken');
	await type(found.fix);
	await check();
	assert.deepEqual(decideFindings(await check()), []);
});

test('the old name of a host that left before it was renamed is to be forgotten, not recovered', async () => {
	const { scene, check, type } = cloudWith([
		['n1', 'n1', left],
		['new', 'n1', alive],
	]);
	await check();
	scene.pass(7200);
	const [found] = decideFindings(await check());
	assert.deepEqual([found?.code, found?.fix], ['held-by-leaving', 'hostmonitor forget n1']);
	await type(found?.fix);
	assert.deepEqual(decideFindings(await check()), []);
});

test('a host whose old address answers is not protected, until that address is forgotten', async () => {
	const nodes: Node[] = [
		['n1', 'elsewhere', alive],
		['new', 'n1', alive],
	];
	const { scene, check, type } = cloudWith(nodes);
	await check();
	const lack = decideProtection(await check(), []).get('n1');
	assert.equal(lack?.code, 'address-changed');
	await type(lack.fix);
	assert.equal(decideProtection(await check(), []).get('n1'), null);
	await assert.rejects(type(lack.fix), /no old address/);
	nodes[0] = ['n1', 'elsewhere', failed];
	await run(scene);
	scene.pass(16);
	await run(scene);
	assert.equal(scene.posts[0]?.hostname, 'n1');
});

test('no line offers recover for a host that is up somewhere, nor forget where it would be refused', () => {
	const lineOf = (hosts: Record<string, string>) =>
		decideFindings(planAfter(1900, { hosts })).find(({ host }) => host === 'n1');
	assert.equal(lineOf(all(['n1', 'n2'], 'up/up/down'))?.fix, null);
	assert.match(lineOf({ n1: 'left/left/left' })?.text ?? '', /forget/);
	assert.doesNotMatch(lineOf({ n1: 'left/left/down' })?.text ?? 'forget', /forget/);
});

test('a silent host is not dead while another name lives at any of its addresses (I1)', () => {
	const down = readingOf({ n1: 'down', n2: 'up' });
	const reads = { management: { ...down, livingAt: new Set(['n1']) }, tenant: down, storage: down };
	assert.equal(evaluateHost('n1', worldOf({ reads })).verdict, 'undecided');
});

for (const agentProbe of [true, false]) {
	test(`a living host is not protected while another name lives at any of its addresses, agent_probe: ${agentProbe}`, () => {
		const up = readingOf({ n1: 'up', n2: 'up' });
		const taken = { ...readingOf({ n1: 'down', n2: 'up' }), livingAt: new Set(['n1']) };
		const reads = { management: up, tenant: taken, storage: up };
		const planned = planAfter(30, { reads, settings: { agentProbe } });
		assert.equal(decideProtection(planned, []).get('n1')?.code, 'address-taken');
	});
}
