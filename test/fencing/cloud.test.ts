/**
 * Real Consul, the real fence_ipmilan, a BMC for each host: who is powered off and reported, and who is not. A host's
 * death is its agents'; its power is what its BMC says.
 */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { linePattern } from '../../handlers/lib/messages/findings.ts';
import { runBundle } from '../fixtures/bundle.ts';
import {
	type InstalledCloud,
	liveHub,
	startInstalled,
} from '../fixtures/clusters/installed-cloud.ts';
import { assertOne, notified, postsOf } from '../fixtures/clusters/notified.ts';
import { codesIn } from '../fixtures/findings.ts';
import { type Bmc, password, startBmc, writeFencing } from '../harness/fence/bmc.ts';

const hosts = ['compute-1', 'compute-2', 'compute-3', 'compute-4'] as const;
const [plain, denied, byHand, stuck] = hosts;
const bmcs = new Map<string, Bmc>();
const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-fencing-'));
const file = join(dir, 'fencing.yaml');
let cloud: InstalledCloud;

const bmcOf = (host: string): Bmc => bmcs.get(host) ?? assert.fail(host);

before(async () => {
	for (const host of hosts) bmcs.set(host, await startBmc());
	const options = Object.fromEntries([...bmcs].map(([host, bmc]) => [host, bmc.options]));
	writeFencing(file, { ...options, [denied]: { ...options[denied], password: `not ${password}` } });
	cloud = await startInstalled(
		{ computes: hosts },
		{
			// Hosts may die one after the other.
			storm: { at_once: 100, per_hour: 100 },
			fencing: { mode: 'off', file, timeout: '10s' },
		},
	);
});
after(async () => {
	await cloud?.close();
	for (const bmc of bmcs.values()) await bmc.close();
	rmSync(dir, { recursive: true, force: true });
});

test("checks/fencing finds a BMC that does not answer, and one that is another host's", async () => {
	bmcOf(byHand).setPower('off');
	const config = join(cloud.host('controller-1').dir, 'hostmonitor.yaml');
	const { exitCode, stdout, all } = await runBundle('checks/fencing', ['--config', config], '');
	bmcOf(byHand).setPower('on');
	assert.equal(exitCode, 2, all);
	assert.deepEqual(codesIn(stdout), ['bmc-unreadable', 'bmc-foreign']);
	assert.match(stdout, linePattern('bmc-unreadable', 2, denied));
	assert.match(stdout, linePattern('bmc-foreign', 2, byHand));
});

test('a dead host is powered off, proven off, and reported once (I2)', async () => {
	await cloud.host(plain).kill();
	const incident = await cloud.until(`${plain} reported`, notified(plain));
	assertOne(cloud.masakari, plain, incident);
	assert.equal(postsOf(cloud.masakari, plain).length, 1);
	assert.deepEqual([bmcOf(plain).power(), bmcOf(plain).offs()], ['off', 1]);
	const { fencing, attempt } = incident;
	assert.equal(fencing?.readings, 3);
	assert.ok((fencing?.proven_at ?? Infinity) <= attempt.committed_at, 'proven before it was told');
});

test('a wrong password, and a host that stays on: nobody is reported, and the check says why', async () => {
	bmcOf(stuck).stick(true);
	await Promise.all([cloud.host(denied).kill(), cloud.host(stuck).kill()]);
	const [controller = assert.fail()] = cloud.controllers;
	await cloud.says(
		controller,
		linePattern('not-reported-yet', 2, denied),
		linePattern('not-reported-yet', 2, 'exited with 1'),
		linePattern('not-reported-yet', 2, stuck),
	);
	assert.deepEqual([bmcOf(denied).power(), bmcOf(denied).offs()], ['on', 0]);
	for (const host of [denied, stuck]) assert.deepEqual(postsOf(cloud.masakari, host), [], host);
	bmcOf(stuck).stick(false);
	const incident = await cloud.until(`${stuck} reported in the end`, notified(stuck));
	assertOne(cloud.masakari, stuck, incident);
	assert.equal(bmcOf(stuck).power(), 'off');
	assert.deepEqual(postsOf(cloud.masakari, denied), []);
});

test('a fenced host that is switched on while Masakari is away is not reported, and keeps its power (I1)', async () => {
	const { masakari } = cloud;
	await cloud.host(byHand).kill();
	await cloud.until('powered off', ({ incidents }) => incidents[byHand]?.value.fencing?.offs);
	await masakari.stopListening();
	await cloud.until('proven off a while ago', ({ incidents }) => {
		const { proven_at, read_at = Infinity } = incidents[byHand]?.value.fencing ?? {};
		return proven_at && Date.now() - read_at > 10_000;
	});
	bmcOf(byHand).setPower('on');
	await masakari.listenAgain();
	await cloud.until('its BMC says on again', ({ incidents }) => {
		return incidents[byHand]?.value.fencing?.doubt;
	});
	await cloud.host(byHand).start();
	await cloud.until('closed', ({ incidents }) => incidents[byHand] === undefined);
	assert.deepEqual(postsOf(masakari, byHand), []);
	assert.deepEqual([bmcOf(byHand).power(), bmcOf(byHand).offs()], ['on', 1]);
});

test('no value of an option is in KV (I7)', async () => {
	const response = await fetch(`${liveHub(cloud)}/v1/kv/?recurse`);
	const entries = (await response.json()) as { Value: string | null }[];
	const values = entries.map(({ Value }) => Buffer.from(Value ?? '', 'base64').toString());
	assert.ok(values.length > 0, 'KV is not empty');
	assert.ok(!values.some((value) => value.includes(password)), 'a password is in KV');
});
