/** Tests in whole cycles when a host is blocked in Ceph, and when its block is lifted (I10, I13). */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkCeph } from '#checks/fencing/check-ceph.ts';
import { decidePipelineFindings } from '#checks/report/findings/pipeline/pipeline-findings.ts';
import { decideProtection } from '#checks/report/status/protection.ts';
import { undoRecovery } from '#core/act/return/return-host.ts';
import { addressToBlock } from '#core/decide/fencing/block.ts';
import { type Plan, plan } from '#core/decide/plan.ts';
import { withSharedFacts } from '#core/decide/shared-facts.ts';
import { readStored } from '#core/kv/store.ts';
import { reasons } from '#core/messages/reasons.ts';
import { nonPowerProofOf } from '#core/model/incident.ts';
import { withoutFailures } from '#core/model/world.ts';
import { observe } from '#core/observe/observe.ts';
import { type CephSandbox, createCephSandbox } from '#test/support/memory/ceph.ts';
import { fourHealthyHosts, sendHeartbeat } from '#test/support/memory/fencing.ts';
import { withNewAddress } from '#test/support/memory/new-address.ts';
import { runOperatorCommand } from '#test/support/memory/operator.ts';
import { incidentIn, putInKv, storedIn } from '#test/support/memory/sandbox.ts';
import { masakariOf, now, overrideOf } from '#test/support/memory/world.ts';

const blockOf = (sandbox: CephSandbox) => storedIn(sandbox).annotations.blocked['n1']?.value;
const criticalCodes = (current: Plan) =>
	decidePipelineFindings(current).flatMap(({ code, level }) => (level === 2 ? [code] : []));
const runCheck = (sandbox: CephSandbox) =>
	checkCeph('storage', { ...sandbox.open(), ceph: sandbox.ceph }, 'c1');

async function runUntil(sandbox: CephSandbox, isDone: () => unknown): Promise<void> {
	for (let i = 0; !isDone(); i++) {
		assert.ok(i < 30, `never: ${isDone}`);
		await sandbox.runCephCycles(1);
	}
}

async function assertNeverBlocked(sandbox: CephSandbox): Promise<void> {
	await sandbox.runCephCycles(15);
	assert.deepEqual([...sandbox.cluster.blocked, ...sandbox.posts], []);
}

/** n1 is blocked, and nothing else has happened yet. */
async function blockedSandbox(): Promise<CephSandbox> {
	const sandbox = createCephSandbox();
	sandbox.nova.vms = { n1: [{ id: 'vm-1', name: 'vm-1', status: 'ACTIVE', fault: null }] };
	await runUntil(sandbox, () => sandbox.cluster.blocked.size > 0);
	return sandbox;
}

/** Ceph has refused to block n1, and refuses every change. */
async function refusedSandbox(): Promise<CephSandbox> {
	const sandbox = createCephSandbox();
	sandbox.cluster.onRequest = (action) => (action.endsWith('block') ? 'EACCES' : undefined);
	await runUntil(sandbox, () => blockOf(sandbox));
	return sandbox;
}

/** n1 was blocked and evacuated, and is back with the old copy of a VM. */
async function evacuatedSandbox(): Promise<CephSandbox> {
	const sandbox = await blockedSandbox();
	await runUntil(sandbox, () => incidentIn(sandbox)?.masakari_status === 'finished');
	sandbox.nova.evacuations = [{ vm: 'vm-1', status: 'done', to: 'n2' }];
	sandbox.hosts = fourHealthyHosts;
	await runUntil(sandbox, () => !incidentIn(sandbox));
	return sandbox;
}

function tryReturn(sandbox: CephSandbox, changes = {}) {
	const host = masakariOf(['n1']).hosts.get('n1') ?? assert.fail();
	return undoRecovery(host, storedIn(sandbox), sandbox.open('c1', changes), () => {}, 'person');
}

test('a host whose BMC fails is recorded, blocked, forced down and reported, in that order', async () => {
	const sandbox = createCephSandbox();
	const atBlock: unknown[] = [];
	sandbox.cluster.onRequest = (action) =>
		void (action === 'block' && atBlock.push(blockOf(sandbox)?.address, sandbox.requests().at(-1)));
	await runUntil(sandbox, () => incidentIn(sandbox)?.state === 'notified');
	assert.deepEqual(atBlock, ['n1', 'off n1']);
	assert.deepEqual(sandbox.requests().slice(-2), ['Nova: n1 down', 'POST n1 NORMAL']);
	assert.equal(nonPowerProofOf(incidentIn(sandbox) ?? {}), 'block');
});

test('a host whose BMC answers is not blocked, even if it stays on', async () => {
	const sandbox = createCephSandbox();
	sandbox.bmcs['n1'] = { power: 'on' };
	const { fence } = sandbox.open();
	fence.powerOff = async () => ({ ok: true });
	await assertNeverBlocked(sandbox);
});

test('a host whose BMC answers is powered off after a failed power-off, and not blocked', async () => {
	const sandbox = createCephSandbox();
	sandbox.nova.vms = { n1: [{ id: 'vm-1', name: 'vm-1', status: 'ACTIVE', fault: null }] };
	sandbox.bmcs['n1'] = { power: 'on', isStuck: true };
	await assertNeverBlocked(sandbox);
	assert.deepEqual(criticalCodes(await sandbox.runCephCycles(1)), ['not-reported-yet']);
	sandbox.bmcs['n1'] = { power: 'on' };
	await runUntil(sandbox, () => sandbox.posts.length > 0);
	assert.deepEqual([sandbox.bmcs['n1'].power, sandbox.cluster.blocked.size], ['off', 0]);
});

test('a host whose BMC stops answering after a failed power-off is blocked', async () => {
	const sandbox = createCephSandbox();
	sandbox.bmcs['n1'] = { power: 'on', isStuck: true };
	await runUntil(sandbox, () => incidentIn(sandbox)?.fencing?.failures);
	sandbox.bmcs['n1'] = { power: 'on', error: 'no answer' };
	await runUntil(sandbox, () => sandbox.cluster.blocked.size > 0);
});

test('a BMC that is only busy is no reason for a block', async () => {
	const sandbox = createCephSandbox();
	sandbox.bmcs['n1'] = { power: 'on' };
	sandbox.open().fence.readPower = async () => ({
		kind: 'error',
		error: 'busy',
		isDeviceBusy: true,
	});
	await assertNeverBlocked(sandbox);
});

test('after a long hold the BMC is tried again before a block', async () => {
	const sandbox = createCephSandbox();
	await runUntil(sandbox, () => incidentIn(sandbox)?.fencing?.failures);
	putInKv(sandbox, 'maintenance/n1', overrideOf());
	await sandbox.runCephCycles(10);
	sandbox.bmcs['n1'] = { power: 'on' };
	sandbox.kv.deleteCas('maintenance/n1', storedIn(sandbox).maintenance['n1']?.index ?? 0);
	await runUntil(sandbox, () => sandbox.posts.length > 0);
	assert.equal(sandbox.cluster.blocked.size, 0);
});

test('a host that is not down on the hub and on the storage network is not blocked', async () => {
	await assertNeverBlocked(createCephSandbox('up/up/down'));
	const sandbox = createCephSandbox();
	await runUntil(sandbox, () => incidentIn(sandbox)?.fencing?.failures);
	sandbox.unreadable = ['storage'];
	await assertNeverBlocked(sandbox);
});

test('a host that still sends heartbeats is not blocked, even after recover', async () => {
	const sandbox = createCephSandbox();
	putInKv(sandbox, 'recover/n1', {
		version: 1,
		who: 'ann',
		why: '',
		at: now,
		until: now + 900_000,
	});
	for (let i = 0; i < 15; i++) {
		sendHeartbeat(sandbox);
		await sandbox.runCephCycles(1);
	}
	assert.deepEqual([...sandbox.cluster.blocked, ...sandbox.posts], []);
});

test('a power-off that has failed opens no gate for a block', async () => {
	const sandbox = createCephSandbox();
	await runUntil(sandbox, () => incidentIn(sandbox)?.fencing?.failures);
	sandbox.hosts = { ...sandbox.hosts, n2: 'down/down/down' };
	await assertNeverBlocked(sandbox);
});

test('a block that Ceph has not confirmed opens no gate', async () => {
	const sandbox = await refusedSandbox();
	sandbox.cluster.onRequest = () => undefined;
	sandbox.hosts = { ...sandbox.hosts, n2: 'down/down/down' };
	await assertNeverBlocked(sandbox);
});

test('a host is not blocked if its maintenance begins while Ceph is being read', async () => {
	const sandbox = createCephSandbox();
	sandbox.cluster.onRequest = () => void putInKv(sandbox, 'maintenance/n1', overrideOf());
	await assertNeverBlocked(sandbox);
});

test('a host is not blocked if the last observation was too slow', async () => {
	const sandbox = createCephSandbox();
	sandbox.cluster.onRequest = () =>
		void sandbox.after('readNetworks', () => sandbox.advanceSeconds(9));
	await assertNeverBlocked(sandbox);
});

test('a host is not blocked if KV was too slow to record that', async () => {
	const sandbox = createCephSandbox();
	const delayNextWrite = () => void sandbox.after('putCas', () => sandbox.advanceSeconds(9));
	sandbox.cluster.onRequest = () => void sandbox.after('readNetworks', delayNextWrite);
	await runUntil(sandbox, () => sandbox.kv.read('blocked/n1/') !== null);
	assert.deepEqual([...sandbox.cluster.blocked], []);
});

test('a host that comes back while Ceph is being read is not blocked', async () => {
	const sandbox = createCephSandbox();
	sandbox.cluster.onRequest = () => void Object.assign(sandbox, { hosts: fourHealthyHosts });
	await runUntil(sandbox, () => sandbox.hosts === fourHealthyHosts);
	assert.deepEqual([...sandbox.cluster.blocked], []);
});

test('nothing is blocked while Ceph has a client at an unknown address', async () => {
	const sandbox = createCephSandbox();
	sandbox.cluster.clients.push('router');
	await assertNeverBlocked(sandbox);
});

test("a client's host that Consul has, but KV not yet, is no unknown address for validate", async () => {
	const sandbox = createCephSandbox('up/up/up');
	sandbox.hosts = { ...sandbox.hosts, joined: 'up/up/up' };
	sandbox.cluster.clients.push('joined');
	const { reads } = await observe(sandbox.open());
	const validate = () => checkCeph('storage', { ...sandbox.open(), ceph: sandbox.ceph, reads });
	assert.deepEqual((await validate()).findings, []);
	sandbox.cluster.clients.push('router');
	assert.equal((await validate()).findings[0]?.code, 'block-unsafe');
});

test('nothing is blocked if Ceph had a client at an unknown address when the host was last up', async () => {
	const sandbox = createCephSandbox('up/up/up');
	sandbox.cluster.clients.push('second-address');
	assert.equal((await runCheck(sandbox)).findings[0]?.code, 'block-unsafe');
	sandbox.hosts = { ...sandbox.hosts, n1: 'down/down/down' };
	await sandbox.runCephCycles(1);
	sandbox.cluster.clients.pop();
	assert.deepEqual((await runCheck(sandbox)).findings, []);
	await assertNeverBlocked(sandbox);
});

test('a host is not blocked if Ceph has never had a client at its address', async () => {
	const sandbox = createCephSandbox();
	sandbox.cluster.clients = ['n2'];
	await assertNeverBlocked(sandbox);
});

test('a host is not blocked at an address that another host has had', async () => {
	const sandbox = createCephSandbox();
	const snapshot = storedIn(sandbox).snapshots['storage']?.value;
	putInKv(sandbox, 'networks/storage', { ...snapshot, vanished: { old: 'n1' } });
	putInKv(sandbox, 'maintenance/old', { version: 1, who: 'ann', why: '', at: now });
	await assertNeverBlocked(sandbox);
});

test('a host is not blocked while Consul lists it at a new address', async () => {
	const sandbox = createCephSandbox();
	await runUntil(sandbox, () => incidentIn(sandbox)?.fencing?.failures);
	const { hosts, world } = plan(await observe(sandbox.open()));
	const facts = hosts.get('n1') ?? assert.fail();
	assert.equal(addressToBlock(facts, withoutFailures(world)), 'n1');
	assert.equal(
		addressToBlock(facts, withoutFailures(withSharedFacts(withNewAddress(world, 'n1', 'storage')))),
		null,
	);
});

test('a block that Ceph has refused raises no alert, and is forgotten when the host is back', async () => {
	const sandbox = await refusedSandbox();
	sandbox.hosts = { ...sandbox.hosts, n1: 'up/up/down' };
	assert.ok(!criticalCodes(await sandbox.runCephCycles(2)).includes('host-blocked'));
	sandbox.hosts = fourHealthyHosts;
	await runUntil(sandbox, () => !blockOf(sandbox));
	assert.deepEqual(criticalCodes(await sandbox.runCephCycles(1)), []);
});

test('the check finds a block that has arrived after its request timed out', async () => {
	const sandbox = await refusedSandbox();
	sandbox.cluster.blocked.add('n1');
	sandbox.hosts = { ...sandbox.hosts, n1: 'up/up/down' };
	await runCheck(sandbox);
	assert.ok(criticalCodes(await sandbox.runCephCycles(1)).includes('host-blocked'));
});

test('the check fails if Ceph does not allow blocks', async () => {
	const sandbox = createCephSandbox('up/up/up');
	sandbox.cluster.onRequest = (action) => (action === 'test-rights' ? 'EACCES' : undefined);
	assert.equal((await runCheck(sandbox)).findings[0]?.code, 'ceph-unreadable');
});

test('a block that Ceph has lost is critical in the pipeline, until it is set again', async () => {
	const sandbox = await blockedSandbox();
	await runUntil(sandbox, () => incidentIn(sandbox)?.masakari_status === 'finished');
	const isCritical = async () => {
		await runCheck(sandbox);
		return criticalCodes(await sandbox.runCephCycles(1)).includes('block-missing');
	};
	sandbox.cluster.blocked.clear();
	assert.equal(await isCritical(), true);
	sandbox.cluster.blocked.add('n1');
	assert.equal(await isCritical(), false);
});

test('a block that Ceph does not confirm is no proof, and the BMC is tried again', async () => {
	const sandbox = createCephSandbox();
	sandbox.cluster.onRequest = (action) => (action === 'block' ? 'timed out' : undefined);
	await assertNeverBlocked(sandbox);
	sandbox.bmcs['n1'] = { power: 'off' };
	await runUntil(sandbox, () => incidentIn(sandbox)?.state === 'notified');
	assert.equal(nonPowerProofOf(incidentIn(sandbox) ?? {}), null);
});

test('a block that Ceph accepts, but does not list, is no proof', async () => {
	const sandbox = createCephSandbox();
	const { blocked } = sandbox.cluster;
	blocked.add = () => blocked;
	await assertNeverBlocked(sandbox);
	assert.equal(blockOf(sandbox)?.listed, false);
});

test('a block that was confirmed over a minute ago is set again before the notification', async () => {
	const sandbox = await blockedSandbox();
	sandbox.cluster.blocked.clear();
	sandbox.advanceSeconds(60);
	await runUntil(sandbox, () => sandbox.posts.length > 0);
	assert.deepEqual([...sandbox.cluster.blocked], ['n1']);
});

test('a blocked host that is partly up again is critical, and is not reported', async () => {
	const sandbox = await blockedSandbox();
	sandbox.hosts = { ...sandbox.hosts, n1: 'up/up/down' };
	const findings = decidePipelineFindings(await sandbox.runCephCycles(8));
	const { level, why } = findings.find(({ code }) => code === 'host-blocked') ?? assert.fail();
	assert.deepEqual([level, why], [2, { name: 'n1', address: 'n1', unreported: true }]);
	assert.deepEqual([sandbox.posts, sandbox.cluster.blocked.size], [[], 1]);
	assert.ok(!sandbox.requests().includes('Nova: n1 down'));
});

test('a host that is back before its notification is unblocked, and its VMs need an operator', async () => {
	const sandbox = await blockedSandbox();
	sandbox.hosts = fourHealthyHosts;
	await runUntil(sandbox, () => !blockOf(sandbox));
	assert.equal(sandbox.cluster.blocked.size, 0);
	// The VMs are judged once nova-compute has run for a minute. This Nova refuses their action logs.
	for (let cycles = 0; cycles < 14; cycles++) {
		sendHeartbeat(sandbox);
		await sandbox.runCephCycles(1);
	}
	assert.deepEqual(criticalCodes(await sandbox.runCephCycles(1)), ['vms-stopped']);
});

test('only return lifts the block of an evacuated host', async () => {
	const sandbox = await evacuatedSandbox();
	sandbox.nova.evacuations = [];
	assert.ok(criticalCodes(await sandbox.runCephCycles(3)).includes('host-blocked'));
	await tryReturn(sandbox);
	assert.deepEqual([blockOf(sandbox), sandbox.cluster.blocked.size], [undefined, 0]);
});

test('return keeps the block while an old copy is left, or Nova cannot tell', async () => {
	const sandbox = await evacuatedSandbox();
	assert.equal((await tryReturn(sandbox)).kind, 'wait');
	assert.equal((await tryReturn(sandbox, { nova: null })).kind, 'refuse');
	assert.equal(sandbox.cluster.blocked.size, 1);
});

/** Each leaves the block in Ceph, so its record must stay in KV. */
const obstaclesToLifting: Readonly<Record<string, (sandbox: CephSandbox) => void>> = {
	'Ceph does not list its blocks': ({ cluster }) => {
		cluster.onRequest = (action) => (action === 'blocks' ? 'timed out' : undefined);
	},
	'Ceph refuses to lift it': ({ cluster }) => {
		cluster.onRequest = (action) => (action === 'unblock' ? 'EACCES' : undefined);
	},
	'Ceph still lists it afterwards': ({ cluster }) => {
		cluster.blocked.delete = () => false;
	},
	"Nova does not list the host's evacuations": ({ nova }) => {
		nova.refusal = 'Nova: 503';
	},
	'KV is too slow to record the lifting': (sandbox) => {
		sandbox.cluster.onRequest = () => void sandbox.after('putCas', () => sandbox.advanceSeconds(9));
	},
	'a new incident of the host has taken the block over': (sandbox) => {
		const block = { ...blockOf(sandbox), opened_at: sandbox.open().clock.now() };
		sandbox.cluster.onRequest = () => void putInKv(sandbox, 'blocked/n1/', block);
	},
};
for (const [obstacle, arrange] of Object.entries(obstaclesToLifting)) {
	test(`return waits, and keeps the block and its record, if ${obstacle}`, async () => {
		const sandbox = await evacuatedSandbox();
		sandbox.nova.evacuations = [];
		arrange(sandbox);
		const { kind } = await tryReturn(sandbox);
		assert.deepEqual(
			[kind, blockOf(sandbox)?.address, [...sandbox.cluster.blocked]],
			['wait', 'n1', ['n1']],
		);
	});
}

test('return refuses a blocked host once fencing is disabled', async () => {
	const sandbox = await evacuatedSandbox();
	sandbox.nova.evacuations = [];
	const expected = { kind: 'refuse', why: reasons.blockDisabled };
	assert.deepEqual(await tryReturn(sandbox, { ceph: undefined }), expected);
});

test('return keeps the block while Masakari may still move a VM', async () => {
	const sandbox = await evacuatedSandbox();
	sandbox.nova.evacuations = [];
	const [[key, { value }] = assert.fail()] = Object.entries(storedIn(sandbox).history);
	putInKv(sandbox, `history/${key}`, { ...value, masakari_status: 'running' });
	await tryReturn(sandbox);
	assert.equal(sandbox.cluster.blocked.size, 1);
});

test('a host is not blocked again while its block is being lifted', async () => {
	const sandbox = createCephSandbox();
	await runUntil(sandbox, () => incidentIn(sandbox)?.fencing?.failures);
	const lifting_at = sandbox.open().clock.now();
	putInKv(sandbox, 'blocked/n1/', {
		version: 1,
		address: 'n1',
		since: 1,
		opened_at: 1,
		lifting_at,
	});
	await sandbox.runCephCycles(5);
	assert.equal(sandbox.cluster.blocked.size, 0);
});

test('forget refuses a host until its block is gone from Ceph', async () => {
	const sandbox = await blockedSandbox();
	sandbox.hosts = { ...sandbox.hosts, n1: 'left/left/left' };
	await assert.rejects(
		runOperatorCommand(sandbox, 'forget', 'n1'),
		/ceph osd blocklist rm n1:0\/0/,
	);
	sandbox.cluster.blocked.clear();
	assert.deepEqual((await runCheck(sandbox)).findings, []);
	await runOperatorCommand(sandbox, 'forget', 'n1');
	assert.equal(blockOf(sandbox), undefined);
});

test('another host at a blocked address is critical', async () => {
	const sandbox = createCephSandbox('up/up/up');
	putInKv(sandbox, 'blocked/old/', { version: 1, address: 'n1', since: 1, opened_at: 1 });
	const [found] = decidePipelineFindings(await sandbox.runCephCycles(1));
	assert.deepEqual([found?.code, found?.host, found?.level], ['host-blocked', 'n1', 2]);
});

test('a host without a working BMC is protected only if Ceph sees it at its address', async () => {
	const sandbox = createCephSandbox('up/up/up');
	putInKv(sandbox, 'bmcs/c1', { version: 1, faults: { n1: 'none', n2: 'none' } });
	sandbox.cluster.clients = ['n1'];
	await runCheck(sandbox);
	const protection = decideProtection(await sandbox.runCephCycles(2), []);
	assert.deepEqual([protection.get('n1'), protection.get('n2')?.reason], [null, 'bmc']);
});

test('a block stays while Ceph has a client that may be a deleted VM that still runs there (I16)', async () => {
	const sandbox = await evacuatedSandbox();
	Object.assign(sandbox.nova, { evacuations: [], vms: {} });
	assert.deepEqual(await tryReturn(sandbox), { kind: 'wait', why: reasons.oldCopiesPossible });
	assert.equal(sandbox.cluster.blocked.size, 1);
});

test('a missing client lifts a block only if the host is up on the network of the block (I16)', async () => {
	const sandbox = await evacuatedSandbox();
	Object.assign(sandbox.nova, { evacuations: [], vms: {} });
	sandbox.cluster.clients = [];
	sandbox.hosts = { ...fourHealthyHosts, n1: 'up/up/down' };
	await sandbox.runCephCycles(1);
	assert.deepEqual(await tryReturn(sandbox), { kind: 'wait', why: reasons.clientsUnseen });
	assert.equal(sandbox.cluster.blocked.size, 1);
	sandbox.hosts = fourHealthyHosts;
	await sandbox.runCephCycles(1);
	await tryReturn(sandbox);
	assert.equal(sandbox.cluster.blocked.size, 0);
});

test("a missing client lifts no block while Ceph's quorum is young (I16)", async () => {
	const sandbox = await evacuatedSandbox();
	Object.assign(sandbox.nova, { evacuations: [], vms: {} });
	Object.assign(sandbox.cluster, { clients: [], isQuorumYoung: true });
	const why = reasons.notUnblocked(reasons.cephQuorumYoung);
	assert.deepEqual(await tryReturn(sandbox), { kind: 'wait', why });
	assert.equal(sandbox.cluster.blocked.size, 1);
});

test("the fencing check forgets no client while Ceph's quorum is young (I13)", async () => {
	const sandbox = createCephSandbox('up/up/up');
	await sandbox.runCephCycles(1);
	const context = { ...sandbox.open(), ceph: sandbox.ceph };
	const check = async (clients: string[]) => {
		sandbox.cluster.clients = clients;
		const { findings } = await checkCeph('storage', context, 'c1');
		const record = (await readStored(context)).annotations['ceph-clients']['storage']?.value;
		return { findings, seen: record?.seen, doubted: record?.doubted };
	};
	const { doubted } = await check(['n1', 'router']);
	sandbox.cluster.isQuorumYoung = true;
	assert.deepEqual(await check([]), { findings: [], seen: {}, doubted });
	assert.equal(doubted?.['n1'], 'router');
});

/** n1 was powered off and reported, and has booted during its evacuation with a dead BMC. */
async function bootedEarlySandbox(): Promise<CephSandbox> {
	const sandbox = createCephSandbox();
	sandbox.bmcs['n1'] = { power: 'on' };
	sandbox.open().masakari.readNotificationStatus = async () => ({ ok: true, status: 'running' });
	await sandbox.runCephCycles(10);
	assert.equal(incidentIn(sandbox)?.masakari_status, 'running');
	sandbox.onMaintenance.add('n1');
	sandbox.bmcs['n1'] = { power: 'on', error: 'no answer' };
	sandbox.hosts = fourHealthyHosts;
	return sandbox;
}

test('a host that boots during its evacuation with a dead BMC is blocked, and is said to run', async () => {
	const sandbox = await bootedEarlySandbox();
	await runUntil(sandbox, () => sandbox.cluster.blocked.size > 0);
	const states = decidePipelineFindings(await sandbox.runCephCycles(1)).flatMap(({ why }) =>
		'returned' in why ? [why.returned?.state] : [],
	);
	assert.deepEqual([[...sandbox.cluster.blocked], states], [['n1'], ['blocked']]);
});

const pause = { version: 1, pauses: { default: overrideOf(900) } };
const obstaclesToLateBlock: Readonly<Record<string, (sandbox: CephSandbox) => unknown>> = {
	'it is in maintenance': (sandbox) => putInKv(sandbox, 'maintenance/n1', overrideOf(900)),
	'a pause begins while Ceph is read': (sandbox) => {
		sandbox.cluster.onRequest = () => void putInKv(sandbox, 'paused', pause);
	},
	'Ceph has a client at an unknown address': ({ cluster }) => cluster.clients.push('router'),
	'Masakari does not answer': (sandbox) => {
		sandbox.open().masakari.readNotificationStatus = async () => ({ ok: false, error: '503' });
	},
};
for (const [obstacle, arrange] of Object.entries(obstaclesToLateBlock)) {
	test(`a host that boots during its evacuation is not blocked if ${obstacle}`, async () => {
		const sandbox = await bootedEarlySandbox();
		arrange(sandbox);
		const current = await sandbox.runCephCycles(12);
		assert.deepEqual([...sandbox.cluster.blocked], []);
		assert.ok(criticalCodes(current).includes('vms-run-twice'));
	});
}
