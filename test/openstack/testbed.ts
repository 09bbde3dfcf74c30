/** One real OpenStack and the Consul clusters of its hosts: all tests of a process share them. */

import assert from 'node:assert/strict';
import { after } from 'node:test';
import { type CloudObserver, observeCloud } from '../fixtures/clusters/installed-cloud.ts';
import { notified } from '../fixtures/clusters/notified.ts';
import { wellPattern } from '../fixtures/findings.ts';
import {
	notificationsOf,
	type OpenStackCloud,
	type StoredNotification,
	startOpenStackCloud,
	type Vm,
} from '../harness/openstack/with-consul.ts';

/** Hosts that never had a VM. */
export const idle = ['idle-1', 'idle-2', 'idle-3', 'idle-4'] as const;
/** One more, until the test of the forecast gives it a nova-compute. */
export const crowded: string = 'crowded';
/** Hosts that are in Masakari and Nova alone. */
export const plain = Array.from({ length: 40 }, (_, i) => `plain-${i + 1}`);
/** A host that is in Masakari alone: without its service in Nova it cannot be recovered. */
export const stubborn = 'stubborn';

/** An OpenStack whose hosts die, and what a test asks of both ends of the way. */
export interface Stage extends OpenStackCloud, CloudObserver {
	/** Waits until every controller's check says all of this, in one run of it. */
	allSay(...said: readonly RegExp[]): Promise<void>;
	/** What Masakari's database has of a host, the oldest first. */
	rowsOf(host: string): Promise<readonly StoredNotification[]>;
	/** The incident ends so, with the uuid of the one row that Masakari has of this host (I2). */
	assertEnded(host: string, status: 'finished' | 'failed'): Promise<void>;
}

/** How the controllers are configured; hosts may fall together, since tests kill one after the other. */
export const settings = { confirm: '3s', storm: { at_once: 100, per_hour: 100 } };

/** A VM that runs, on another host than this one. */
export const isElsewhere =
	(than: string) =>
	({ status, host }: Vm): boolean =>
		status === 'ACTIVE' && host !== than;

let started: Promise<Stage> | undefined;
after(async () => {
	await (await started)?.close();
});

/** The first test that asks starts it. */
export function openStage(): Promise<Stage> {
	started ??= start();
	return started;
}

async function start(): Promise<Stage> {
	const stage = await startOpenStackCloud({
		gossip: 'fast',
		idle: [...idle, crowded],
		segments: [
			{ name: 'plain', hosts: plain },
			{ name: 'maintained', hosts: [{ name: 'maint', onMaintenance: true }] },
			{ name: 'off', enabled: false, hosts: ['off1'] },
			{ name: 'failing', hosts: [stubborn] },
		],
		waitSeconds: 1,
	});
	const { cloud, openstack } = stage;
	const eyes = observeCloud(cloud);
	const allSay: Stage['allSay'] = async (...said) => {
		await Promise.all(cloud.controllers.map((one) => eyes.says(one, ...said)));
	};
	const rowsOf: Stage['rowsOf'] = async (host) =>
		(await notificationsOf(openstack)).filter((row) => row.host === host);
	try {
		await openstack.sql('nova', `delete from services where host = '${stubborn}'`);
		await stage.configure(settings);
		await allSay(wellPattern(8));
	} catch (error) {
		await stage.close();
		throw error;
	}
	return {
		...stage,
		...eyes,
		allSay,
		rowsOf,
		assertEnded: async (host, status) => {
			const { uuid } = await eyes.until(`${host} ${status}`, notified(host, status));
			assert.deepEqual(await rowsOf(host), [{ uuid, host, event: 'STOPPED', status }]);
		},
	};
}
