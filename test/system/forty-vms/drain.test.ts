/** `drain` on the real Nova: a patch run of five hosts, and two drains that break off. */

import assert from 'node:assert/strict';
import { mkdirSync, rmSync } from 'node:fs';
import { test } from 'node:test';
import { readText } from '#test/support/repository.ts';
import {
	pagesOf,
	readGuests,
	untilAllClear,
	untilBooted,
	untilPage,
	untilState,
	withVms,
} from './full-host.ts';
import type { LabSetup } from './lab.ts';
import { runPrintedRepair, runStep } from './migrations.ts';
import { openLab, type RealLab } from './real-lab.ts';
import { createServerGroup } from './real-steps.ts';

const sources = ['n1', 'n2', 'n3', 'n4', 'n5'];
const setup: LabSetup = {
	sources: [...sources, 'n6', 'n7'],
	spares: ['s1'],
	masakariWaitSeconds: 1,
	moveTimeoutSeconds: 90,
	fencing: 'power-off',
	migratesVms: true,
};

/** Shuts the host down cleanly, so that its agents leave their clusters. Fails if that would harm a VM. */
async function shutDown(lab: RealLab): Promise<void> {
	const { cloud, openstack } = lab.real;
	const unfinished = `select uuid, status from migrations
		where source_compute = '${lab.host}' and status not in ('completed', 'error', 'failed')`;
	assert.ok(!(await readGuests(lab)).includes(lab.host), `a VM runs on ${lab.host}`);
	assert.deepEqual(await openstack.sql('nova', unfinished), []);
	await cloud.host(lab.host).leave();
	await openstack.service(`nova-compute-${lab.host}`).kill();
}

test('a script patches five hosts by exit codes alone, while one VM cannot move and nova-api restarts', async (t) => {
	const labs = await Promise.all(sources.map((host) => withVms(openLab(host, setup), 2)));
	const [n1, n2, n3, n4, n5] = labs;
	assert.ok(n1 && n2 && n3 && n4 && n5);
	const { openstack } = n1.real;
	// Only s1 has room, so the second of these twins finds no host.
	const serverGroup = await createServerGroup(n1.real, 'anti-affinity');
	for (const lab of [n2, n3]) {
		await lab.createVms('twin', 'bank', 1, { serverGroup });
		await untilBooted(lab, 3);
	}
	await n1.request('db-2', 'stop');
	await untilState(n1, 'db-2', 'stopped');
	for (const lab of labs) await lab.setRoom(['s1']);

	const run = async (...argv: string[]) => {
		const result = await n1.hostmonitor(...argv);
		t.diagnostic(`hostmonitor ${argv.join(' ')}: ${result.ok ? 'ok' : 'failed'}\n${result.text}`);
		return result;
	};
	const rebooted: string[] = [];
	/** The script of docs/maintenance.md. It returns what `drain` has printed, but does not read it. */
	async function patch(...batch: RealLab[]): Promise<string> {
		const hosts = batch.map(({ host }) => host);
		const { ok, text } = await run('drain', ...hosts, '--reason', 'kernel update', '--yes');
		const down = ok ? batch : [];
		await Promise.all(down.map(shutDown));
		rebooted.push(...down.map(({ host }) => host));
		const [cleared] = await Promise.all([
			run('maintenance', '--clear', ...hosts),
			...down.map((lab) => lab.start()),
		]);
		assert.ok(cleared.ok, cleared.text);
		return text;
	}

	await patch(n1, n2);
	const withTwin = await patch(n3);
	const copying = await n4.holdStep('db-1', 'copy-memory');
	const restartApi = async () => {
		await n4.until('a migration', copying.isReached);
		await openstack.service('nova-api').restart();
		copying.release();
	};
	await Promise.all([patch(n4, n5), restartApi()]);
	assert.deepEqual(rebooted, ['n1', 'n2', 'n4', 'n5']);
	assert.deepEqual(await readGuests(n3), ['s1', 's1', 'n3']);
	assert.match(withTwin, /twin .* stays: No valid host was found.*`openstack server stop /s);

	await n3.request('twin', 'stop');
	await untilState(n3, 'twin', 'stopped');
	await patch(n3);
	assert.deepEqual(rebooted.toSorted(), sources);
	for (const host of sources) assert.ok((await n1.readFlags(host)).isEnabled, host);
	const guests = (await Promise.all(labs.map(readGuests))).flat();
	assert.deepEqual(guests.sort(), ['', '', ...Array(10).fill('s1')]);
	const moves = "select count(*) from migrations where status = 'completed' group by instance_uuid";
	assert.deepEqual((await openstack.sql('nova', moves)).flat(), Array(10).fill('1'));

	assert.ok((await run('maintenance', '--clear', 'n2', '--move-back')).ok);
	assert.deepEqual(await readGuests(n2), ['n2', 'n2', 'n2']);
	assert.deepEqual(
		n1.readAllEvents().filter(({ level }) => level !== 'info'),
		[],
	);
});

test('a VM that a rolled-back migration has left in ERROR is moved after the reset that drain prints', async () => {
	const lab = await withVms(openLab('n6', setup));
	const [{ site }, [{ id } = assert.fail()]] = [lab.real.openstack, await lab.readVms()];
	const drain = () => lab.hostmonitor('drain', 'n6', '--reason', 'kernel update', '--yes');
	await lab.setRoom(['s1']);
	mkdirSync(site.path('state', 'failing-migrations'), { recursive: true });
	const failure = site.write(`state/failing-migrations/${id}`, '');
	await drain();
	rmSync(failure);
	// The first run may have ended before Nova has stored that state.
	await untilState(lab, 'db', 'error');
	const { ok, text } = await drain();
	assert.deepEqual([ok, await readGuests(lab)], [false, ['n6']]);
	await runPrintedRepair(text, lab);
	const again = await drain();
	assert.ok(again.ok, `${text}\n${again.text}`);
	assert.deepEqual([await readGuests(lab), await lab.readAttachments('db')], [['s1'], ['s1']]);
});

test('if the power is cut during a drain, one page gives each VM one guest and one attachment', async (t) => {
	const lab = await withVms(openLab('n7', setup), 3);
	const names = (await lab.readVms()).map(({ name }) => name);
	await lab.setRoom(['s1']);
	const holds = await Promise.all(names.map((name) => lab.holdStep(name, 'copy-memory')));
	const draining = lab.hostmonitor('drain', 'n7', '--reason', 'kernel update', '--yes');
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
			'openstack compute service delete $(openstack compute service list --host n7 -f value -c ID)',
		);
	assert.match((await remove()).text, /in-progress migrations/);
	const [update = assert.fail()] = /UPDATE migrations [^`]*/.exec(readText('docs/hosts.md')) ?? [];
	await lab.real.openstack.sql('nova', update.replace('HOST', 'n7'));
	const removal = await remove();
	assert.ok(removal.ok, removal.text);
});
