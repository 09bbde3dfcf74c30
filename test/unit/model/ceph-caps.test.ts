/** Tests that a VM which could not write after its evacuation is found beforehand. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkCeph } from '#checks/fencing/check-ceph.ts';
import { decideOverview } from '#checks/report/status/overview.ts';
import { blocklistRightOf } from '#core/model/ceph-caps.ts';
import { type CephSandbox, createCephSandbox } from '#test/support/memory/ceph.ts';
import { fourHealthyHosts } from '#test/support/memory/fencing.ts';
import { incidentIn } from '#test/support/memory/sandbox.ts';

const capsByRight = {
	yes: [
		...['profile rbd', 'allow profile rbd', 'profile="rbd"', 'profile rbd-mirror'],
		...['allow *', 'allow all', 'allow rw', 'allow rwx', 'allow service osd rw'],
		'allow r, allow command "osd blocklist"',
		"allow r;  allow command='osd blocklist'",
		'something new, profile rbd',
	],
	no: [
		...['allow r', 'allow rx', 'profile read-only', 'allow r network 10.0.0.0/8'],
		'allow r, allow service mon rwx, allow service osd r',
		'allow r, allow command "osd blocklist ls"',
		'allow r, allow command "auth get" with entity="a, profile rbd"',
	],
	unknown: [
		...['', 'profile new', 'allow r, allow w', 'profile rbd network 10.0.0.0/8'],
		'allow r, allow command "osd blacklist"',
		'allow r, allow command "osd blocklist" with blocklistop=add',
	],
};
for (const [right, samples] of Object.entries(capsByRight)) {
	test(`capabilities whose right to blocklist is judged as ${right}`, () => {
		for (const caps of samples) assert.equal(blocklistRightOf(caps), right, caps);
	});
}

const runCheck = (sandbox: CephSandbox) =>
	checkCeph('storage', { ...sandbox.open(), ceph: sandbox.ceph }, 'c1');

async function sandboxWithCaps(caps: string): Promise<CephSandbox> {
	const sandbox = createCephSandbox('up/up/up');
	sandbox.cluster.caps.set('n1', caps);
	await sandbox.runCephCycles(1);
	return sandbox;
}

test('a host whose VM may not blocklist is critical and not protected, until its sessions may', async () => {
	const sandbox = await sandboxWithCaps('allow r');
	const state = async () => {
		const checked = await runCheck(sandbox);
		const { protection, findings } = decideOverview(await sandbox.runCephCycles(1), []);
		const ofHosts = findings.filter(({ host }) => host !== null);
		return [
			...[...checked.findings, ...ofHosts].map(
				({ level, code, host }) => `${level} ${code} ${host}`,
			),
			...[...protection.values()].flatMap((found) => found?.reason ?? []),
		];
	};
	assert.deepEqual(await state(), ['2 ceph-caps-missing n1', '2 ceph-caps-missing n1', 'ceph']);
	sandbox.cluster.caps.clear();
	assert.deepEqual(await state(), []);
});

test('a host whose VM may not blocklist is recovered all the same', async () => {
	const sandbox = await sandboxWithCaps('allow r');
	await runCheck(sandbox);
	sandbox.hosts = { ...fourHealthyHosts, n1: 'down/down/down' };
	await sandbox.runCephCycles(15);
	assert.equal(incidentIn(sandbox)?.state, 'notified');
});

test('capabilities that cannot be judged are named, and are no finding', async () => {
	const { findings, summary } = await runCheck(await sandboxWithCaps('profile new'));
	assert.deepEqual(findings, []);
	assert.match(summary, /caps of client\.nova unknown$/);
});
