/** The frame of every story. With `LAB=simulated` it runs on the simulator, and else with real guests. */

import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { lastClosedIncident } from '#core/decide/incident/return-to-service.ts';
import { notifiedIncident } from '#test/support/clusters/notifications.ts';
import { isStored } from '#test/support/guests/guest.ts';
import { slowIf } from '#test/support/suites/slow.ts';
import type { Lab, LabGuest, LabSettings } from './lab.ts';

const { openLab } = await (process.env['LAB'] === 'simulated'
	? import('./simulated-lab.ts')
	: import('./real-lab.ts'));

interface Setting extends LabSettings {
	/** Runs before the guest is booted. */
	readonly prepare?: (lab: Lab) => Promise<void>;
	/** How many hosts are reported. Default: 1. */
	readonly hostCount?: number;
	/** The release's gate runs it with real guests. All other stories are slow. */
	readonly isInRelease?: true;
}

/** What a story has to work with. */
export type Story = ReturnType<typeof openStory>;

export function openStory(t: TestContext, lab: Lab, guest: LabGuest) {
	const { host } = lab;
	const beganAt = lab.now();
	const readDisk = async () => {
		const report = await guest.readDisk();
		t.diagnostic(JSON.stringify(report));
		return report;
	};
	return {
		...{ t, lab, host, guest, readDisk },
		untilWritesElsewhere: () =>
			guest.untilWrite('a write elsewhere', (write) => isStored(write) && write.host !== host.name),
		/** Waits until Masakari is notified and, if one is given, has this status. */
		untilNotified: (status?: 'running' | 'finished' | 'failed') =>
			lab.untilStored(`${host.name} ${status ?? 'reported'}`, (stored) => {
				// A host that is back may have its incident closed before Masakari has finished.
				const closed = lastClosedIncident(host.name, stored)?.record;
				const isFinal = status && closed?.masakari_status === status && closed.opened_at >= beganAt;
				return notifiedIncident(host.name, status)(stored) || (isFinal && closed);
			}),
		/** Waits for an event about its host. */
		untilEvent: (kind: string, level: string) =>
			lab.until(`an event ${kind}`, () =>
				lab
					.readEvents()
					.find(
						(event) => event.host === host.name && event.kind === kind && event.level === level,
					),
			),
		/** Waits until `status` has a finding with this code, and returns it. */
		untilFinding: (code: string) =>
			lab.until(code, async () =>
				(await lab.readStatus()).findings.find((finding) => finding.code === code),
			),
		/** Reboots the host, and returns it to service. */
		repair: async () => {
			await host.boot();
			await lab.returnToService();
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

/** Defines a story. A host must be reported at most once (I2), and then be returned to service. */
export function story(
	title: string,
	setting: Setting,
	play: (story: Story) => Promise<void>,
): void {
	void test(title, { timeout: 1_800_000, ...slowIf(!setting.isInRelease) }, async (t) => {
		const lab = await openLab(t, setting);
		await setting.prepare?.(lab);
		await play(openStory(t, lab, await lab.bootGuest()));
		assert.equal(await lab.countNotifications(), setting.hostCount ?? 1);
	});
}
