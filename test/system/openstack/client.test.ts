/**
 * Tests hostmonitor against the real OpenStack services. Each service fails in turn, and no
 * notification is sent twice.
 */

import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, describe, test } from 'node:test';
import { parse } from 'yaml';
import { loadConfig } from '#core/io/config/load-config.ts';
import { openConfiguredAuthorize } from '#core/io/openstack/authorize.ts';
import { loadCloud } from '#core/io/openstack/credentials.ts';
import { openMasakari } from '#core/io/openstack/masakari-client.ts';
import { openTokenFile } from '#core/io/openstack/token-file.ts';
import { finalStatuses } from '#core/model/incident.ts';
import { type BundleResult, runBundle } from '#test/support/bundle.ts';
import { heldBy, runCli } from '#test/support/clusters/holds.ts';
import { waitTimeoutMs } from '#test/support/clusters/installed-cloud.ts';
import { notifiedIncident } from '#test/support/clusters/notifications.ts';
import type { Host } from '#test/support/consul/cloud.ts';
import { eventually } from '#test/support/eventually.ts';
import { send } from '#test/support/servers/raw-request.ts';
import { slow } from '#test/support/suites/slow.ts';
import { hostsWithoutConsul, idleHosts, type OpenStackTestbed, openTestbed } from './testbed.ts';
import { cacheTokenInMasakari, cacheTokenInNova } from './tokens.ts';

const [keystoneDownHost, masakariDownHost, brokerDownHost, apiCrashHost] = idleHosts;
/** The timeout of one request, on a busy machine. */
const timeoutMs = 60_000;

describe('the client of the real Masakari', () => {
	let testbed: OpenStackTestbed;
	before(async () => {
		testbed = await openTestbed();
	});

	const uuidsOf = async (host: string) =>
		(await testbed.readNotificationRows(host)).map(({ uuid }) => uuid);

	/**
	 * Reads Masakari and tests the permission to notify, as a controller's check does. Returns the
	 * token that the controller has cached.
	 */
	async function queryMasakari(
		{ name, dir }: Host,
		OS_CLIENT_CONFIG_FILE: string,
	): Promise<string> {
		const config = await loadConfig(join(dir, 'hostmonitor.yaml'));
		const { signal } = new AbortController();
		const authorize = openConfiguredAuthorize(
			config,
			{ OS_CLIENT_CONFIG_FILE },
			{ signal, timeoutMs, connectTimeoutMs: timeoutMs },
		);
		const masakari = openMasakari(config.masakari, {
			signal,
			authorize,
			getTimeoutMs: timeoutMs,
			connectTimeoutMs: timeoutMs,
		});
		const facts = await masakari.readFacts(Date.now);
		assert.ok(facts.ok, `${name}: ${facts.ok || facts.error}`);
		assert.deepEqual(await masakari.testNotifyPermission(Date.now), { ok: true }, name);
		// The controller's checks use the same directory, perhaps with other credentials.
		const { cloud } = loadCloud('monitor', { OS_CLIENT_CONFIG_FILE }, config.file);
		return openTokenFile(config.cacheDir, cloud).read()?.token ?? assert.fail('no token is cached');
	}
	const queryFromAll = (cloudsFile = testbed.openstack.cloudsFile) =>
		Promise.all(
			testbed.cloud.controllers.map((controller) => queryMasakari(controller, cloudsFile)),
		);

	/** Gets a new token for each controller, and has Masakari cache it. */
	async function renewTokens(cloudsFile?: string): Promise<readonly string[]> {
		const { controllers } = testbed.cloud;
		// The first check makes the directory. It stays: it cannot be removed while a check writes to it.
		for (const cacheDir of controllers.map(({ dir }) => join(dir, 'cache')).filter(existsSync)) {
			const tokenFiles = readdirSync(cacheDir).filter((name) => name.startsWith('token-'));
			for (const name of tokenFiles) rmSync(join(cacheDir, name), { force: true });
		}
		const tokens = await queryFromAll(cloudsFile);
		assert.equal(new Set(tokens).size, controllers.length, 'a token of its own for each');
		for (const token of tokens) await cacheTokenInMasakari(testbed.openstack, token);
		return tokens;
	}

	async function revoke(tokens: readonly string[]): Promise<void> {
		for (const token of tokens) {
			const headers = { 'x-auth-token': token, 'x-subject-token': token };
			const url = `${testbed.openstack.authUrl}/auth/tokens`;
			assert.equal((await send(url, { method: 'DELETE', headers })).status, 204);
		}
	}

	test('`hostmonitor protect` creates what is missing, once, and a credential that allows only our calls', async () => {
		const { cloud, openstack } = testbed;
		const [known = '', fresh = ''] = hostsWithoutConsul.slice(-2);
		await openstack.sql('masakari', `delete from hosts where name = '${fresh}'`);
		const [first] = cloud.controllers;
		const keys = join(cloud.dir, 'keys');
		const config = join(first?.dir ?? '', 'protect.yaml');
		const writeConfig = (settings: object) => {
			const installed = parse(readFileSync(join(first?.dir ?? '', 'hostmonitor.yaml'), 'utf8'));
			writeFileSync(config, JSON.stringify({ ...installed, ...settings }));
		};
		writeConfig({});
		const protect = async (...args: readonly string[]) => {
			const files = ['--config', config, '--keys', keys];
			const env = { OS_CLIENT_CONFIG_FILE: openstack.cloudsFile, OS_CLOUD: 'admin' };
			return await runBundle('scripts/hostmonitor', ['protect', ...files, ...args], 'null', env);
		};
		const missing = [
			'made in Masakari: segment hostmonitor [changed]',
			`made in Masakari: host ${fresh} in segment hostmonitor [changed]`,
			'made in Keystone: an application credential with the role admin [changed]',
			`written: ${keys}/clouds.yaml`,
		];
		const linesOf = ({ all }: BundleResult) => all.split('\n');
		assert.match((await protect(known, fresh, 'nobody')).all, /Nova has no compute host nobody,/);
		assert.deepEqual(linesOf(await protect('--dry-run', known, fresh)).slice(1), missing);
		assert.deepEqual(linesOf(await protect(known, fresh)), missing);
		assert.match(linesOf(await protect(known, fresh)).join('\n'), /^Nothing to do.*$/);

		const file = join(keys, 'clouds.yaml');
		const [token = ''] = await renewTokens(file);
		const statusOf = async (url: string) =>
			(await send(url, { headers: { 'x-auth-token': token } })).status;
		const { novaUrl } = openstack;
		assert.equal(await statusOf(`${novaUrl}/os-services`), 200);
		assert.equal(await statusOf(`${novaUrl}/flavors`), 401);

		// A call that the rules allow is a 404, because the VM does not exist.
		const vmUrl = `${novaUrl}/servers/${randomUUID()}`;
		const statusesOnVm = async (value: string) => {
			const headers = { 'x-auth-token': value };
			const replies = {
				log: await send(`${vmUrl}/os-instance-actions`, { headers }),
				start: await send(`${vmUrl}/action`, {
					method: 'POST',
					headers,
					body: { 'os-start': null },
				}),
				show: await send(vmUrl, { headers }),
				delete: await send(vmUrl, { method: 'DELETE', headers }),
			};
			return Object.fromEntries(
				Object.entries(replies).map(([call, { status }]) => [call, status]),
			);
		};
		const validate = async () => {
			const args = ['validate', '--online', '--config', config];
			return (await runBundle('scripts/hostmonitor', args, 'null', { OS_CLIENT_CONFIG_FILE: file }))
				.all;
		};
		const byDefault = { log: 404, start: 401, show: 401, delete: 401 };
		assert.deepEqual(await statusesOnVm(token), byDefault);
		writeConfig({ start_vms: 'auto' });
		assert.match(await validate(), /Nova refused POST \/servers\/ID\/action/);
		assert.match((await protect(known)).all, /^made in Keystone: .*, which may act on VMs/);
		const [startingToken = ''] = await renewTokens(file);
		assert.deepEqual(await statusesOnVm(startingToken), { ...byDefault, start: 404 });
		assert.deepEqual(await statusesOnVm(token), byDefault);
		assert.match(await validate(), /allow hostmonitor to start VMs/);

		assert.match((await protect('--revoke')).all, /^deleted in Keystone: .* \[changed\]$/);
		assert.match((await protect('--revoke')).all, /^Nothing to do: this user has no /);
	});

	test('while Keystone is down, cached tokens still deliver a notification (I2)', async () => {
		const { cloud, openstack } = testbed;
		// Nova answers 503 to a token that it has not cached, and a Nova that is away holds the host.
		for (const token of await renewTokens()) await cacheTokenInNova(openstack, token);
		const keystone = openstack.service('keystone');
		await keystone.stop();
		await cloud.host(keystoneDownHost).kill();
		const { uuid, attempt } = await testbed
			.until('accepted', notifiedIncident(keystoneDownHost))
			.finally(keystone.start);
		// The recovery itself may fail, because Masakari's engine needs Keystone, too.
		assert.deepEqual([await uuidsOf(keystoneDownHost), attempt.number], [[uuid], 1]);
	});

	test('if all tokens are revoked while Masakari is down, the notification is sent once, with a new token (I2)', async () => {
		const { cloud, openstack } = testbed;
		const revoked = await renewTokens();
		// Stopping the API also empties its token cache.
		await openstack.service('masakari-api').stop();
		await cloud.host(masakariDownHost).kill();
		await testbed.until('held', heldBy(masakariDownHost, 'masakari'));
		await revoke(revoked);
		await openstack.service('masakari-api').start();
		await testbed.untilRecoveryEnded(masakariDownHost, 'finished');
		for (const token of await queryFromAll()) assert.ok(!revoked.includes(token), 'a new token');
	});

	/** Kills a host. Once Nova has lost all heartbeats with its broker, only `recover` has it reported. */
	async function killAndRecover(host: string): Promise<void> {
		await testbed.cloud.host(host).kill();
		const { incidents } = await testbed.until(
			'held for Nova, or reported',
			(stored) => (stored.incidents[host] || heldBy(host, 'nova')(stored)) && stored,
		);
		if (!incidents[host])
			await runCli(testbed.cloud, 'recover', host, '--reason', 'no broker', '--yes');
	}

	test('without a broker the POST hangs, and its row is found and adopted (I2)', slow, async () => {
		await testbed.openstack.service('rabbitmq').stop();
		await killAndRecover(brokerDownHost);
		const { uuid, attempt } = await testbed.until('adopted', notifiedIncident(brokerDownHost));
		assert.deepEqual([await uuidsOf(brokerDownHost), attempt.number], [[uuid], 1]);
	});

	test(
		'if the API dies after storing the row but before responding, the row is found and adopted (I2)',
		slow,
		async () => {
			const { openstack } = testbed;
			await killAndRecover(apiCrashHost);
			const hasRow = async () => (await uuidsOf(apiCrashHost)).length > 0;
			await eventually(hasRow, { timeoutMs: waitTimeoutMs, everyMs: 20, what: 'a row' });
			await openstack.service('masakari-api').restart();
			const { uuid, attempt } = await testbed.until('adopted', notifiedIncident(apiCrashHost));
			assert.deepEqual([await uuidsOf(apiCrashHost), attempt.number], [[uuid], 1]);
		},
	);

	test(
		'all of these recoveries are followed to their end when the broker is back (I2)',
		slow,
		async () => {
			await testbed.openstack.service('rabbitmq').start();
			for (const host of [brokerDownHost, apiCrashHost])
				await testbed.untilRecoveryEnded(host, 'finished');
			const { uuid } = await testbed.until(`the end of ${keystoneDownHost}`, ({ incidents }) => {
				const { value } = incidents[keystoneDownHost] ?? {};
				return value?.masakari_status && finalStatuses.includes(value.masakari_status) && value;
			});
			assert.deepEqual(
				await uuidsOf(keystoneDownHost),
				[uuid],
				'there is still only one notification',
			);
		},
	);
});
