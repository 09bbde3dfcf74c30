/**
 * Times the evacuation of forty VMs on the real Nova and Masakari, for several values of
 * `host_failure_recovery_threads`. The hypervisor is fake, and takes as long for a rebuild as that of
 * a real guest on Ceph. The same VMs move from each host to the next.
 */

import { eventually } from '#test/support/eventually.ts';
import { type OpenStack, startOpenStack } from '#test/support/openstack/openstack.ts';
import { writeMasakariConfig } from '#test/support/openstack/real-masakari.ts';
import { openNova, readStoredNotifications } from '#test/support/openstack/with-consul.ts';
import { runMainAndExit } from '../demo/terminal.ts';

const threadCounts = [3, 8, 16];
const computes = ['n0', ...threadCounts.map((_, i) => `n${i + 1}`)];
const [vmCount, rebuildSeconds] = [40, 10];
const waitOptions = { timeoutMs: 900_000, everyMs: 3000 };

const editService = ({ rest, novaUrl }: OpenStack, action: string, host: string, fields = {}) =>
	rest(
		'PUT',
		`${novaUrl}/os-services/${action}`,
		{ host, binary: 'nova-compute', ...fields },
		{ 'openstack-api-version': 'compute 2.11' },
	);

async function fillFirstHost(openstack: OpenStack): Promise<void> {
	const { rest, sql, novaUrl } = openstack;
	const { imageId: imageRef } = await openNova(openstack);
	for (const host of computes.slice(1)) await editService(openstack, 'disable', host);
	const flavor = { id: 'small', name: 'small', ram: 64, vcpus: 1, disk: 1 };
	await rest('POST', `${novaUrl}/flavors`, { flavor });
	const server = { name: 'vm', min_count: 10, imageRef, flavorRef: flavor.id, networks: 'none' };
	const active = "select 1 from instances where vm_state = 'active'";
	for (let count = server.min_count; count <= vmCount; count += server.min_count) {
		await rest(
			'POST',
			`${novaUrl}/servers`,
			{ server },
			{ 'openstack-api-version': 'compute 2.53' },
		);
		await eventually(async () => (await sql('nova', active)).length === count, waitOptions);
	}
}

/** Returns the seconds from the notification until each VM ran again. */
async function evacuate(openstack: OpenStack, from: string, to: string, threads: number) {
	const { site, service, rest, sql, masakariUrl } = openstack;
	writeMasakariConfig(site, 0, {
		host_failure_recovery_threads: threads,
		wait_period_after_evacuation: 360,
	});
	await service('masakari-engine').restart();
	site.write(`state/${to}/rebuild-seconds`, String(rebuildSeconds));
	await editService(openstack, 'enable', to);
	await service(`nova-compute-${from}`).kill();
	await editService(openstack, 'force-down', from, { forced_down: true });

	const sentAt = new Date();
	const payload = { event: 'STOPPED', cluster_status: 'OFFLINE', host_status: 'NORMAL' };
	const generated_time = sentAt.toISOString().slice(0, 19);
	const notification = { type: 'COMPUTE_HOST', hostname: from, generated_time, payload };
	await rest('POST', `${masakariUrl}/notifications`, { notification });
	const hasEnded = async () =>
		(await readStoredNotifications(openstack)).every(
			({ status }) => status === 'finished' || status === 'failed',
		);
	await eventually(hasEnded, waitOptions);
	const ends = await sql(
		'nova',
		`select extract(epoch from updated_at) from migrations where source_compute = '${from}' and status = 'done'`,
	);
	return ends.map(([at]) => Number(at) - sentAt.getTime() / 1000);
}

async function main(): Promise<number> {
	const openstack = await startOpenStack({
		computes,
		hasDefaultNovaTimeouts: true,
		novaOptions: { compute_driver: 'file_driver.FileDriver' },
	});
	try {
		await fillFirstHost(openstack);
		console.log('| Threads | VMs moved | Seconds: first VM | mean | last |\n|---|---|---|---|---|');
		for (const [i, threads] of threadCounts.entries()) {
			const seconds = await evacuate(openstack, `n${i}`, `n${i + 1}`, threads);
			const mean = seconds.reduce((sum, one) => sum + one, 0) / seconds.length;
			const cells = [threads, seconds.length, Math.min(...seconds), mean, Math.max(...seconds)];
			console.log(`| ${cells.map(Math.round).join(' | ')} |`);
		}
		return 0;
	} finally {
		await openstack.close();
	}
}

runMainAndExit('bench', main);
