/** Tests that the demo prints the steps of a crash in order, however the cloud's results arrive. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { incidentCodec } from '#core/codecs/incident.ts';
import { powerLossProof } from '#core/decide/fencing/fencing.ts';
import { generatedTimeAt } from '#core/model/openstack.ts';
import { emptySnapshot } from '#core/model/snapshot.ts';
import type { Stored } from '#core/model/world.ts';
import { buildNotification } from '#core/protocol/masakari.ts';
import { parseStored } from '#core/schema/kv/stored.ts';
import { tellCrashStory } from '#dev/demo/crash-story.ts';
import type { ConsulObserver } from '#dev/demo/observer.ts';
import type { Timeline } from '#dev/demo/terminal.ts';
import { loadConfigFrom, minimalConfig } from '#test/fixtures/samples/config.ts';
import { incident } from '#test/fixtures/samples/values.ts';
import { failedHostState, powerOffFencing, viewOf, withHosts } from '#test/support/memory/world.ts';
import { startMasakariApi } from '#test/support/stand-in/masakari/api.ts';

const host = 'compute-2';
const controllers = ['controller-1', 'controller-2', 'controller-3'];
const snapshot = { ...emptySnapshot, down: { [host]: '127.0.0.5:8321' } };
const notification = buildNotification(host, 'STOPPED', generatedTimeAt(Date.now()), 'NORMAL');

const folderOf = <T>(names: readonly string[], value: T) =>
	Object.fromEntries(names.map((name) => [name, { value, index: 1 }]));

test('the steps are printed in order, even if gossip on one network is the last to finish', async (t) => {
	const { networks, matrix } = (await loadConfigFrom(minimalConfig)).settings;
	const masakari = await startMasakariApi({
		hosts: [host],
		engine: { pickupMs: 1, recoveryMs: 1 },
	});
	t.after(() => masakari.close());
	await fetch(`${masakari.url}/notifications`, {
		method: 'POST',
		headers: { 'Content-Type': 'application/json' },
		body: JSON.stringify(notification),
	});
	// KV already has the results of all later steps.
	const stored: Stored = {
		...parseStored([], 1),
		snapshots: folderOf(networks, snapshot),
		views: folderOf(controllers, withHosts(viewOf({}), { [host]: failedHostState(1) })),
		incidents: folderOf([host], {
			...incidentCodec.decode(incident),
			uuid: 'uuid',
			notified_at: 1,
			fencing: powerLossProof(powerOffFencing, {
				controller: 'controller-1',
				now: 1,
				generatedTime: '',
			}),
		}),
	};
	let detectOnFirstNetwork = () => {};
	const lateDetection = new Promise<void>((resolve) => {
		detectOnFirstNetwork = resolve;
	});
	const consul: ConsulObserver = {
		networks,
		controllers,
		untilStored: async (what, find) => find(stored) ?? assert.fail(what),
		untilSerfStatus: (network) => (network === networks[0] ? lateDetection : Promise.resolve()),
	};
	const printed = new Map<string, unknown>();
	const log: Timeline['log'] = (event, _, fields, at) => {
		assert.equal(at, undefined, 'a recorded time could be earlier than the previous line');
		printed.set(event, fields);
	};

	const context = {
		consul,
		masakari,
		matrix,
		gracePeriods: { unreachableSeconds: 3, partlyReachableSeconds: 12 },
	};
	const story = tellCrashStory(context, { host, startUptime: 0, log });
	await nextTurn();
	assert.equal(printed.size, 0);
	detectOnFirstNetwork();
	await story;

	assert.equal(
		[...printed.keys()].join(' '),
		'detected snapshots verdict agreed grace_period proven_off committed accepted request',
	);
	assert.deepEqual(printed.get('snapshots'), {
		key: 'hostmonitor/networks/storage',
		value: snapshot,
	});
	assert.deepEqual(printed.get('request'), { target: '/v1/notifications', body: notification });
});
