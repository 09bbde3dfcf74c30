/** The plugin set against the real services: each of them goes away in turn, and nothing is sent twice. */

import assert from 'node:assert/strict';
import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { before, describe, test } from 'node:test';
import { loadConfig } from '../../handlers/lib/io/load-config.ts';
import { authorizeBy } from '../../handlers/lib/io/openstack/keystone-client.ts';
import { openMasakari } from '../../handlers/lib/io/openstack/masakari-client.ts';
import { finalStatuses } from '../../handlers/lib/model/incident.ts';
import { type Ran, runBundle } from '../fixtures/bundle.ts';
import { heldBy } from '../fixtures/clusters/held.ts';
import { waitTimeoutMs } from '../fixtures/clusters/installed-cloud.ts';
import { notified } from '../fixtures/clusters/notified.ts';
import { send } from '../fixtures/servers/raw-request.ts';
import type { Host } from '../harness/consul/cloud.ts';
import { eventually } from '../harness/eventually.ts';
import { idle, openStage, plain, type Stage } from './testbed.ts';
import { showToken } from './tokens.ts';

const [noKeystone, noMasakari, hanging, unanswered] = idle;
/** How long a service on a busy machine may take for one answer. */
const timeoutMs = 60_000;

describe('the client of the real Masakari', () => {
	let stage: Stage;
	before(async () => {
		stage = await openStage();
	});

	const uuidsOf = async (host: string) => (await stage.rowsOf(host)).map(({ uuid }) => uuid);

	/** A controller asks Masakari what it knows, and whether it may notify, as its check does; gives its token. */
	async function ask({ name, dir }: Host, OS_CLIENT_CONFIG_FILE: string): Promise<string> {
		const config = await loadConfig(join(dir, 'hostmonitor.yaml'));
		const { signal } = new AbortController();
		const auth = authorizeBy(config, { OS_CLIENT_CONFIG_FILE }, { signal, timeoutMs });
		const masakari = openMasakari(config.masakari, { signal, auth, getTimeoutMs: timeoutMs });
		const facts = await masakari.readFacts(Date.now);
		assert.ok(facts.ok, `${name}: ${facts.ok || facts.error}`);
		assert.deepEqual(await masakari.mayNotify(Date.now), { ok: true }, name);
		const kept = readdirSync(join(dir, 'cache')).find((name) => name.startsWith('token-'));
		const file = kept ?? assert.fail('no token is kept');
		return String(JSON.parse(readFileSync(join(dir, 'cache', file), 'utf8')).token);
	}
	const askAll = (cloudsFile = stage.openstack.cloudsFile) =>
		Promise.all(stage.cloud.controllers.map((one) => ask(one, cloudsFile)));

	/** New tokens for all controllers, which Masakari has seen. */
	async function newTokens(cloudsFile?: string): Promise<readonly string[]> {
		const { controllers } = stage.cloud;
		for (const { dir } of controllers) rmSync(join(dir, 'cache'), { recursive: true, force: true });
		const tokens = await askAll(cloudsFile);
		assert.equal(new Set(tokens).size, controllers.length, 'a token of its own for each');
		for (const token of tokens) await showToken(stage.openstack, token);
		return tokens;
	}

	async function revoke(tokens: readonly string[]): Promise<void> {
		for (const token of tokens) {
			const headers = { 'x-auth-token': token, 'x-subject-token': token };
			const url = `${stage.openstack.authUrl}/auth/tokens`;
			assert.equal((await send(url, { method: 'DELETE', headers })).status, 204);
		}
	}

	test('`hostmonitor protect` makes what is missing, once, and a credential that allows our calls alone', async () => {
		const { cloud, openstack } = stage;
		const [known = '', fresh = ''] = plain.slice(-2);
		await openstack.sql('masakari', `delete from hosts where name = '${fresh}'`);
		const [first] = cloud.controllers;
		const keys = join(cloud.dir, 'keys');
		const protect = async (...args: readonly string[]) => {
			const files = ['--config', join(first?.dir ?? '', 'hostmonitor.yaml'), '--keys', keys];
			const env = { OS_CLIENT_CONFIG_FILE: openstack.cloudsFile, OS_CLOUD: 'admin' };
			return await runBundle('scripts/hostmonitor', ['protect', ...files, ...args], 'null', env);
		};
		const missing = [
			'made in Masakari: segment hostmonitor',
			`made in Masakari: host ${fresh} in segment hostmonitor`,
			'made in Keystone: an application credential with the role admin',
			`written: ${keys}/clouds.yaml`,
		];
		const linesOf = ({ all }: Ran) => all.split('\n');
		assert.match(
			(await protect(known, fresh, 'nobody')).all,
			/Nova has no compute host nobody: it has/,
		);
		assert.deepEqual(linesOf(await protect('--dry-run', known, fresh)).slice(1), missing);
		assert.deepEqual(linesOf(await protect(known, fresh)), missing);
		assert.deepEqual(linesOf(await protect(known, fresh)), ['Nothing is missing.']);

		const file = join(keys, 'clouds.yaml');
		const [token = ''] = await newTokens(file);
		const ask = async (url: string) =>
			(await send(url, { headers: { 'x-auth-token': token } })).status;
		const { novaUrl } = openstack;
		assert.equal(await ask(`${novaUrl}/os-services`), 200);
		assert.equal(await ask(`${novaUrl}/flavors`), 401);
	});

	test('while Keystone is away the tokens that are kept deliver (I2)', async () => {
		const { cloud, openstack } = stage;
		await newTokens();
		await openstack.service('keystone').stop();
		await cloud.host(noKeystone).kill();
		const { uuid, attempt } = await stage.until('accepted', notified(noKeystone));
		await openstack.service('keystone').start();
		// The recovery itself may fail: the engine needs Keystone, too.
		assert.deepEqual([await uuidsOf(noKeystone), attempt.number], [[uuid], 1]);
	});

	test('Masakari away, and all tokens revoked meanwhile: sent once, with new ones (I2)', async () => {
		const { cloud, openstack } = stage;
		const revoked = await newTokens();
		// What it knows of tokens goes with it.
		await openstack.service('masakari-api').stop();
		await cloud.host(noMasakari).kill();
		await stage.until('held', heldBy(noMasakari, 'masakari'));
		await revoke(revoked);
		await openstack.service('masakari-api').start();
		await stage.assertEnded(noMasakari, 'finished');
		for (const token of await askAll()) assert.ok(!revoked.includes(token), 'a new token');
	});

	test('without a broker the POST hangs, and its row is found and adopted (I2)', async () => {
		await stage.openstack.service('rabbitmq').stop();
		await stage.cloud.host(hanging).kill();
		const { uuid, attempt } = await stage.until('adopted', notified(hanging));
		assert.deepEqual([await uuidsOf(hanging), attempt.number], [[uuid], 1]);
	});

	test('an API that dies between row and answer: the row is found and adopted (I2)', async () => {
		const { cloud, openstack } = stage;
		await cloud.host(unanswered).kill();
		const isMade = async () => (await uuidsOf(unanswered)).length > 0;
		await eventually(isMade, { timeoutMs: waitTimeoutMs, everyMs: 20, what: 'a row' });
		await openstack.service('masakari-api').kill();
		await openstack.service('masakari-api').start();
		const { uuid, attempt } = await stage.until('adopted', notified(unanswered));
		assert.deepEqual([await uuidsOf(unanswered), attempt.number], [[uuid], 1]);
	});

	test('all of them are followed to their end when the broker is back (I2)', async () => {
		await stage.openstack.service('rabbitmq').start();
		for (const host of [hanging, unanswered]) await stage.assertEnded(host, 'finished');
		const { uuid } = await stage.until(`the end of ${noKeystone}`, ({ incidents }) => {
			const { value } = incidents[noKeystone] ?? {};
			return value?.masakari_status && finalStatuses.includes(value.masakari_status) && value;
		});
		assert.deepEqual(await uuidsOf(noKeystone), [uuid], 'all this time it was one');
	});
});
