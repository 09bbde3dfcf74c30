/** The frame of every story: one lab for all of them, and a new guest on a protected host for each. */

import assert from 'node:assert/strict';
import { after, type TestContext, test } from 'node:test';
import { lastClosedIncident } from '../../handlers/lib/decide/recovery/return-to-service.ts';
import { notifiedIncident } from '../fixtures/clusters/notifications.ts';
import { eventually } from '../harness/eventually.ts';
import type { ComputeHost } from '../harness/guests/compute-host.ts';
import type { DiskReport } from '../harness/guests/disk.ts';
import type { Guest } from '../harness/guests/guest.ts';
import { type Lab, type Monitoring, startLab } from '../harness/guests/lab.ts';
import { whilePaused } from '../harness/openstack/service.ts';
import { readStoredNotifications } from '../harness/openstack/with-consul.ts';

let started: Promise<Lab> | undefined;
let storiesBegun = 0;
after(async () => {
	await (await started)?.close();
});

/** How the cloud is set up for a story. */
interface Setting {
	readonly monitoring: Monitoring;
	/** Default: 0. */
	readonly masakariWaitSeconds?: number;
	/** Runs before the guest is booted. */
	readonly prepare?: (lab: Lab, host: ComputeHost, t: TestContext) => Promise<void>;
}

/** What a story has to work with. */
export type Story = ReturnType<typeof openStory>;

function openStory(t: TestContext, lab: Lab, host: ComputeHost, guest: Guest) {
	const { controllers, openstack } = lab;
	const beganAt = Date.now();
	const earlierEvents = controllers.readEvents().length;
	const earlierPowerOffs = host.bmc.powerOffCount();
	const readDisk = async (disk?: string): Promise<DiskReport> => {
		const report = await guest.readDisk(disk);
		t.diagnostic(JSON.stringify(report));
		return report;
	};
	return {
		...{ t, lab, host, guest, readDisk },
		countPowerOffs: () => host.bmc.powerOffCount() - earlierPowerOffs,
		/** Waits until Masakari is notified and, if one is given, has this status. */
		untilNotified: (status?: 'running' | 'finished' | 'failed') =>
			controllers.until(`${host.name} ${status ?? 'reported'}`, (stored) => {
				// A host that is back may have its incident closed before Masakari has finished.
				const closed = lastClosedIncident(host.name, stored)?.record;
				const isFinal = status && closed?.masakari_status === status && closed.opened_at >= beganAt;
				return notifiedIncident(host.name, status)(stored) || (isFinal && closed);
			}),
		/** Waits for an event of this story about its host. */
		untilEvent: (kind: string, level: string) =>
			eventually(
				() =>
					controllers
						.readEvents()
						.slice(earlierEvents)
						.find(
							(event) => event.host === host.name && event.kind === kind && event.level === level,
						),
				{ what: `an event ${kind}`, everyMs: 500 },
			),
		/** Waits until `status` has a finding with this code, and returns it. */
		untilFinding: (code: string) =>
			eventually(
				async () =>
					(await controllers.readStatus()).findings.find((finding) => finding.code === code),
				{ what: code, everyMs: 2000 },
			),
		/** Stops Masakari's engine until `during` is over, so that its wait lasts on any machine. */
		whileMasakariWaits: async (during: () => Promise<void>) => {
			const isDisabled = `select 1 from services where host = '${host.name}' and disabled`;
			await eventually(async () => (await openstack.sql('nova', isDisabled))[0], { everyMs: 500 });
			await whilePaused(openstack.service('masakari-engine'), during);
		},
		/** Reboots the host, and returns it to service. */
		repair: async () => {
			await host.boot();
			await lab.returnToService(host);
		},
		/** Asserts that the guest has moved once, with one writer at a time and nothing lost. */
		assertMovedSafely: async () => {
			const { copies, sawOtherWriter, lateWrites, lostWrites } = await readDisk();
			assert.deepEqual(
				{ copies, sawOtherWriter, lateWrites, lostWrites },
				{ copies: 2, sawOtherWriter: 0, lateWrites: 0, lostWrites: 0 },
			);
		},
	};
}

const countNotifications = async ({ openstack }: Lab) =>
	(await readStoredNotifications(openstack)).filter(({ event }) => event === 'STOPPED').length;

/**
 * Defines a story. Its host must be reported exactly once (I2), and is repaired afterwards. The hosts
 * take turns, because Masakari refuses a second notification for three minutes.
 */
export function story(
	title: string,
	setting: Setting,
	play: (story: Story) => Promise<void>,
): void {
	void test(title, { timeout: 1_800_000 }, async (t) => {
		started ??= startLab(setting.monitoring);
		const lab = await started;
		const host = lab.hosts[storiesBegun++ % lab.hosts.length] ?? assert.fail();
		let isPlayed = false;
		t.after(async () => {
			await lab.deleteGuests();
			host.bmc.resume();
			// After a story that has failed halfway, so that the next ones have all hosts.
			if (isPlayed) return;
			await host.boot();
			await lab.returnToService(host);
		});
		await lab.configure(setting.monitoring, setting.masakariWaitSeconds ?? 0);
		await lab.untilProtected(host);
		await setting.prepare?.(lab, host, t);
		const notifications = await countNotifications(lab);
		await play(openStory(t, lab, host, await lab.bootGuest(host)));
		isPlayed = true;
		assert.equal(await countNotifications(lab), notifications + 1);
	});
}
