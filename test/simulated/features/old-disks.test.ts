/** With `vm_disks: ask`, nothing hides a disk that an evacuation has erased, or deletes its last copy unasked. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Call } from '#cli/cli/command.ts';
import { history } from '#cli/operate/history.ts';
import { recover } from '#cli/operate/recover.ts';
import { returnHost } from '#cli/operate/return/command.ts';
import { status } from '#cli/operate/status/command.ts';
import { requestOnVm } from '#cli/simulator/vm-requests.ts';
import { startCloud } from './operated-cloud.ts';

/** n01 hangs, and is evacuated. The first of its two VMs has a local disk. */
async function afterEvacuation({ vmDisks = 'ask', hasLocalDisk = true, isStopped = false } = {}) {
	const story = await startCloud({ otherSettings: { vm_disks: vmDisks } });
	const { cloud, own, run, wait, until, events } = story;
	const [local = assert.fail(), other = assert.fail()] = own;
	cloud.scheduler.publishesReports = true;
	local.hasLocalDisk = hasLocalDisk;
	if (isStopped) requestOnVm(cloud.nova, local, 'stop', 'owner');
	await wait(60);
	cloud.machine('n01').enter('hung');
	await wait(200);
	if (hasLocalDisk && vmDisks === 'ask') assert.ok((await run(recover, 'n01 --reason x --yes')).ok);
	await until(() => events.some(({ kind }) => kind === 'host-recovered'));
	const allClear = events.find(({ kind }) => kind === 'host-recovered')?.text ?? '';
	return { ...story, local, other, allClear, isOff: () => cloud.machine('n01').state === 'off' };
}

for (const isStopped of [false, true])
	test(`the all-clear and status name a ${isStopped ? 'stopped' : 'running'} VM whose disk was erased, and warn of the boot`, async () => {
		const { local, allClear, run } = await afterEvacuation({ isStopped });
		const warning = new RegExp(
			`may now be empty: \\S*${local.id}\\S*\\. A boot of n01, .* deletes their old disks`,
		);
		assert.match(allClear, warning);
		assert.match((await run(status)).text.replace(/\s+/g, ' '), warning);
	});

test('return starts no host with an old disk in a script, names that disk in a dry run, and goes on with --yes', async () => {
	const { local, other, run, isOff, wait } = await afterEvacuation();
	assert.match((await run(returnHost, 'n01')).text, /deletes their old disks/);
	for (const args of ['--dry-run', '--dry-run --yes', '']) {
		const { ok, text } = await run(returnHost, `n01 --power-on ${args}`);
		assert.match(text, new RegExp(`boot deletes the last copy .*${local.id}`));
		assert.deepEqual([ok, text.includes(other.id), isOff()], [args !== '', false, true]);
	}
	const { ok, text } = await run(returnHost, 'n01 --power-on --yes');
	assert.ok(ok && text.includes(local.id), text);
	await wait(120);
	assert.doesNotMatch((await run(status)).text, /old disks/);
	const { vms } = JSON.parse((await run(history, '--vms --json')).text);
	const lost = vms.filter((vm: { may_have_lost_disk?: true }) => vm.may_have_lost_disk);
	assert.deepEqual([vms.length, lost.length, lost[0].id], [2, 1, local.id]);
	assert.match((await run(history, '--vms')).text, /without any local disk/);
});

for (const answer of [false, true])
	test(`at a terminal, the answer ${answer ? 'yes starts' : 'no keeps off'} the host, even if KV has lost its list of VMs`, async () => {
		const { cloud, run, isOff } = await afterEvacuation();
		cloud.kv.deleteCas('must-run/n01/', cloud.kv.read('must-run/n01/')?.ModifyIndex ?? 0);
		const questions: string[] = [];
		const confirm = async (question: string) => questions.push(question) > 0 && answer;
		await run(returnHost, 'n01 --power-on', { screen: { confirm } } as unknown as Partial<Call>);
		assert.deepEqual(questions, ['Start n01, and lose those disks? [y/N] ']);
		assert.equal(isOff(), !answer);
	});

for (const [situation, variant] of [
	['all disks are volumes', { hasLocalDisk: false }],
	['disks are shared', { vmDisks: 'shared' }],
	['their loss is accepted', { vmDisks: 'local' }],
] as const)
	test(`nothing warns of disks, and return does not ask, if ${situation}`, async () => {
		const { allClear, run } = await afterEvacuation(variant);
		const { ok, text } = await run(returnHost, 'n01 --power-on');
		assert.ok(ok, text);
		assert.doesNotMatch(allClear + text, /disk/);
	});
