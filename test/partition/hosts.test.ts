/** What a compute host's own links, its agents and planned work may do, all at once: each fares as it should. */

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { linePattern } from '../../handlers/lib/messages/findings.ts';
import { healthText } from '../../handlers/lib/messages/text.ts';
import { because, heldFor } from '../fixtures/clusters/held.ts';
import { type PartitionCloud, startPartition } from './partition.ts';

let cloud: PartitionCloud;
/** Hosts that fall independently of each other, at a time that suits the test. */
const storm = { at_once: 100, per_hour: 100 };
const confirmSeconds = 6;
const names = [
	...['cut', 'deaf', 'hung', 'reachable', 'lossy', 'agentless'],
	...['left', 'half-left', 'maintained', 'well'],
];

before(async () => {
	const size = { computes: names, gossip: 'default' } as const;
	cloud = await startPartition(size, { confirm: `${confirmSeconds}s`, storm });
	const { nets, host } = cloud;
	await nets.cut('cut', 'storage');
	await nets.deafen('deaf', 'storage');
	host('hung').pause();
	await nets.cut('reachable', 'management', 'tenant');
	await nets.lose('lossy', 'storage', 40);
	await host('agentless').agent('storage').kill();
	await host('left').leave();
	await nets.cut('left');
	for (const network of ['management', 'tenant']) await host('half-left').agent(network).leave();
	await cloud.powerOff('half-left');
	const maint = ['-enable', '-reason', 'new disk'];
	await host('maintained')
		.agent('management')
		.consul('maint', ...maint);
	await cloud.until('maintenance', ({ snapshots }) =>
		snapshots['management']?.value.maintenance.includes('maintained'),
	);
	await nets.cut('maintained', 'storage');
});
after(() => cloud?.close());

for (const { host, what, vector } of [
	{ host: 'cut', what: 'its storage link is dead', vector: 'up/up/down' },
	{ host: 'deaf', what: 'it hears nothing on storage, and still sends', vector: 'up/up/down' },
	{ host: 'hung', what: 'it hangs, with links up and ports open', vector: 'down/down/down' },
]) {
	test(`${what}: recovered`, async () => {
		const incident = await cloud.assertRecovered(host);
		assert.equal(Object.values(incident.vector).join('/'), vector);
	});
}

test('management and tenant are dead, storage works: left alone, and every check says so', () =>
	cloud.allSay(
		linePattern('left-alone', 1, healthText({ management: 'down', tenant: 'down' })),
		linePattern('left-alone', 1, 'reachable'),
	));

test('only its storage agent died: its kernel refuses knocks, and every check names the agent (I1)', () =>
	cloud.allSay(linePattern('agent-dead', undefined, 'agentless')));

test('it left all networks and was switched off: held (I4)', async () => {
	await cloud.until(
		'held',
		heldFor(
			3 * confirmSeconds,
			'left',
			'leaving',
			because({ kind: 'left', networks: ['management', 'tenant', 'storage'] }),
		),
	);
});

test('it left two networks and died on the third: held (I4)', async () => {
	await cloud.until(
		'held',
		heldFor(
			3 * confirmSeconds,
			'half-left',
			'leaving',
			because({ kind: 'left', networks: ['management', 'tenant'] }),
		),
	);
});

test('storage died in `consul maint`: held until that ends, then recovered (I4)', async () => {
	await cloud.until('held', heldFor(3 * confirmSeconds, 'maintained', 'maintenance'));
	await cloud.host('maintained').agent('management').consul('maint', '-disable');
	await cloud.assertRecovered('maintained');
});

test('nobody else was reported, 40 % of lost packets included', () =>
	cloud.assertTold('cut', 'deaf', 'hung', 'maintained'));
