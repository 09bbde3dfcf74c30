/** The story of owners who send requests to a dead host. It is played with the section `rabbitmq`, and without. */

import assert from 'node:assert/strict';
import { readQueues } from '#test/support/openstack/real-rabbitmq.ts';
import { whilePaused } from '#test/support/openstack/service.ts';
import { untilBooted, untilState, untilStatus } from './full-host.ts';
import type { RealLab } from './real-lab.ts';

/** Each request has two VMs. `early-start` gets its start before the host is reported, and `late-start` afterwards. */
const requests = ['start', 'stop', 'delete'] as const;
const stoppedVms = ['early-start', 'late-start'];

/**
 * Masakari resets a VM's task, so the owners' stops and the early delete are lost. Nova carries out the
 * late delete by itself, because the host is forced down by then.
 */
export const guestsAfterEvacuation = {
	'early-start': ['s1'],
	'early-stop': ['s1'],
	'early-delete': ['s1'],
	'late-start': ['s1'],
	'late-stop': ['s1'],
	'late-delete': [],
};

/** Returns how many requests wait for the host, or undefined if it has no queue. */
export const countWaitingRequests = async ({ real, host }: RealLab) =>
	(await readQueues(real.openstack.site)).get(`compute.${host}`);

/**
 * Leaves the host off, and its VMs running on `s1`. The late requests are sent after `beforeLateRequests`.
 * Returns a function that tells on which hosts each VM has a guest.
 */
export async function evacuateDespiteRequests(
	lab: RealLab,
	beforeLateRequests?: () => Promise<unknown>,
) {
	const names = Object.keys(guestsAfterEvacuation);
	for (const name of names) await lab.createVms(name, 'bank', 1);
	await untilBooted(lab, names.length);
	await lab.setRoom(['s1']);
	for (const name of stoppedVms) await lab.request(name, 'stop');
	for (const name of stoppedVms) await untilState(lab, name, 'stopped');
	const vms = await lab.readVms();

	lab.freezeCompute();
	for (const request of requests) await lab.request(`early-${request}`, request);
	assert.equal(await countWaitingRequests(lab), requests.length);
	// Nova sends a request to the dead host only until the VM has moved.
	await whilePaused(lab.real.openstack.service('masakari-engine'), async () => {
		await lab.crash();
		await untilStatus(lab, 'new');
		await beforeLateRequests?.();
		for (const request of requests) await lab.request(`late-${request}`, request);
	});
	await untilStatus(lab, 'finished');

	// Masakari has stopped them on their new host, so their owners ask again.
	for (const name of stoppedVms) await untilState(lab, name, 'stopped');
	for (const name of stoppedVms) await lab.request(name, 'start');
	for (const name of stoppedVms) await untilState(lab, name, 'active');
	const readAllGuests = () =>
		Object.fromEntries(vms.map(({ name, id }) => [name, lab.hostsRunning(id)]));
	assert.deepEqual(readAllGuests(), guestsAfterEvacuation);
	return readAllGuests;
}
