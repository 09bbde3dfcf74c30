/** Tests which records of downtime are kept, what is said of the others, and who reads how many. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type DowntimeRecord, downtimeLimits } from '#checks/model/downtime.ts';
import { publishReports } from '#checks/pipeline/publish-reports.ts';
import { recordDowntime } from '#checks/pipeline/record-downtime.ts';
import { newIndex } from '#checks/report/downtime/folder-index.ts';
import { nameOfRecord, prefixesOf } from '#checks/report/downtime/record-names.ts';
import { WriteError } from '#core/base/errors.ts';
import { plan } from '#core/decide/plan.ts';
import { timeText } from '#core/messages/text.ts';
import { observe } from '#core/observe/observe.ts';
import { faultKinds, hosts as hostsOfYear } from '#dev/bench/year/faults.ts';
import { runOperatorCommand } from '#test/support/memory/operator.ts';
import { createSandbox, type Sandbox, throwConsulTimeout } from '#test/support/memory/sandbox.ts';
import { healthyHosts, now } from '#test/support/memory/world.ts';

const dayMs = 86_400_000;

/** A closed record, whose VMs were down for a minute. `bytes` is the length of a VM's name. */
function recordOf(
	daysAgo: number,
	{ isCertain = true, vmCount = 1, bytes = 10 } = {},
): DowntimeRecord {
	const at = now - daysAgo * dayMs;
	const end = { state: 'running', at: at + 60_000, by: 'host' } as const;
	const vms = Array.from({ length: vmCount }, (_, i) => {
		return { id: `vm${i}`, name: 'x'.repeat(bytes), has_stopped: isCertain, end };
	});
	return { version: 1, host: 'n1', at, back_at: at + 60_000, closed_at: at + 900_000, vms };
}

const keyOf = ({ host, at }: DowntimeRecord) => `downtime/${nameOfRecord(host, at)}`;

/** This release has kept the folder since its oldest record. */
function sandboxWith(records: readonly DowntimeRecord[]): Sandbox {
	const sandbox = createSandbox(healthyHosts);
	const since = Math.min(now, ...records.map(({ at }) => at));
	sandbox.kv.putCas('downtime/', JSON.stringify({ ...newIndex([], since), inspected_at: now }), 0);
	for (const record of records) sandbox.kv.putCas(keyOf(record), JSON.stringify(record), 0);
	return sandbox;
}

/** Has the writer look at the folder, with all the time that it needs. */
async function inspect(sandbox: Sandbox) {
	const context = sandbox.open();
	const limits = { startTimeLimit: () => () => true, mayAskNova: true };
	return await recordDowntime(await observe(context), context, limits, new Map());
}

const keptOf = (sandbox: Sandbox, records: readonly DowntimeRecord[]) =>
	records.filter((record) => sandbox.kv.read(keyOf(record))).map(({ at }) => (now - at) / dayMs);

const periodOf = async (sandbox: Sandbox, since = '200d') =>
	JSON.parse(await runOperatorCommand(sandbox, 'history', '--vms', '--json', '--since', since))
		.period;

const endOf = (daysAgo: number) => timeText(now - daysAgo * dayMs + 60_000);

function putList(sandbox: Sandbox, host: string) {
	const vms = [{ id: `of-${host}`, name: 'a', state: 'stopped', status: 'SHUTOFF' }];
	sandbox.kv.putCas(
		`must-run/${host}/`,
		JSON.stringify({ version: 1, name: host, at: now, vms }),
		0,
	);
}

const remove = ({ kv }: Sandbox, key: string) => kv.deleteCas(key, kv.read(key)?.ModifyIndex ?? 0);

test('a record goes after 100 days, and the history is then complete from its end', async () => {
	const records = [recordOf(101), recordOf(99)];
	const sandbox = sandboxWith(records);
	assert.equal(await inspect(sandbox), true);
	assert.deepEqual(keptOf(sandbox, records), [99]);
	assert.equal((await periodOf(sandbox)).complete_from, endOf(101));
	assert.equal((await periodOf(sandbox, '100d')).is_complete, true);
});

test('beyond the limit, what has stopped no VM goes first, and then the oldest', async (t) => {
	const { maxBytes } = downtimeLimits;
	t.after(() => Object.assign(downtimeLimits, { maxBytes }));
	const records = [50, 40, 30, 20].map((days) =>
		recordOf(days, { isCertain: days !== 30, bytes: 4000 }),
	);
	const sandbox = sandboxWith(records);
	downtimeLimits.maxBytes = 14_000;
	await inspect(sandbox);
	assert.deepEqual(keptOf(sandbox, records), [50, 40, 20]);
	assert.match(
		await runOperatorCommand(sandbox, 'history', '--vms', '--since', '45d'),
		new RegExp(`uncertain and cut-off minutes are complete only from ${endOf(30)}`),
	);
	downtimeLimits.maxBytes = 5000;
	await inspect(sandbox);
	assert.deepEqual(keptOf(sandbox, records), [20]);
	assert.match(
		await runOperatorCommand(sandbox, 'history', '--vms', '--since', '45d'),
		new RegExp(`those of VMs that have stopped from ${endOf(40)}`),
	);
});

test("100 days of 500 hosts with 50 VMs each fit, at the simulated year's rates and with an outage of all hosts", () => {
	const draw = {
		quantile: 0.5,
		variant: 0.5,
		restartFactor: 1,
		random: { between: () => 0, chance: () => false },
	};
	const perYear = faultKinds.reduce(
		(sum, kind) => sum + kind.perYear * kind.outages(draw).length,
		0,
	);
	const outageCount = (perYear / hostsOfYear.length) * 500 * (100 / 365) + 500;
	const [id, host] = ['0'.repeat(32), 'h'.repeat(56)];
	const end = { state: 'running', at: now, on: host, by: 'masakari', user: id };
	const vm = {
		id: `${id}----`,
		name: 'n'.repeat(40),
		project: id,
		has_stopped: true,
		tried_at: now,
		end,
	};
	const bytes =
		outageCount * JSON.stringify({ ...recordOf(1), host, vms: Array(50).fill(vm) }).length;
	assert.ok(bytes < downtimeLimits.maxBytes, `${outageCount} outages take ${bytes} bytes`);
});

test('a record that somebody else has deleted is noticed, also before the writer looks', async () => {
	const records = [recordOf(50), recordOf(40)];
	const sandbox = sandboxWith(records);
	await inspect(sandbox);
	remove(sandbox, keyOf(recordOf(40)));
	const closedAt = timeText(recordOf(40).closed_at ?? 0);
	assert.equal((await periodOf(sandbox)).complete_from, closedAt);
	await inspect(sandbox);
	assert.equal((await periodOf(sandbox)).complete_from, closedAt);
});

test('days in which no controller has kept the records are not complete', async () => {
	const sandbox = sandboxWith([recordOf(50)]);
	await inspect(sandbox);
	sandbox.advanceSeconds(3 * 86_400);
	await inspect(sandbox);
	assert.equal((await periodOf(sandbox)).complete_from, timeText(now + 3 * dayMs));
});

test('an open record that the index lacks is found, and closed', async () => {
	const { closed_at: _, ...open } = recordOf(1);
	const sandbox = sandboxWith([open]);
	assert.deepEqual([await inspect(sandbox), await inspect(sandbox)], [false, true]);
	assert.match(atob(sandbox.kv.read(keyOf(open))?.Value ?? ''), /closed_at/);
});

test('a record that cannot be written is told, delays no other, and counts as lost with its list', async () => {
	const sandbox = sandboxWith([recordOf(50)]);
	const context = sandbox.open();
	for (const host of ['n1', 'n2']) putList(sandbox, host);
	const putCas: typeof context.kv.putCas = (key, ...rest) =>
		key.endsWith('-n1/')
			? Promise.reject(new WriteError('too large'))
			: context.kv.putCas(key, ...rest);
	const refusing = { ...context, kv: { ...context.kv, putCas } };
	const { error, isPending } = await publishReports(plan(await observe(context)), refusing);
	assert.deepEqual(
		[error, isPending],
		['the records of downtime were not written: too large', true],
	);
	assert.ok(sandbox.kv.read(`downtime/${nameOfRecord('n2', now)}`));
	assert.equal((await periodOf(sandbox, '1d')).is_complete, true);
	remove(sandbox, 'must-run/n1/');
	await inspect(sandbox);
	assert.equal((await periodOf(sandbox, '1d')).is_complete, false);
});

test('a hub that takes seconds for each read still gets a new record', async () => {
	const sandbox = sandboxWith([recordOf(50)]);
	const context = sandbox.open();
	putList(sandbox, 'n1');
	const world = await observe(context);
	const { readKeys } = context.kv;
	const slowKeys = (folder: string) => readKeys(folder).finally(() => sandbox.advanceSeconds(2));
	await publishReports(plan(world), { ...context, kv: { ...context.kv, readKeys: slowKeys } });
	assert.ok(sandbox.kv.read(`downtime/${nameOfRecord('n1', now)}`));
});

test('the writer, status and explain read only a few records of a full folder', async () => {
	const sandbox = sandboxWith(Array.from({ length: 300 }, (_, i) => recordOf(1 + i / 4)));
	await inspect(sandbox);
	putList(sandbox, 'n2');
	const readers = {
		writer: () => inspect(sandbox),
		status: async () =>
			assert.match(
				await runOperatorCommand(sandbox, 'status'),
				new RegExp(`last outage: n1, ended ${endOf(1)}, stopped 1 VM`),
			),
		explain: async () =>
			assert.match(
				await runOperatorCommand(sandbox, 'explain', 'n1'),
				/Last outages:.*To list any earlier outages/s,
			),
	};
	for (const [name, read] of Object.entries(readers)) {
		sandbox.effects.length = 0;
		await read();
		const count = (effect: string) => sandbox.effects.filter((one) => one === effect).length;
		assert.ok(count('read') <= 8 && count('readFolder') === 0, `${name}: ${sandbox.effects}`);
	}
});

for (const [effect, ...argv] of [
	['read', 'status'],
	['readKeys', 'explain', 'n1'],
] as const)
	test(`${argv[0]} works if the records cannot be read, and says so`, async () => {
		const sandbox = sandboxWith([recordOf(1)]);
		sandbox.before(effect, throwConsulTimeout);
		assert.match(await runOperatorCommand(sandbox, ...argv), /past outages may be missing here/);
	});

test('history reads each record once, in requests of a limited size', () => {
	const names = Array.from({ length: 500 }, (_, i) =>
		nameOfRecord(`n${i}`, now + (i % 3) * dayMs),
	).sort();
	const parts = prefixesOf(names, 64).map((prefix) =>
		names.filter((name) => name.startsWith(prefix)),
	);
	assert.deepEqual(parts.flat(), names);
	assert.ok(parts.every(({ length }) => length <= 64));
});
