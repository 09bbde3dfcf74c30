/**
 * Restarted Consul servers forget dead hosts. Tests that a dead host is still reported, and that a
 * running one never is (I2, I5).
 */

import { after, before, test } from 'node:test';
import { runCli } from '#test/support/clusters/holds.ts';
import { untilFaultTolerant, waitTimeoutMs } from '#test/support/clusters/installed-cloud.ts';
import { eventually } from '#test/support/eventually.ts';
import { findingLinePattern } from '#test/support/findings.ts';
import { slow } from '#test/support/suites/slow.ts';
import { type PartitionCloud, startPartitionCloud } from './partition.ts';

let cloud: PartitionCloud;

before(async () => {
	cloud = await startPartitionCloud({ computes: 8, gossip: 'default' }, { confirm: '15s' });
});
after(() => cloud?.close());

test('a dead host is reported once if all controllers restart while Masakari is down', async () => {
	const { masakari, controllers } = cloud;
	await masakari.stopListening();
	await cloud.powerOff('compute-1');
	await cloud.untilAllChecksMatch(findingLinePattern('held-by-masakari', undefined, 'compute-1'));
	for (const controller of controllers) {
		await untilFaultTolerant(cloud);
		await controller.stop();
		await controller.start();
	}
	await cloud.until('Consul forgot it', ({ snapshots }) =>
		cloud.networks.every(
			(network) => snapshots[network]?.value.vanished['compute-1'] !== undefined,
		),
	);
	await masakari.listenAgain();
	await cloud.untilReportedOnce('compute-1');
	cloud.assertReportedExactly('compute-1');
	await cloud.powerOn('compute-1');
});

test(
	'a host that stays dead after a site-wide power cut is named by the checks, and waits for an operator',
	slow,
	async () => {
		const { controllers, computes } = cloud;
		await cloud.resetHistory();
		await Promise.all([...controllers, ...computes].map(({ name }) => cloud.powerOff(name)));
		await Promise.all(controllers.map(({ name }) => cloud.powerOn(name)));
		for (const network of cloud.networks) {
			await eventually(() => cloud.untilLeader(network), { timeoutMs: waitTimeoutMs });
		}
		const [deadHost, ...returningHosts] = computes.map(({ name }) => name);
		for (const name of returningHosts) await cloud.powerOn(name);
		for (const name of returningHosts) await cloud.untilListed(name, 'up');
		await cloud.untilAllChecksMatch(findingLinePattern('host-lost', 2, deadHost));
		cloud.assertNoneReported();
		await runCli(cloud, 'recover', `${deadHost}`, '--reason', 'it does not boot');
		await cloud.untilReportedOnce(`${deadHost}`);
		cloud.assertReportedExactly(`${deadHost}`);
	},
);
