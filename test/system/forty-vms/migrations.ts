/**
 * A host dies while Nova moves a VM to or from it. The same stories run on the real Nova and Masakari,
 * and on the simulator. In each an operator does what the page says, and the VM must end with exactly one
 * guest, a complete disk, and one attachment of its volume.
 */

import assert from 'node:assert/strict';
import type { SimulatedStep } from '#cli/simulator/virtual-vm.ts';
import {
	allClearsOf,
	pagesOf as allPagesOf,
	assertNames,
	readGuests,
	untilGuests,
	untilPage,
	untilPageSays,
	untilState,
	untilStatus,
	withVms,
} from './full-host.ts';
import type { Lab, LabEvent, LabSetup, VmOptions } from './lab.ts';

/** Each story's own host dies. `s1` is the other host of its migration, and `s2` takes evacuated VMs. */
export const migrationSetup: LabSetup = {
	sources: ['n1', 'n2', 'n3', 'n4', 'n5', 'n6', 'n7', 'n8', 'n9'],
	spares: ['s1', 's2'],
	masakariWaitSeconds: 1,
	moveTimeoutSeconds: 90,
	fencing: 'power-off',
	migratesVms: true,
};

/** With the default `vm_disks`, a Nova that a busy machine makes slow holds a host for a while, which pages. */
const pagesOf = (lab: Lab) =>
	allPagesOf(lab).filter(
		({ code, text }) => code !== 'held-by-disks' || !text.includes('count unknown'),
	);

/** Returns the lab of a host whose VM `db` runs on that host, or has moved to `s1`. */
export async function withVmOn<L extends Lab>(
	place: 'host' | 's1',
	opening: Promise<L>,
	options?: VmOptions,
): Promise<L> {
	const lab = await withVms(opening, 1, options);
	await lab.setRoom(['s1']);
	if (place === 's1') {
		await lab.migrate('db', 'live', 's1');
		await untilGuests(lab, 's1');
		await untilState(lab, 'db', 'active');
	}
	return lab;
}

/** Cuts the host's power in a step of what `begin` asks for. Returns the function that ends the step. */
export async function crashIn(step: SimulatedStep, lab: Lab, begin: () => Promise<void>) {
	const { isReached, release } = await lab.holdStep('db', step);
	await begin();
	await lab.until(`the step ${step}`, isReached);
	await lab.crash();
	await lab.setRoom(['s2']);
	return release;
}

/** Nova leaves a VM `ACTIVE` whose guest has vanished from its host, and only its power state shows that. */
export const untilSeenStopped = (lab: Lab) =>
	lab.until('a stopped VM', async () => (await lab.readList())?.vms?.[0]?.state === 'stopped');

/** Runs the commands of OpenStack that a command of hostmonitor has printed. */
export async function runPrintedRepair(text: string, lab: Lab): Promise<void> {
	const withoutComments = text.replace(/^ *#.*/gm, '');
	for (const line of withoutComments.match(/(openstack|nova-manage) [^`&\n]*[^`&\n ]/g) ?? []) {
		const result = await lab.openstack(line);
		assert.ok(result.ok, `${line}: ${result.text}`);
		if (line.includes('wait until it is SHUTOFF')) await untilState(lab, 'db', 'stopped');
	}
}

/** Runs the commands of a page's step as they are printed, and the repairs that `restart-vms` prints. */
export async function runStep({ text }: LabEvent, lab: Lab): Promise<void> {
	const [, last = assert.fail(text)] = /.*run: (.*)$/.exec(text) ?? [];
	const first = text.match(/hostmonitor restart-vms \S+ --dry-run(?=`)/g) ?? [];
	for (const command of [...first, ...last.split(' && ')]) {
		const [program, ...argv] = command.replace('"TEXT"', 'paged').split(' ');
		const result = await (program === 'openstack'
			? lab.openstack(command)
			: lab.hostmonitor(...argv));
		if (argv[0] === 'restart-vms') await runPrintedRepair(result.text, lab);
		else assert.ok(result.ok, `${command}: ${result.text}`);
	}
}

async function assertHeld(lab: Lab): Promise<LabEvent> {
	const [page, [{ id } = assert.fail()]] = [
		await untilPage(lab, 'held-by-migration'),
		await lab.readVms(),
	];
	assertNames(page.text, ['db', id, 's1']);
	assert.deepEqual([await lab.readStatuses(), pagesOf(lab)], [[], [page]]);
	return page;
}

/** A VM without a guest is down in the page and in `vms`, and its host has had no all-clear since. */
async function assertStuck(lab: Lab, step: RegExp): Promise<LabEvent> {
	const page = await untilPageSays(lab, step);
	assert.equal(page.code, 'migration-interrupted');
	assertNames(page.text, ['db', 's1']);
	assert.deepEqual(await readGuests(lab), ['']);
	assert.match((await lab.run('vms')).text, /\bdb\b.*interrupted/);
	assert.match((await lab.run('restart-vms')).text, /leave db: .*openstack server set --state/s);
	return page;
}

const goodNewsOf = (lab: Lab) => lab.readEvents().filter(({ level }) => level === 'info');

/** Waits for the all-clear that follows the last page. */
async function assertRepaired(lab: Lab, host: string, attachments = [host]): Promise<void> {
	await untilGuests(lab, host);
	await lab.until('the all-clear', () => lab.readEvents().at(-1)?.level === 'info');
	assert.deepEqual([await readGuests(lab), await lab.hasCompleteDisk('db')], [[host], true]);
	assert.deepEqual(await lab.readAttachments('db'), attachments);
	assert.doesNotMatch((await lab.run('vms')).text, /\bdb\b/);
}

const assertInHistory = (lab: Lab) =>
	lab.until('the history', async () =>
		/\bdb\b[\s\S]*1 VM was down(?![\s\S]*still down)/.test(
			(await lab.run('history', ['--vms'])).text,
		),
	);

/** `test` comes from the calling file, so that the runner has that file as the place of each story. */
export function testMigrations(
	openLab: (host: string, setup: LabSetup) => Promise<Lab>,
	test: (title: string, story: () => Promise<void>, isInGate?: true) => void,
): void {
	const open = (host: string, place: 'host' | 's1', options?: VmOptions) =>
		withVmOn(place, openLab(host, migrationSetup), options);
	const resizeTo = async (host: string, lab: Lab) => {
		await lab.migrate('db', 'cold', host);
		await untilState(lab, 'db', 'resized');
	};

	test(
		'a source that dies after its guest has switched is held until that guest is removed',
		async () => {
			const lab = await open('n1', 'host');
			await crashIn('switched', lab, () => lab.migrate('db', 'live', 's1'));
			const page = await assertHeld(lab);
			assert.match(page.text, /on s1, remove any guest/);
			assert.match((await lab.hostmonitor('recover', 'n1', '--reason', 'hasty')).text, /add --yes/);
			await lab.destroyGuest('db', 's1');
			await runStep(page, lab);
			await assertRepaired(lab, 's2');
		},
		true,
	);

	test(
		'if that source boots instead, its VM is started only after that guest is removed',
		async () => {
			const lab = await open('n2', 'host');
			await crashIn('switched', lab, () => lab.migrate('db', 'live', 's1'));
			await assertHeld(lab);
			await lab.start();
			await untilSeenStopped(lab);
			const page = await untilPage(lab, 'migration-interrupted');
			assert.match((await lab.run('restart-vms')).text, /leave db: .*on s1, remove any guest/);
			assert.deepEqual([await readGuests(lab), goodNewsOf(lab)], [['s1'], []]);
			await lab.destroyGuest('db', 's1');
			await runStep(page, lab);
			await assertRepaired(lab, 'n2');
		},
		true,
	);

	test(
		'if the source dies before it copies any memory, restart-vms names the attachment that fails the evacuation',
		async () => {
			const lab = await open('n9', 'host');
			(await crashIn('pre-live', lab, () => lab.migrate('db', 'live', 's1')))();
			await untilPage(lab, 'recovery-failed');
			const { text } = await lab.until('the attachment', async () => {
				const result = await lab.run('restart-vms');
				return result.text.includes('attachment delete') && result;
			});
			await runPrintedRepair(text, lab);
			await lab.until('restart-vms', async () => (await lab.run('restart-vms')).ok);
			await assertRepaired(lab, 's2');
			assert.ok(!pagesOf(lab).some(({ code }) => code === 'evacuated-twice'));
		},
		true,
	);

	test('a source that dies while it copies the disk is held until the disk is restored', async () => {
		const lab = await open('n3', 'host', { bootsFromImage: true });
		await crashIn('copy-disk', lab, () => lab.migrate('db', 'cold', 's1'));
		const page = await assertHeld(lab);
		assert.match(page.text, /directory by \S+_resize/);
		await lab.restoreDisk('db');
		await runStep(page, lab);
		await assertRepaired(lab, 's2', []);
	});

	test('a destination that dies during a revert is held until the source has taken the VM back', async () => {
		const lab = await open('n4', 's1');
		await resizeTo('n4', lab);
		const release = await crashIn('finish-revert', lab, () => lab.request('db', 'revertResize'));
		assert.match((await assertHeld(lab)).text, /wait while Nova goes on/);
		release();
		await assertRepaired(lab, 's1');
		assert.deepEqual(await lab.readEvacuations(), []);
	});

	test(
		'a VM whose guest has switched to a host that dies counts as down, although Masakari leaves it in ERROR',
		async () => {
			const lab = await open('n5', 's1');
			(await crashIn('switched', lab, () => lab.migrate('db', 'live', 'n5')))();
			const page = await lab.until('a page', () => pagesOf(lab)[0]);
			assertNames(page.text, ['db']);
			assert.deepEqual([pagesOf(lab), allClearsOf(lab)], [[page], []]);
			await runStep(page, lab);
			await assertRepaired(lab, 's2');
			await assertInHistory(lab);
		},
		true,
	);

	test('a VM that arrives on a dead host after Masakari has finished counts as down until its evacuation', async () => {
		const lab = await open('n6', 's1');
		const release = await crashIn('copy-disk', lab, () => lab.migrate('db', 'cold', 'n6'));
		await untilStatus(lab, 'finished');
		release();
		const page = await assertStuck(lab, /has ended on n6/);
		assert.deepEqual(allClearsOf(lab), []);
		await runStep(page, lab);
		await assertRepaired(lab, 's2');
		await assertInHistory(lab);
	});

	test('a VM whose source dies before it hands the VM over counts as down until its hard reboot', async () => {
		const lab = await open('n7', 'host');
		await crashIn('send-finish', lab, () => lab.migrate('db', 'cold', 's1'));
		const page = await assertStuck(lab, /was not told to start it/);
		assert.deepEqual([pagesOf(lab), allClearsOf(lab)], [[page], []]);
		await runStep(page, lab);
		await assertRepaired(lab, 's1');
		await assertInHistory(lab);
	});

	test("an owner's revert of a resize whose source has died pages, also after the all-clear", async () => {
		const lab = await open('n8', 'host');
		await resizeTo('s1', lab);
		await lab.crash();
		await untilStatus(lab, 'finished');
		await lab.until('the all-clear', () => goodNewsOf(lab)[0]);
		assert.deepEqual(pagesOf(lab), []);
		await lab.request('db', 'revertResize');
		await runStep(await assertStuck(lab, /has removed its guest/), lab);
		await assertRepaired(lab, 's1');
		await assertInHistory(lab);
	});
}
