/**
 * `evacuate_vms: auto` as a real cloud runs it, on three controllers and beside three engines of Masakari.
 * These stories depend on what the real Nova and RabbitMQ do when an evacuation goes wrong. They run side
 * by side, and all begin while the only engine that retries is down.
 */

import assert from 'node:assert/strict';
import { before, describe, test } from 'node:test';
import {
	failUntilMasakariGivesUp,
	pagesOf,
	readGuests,
	untilAllClear,
	untilBooted,
	untilFirstAttemptFailed,
	untilGuests,
	untilPage,
	untilPageSays,
	untilRecords,
	untilState,
	untilStatus,
	withVms,
} from './full-host.ts';
import type { LabSetup } from './lab.ts';
import { openRealCloud } from './real-cloud.ts';
import { openLab } from './real-lab.ts';
import { crashAsNovaChooses, createServerGroup } from './real-steps.ts';

/** Only one story uses `s3`. */
const setup: LabSetup = {
	sources: ['n1', 'n2', 'n3', 'n4', 'n5', 'n6', 'n7'],
	spares: ['s1', 's2', 's3'],
	masakariWaitSeconds: 20,
	moveTimeoutSeconds: 60,
	fencing: 'power-off',
	evacuatesVms: true,
	controllers: 3,
};

const openHostWithVms = (host: string, count = 1) => withVms(openLab(host, setup), count);

describe('with evacuate_vms: auto on three controllers', { concurrency: true }, () => {
	before(async () => (await openRealCloud(setup)).openstack.service('masakari-engine').kill());

	test('an alert names the engine that is down, a long wait for room ends, and a VM that hangs holds no other', async (t) => {
		const lab = await openHostWithVms('n1', 2);
		await lab.crash();
		await untilPageSays(lab, /retry is overdue.*check masakari-engine/).finally(
			lab.real.openstack.service('masakari-engine').start,
		);
		// Masakari makes four attempts. After three of hostmonitor's, its pause is at its longest.
		await untilRecords(lab, 7, 'error');
		const release = await lab.holdRebuilds('s1');
		await lab.setRoom(['s1']);
		await untilRecords(lab, 2, 'pre-migrating').finally(release);
		await untilGuests(lab, 's1', 's1');
		const times = (await lab.readEvacuations()).slice(4).map(({ beganAt }) => beganAt);
		const pauses = times.slice(1).map((at, i) => Math.round(at - (times[i] ?? 0)));
		t.diagnostic(`seconds between hostmonitor's requests: ${pauses}`);
	});

	test("a host that has booted too early gets its VM started after its return, and its next failure stops no other host's start", async () => {
		const [lab, other] = [await openHostWithVms('n2'), await openHostWithVms('n3')];
		await lab.crash();
		await untilFirstAttemptFailed(lab);
		await lab.start();
		await lab.until('a second power-off', () => !lab.real.bmcs.isOn('n2'));
		await untilStatus(lab, 'failed');

		await lab.start();
		await untilPageSays(lab, /hostmonitor return n2/);
		await lab.until('return', async () => (await lab.hostmonitor('return', 'n2')).ok);
		await untilGuests(lab, 'n2');

		await lab.crash();
		await lab.until('a second notification', async () => (await lab.readStatuses())[1]);
		await other.crash();
		await untilFirstAttemptFailed(other);
		await other.setRoom(['s1']);
		await untilAllClear(other);
		assert.deepEqual([await readGuests(other), pagesOf(other)], [['s1'], []]);
	});

	test('a VM that a destination has refused for its server group is tried again, and no stray guest is suspected', async () => {
		const group = await createServerGroup(await openRealCloud(setup), 'anti-affinity');
		const [first, second] = [await openLab('n4', setup), await openLab('n5', setup)];
		for (const lab of [first, second]) {
			await lab.createVms('db', 'bank', 1, { serverGroup: group });
			await untilBooted(lab, 1);
		}
		await Promise.all([first, second].map(failUntilMasakariGivesUp));
		// The scheduler does not count a member that is still on its way, but the destination does.
		const release = await first.holdRebuilds('s1');
		await first.setRoom(['s1']);
		await untilRecords(first, 1, 'pre-migrating');
		await second.setRoom(['s1']);
		await untilRecords(second, 1, 'failed').finally(release);
		await second.setRoom(['s2']);
		// The good news of a host in a group's page may wait for the other stories' hosts.
		await Promise.all([untilGuests(first, 's1'), untilGuests(second, 's2')]);
		assert.ok(!pagesOf(second).some(({ code }) => code === 'evacuated-twice'));
	});

	test('another failure on a destination spoils one VM, status shows it, and the others move once an operator has looked', async () => {
		const lab = await openHostWithVms('n6', 3);
		await failUntilMasakariGivesUp(lab);
		// A destination fails the rebuild of a VM that its hypervisor already has.
		for (const { name } of await lab.readVms()) await lab.destroyGuest(name, 's1');
		await lab.setRoom(['s1']);
		await untilPage(lab, 'evacuated-twice');
		await untilPageSays(lab, /without you/);
		assert.equal((await lab.readEvacuations()).filter(({ to }) => to).length, 1);
		assert.match((await lab.hostmonitor('status', '--all')).text, /virsh domstate/);

		await lab.setRoom(['s2']);
		assert.ok((await lab.run('acknowledge')).ok);
		await untilGuests(lab, '', 's2', 's2');
	});

	test('return warns of a request in the queue of a dead destination, and its replay gets an alert with the repair', async () => {
		const lab = await openHostWithVms('n7');
		await lab.setRoom(['s3']);
		await lab.crash();
		await crashAsNovaChooses('s3', lab);
		await lab.setRoom(['s2']);
		await untilAllClear(lab);
		await lab.until('the warning', async () => {
			const { text } = await lab.hostmonitor('return', 's3', '--power-on', '--dry-run');
			return /only if you agree: .*rabbitmqctl delete_queue .*\.s3;/.test(text);
		});

		await lab.start('s3');
		const [{ id } = assert.fail()] = await lab.readVms();
		await untilPageSays(lab, new RegExp(`was replayed.*server set --state active ${id}`, 's'));
		assert.deepEqual(await readGuests(lab), ['s2']);
		const { rest, novaUrl } = lab.real.openstack;
		await rest('POST', `${novaUrl}/servers/${id}/action`, { 'os-resetState': { state: 'active' } });
		assert.ok((await lab.run('acknowledge')).ok);
		await lab.request('db', 'stop');
		await untilState(lab, 'db', 'stopped');
	});
});
