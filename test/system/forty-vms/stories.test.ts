/** Brings back the VMs of a full host: on the real Nova and Masakari, or with `LAB=simulated`. */

import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { describe, test } from 'node:test';
import { downVmsOf } from '#core/model/vm-list.ts';
import {
	assertAllRunExcept,
	assertNames,
	assertOneMoverAtATime,
	fillHost,
	idleVms,
	pagesOf,
	pausedVms,
	readStoppedNames,
	untilBooted,
	untilListed,
	untilState,
	untilStatus,
} from './full-host.ts';

const isSimulated = process.env['LAB'] === 'simulated';
const { openLab } = await (isSimulated ? import('./simulated-lab.ts') : import('./real-lab.ts'));
const inOrder = { concurrency: 1 };

/** The real stories share one engine, so the others wait for the story that restarts it. */
const engine = new EventEmitter();
const engineRestarted = isSimulated || once(engine, 'restarted');

describe('a host with forty VMs', { concurrency: !isSimulated }, () => {
	test("Masakari's engine is restarted during its evacuation", inOrder, async (t) => {
		t.after(() => engine.emit('restarted'));
		const lab = await openLab('n1');
		await fillHost(lab);
		await lab.setRoom(['s1']);
		const release = await lab.holdRebuilds('s1');
		await lab.crash();
		await untilListed(lab);
		await lab.request('db-1', 'reboot');
		await lab.until('the first moves', async () => (await lab.readEvacuations()).length >= 3);
		await lab.restartEngine();
		release();
		engine.emit('restarted');
		// If the notification was late, as in a busy lab, the deadline for VMs passes just before the stall shows.
		const readEvents = () => lab.readEvents().filter(({ code }) => code !== 'vms-down');
		await lab.until('the page', () => readEvents().length > 0);

		await t.test('an interrupted restart-vms goes on, despite the task of a reboot', async () => {
			await lab.run('restart-vms', ['--is-off'], /runs on/);
			const { text } = await lab.run('restart-vms', ['--is-off']);
			assert.doesNotMatch(text, /Masakari may still|is still down:/);
			await assertAllRunExcept(lab, [...idleVms, 'is-resized']);
			await assertOneMoverAtATime(lab);
		});
		await t.test(
			'the step that it prints brings back a VM with an unconfirmed resize',
			async () => {
				const { id } = await untilState(lab, 'is-resized', 'resized');
				assertNames((await lab.run('restart-vms', ['--is-off'])).text, [
					`server set --state error ${id}`,
				]);
				await lab.request('is-resized', 'resetState');
				const { ok, text } = await lab.run('restart-vms', ['--is-off']);
				assert.ok(ok, text);
				await assertAllRunExcept(lab, idleVms);
				const allClear = await lab.until('the all-clear', () => readEvents()[1]);
				assert.deepEqual(
					readEvents().map(({ code }) => code),
					['recovery-stalled', 'host-reported'],
				);
				assertNames(allClear.text, pausedVms);
			},
		);
		await t.test("Masakari's locks are named and stay, and an owner's is not named", async () => {
			const { text } = await lab.run('restart-vms');
			const locked = (await lab.readVms()).filter(({ isLocked }) => isLocked);
			assert.equal(locked.length, 4);
			const named = /openstack server unlock (.*)/.exec(text)?.[1]?.split(' ') ?? [];
			assert.deepEqual(
				named.sort(),
				locked.flatMap(({ id, name }) => (name === 'is-locked' ? [] : id)).sort(),
			);
		});
	});

	test('Masakari finds no room, and retries', inOrder, async (t) => {
		const lab = await openLab('n2');
		await fillHost(lab);
		await engineRestarted;
		await lab.crash();
		await lab.request('web-1', 'stop');
		await lab.request('web-2', 'delete');
		// Its retry waits in vain for each three VMs, so this takes longer than a stall may.
		await lab.until('the end of the retry', async () => (await lab.readEvacuations()).length > 74);

		await t.test('that is no stall, and restart-vms says what it waits for', async () => {
			const { text } = await lab.run('restart-vms', ['--is-off', '--dry-run']);
			assert.match(text, /Masakari may still move it.* \d+ min/);
			assert.doesNotMatch(text, /^ +evacuate/m);
			assert.ok(!pagesOf(lab).some(({ code }) => code === 'recovery-stalled'));
		});
		await untilStatus(lab, 'failed');
		await lab.until('the end of its work', async () => {
			const { text } = await lab.run('restart-vms', ['--is-off', '--dry-run']);
			return !text.includes('Masakari may still');
		});
		await lab.until('the page', () => pagesOf(lab).length > 0);
		await t.test('one page covers the slow evacuation and its failure', () =>
			assert.equal(pagesOf(lab).length, 1),
		);
		await lab.request('db-1', 'reboot');
		await lab.setRoom(['s2']);
		const { ok, text } = await lab.run('restart-vms', ['--is-off']);
		await t.test('afterwards it counts each evacuation that has worked', async () => {
			assert.ok(ok, text);
			assert.match(text, /^34 of 34 VMs run again/m);
			await assertOneMoverAtATime(lab);
		});
		await t.test('it revives no VM that its owner has stopped or deleted', () =>
			assertAllRunExcept(lab, [...idleVms, 'web-1', 'web-2']),
		);
	});

	test('it is back before it is reported', inOrder, async (t) => {
		const lab = await openLab('n3');
		await fillHost(lab);
		const reboot = async () => {
			await lab.crash();
			await untilListed(lab);
			await lab.start();
		};

		await t.test(
			'if only its agents were away, a guest that shuts down is not started',
			async () => {
				await lab.stopAgents();
				await untilListed(lab);
				await lab.start();
				await lab.until('VMs that run', async () => downVmsOf(await lab.readList()).length === 0);
				await lab.shutDownFromWithin('web-1');
				const { state } = await lab.until('a decision', async () =>
					(await lab.readList())?.vms?.find(
						({ name, state }) => name === 'web-1' && state !== 'running',
					),
				);
				assert.equal(state, 'stopped-by-owner');
				assert.deepEqual(pagesOf(lab), []);
			},
		);
		const left = [...idleVms, 'web-1', 'is-resized', 'is-in-error'];
		await t.test(
			'after a crash, the page counts only the VMs that start_vms must not start',
			async () => {
				await reboot();
				await lab.until(
					'the starts',
					async () => (await readStoppedNames(lab)).length <= left.length,
				);
				const { text } = await lab.until('the page', () => pagesOf(lab)[0]);
				assertNames(text, ['2 VMs stopped', 'is-resized', 'is-in-error']);
				assertNames((await lab.run('vms')).text, pausedVms);
				await assertAllRunExcept(lab, left);
			},
		);
		await t.test('the next crash pages, although those VMs are still down', async () => {
			await lab.until('two VMs down', async () => downVmsOf(await lab.readList()).length === 2);
			await reboot();
			assert.match(
				(await lab.until('a second page', () => pagesOf(lab)[1])).text,
				/35 VMs stopped/,
			);
		});
		await t.test('the operator starts one project first, and leaves one VM out', async () => {
			const { projectId } = await untilState(lab, 'db-1', 'stopped');
			const { ok, text } = await lab.run('restart-vms', [
				'--project',
				projectId,
				'--except',
				'db-1',
			]);
			assert.ok(ok, text);
			const running = (await lab.readVms()).filter(({ runsOn }) => runsOn.length > 0);
			assert.deepEqual(
				running.map((vm) => vm.projectId),
				Array(10).fill(projectId),
			);
			assert.ok(!running.some(({ name }) => name === 'db-1'));
		});
		await t.test('the step that restart-vms prints brings back the last VM', async () => {
			const { id } = await untilState(lab, 'is-resized', 'resized');
			const confirm = `openstack server resize confirm ${id}`;
			assertNames((await lab.run('restart-vms')).text, [confirm]);
			const confirmed = await lab.openstack(confirm);
			assert.ok(confirmed.ok, confirmed.text);
			await untilState(lab, 'is-resized', 'stopped');
			// The first run has started the VM in ERROR, which counts once nova-compute has checked it.
			await lab.until('that check', async () => {
				const { vms = [] } = (await lab.readList()) ?? {};
				return vms.every(({ name, state }) => name !== 'is-in-error' || state === 'running');
			});
			const { ok, text } = await lab.run('restart-vms');
			assert.ok(ok, text);
			await assertAllRunExcept(lab, [...idleVms, 'web-1']);
		});
	});

	test("Masakari's retry overtakes a slow rebuild", inOrder, async (t) => {
		const lab = await openLab('n4');
		await lab.createVms('slow', 'shop', 1);
		await untilBooted(lab, 1);
		await lab.setRoom(['s1']);
		const release = await lab.holdRebuilds('s1');
		await engineRestarted;
		await lab.crash();
		await lab.until('the first destination', async () => (await lab.readEvacuations())[0]?.to);
		await lab.setRoom(['s2']);
		await lab.until(
			'the second move',
			async () => (await lab.readEvacuations())[1]?.status === 'done',
		);
		release();

		await t.test('both destinations keep a guest', async () => {
			await lab.until(
				'the end of the first',
				async () => (await lab.readEvacuations())[0]?.status === 'failed',
			);
			assert.deepEqual((await untilState(lab, 'slow', 'error')).runsOn, ['s1', 's2']);
		});
		await t.test('a page names both, and restart-vms does not touch the VM', async () => {
			const { text } = await lab.run('restart-vms', ['--is-off']);
			assertNames(text, ['s1', 's2']);
			assert.doesNotMatch(text, /Starting/);
			const page = await lab.until('the page', () =>
				pagesOf(lab).find(({ code }) => code === 'evacuated-twice'),
			);
			assertNames(page.text, ['slow', 's1', 's2']);
		});
	});
});
