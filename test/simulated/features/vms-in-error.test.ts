/** A VM whose guest runs although Nova has it in ERROR must run again, but only an operator starts it. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { history } from '#cli/operate/history.ts';
import { restartVms } from '#cli/operate/restart-vms/command.ts';
import { startCloud } from './operated-cloud.ts';

/** n01 has one VM, which is in ERROR. Both settings that start VMs are on. */
async function startWithVmInError(variant: Parameters<typeof startCloud>[0] = {}) {
	const features = ['auto-start', 'auto-evacuate', ...(variant.features ?? [])] as const;
	const story = await startCloud({ ...variant, vmCount: 1, features });
	const vm = story.own[0] ?? assert.fail();
	story.cloud.nova.update(vm, { state: 'error', fault: 'Live migration failed.' });
	await story.wait(120);
	return { ...story, vm };
}

type Story = Awaited<ReturnType<typeof startWithVmInError>>;

const outages: Readonly<Record<string, (story: Story) => unknown>> = {
	'is evacuated': ({ cloud }) => cloud.machine('n01').enter('off'),
	'is back before its evacuation': ({ cloud }) => cloud.machine('n01').fail('hung', 130, 150),
	"is evacuated by Masakari's retry": async ({ cloud, until }) => {
		cloud.nova.fullHosts = new Set(cloud.hosts);
		cloud.machine('n01').enter('off');
		await until(() => cloud.masakari.rows[0]?.status === 'error');
		cloud.nova.fullHosts = new Set();
	},
	'finds no room until Masakari has given up': async ({ cloud, until }) => {
		cloud.nova.fullHosts = new Set(cloud.hosts);
		cloud.machine('n01').enter('off');
		await until(() => cloud.masakari.rows[0]?.status === 'failed');
		cloud.nova.fullHosts = new Set();
	},
};

for (const [what, fail] of Object.entries(outages))
	test(`a VM that ran in ERROR pages if its host ${what}, and only restart-vms starts it`, async () => {
		const story = await startWithVmInError({ features: ['long-grace'] });
		const { wait, run, vm, events } = story;
		await fail(story);
		await wait(900);
		assert.deepEqual([vm.copies.size, events.at(-1)?.level], [0, 'critical']);
		assert.match(events.at(-1)?.text ?? '', /restart-vms n01/);
		assert.ok((await run(restartVms, 'n01')).ok);
		await wait(900);
		assert.deepEqual([vm.copies.size, events.at(-1)?.level], [1, 'info']);
	});

test('the page about such a VM blames no evacuation, and not its old fault', async () => {
	const { cloud, until, pages } = await startWithVmInError();
	cloud.machine('n01').enter('off');
	await until(() => pages().length > 0);
	assert.match(pages()[0]?.text ?? '', /VMs have moved but are stopped.* restart-vms n01/);
	assert.doesNotMatch(pages()[0]?.text ?? '', /Live migration failed/);
});

test('a VM that runs on in ERROR while only Consul has lost its host is not called down', async () => {
	const { cloud, wait, run, events } = await startWithVmInError();
	cloud.scheduler.publishesReports = true;
	cloud.networks.cut('n01', 130, 730, undefined, 'hang');
	await wait(1200);
	assert.deepEqual(
		events.filter(({ code }) => code?.startsWith('vms-')),
		[],
	);
	assert.equal(events.at(-1)?.level, 'info');
	assert.equal(JSON.parse((await run(history, '--vms --json')).text).total.vms, 0);
});

test('a VM in ERROR that had no guest is left to its owner', async () => {
	const { cloud, wait, vm, pages } = await startWithVmInError();
	cloud.nova.powerOff(vm, 'error');
	await wait(120);
	cloud.machine('n01').enter('off');
	await wait(900);
	assert.deepEqual(pages(), []);
});
