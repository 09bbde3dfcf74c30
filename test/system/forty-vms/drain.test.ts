/** A patch run on the real Nova: three hosts are drained, rebooted and returned to service. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { untilState, withVms } from './full-host.ts';
import type { LabSetup } from './lab.ts';
import { openLab, type RealLab } from './real-lab.ts';

const setup: LabSetup = {
	sources: ['n1', 'n2', 'n3'],
	spares: ['s1'],
	masakariWaitSeconds: 1,
	moveTimeoutSeconds: 90,
	fencing: 'power-off',
	migratesVms: true,
};
const { sources } = setup;

/** Shuts the host down cleanly, so that its agents leave their clusters, and boots it. */
async function reboot(lab: RealLab): Promise<void> {
	const { cloud, openstack } = lab.real;
	await cloud.host(lab.host).leave();
	await openstack.service(`nova-compute-${lab.host}`).kill();
	await lab.start();
}

test('three hosts are patched with drain and maintenance --clear, no VM moves twice, and no alert comes', async (t) => {
	const labs: RealLab[] = [];
	for (const host of sources) labs.push(await withVms(openLab(host, setup), 3));
	const [lab = assert.fail()] = labs;
	const run = async (...argv: string[]) => {
		const result = await lab.hostmonitor(...argv);
		t.diagnostic(`hostmonitor ${argv.join(' ')}\n${result.text}`);
		return result;
	};
	const readGuests = async (of = labs) =>
		(await Promise.all(of.map((one) => one.readVms()))).flat().map(({ runsOn }) => runsOn.join());
	const readMoves = () =>
		lab.real.openstack.sql(
			'nova',
			"select count(*) from migrations where status = 'completed' group by instance_uuid",
		);
	await lab.request('db-3', 'stop');
	await untilState(lab, 'db-3', 'stopped');

	// No other host has the trait that these VMs need.
	const withoutRoom = await run('drain', 'n1', '--reason', 'kernel update', '--yes');
	assert.equal(withoutRoom.ok, false);
	assert.match(withoutRoom.text, /db-1 .* stays: No valid host was found/);

	for (const one of labs) await one.setRoom(['s1']);
	assert.ok((await run('drain', ...sources, '--reason', 'kernel update', '--yes')).ok);
	assert.deepEqual((await readGuests()).sort(), ['', ...Array(8).fill('s1')]);
	assert.match((await run('hosts')).text, /^n2 .* 0 +disabled .*^s1 .* 8 +enabled /ms);

	await Promise.all(labs.map(reboot));
	await lab.until(
		'the hosts in service',
		async () => (await run('maintenance', '--clear', ...sources)).ok,
	);
	for (const host of sources) assert.ok((await lab.readFlags(host)).isEnabled, host);
	assert.deepEqual((await readMoves()).flat(), Array(8).fill('1'));

	assert.ok((await run('maintenance', '--clear', 'n2', '--move-back')).ok);
	assert.deepEqual(await readGuests(labs.slice(1, 2)), ['n2', 'n2', 'n2']);
	assert.deepEqual(
		lab.readAllEvents().filter(({ level }) => level !== 'info'),
		[],
	);
});
