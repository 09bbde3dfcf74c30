/** `drain` on the real Nova: a patch run of three hosts, and two drains that break off. */

import assert from 'node:assert/strict';
import { mkdirSync, rmSync } from 'node:fs';
import { test } from 'node:test';
import { readText } from '#test/support/repository.ts';
import { pagesOf, readGuests, untilAllClear, untilPage, untilState, withVms } from './full-host.ts';
import type { LabSetup } from './lab.ts';
import { runPrintedRepair, runStep } from './migrations.ts';
import { openLab, type RealLab } from './real-lab.ts';

const sources = ['n1', 'n2', 'n3'];
const setup: LabSetup = {
	sources: [...sources, 'n4', 'n5'],
	spares: ['s1'],
	masakariWaitSeconds: 1,
	moveTimeoutSeconds: 90,
	fencing: 'power-off',
	migratesVms: true,
};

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
	const readAllGuests = async (of = labs) => (await Promise.all(of.map(readGuests))).flat();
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
	assert.deepEqual((await readAllGuests()).sort(), ['', ...Array(8).fill('s1')]);
	assert.match((await run('hosts')).text, /^n2 .* 0 +disabled .*^s1 .* 8 +enabled /ms);

	await Promise.all(labs.map(reboot));
	await lab.until(
		'the hosts in service',
		async () => (await run('maintenance', '--clear', ...sources)).ok,
	);
	for (const host of sources) assert.ok((await lab.readFlags(host)).isEnabled, host);
	assert.deepEqual((await readMoves()).flat(), Array(8).fill('1'));

	assert.ok((await run('maintenance', '--clear', 'n2', '--move-back')).ok);
	assert.deepEqual(await readAllGuests(labs.slice(1, 2)), ['n2', 'n2', 'n2']);
	assert.deepEqual(
		lab.readAllEvents().filter(({ level }) => level !== 'info'),
		[],
	);
});

test('a VM that a rolled-back migration has left in ERROR is moved after the reset that drain prints', async () => {
	const lab = await withVms(openLab('n4', setup));
	const [{ site }, [{ id } = assert.fail()]] = [lab.real.openstack, await lab.readVms()];
	const drain = () => lab.hostmonitor('drain', 'n4', '--reason', 'kernel update', '--yes');
	await lab.setRoom(['s1']);
	mkdirSync(site.path('state', 'failing-migrations'), { recursive: true });
	const failure = site.write(`state/failing-migrations/${id}`, '');
	await drain();
	rmSync(failure);
	// The first run may have ended before Nova has stored that state.
	await untilState(lab, 'db', 'error');
	const { ok, text } = await drain();
	assert.deepEqual([ok, await readGuests(lab)], [false, ['n4']]);
	await runPrintedRepair(text, lab);
	const again = await drain();
	assert.ok(again.ok, `${text}\n${again.text}`);
	assert.deepEqual([await readGuests(lab), await lab.readAttachments('db')], [['s1'], ['s1']]);
});

test('if the power is cut during a drain, one page gives each VM one guest and one attachment', async (t) => {
	const lab = await withVms(openLab('n5', setup), 3);
	const names = (await lab.readVms()).map(({ name }) => name);
	await lab.setRoom(['s1']);
	const holds = await Promise.all(names.map((name) => lab.holdStep(name, 'copy-memory')));
	const draining = lab.hostmonitor('drain', 'n5', '--reason', 'kernel update', '--yes');
	await lab.until('a migration', () => holds.some(({ isReached }) => isReached()));
	await lab.crash();
	assert.equal((await draining).ok, false);
	const page = await untilPage(lab, 'held-by-migration');
	t.diagnostic(`${page.text}\n${(await lab.run('restart-vms', ['--dry-run'])).text}`);
	await runStep(page, lab);
	await untilAllClear(lab);
	assert.deepEqual([await readGuests(lab), pagesOf(lab)], [['s1', 's1', 's1'], [page]]);
	for (const name of names) assert.deepEqual(await lab.readAttachments(name), ['s1']);

	// The last step of "Remove a host" in docs/hosts.md.
	const remove = () =>
		lab.openstack(
			'openstack compute service delete $(openstack compute service list --host n5 -f value -c ID)',
		);
	assert.match((await remove()).text, /in-progress migrations/);
	const [update = assert.fail()] = /UPDATE migrations [^`]*/.exec(readText('docs/hosts.md')) ?? [];
	await lab.real.openstack.sql('nova', update.replace('HOST', 'n5'));
	const removal = await remove();
	assert.ok(removal.ok, removal.text);
});
