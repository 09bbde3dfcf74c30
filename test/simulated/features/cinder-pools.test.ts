/** What Cinder's backends mean for Ceph's blocklist, and for a host that serves volumes. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { recover } from '#cli/operate/recover.ts';
import { status } from '#cli/operate/status/command.ts';
import type { VirtualCinder } from '#cli/simulator/virtual-cinder.ts';
import { withPoolsReading } from '#core/decide/fencing/cinder-pools.ts';
import type { CinderPools } from '#core/model/cinder.ts';
import { poolsDoubt } from '#core/model/stored-pools.ts';
import type { Stored } from '#core/model/world.ts';
import { startCloud } from './operated-cloud.ts';

type Story = Awaited<ReturnType<typeof startCloud>>;

const ceph = { name: 'c1@rbd#rbd', protocol: 'ceph', fsid: '11111111-1111-4111-8111-111111111111' };
const ssd = { ...ceph, name: 'c2@ssd#ssd' };
const foreign = { ...ssd, fsid: '22222222-2222-4222-8222-222222222222' };
const unlisted = (name: string) => ({ name, protocol: null });
const nfs = { name: 'c1@nfs#nfs', protocol: 'NFS' };
const lvm = { name: 'n01@lvm#lvm', protocol: 'iSCSI', server: 'n01' };

const isReported = ({ cloud }: Story) => cloud.masakari.rows.length > 0;

/** Cuts n01 off together with its BMC, and returns whether it is then blocked and reported. */
async function isEvacuatedByBlock(story: Story, cutSeconds = Infinity): Promise<boolean> {
	const { cloud, wait } = story;
	cloud.power.bmcReading = (host) => (host === 'n01' ? 'nothing' : 'on');
	cloud.networks.cut('n01', cloud.time.seconds, cloud.time.seconds + cutSeconds);
	await wait(400);
	assert.equal(cloud.ceph.blocked.size > 0, isReported(story));
	return isReported(story);
}

type Change = Partial<Pick<VirtualCinder, 'pools' | 'error' | 'servicesError'>>;
/** Each change lasts for its seconds, after a time in which all pools were Ceph. */
const blocks: readonly (readonly [string, readonly (readonly [Change, number])[], boolean])[] = [
	['all pools are Ceph', [], true],
	['Cinder has just failed', [[{ error: 'Cinder: 503' }, 60]], true],
	['Cinder has long failed', [[{ error: 'Cinder: 503' }, 660]], false],
	['Cinder has long listed no pool', [[{ pools: [] }, 660]], false],
	['Cinder has just got NFS', [[{ pools: [ceph, nfs] }, 0]], false],
	[
		'a backend on NFS is down',
		[
			[{ pools: [ceph, nfs] }, 60],
			[{ pools: [ceph] }, 900],
		],
		false,
	],
	['Cinder has just got a second pool of this cluster', [[{ pools: [ceph, ssd] }, 0]], true],
	['Cinder has just got a second cluster', [[{ pools: [ceph, foreign] }, 0]], false],
	[
		'Cinder is wholly in another cluster',
		[[{ pools: [{ ...foreign, name: ceph.name }] }, 0]],
		false,
	],
	[
		'a pool names no cluster',
		[[{ pools: [ceph, { name: ssd.name, protocol: 'ceph' }] }, 0]],
		false,
	],
	[
		'the backend of a second cluster has left both lists',
		[
			[{ pools: [ceph, foreign] }, 60],
			[{ pools: [ceph] }, 900],
		],
		false,
	],
	[
		'a backend of this cluster is down',
		[
			[{ pools: [ceph, ssd] }, 60],
			[{ pools: [ceph, unlisted('c2@ssd')] }, 900],
		],
		true,
	],
	['a backend has never shown a pool', [[{ pools: [ceph, unlisted('c1@nfs')] }, 0]], false],
	[
		'a backend has never shown a pool, and the list of services has just failed',
		[
			[{ pools: [ceph, unlisted('c1@nfs')] }, 60],
			[{ servicesError: '503' }, 0],
		],
		false,
	],
	[
		'the service of such a backend was removed',
		[
			[{ pools: [ceph, unlisted('c1@nfs')] }, 60],
			[{ pools: [ceph] }, 0],
		],
		true,
	],
	['Cinder has long refused to list its services', [[{ servicesError: '401' }, 660]], false],
];
for (const [situation, changes, isBlocked] of blocks) {
	test(`a host is ${isBlocked ? '' : 'not '}blocked if ${situation}`, async () => {
		const story = await startCloud({ features: ['block'] });
		story.cloud.cinder.pools = [ceph];
		await story.wait(320);
		for (const [change, seconds] of changes) {
			Object.assign(story.cloud.cinder, change);
			await story.wait(seconds);
		}
		assert.equal(await isEvacuatedByBlock(story), isBlocked);
		if (!isBlocked) assert.match(story.pages()[0]?.text ?? '', /--is-off/);
	});
}

for (const [cause, change, text] of [
	['a second cluster', { pools: [ceph, foreign] }, /c2@ssd \(Ceph cluster 2222/],
	['an unknown backend', { pools: [ceph, unlisted('c1@nfs')] }, /never seen: c1@nfs/],
	[
		'a credential without the rule for services',
		{ pools: [ceph], servicesError: '401' },
		/401.*renew/,
	],
] as const)
	test(`${cause} raises block-unsafe before any host fails`, async () => {
		const { cloud, until, events } = await startCloud({ features: ['block'] });
		Object.assign(cloud.cinder, change);
		await until(() => events.some(({ code }) => code === 'block-unsafe'));
		assert.match(events.at(-1)?.text ?? '', text);
	});

test("a host is not blocked if the blocklist's monitors have just become those of another cluster", async () => {
	const story = await startCloud({ features: ['block'] });
	story.cloud.cinder.pools = [ceph];
	await story.wait(320);
	story.cloud.ceph.fsid = foreign.fsid;
	assert.equal(await isEvacuatedByBlock(story), false);
});

test('a record without fsids raises no doubt, but proves nothing once Cinder has been asked, whoever renews its date', () => {
	const doubtOf = (value: CinderPools | null) => {
		const stored = { annotations: { pools: { cinder: { value } } } } as unknown as Stored;
		return poolsDoubt({ stored, now: 0 }, ceph.fsid);
	};
	const old = { version: 1, others: {}, listed_at: 0 } as const;
	assert.equal(doubtOf(old), null);
	assert.deepEqual(doubtOf(withPoolsReading(old, { ok: false, error: '503' }, 0)), {
		error: '503',
	});
	assert.ok(doubtOf({ ...old, fsids: { [ceph.name]: ceph.fsid } }));
	assert.equal(doubtOf(withPoolsReading(old, { ok: true, pools: [ceph] }, 0)), null);
});

test('a host is held if it has the service of a backend that has never shown a pool', async () => {
	const story = await startCloud();
	story.cloud.cinder.pools = [ceph, unlisted('n01@lvm')];
	await story.wait(70);
	story.cloud.machine('n01').enter('hung');
	await story.wait(400);
	assert.deepEqual([isReported(story), [...story.cloud.power.poweredOff]], [false, []]);
	assert.match(story.pages()[0]?.text ?? '', /volumes.*recover n01/);
});

test('a backend outside Ceph raises block-unsafe, and a block follows once its record is deleted', async () => {
	const story = await startCloud({ features: ['block'] });
	const { cloud, until, events } = story;
	cloud.cinder.pools = [ceph, nfs];
	await until(() => events.some(({ code }) => code === 'block-unsafe'));
	assert.match(events.at(-1)?.text ?? '', /c1@nfs \(NFS\)/);
	cloud.cinder.pools = [ceph];
	cloud.kv.deleteCas('pools/cinder/', cloud.kv.read('pools/cinder/')?.ModifyIndex ?? 0);
	assert.equal(await isEvacuatedByBlock(story), true);
});

for (const pools of [[ceph], [ceph, lvm]])
	test(`a blocked host is ${pools[1] ? 'not powered off if it turns out to serve volumes' : 'powered off once it is back'}`, async () => {
		const story = await startCloud({ features: ['block'] });
		const { cloud, wait } = story;
		cloud.cinder.pools = [ceph];
		await wait(70);
		assert.ok(await isEvacuatedByBlock(story, 720));
		cloud.cinder.pools = pools;
		await wait(320);
		cloud.power.bmcReading = () => 'on';
		await wait(900);
		assert.equal(cloud.power.poweredOff.has('n01'), !pools[1]);
	});

test('a host that serves volumes is not protected, stays held when its backend is down, and recover opens that', async () => {
	const story = await startCloud();
	const { cloud, wait, run, until, pages } = story;
	cloud.cinder.pools = [ceph, lvm];
	await wait(70);
	assert.match(
		(await run(status)).text,
		/3 of 4 hosts are protected[\s\S]*held-by-disks[\s\S]*n01@lvm/,
	);
	cloud.machine('n01').enter('hung');
	await wait(900);
	assert.deepEqual([isReported(story), [...cloud.power.poweredOff]], [false, []]);
	assert.match(pages()[0]?.text ?? '', /it serves volumes.*recover n01/);
	assert.match((await run(recover, 'n01 --reason test')).text, /it serves the volumes/);
	await until(() => isReported(story));
});

for (const [situation, fencing, change] of [
	[
		'another host serves volumes',
		'power-off',
		{ pools: [{ ...lvm, name: 'n02@lvm#lvm', server: 'n02' }] },
	],
	[
		'it runs the volume service of an array',
		'power-off',
		{ pools: [{ ...nfs, name: 'n01@nfs#nfs' }] },
	],
	['a backend on another host is unknown', 'power-off', { pools: [ceph, unlisted('c1@nfs')] }],
	['the credential may not list pools', 'power-off', { pools: [lvm], error: 'Cinder: 401' }],
	['the matrix alone decides', 'none', { pools: [lvm] }],
] as const) {
	test(`a host is not held for volumes if ${situation}`, async () => {
		const story = await startCloud({ fencing });
		Object.assign(story.cloud.cinder, change);
		await story.wait(70);
		story.cloud.machine('n01').enter('hung');
		await story.until(() => isReported(story));
	});
}

for (const [situation, fencing, changes, hasNote] of [
	['Cinder has always refused the list', 'power-off', [{ error: 'Cinder: 401' }], true],
	['Cinder has never listed a pool', 'power-off', [{ pools: [] }], true],
	[
		'the credential was renewed',
		'power-off',
		[{ error: 'Cinder: 401' }, { pools: [ceph], error: null }],
		false,
	],
	['Cinder fails after a list', 'power-off', [{ pools: [ceph] }, { error: 'Cinder: 503' }], false],
	['the cloud has no Cinder', 'power-off', [{ pools: null }], false],
	['the matrix alone decides', 'none', [{ error: 'Cinder: 401' }], false],
] as const) {
	test(`status has ${hasNote ? 'a' : 'no'} note on unlisted pools, and no finding or event, if ${situation}`, async () => {
		const { cloud, wait, run, events } = await startCloud({ fencing });
		cloud.cinder.pools = [lvm];
		for (const change of changes) {
			Object.assign(cloud.cinder, change);
			await wait(400);
		}
		const { text } = await run(status);
		assert.equal(/cannot list Cinder's pools.*access\s+rules.*service_type/s.test(text), hasNote);
		// The playbook's last task fails for a finding, and for a host that is not protected.
		const { findings, protection } = JSON.parse((await run(status, '--json')).text);
		assert.deepEqual([findings, Object.values(protection).filter(Boolean), events], [[], [], []]);
	});
}
