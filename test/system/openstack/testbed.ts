/** One real OpenStack and the Consul clusters of its hosts, shared by all tests of a process. */

import assert from 'node:assert/strict';
import { after } from 'node:test';
import { messageOf } from '#core/base/errors.ts';
import { type CloudObserver, observeCloud } from '#test/support/clusters/installed-cloud.ts';
import { notifiedIncident } from '#test/support/clusters/notifications.ts';
import { healthyPipelinePattern } from '#test/support/findings.ts';
import {
	type OpenStackCloud,
	readStoredNotifications,
	type StoredNotification,
	startOpenStackCloud,
	type Vm,
} from '#test/support/openstack/with-consul.ts';

/** Hosts that never have a VM. */
export const idleHosts = ['idle-1', 'idle-2', 'idle-3', 'idle-4'] as const;
/** Another idle host, until the capacity test gives it a nova-compute. */
export const crowdedHost: string = 'crowded';
/** Hosts that exist only in Masakari and Nova, without Consul agents. */
export const hostsWithoutConsul = Array.from({ length: 40 }, (_, i) => `plain-${i + 1}`);
/** A host that exists only in Masakari. Its recovery fails, because Nova has no service for it. */
export const unrecoverableHost = 'stubborn';

/**
 * An OpenStack whose hosts can be killed, with helpers that read hostmonitor's and Masakari's
 * state.
 */
export interface OpenStackTestbed extends OpenStackCloud, CloudObserver {
	/** Waits until one output of each controller's pipeline check matches all of these patterns. */
	untilAllChecksMatch(...patterns: readonly RegExp[]): Promise<void>;
	/** Returns the host's notifications from Masakari's database, oldest first. */
	readNotificationRows(host: string): Promise<readonly StoredNotification[]>;
	/**
	 * Waits until the host's incident has this status, and asserts that it refers to the host's only
	 * row in Masakari (I2).
	 */
	untilRecoveryEnded(host: string, status: 'finished' | 'failed'): Promise<void>;
}

/**
 * The controllers' settings. The storm gate is relaxed, because tests kill one host after another.
 */
export const settings = { confirm: '3s', storm: { at_once: 100, per_hour: 100 } };

/** Whether a VM is running on a host other than `source`. */
export const isActiveElsewhere =
	(source: string) =>
	({ status, host }: Vm): boolean =>
		status === 'ACTIVE' && host !== source;

let started: Promise<OpenStackTestbed> | undefined;
after(async () => {
	await (await started)?.close();
});

/** Starts the testbed on the first call. */
export function openTestbed(): Promise<OpenStackTestbed> {
	started ??= start();
	return started;
}

async function start(): Promise<OpenStackTestbed> {
	const openStackCloud = await startOpenStackCloud({
		gossip: 'fast',
		hostsWithoutVms: [...idleHosts, crowdedHost],
		segments: [
			{ name: 'plain', hosts: hostsWithoutConsul },
			{ name: 'maintained', hosts: [{ name: 'maint', onMaintenance: true }] },
			{ name: 'off', enabled: false, hosts: ['off1'] },
			{ name: 'failing', hosts: [unrecoverableHost] },
		],
		masakariWaitSeconds: 1,
	});
	const { cloud, openstack } = openStackCloud;
	const observer = observeCloud(cloud);
	const untilAllChecksMatch: OpenStackTestbed['untilAllChecksMatch'] = async (...patterns) => {
		await Promise.all(
			cloud.controllers.map((controller) => observer.untilCheckMatches(controller, ...patterns)),
		);
	};
	const readNotificationRows: OpenStackTestbed['readNotificationRows'] = async (host) =>
		(await readStoredNotifications(openstack)).filter((row) => row.host === host);
	try {
		await openstack.sql('nova', `delete from services where host = '${unrecoverableHost}'`);
		await openStackCloud.installHostmonitor(settings);
		await untilAllChecksMatch(healthyPipelinePattern(8));
	} catch (error) {
		await openStackCloud.close();
		throw error;
	}
	return {
		...openStackCloud,
		...observer,
		untilAllChecksMatch,
		readNotificationRows,
		untilRecoveryEnded: async (host, status) => {
			const { uuid } = await observer
				.until(`${host} ${status}`, notifiedIncident(host, status))
				.catch(async (error: unknown) => {
					const rows = JSON.stringify(await readNotificationRows(host));
					const log = openstack.service('masakari-engine').readLog().slice(-4000);
					throw new Error(`${messageOf(error)}\nThe engine's log:\n${log}\nMasakari has: ${rows}`);
				});
			assert.deepEqual(await readNotificationRows(host), [
				{ uuid, host, event: 'STOPPED', status },
			]);
		},
	};
}
