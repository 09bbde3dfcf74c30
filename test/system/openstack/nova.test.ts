/** Tests the Nova client against the real Nova. Relies on the evacuations of `vms.test.ts`. */

import assert from 'node:assert/strict';
import { before, describe, test } from 'node:test';
import { type Nova, openNova } from '#core/io/openstack/nova-client.ts';
import { journalTexts } from '#core/messages/journal.ts';
import { runCli } from '#test/support/clusters/holds.ts';
import { waitTimeoutMs } from '#test/support/clusters/installed-cloud.ts';
import { eventually } from '#test/support/eventually.ts';
import { listAt } from '#test/support/openstack/real-keystone.ts';
import { computeHosts } from '#test/support/openstack/with-consul.ts';
import { hostsWithoutConsul, type OpenStackTestbed, openTestbed } from './testbed.ts';

describe('the client of the real Nova', () => {
	let testbed: OpenStackTestbed;
	let nova: Nova;
	const signal = new AbortController().signal;
	const limits = { signal, timeoutMs: 60_000, connectTimeoutMs: 60_000, now: Date.now };
	const openAs = async (user: string): Promise<Nova> => {
		const { masakariUrl, novaUrl, issueToken } = testbed.openstack;
		const headers = { 'X-Auth-Token': await issueToken(user, 'service') };
		return openNova(async () => ({ endpoint: masakariUrl, nova: novaUrl, headers }), limits);
	};
	before(async () => {
		testbed = await openTestbed();
		nova = await openAs('monitor');
	});

	async function serviceOf(host: string) {
		const found = await nova.readService(host);
		return found.ok ? found.value : assert.fail(found.error);
	}

	/** Nova shows a VM on its new host, which is enough for Masakari, before it ends the migration. */
	async function untilEvacuationsEnded(host: string): Promise<void> {
		const query = `select id from migrations
			where source_compute = '${host}' and status in ('accepted', 'pre-migrating')`;
		const haveEnded = async () => (await testbed.openstack.sql('nova', query)).length === 0;
		await eventually(haveEnded, { timeoutMs: waitTimeoutMs, what: `evacuations of ${host} ended` });
	}

	/**
	 * Waits until the scheduler accepts the host. If a service is enabled while it is down, Placement
	 * keeps it disabled until nova-compute's next periodic update.
	 */
	async function untilSchedulable(host: string): Promise<void> {
		const { rest, placementUrl } = testbed.openstack;
		const url = `${placementUrl}/resource_providers?name=${host}&required=!COMPUTE_STATUS_DISABLED`;
		const version = { 'openstack-api-version': 'placement 1.29' };
		const isEnabled = async () =>
			listAt(await rest('GET', url, undefined, version), 'resource_providers').length > 0;
		await eventually(isEnabled, { timeoutMs: waitTimeoutMs, what: `${host} enabled in Placement` });
		await testbed.nova.untilService(host, 'enabled', 'up');
	}

	test('a host is forced down, also twice, and comes back into service', async () => {
		const [host = ''] = hostsWithoutConsul;
		const service = (await serviceOf(host)) ?? assert.fail('no compute service');
		assert.deepEqual([service.isForcedDown, service.isUp], [false, false]);
		for (let i = 0; i < 2; i++) {
			assert.deepEqual(await nova.forceDown(service), { ok: true, value: null });
		}
		assert.equal((await serviceOf(host))?.isForcedDown, true);
		assert.deepEqual(await nova.returnToService(service), { ok: true, value: null });
		const returned = await serviceOf(host);
		assert.deepEqual([returned?.isForcedDown, returned?.isEnabled], [false, true]);
		assert.equal(await serviceOf('nobody'), null);
		const missingService = {
			...service,
			id: '00000000-0000-4000-8000-000000000000',
			host: 'nobody',
		};
		const result = await nova.forceDown(missingService);
		assert.equal(
			result.ok ? 200 : result.status,
			404,
			'validate relies on this to test the permission',
		);
	});

	test('it lists the VMs of a host, and those that were evacuated from it', async () => {
		const [, , fenced] = computeHosts;
		await untilEvacuationsEnded(fenced);
		const moved = await nova.readEvacuations(fenced);
		const evacuations = moved.ok ? moved.value : assert.fail(moved.error);
		assert.ok(evacuations.length > 0);
		for (const { vm: id, status, to } of evacuations) {
			assert.equal(status, 'done');
			const targetVms = await nova.readVms(to ?? '');
			const vm = targetVms.ok && targetVms.value.find((candidate) => candidate.id === id);
			assert.deepEqual(vm && [vm.status, vm.fault], ['ACTIVE', null]);
		}
	});

	test('a host whose moved VMs are not cleaned up cannot return to service', async () => {
		const [, , fenced] = computeHosts;
		const service = (await serviceOf(fenced)) ?? assert.fail('no compute service');
		await nova.forceDown(service);
		const refused = await nova.returnToService(service);
		assert.equal(refused.ok ? 200 : refused.status, 400);
		assert.match(refused.ok ? '' : refused.error, /evacuation migration records remain/);
	});

	test('a recovered host that is back returns to service by one command, and gets a VM', async () => {
		const { cloud, openstack } = testbed;
		const [, , fenced] = computeHosts;
		await testbed.start(fenced);
		await testbed.until(`${fenced} closed`, ({ incidents }) => incidents[fenced] === undefined);
		process.env['OS_CLIENT_CONFIG_FILE'] = openstack.cloudsFile;
		const output = await runCli(cloud, 'return', fenced);
		assert.match(
			output,
			new RegExp(
				`^${fenced}: ${journalTexts.enabledInNova}\\n(.*\\n)*${fenced} is in service`,
				'm',
			),
		);
		const service = await serviceOf(fenced);
		assert.deepEqual([service?.isForcedDown, service?.isEnabled], [false, true]);
		await untilSchedulable(fenced);
		const vm = await testbed.nova.bootVm('new', fenced);
		assert.equal((await testbed.nova.readVm(vm)).host, fenced);
	});
});
