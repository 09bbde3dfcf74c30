/**
 * Tests failures of compute hosts' links and agents, and planned work. All happen at once, each to
 * its own host.
 */

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { lostNetworksText } from '#core/messages/text.ts';
import { hasCause, heldWithFailureOlderThan } from '#test/support/clusters/holds.ts';
import { findingLinePattern } from '#test/support/findings.ts';
import { type PartitionCloud, startPartitionCloud } from './partition.ts';

let cloud: PartitionCloud;
/** Relaxes the storm gate: these hosts fail independently, but at the same time. */
const storm = { at_once: 100, per_hour: 100 };
const confirmSeconds = 6;
const names = [
	...['cut', 'deaf', 'hung', 'reachable', 'lossy', 'agentless'],
	...['left', 'half-left', 'maintained', 'well'],
];

before(async () => {
	const size = { computes: names, gossip: 'default' } as const;
	cloud = await startPartitionCloud(size, { confirm: `${confirmSeconds}s`, storm });
	const { nets, host } = cloud;
	await nets.cut('cut', 'storage');
	await nets.dropIncoming('deaf', 'storage');
	host('hung').pause();
	await nets.cut('reachable', 'management', 'tenant');
	await nets.dropPercent('lossy', 'storage', 40);
	await host('agentless').agent('storage').kill();
	await host('left').leave();
	await nets.cut('left');
	for (const network of ['management', 'tenant']) await host('half-left').agent(network).leave();
	await cloud.powerOff('half-left');
	const maint = ['-enable', '-reason', 'new disk'];
	await host('maintained')
		.agent('management')
		.runConsul('maint', ...maint);
	await cloud.until('maintenance', ({ snapshots }) =>
		snapshots['management']?.value.maintenance.includes('maintained'),
	);
	await nets.cut('maintained', 'storage');
});
after(() => cloud?.close());

for (const { host, what, vector } of [
	{ host: 'cut', what: 'a host whose storage link is dead', vector: 'up/up/down' },
	{ host: 'deaf', what: 'a host that can send on storage but not receive', vector: 'up/up/down' },
	{
		host: 'hung',
		what: 'a host that hangs with its links up and its ports open',
		vector: 'down/down/down',
	},
]) {
	test(`${what} is recovered`, async () => {
		const incident = await cloud.untilReportedOnce(host);
		assert.equal(Object.values(incident.vector).join('/'), vector);
	});
}

test('a host that lost management and tenant but not storage is left alone, and every check says so', () =>
	cloud.untilAllChecksMatch(
		findingLinePattern(
			'left-alone',
			undefined,
			lostNetworksText({ management: 'down', tenant: 'down' }),
		),
		findingLinePattern('left-alone', undefined, 'reachable'),
	));

test('a host whose storage agent alone died refuses probes, and every check names the agent (I1)', () =>
	cloud.untilAllChecksMatch(findingLinePattern('agent-dead', undefined, 'agentless')));

test('a host that left all networks and was switched off is held (I4)', async () => {
	await cloud.until(
		'held',
		heldWithFailureOlderThan(
			3 * confirmSeconds,
			'left',
			'leaving',
			hasCause({ kind: 'left', networks: ['management', 'tenant', 'storage'] }),
		),
	);
});

test('a host that left two networks and died on the third is held (I4)', async () => {
	await cloud.until(
		'held',
		heldWithFailureOlderThan(
			3 * confirmSeconds,
			'half-left',
			'leaving',
			hasCause({ kind: 'left', networks: ['management', 'tenant'] }),
		),
	);
});

test('a host that loses storage during `consul maint` is held until that ends, and then recovered (I4)', async () => {
	await cloud.until(
		'held',
		heldWithFailureOlderThan(3 * confirmSeconds, 'maintained', 'maintenance'),
	);
	await cloud.host('maintained').agent('management').runConsul('maint', '-disable');
	await cloud.untilReportedOnce('maintained');
});

test('no other host was reported, not even the one with 40 % packet loss', () =>
	cloud.assertReportedExactly('cut', 'deaf', 'hung', 'maintained'));
