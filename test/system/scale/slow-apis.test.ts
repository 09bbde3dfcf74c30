/** The built executables on real Consul servers, while every answer of Nova and Masakari takes 8 s. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { timersMs } from '#core/model/timers.ts';
import { startLargeInstallation } from '#test/support/clusters/large-installation.ts';
import { eventually } from '#test/support/eventually.ts';
import { codesIn } from '#test/support/findings.ts';
import { slow } from '#test/support/suites/slow.ts';

test(
	'a host that sends heartbeats keeps its power, and a dead one is reported once (I1, I2)',
	slow,
	async (t) => {
		const cloud = await startLargeInstallation(30);
		t.after(cloud.close);
		const {
			openStack,
			names: [running = '', dead = ''],
		} = cloud;
		const untilOutput = (executable: string, isExpected: (text: string) => boolean) =>
			eventually(async () => isExpected((await cloud.run(executable)).text), {
				everyMs: 5000,
				timeoutMs: 400_000,
				what: `the output of ${executable}`,
			});
		const untilFinding = (code: string) =>
			untilOutput('checks/pipeline', (text) => codesIn(text).includes(code));
		await cloud.slowDownApis(8000);
		cloud.configure({ hasFencing: true, confirm: '2s', storm: { at_once: 10 } });
		await untilOutput('checks/pipeline', (text) => text.startsWith('30 hosts'));
		// This check records which hosts Nova has.
		await untilOutput('checks/masakari', (text) => text.startsWith('30 hosts'));
		const countLogins = () =>
			openStack.requests.filter(({ url }) => url.includes('/auth/tokens')).length;
		const loginsAtRest = countLogins();

		await cloud.cutOffAgents([running]);
		await untilFinding('held-by-heartbeat');
		await cloud.crash([dead]);
		await untilFinding('host-reported');
		assert.deepEqual(cloud.poweredOff(), [dead]);

		assert.deepEqual(
			openStack.masakari.notifications.map(({ host }) => host.name),
			[dead],
		);

		// A fast Nova gets one list from each cycle. Now the cycles leave it to one process.
		const [before, startedAt] = [await cloud.readCounters(), performance.now()];
		for (let cycle = 0; cycle < 8; cycle++) await cloud.runCycle();
		const lists = (await cloud.readCounters()).serviceLists - before.serviceLists;
		const intervals = (performance.now() - startedAt) / timersMs.checkInterval;
		assert.ok(lists <= intervals + 3, `${lists} lists in ${intervals} intervals`);
		assert.equal(countLogins(), loginsAtRest);
	},
);
