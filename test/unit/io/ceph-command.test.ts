/** Tests the traps of Ceph's command. `test/system/ceph/` runs the real one. */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { answerCephRequest, openCephCommand, type RunCeph } from '#core/io/ceph/ceph-command.ts';

const access = { mon_host: '10.2.0.1', username: 'hostmonitor', key: 'c2VjcmV0' };
const now = Date.parse('2026-11-22T12:00:00Z');
const [inAnHour, inTenYears] = [
	'2026-11-22T13:00:00.000000+0000',
	'2036-11-19T12:00:00.000000+0000',
];

/** Like Ceph, it keeps the end of an entry that is added again. */
const cephWith =
	(blocklist: Record<string, string>): RunCeph =>
	async (...[, command, operation, entry = '']) => {
		if (operation === 'add') blocklist[entry] ??= inTenYears;
		if (operation === 'rm') delete blocklist[entry];
		return command === 'dump' ? JSON.stringify({ blocklist }) : '';
	};

test('only a long block of a whole address counts', async () => {
	const ceph = cephWith({
		'10.2.0.5:0/0': inTenYears,
		'[fd00::5]:0/0': inTenYears,
		'10.2.0.6:0/0': inAnHour,
		'10.2.0.7:0/32': inTenYears,
	});
	const blocked = await answerCephRequest({ action: 'blocks', access }, ceph, now);
	assert.deepEqual(blocked, { addresses: ['10.2.0.5', 'fd00::5'] });
});

test('values that are no JSON, elsewhere in the dump, do not hide a block', async () => {
	const pools = '[{"name":"inf, \\"nan\\"","score":inf,"raw":[-nan,-inf],"note":"\t\\x"}]';
	const ceph: RunCeph = async () =>
		`{"pools":${pools},"blocklist":{"10.2.0.5:0/0":"${inTenYears}","10.2.0.6:0/0":nan}}`;
	const blocked = await answerCephRequest({ action: 'blocks', access }, ceph, now);
	assert.deepEqual(blocked, { addresses: ['10.2.0.5'] });
});

test('a short block is replaced, and only an IP address is blocked', async () => {
	const blocklist = { '[fd00::5]:0/0': inAnHour };
	const block = (address: string) =>
		answerCephRequest({ action: 'block', address, access }, cephWith(blocklist), now);
	await block('fd00::5');
	await assert.rejects(block('10.2.0.5/32'));
	assert.deepEqual(blocklist, { '[fd00::5]:0/0': inTenYears });
});

test('the test of the rights lifts no block', async () => {
	const request = { action: 'test-rights', address: '10.2.0.5', access } as const;
	const ceph = cephWith({ '10.2.0.5:0/0': inTenYears });
	assert.deepEqual(await answerCephRequest(request, ceph, now), { addresses: ['10.2.0.5'] });
});

test("the clients are those of the VMs' users on every monitor, and each monitor must answer", async () => {
	const session = (entity_name: string, addr: string, text?: string) => {
		return {
			entity_name,
			addrs: { addrvec: [{ addr }] },
			socket_addr: { addr },
			...(text && { caps: { text } }),
		};
	};
	const sessions: Record<string, unknown> = {
		'mon.a': [
			session('client.nova', '10.2.0.5:0', 'allow r'),
			session('client.admin', '10.2.0.1:0'),
			{ entity_name: 'mgr.a', addrs: null },
		],
		'mon.b': [session('client.cinder', '[fd00::6]:0'), session('client.cinder', '10.2.0.2:0')],
	};
	const quorum = { quorum_names: ['a', 'b'], quorum_age: 90, monmap: { fsid: 'f1' } };
	const ceph: RunCeph = async (command, target = '') =>
		JSON.stringify(command === 'tell' ? sessions[target] : quorum);
	const request = {
		action: 'clients',
		access: { ...access, other_addresses: ['10.2.0.2'] },
	} as const;
	assert.deepEqual(await answerCephRequest(request, ceph, now), {
		addresses: ['10.2.0.5', 'fd00::6'],
		sessions: [
			{ address: '10.2.0.5', user: 'client.nova', caps: 'allow r' },
			{ address: 'fd00::6', user: 'client.cinder', caps: '' },
		],
		fsid: 'f1',
	});
	quorum.quorum_age = 89;
	assert.equal((await answerCephRequest(request, ceph, now)).isIncomplete, true);
	delete sessions['mon.b'];
	await assert.rejects(answerCephRequest(request, ceph, now));
});

test("Ceph's key is in no argument and in no error (I7)", async (t) => {
	const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-ceph-'));
	t.after(() => rmSync(dir, { recursive: true }));
	const command = join(dir, 'ceph');
	const script =
		'#!/bin/sh\n[ "$7" = fail ] || exec echo "$@"\necho "bad $CEPH_ARGS" >&2; exit 1\n';
	writeFileSync(command, script, { mode: 0o755 });
	const ceph = openCephCommand({ ...access, command }, t.signal);
	assert.doesNotMatch(await ceph('status'), /c2VjcmV0/);
	await assert.rejects(ceph('fail'), /bad --key=KEY$/);
});

const active = { state_name: 'active+undersized+degraded', count: 9 };
const statusWith = (checks = {}, states = [active], available = true) => ({
	health: { checks },
	mgrmap: { available },
	pgmap: { pgs_by_state: states },
});
const check = (name: string, message: string) => ({ [name]: { summary: { message } } });

for (const [what, status, error] of [
	['OSDs are down, and all data is writable', statusWith(check('OSD_DOWN', '4 osds down')), null],
	[
		'a flag is set that stops no write',
		statusWith(check('OSDMAP_FLAGS', 'noout flag(s) set')),
		null,
	],
	['writes are paused', statusWith(check('OSDMAP_FLAGS', 'pauserd,pausewr flag(s) set')), /pause/],
	['an OSD is full', statusWith(check('OSD_FULL', '1 full osd(s)')), /full/],
	[
		'too few copies are left',
		statusWith({}, [active, { state_name: 'undersized+peered', count: 2 }]),
		/2 placement/,
	],
	[
		'all copies are gone',
		statusWith({}, [{ state_name: 'stale+active+clean', count: 1 }]),
		/stale/,
	],
	['no manager knows', statusWith({}, [active], false), /no manager/],
] as const) {
	test(`Ceph ${error ? 'cannot' : 'can'} write if ${what}`, async () => {
		const answer = answerCephRequest(
			{ action: 'test-health', access },
			async () => JSON.stringify(status),
			now,
		);
		await (error ? assert.rejects(answer, error) : assert.doesNotReject(answer));
	});
}

test('the error of a ceph that cannot use a newer key names block.command', async (t) => {
	const dir = mkdtempSync(join(tmpdir(), 'hostmonitor-ceph-'));
	t.after(() => rmSync(dir, { recursive: true }));
	const command = join(dir, 'ceph');
	const error = '[errno 22] RADOS invalid argument (error connecting to the cluster)';
	writeFileSync(command, `#!/bin/sh\necho '${error}' >&2; exit 1\n`, { mode: 0o755 });
	await assert.rejects(
		openCephCommand({ ...access, command }, t.signal)('status'),
		/block\.command/,
	);
});
