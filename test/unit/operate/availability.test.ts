/** Tests the figures of `history --by-project`, the names of projects, the period of an answer, and `--csv`. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readNamedEventVms } from '#checks/events/event-vms.ts';
import type { DowntimeRecord, RecordedVm } from '#checks/model/downtime.ts';
import { newIndex } from '#checks/report/downtime/folder-index.ts';
import { nameOfRecord } from '#checks/report/downtime/record-names.ts';
import { readStoredProjectNames, updateProjectNames } from '#checks/stored-projects.ts';
import { csvText } from '#cli/cli/csv.ts';
import { plainText } from '#cli/cli/output.ts';
import { dispatch } from '#cli/main.ts';
import { selectVms } from '#cli/operate/restart-vms/selection.ts';
import type { Context } from '#core/context.ts';
import type { Nova } from '#core/io/openstack/nova-client.ts';
import { operatorOf } from '#test/support/memory/operator.ts';
import { createSandbox } from '#test/support/memory/sandbox.ts';
import { healthyHosts, worldOf } from '#test/support/memory/world.ts';

const [bank, shop, quiet] = ['b'.repeat(32), 'c'.repeat(32), 'd'.repeat(32)];
const november = (day: number, hour = 0) => Date.UTC(2026, 10, day, hour);

function recordOf(
	at: number,
	minutes: number,
	vm: Partial<RecordedVm>,
	flags: Partial<DowntimeRecord> = {},
) {
	const end = { state: 'running', at: at + minutes * 60_000, by: 'masakari' } as const;
	const vms = [{ id: 'db', name: 'db', project: bank, has_stopped: true, end, ...vm }];
	return { version: 1, host: 'n1', at, back_at: end.at, closed_at: end.at, vms, ...flags };
}

const records = [
	recordOf(november(1), 5, {}),
	recordOf(november(10, 23), 120, {}),
	recordOf(november(10, 5), 7, { has_stopped: false }),
	recordOf(november(10, 7), 11, {}, { is_planned: true }),
	recordOf(
		november(10, 9),
		12,
		{ has_stopped: false },
		{ is_doubtful: true, cut_off: { networks: ['tenant'] } },
	),
	recordOf(november(10, 11), 6, { id: 'web', name: '=cmd|"x"\n', project: shop }),
];

const lifetimes = [
	{ id: 'db', project: bank, from: 0, until: null },
	{ id: 'web', project: shop, from: november(10, 6), until: november(10, 16) },
	{ id: 'idle', project: quiet, from: 0, until: null },
	{ id: 'later', project: quiet, from: november(12), until: null },
];

const listing = (names: Record<string, string>, isComplete = true) => ({
	readProjects: async () =>
		({ ok: true, names: new Map(Object.entries(names)), isComplete }) as const,
});
const allNames = listing({ [bank]: 'bank', [shop]: '=shop', [quiet]: 'quiet' });
const refused = { readProjects: async () => ({ ok: false, error: 'Keystone: 403' }) as const };
const novaWith = (calls: Partial<Nova>) => ({
	nova: {
		readLifetimes: async () => ({ ok: true, value: lifetimes }),
		readVmIds: async () => ({ ok: true, value: [] }),
		...calls,
	} as Nova,
});

function openCloud({ hasIndex = true, further = [] as typeof records } = {}) {
	const sandbox = createSandbox(healthyHosts);
	const index = { ...newIndex([], november(1)), inspected_at: november(22) };
	if (hasIndex) sandbox.kv.putCas('downtime/', JSON.stringify(index), 0);
	for (const record of [...records, ...further])
		sandbox.kv.putCas(
			`downtime/${nameOfRecord(record.host, record.at)}`,
			JSON.stringify(record),
			0,
		);
	const contextWith = (changes: Partial<Context>) => ({
		...operatorOf(sandbox),
		...novaWith({}),
		...allNames,
		...changes,
	});
	const [stderr, exits]: [string[], number[]] = [[], []];
	async function history(args: string, changes: Partial<Context> = {}) {
		const { signal } = new AbortController();
		const call = { argv: ['history', ...args.split(' ')], env: {}, signal, log: () => {} };
		const open = async () => contextWith(changes);
		const {
			text,
			error,
			exit = 0,
		} = await dispatch(call, open, (notes) => void stderr.push(plainText(notes)));
		if (error) throw error;
		exits.push(exit);
		return text;
	}
	return { history, contextWith, stderr, exits };
}

const oneDay = '--since 2026-11-10 --until 2026-11-10';

test('each kind of minute stands apart, and counts only within the period and the lifetime', async () => {
	const lines = (await openCloud().history(`--by-project ${oneDay}`)).split('\n');
	assert.deepEqual(lines.slice(0, 7), [
		'project  VMs  affected  outages  down  cut off  uncertain  planned  lifetime  availability  at worst',
		'bank     1    1         4        60.0  12.0     7.0        11.0     1440      95.0000 %     94.5138 %',
		'"=shop"  1    1         1        6.0   0.0      0.0        0.0      600       99.0000 %     99.0000 %',
		'quiet    1    0         0        0.0   0.0      0.0        0.0      1440      100.0000 %    100.0000 %',
		'(total)  3    2         5        66.0  12.0     7.0        11.0     3480      97.7586 %     97.5574 %',
		'',
		'This covers 2026-11-10T00:00:00Z to 2026-11-10T23:59:59Z.',
	]);
});

for (const [what, args, changes, why] of [
	[
		'Nova fails',
		oneDay,
		novaWith({ readLifetimes: async () => ({ ok: false, error: 'Nova: 503' }) }),
		/lifetimes cannot be read \(Nova: 503\)/,
	],
	[
		'Nova lists no VM',
		oneDay,
		novaWith({ readLifetimes: async () => ({ ok: true, value: [] }) }),
		/Nova lists no VM/,
	],
	[
		'a cell is down',
		oneDay,
		novaWith({ readVmIds: async () => ({ ok: false, error: 'Nova: 500', status: 500 }) }),
		/a cell may be down/,
	],
	[
		'Nova refuses the request that would show a cell that is down',
		oneDay,
		novaWith({ readVmIds: async () => ({ ok: false, error: 'Nova: 403', status: 403 }) }),
		/a cell may be down: Nova: 403/,
	],
	[
		'Nova has archived a VM that was down',
		oneDay,
		novaWith({ readLifetimes: async () => ({ ok: true, value: lifetimes.toSpliced(1, 1) }) }),
		/no longer lists 1 VM/,
	],
	[
		'the period begins before the records',
		'--since 2026-10-01',
		{},
		/complete only from 2026-11-01T00:00:00Z.*use: --since 2026-11-01T00:00:00Z/s,
	],
] as const)
	test(`there are minutes but no percentage, and the exit code is 1, if ${what}`, async () => {
		const { history, exits } = openCloud();
		const text = await history(`--by-project ${args}`, changes);
		for (const format of ['--json', '--csv'])
			await history(`--by-project ${args} ${format}`, changes);
		await history(`--by-project ${oneDay}`);
		assert.deepEqual(exits, [1, 1, 1, 0]);
		assert.match(text, why);
		assert.match(text, /^bank .* 12\.0 /m);
		assert.doesNotMatch(text, /%/);
	});

test('a VM whose downtime has no known end takes the percentage only from its project and the total', async () => {
	const { vms, ...record } = recordOf(november(10, 13), 5, {});
	const further = [{ ...record, vms: vms.map(({ end, ...vm }) => vm) }] as typeof records;
	const { history, exits } = openCloud({ further });
	const text = await history(`--by-project ${oneDay}`);
	assert.deepEqual([text.match(/^\S+(?= .*%$)/gm), exits], [['"=shop"', 'quiet'], [1]]);
});

for (const [what, requests, state, hasPercentage] of [
	['nobody has touched it since', [november(1)], {}, false],
	['it was started only within that period', [november(10, 3)], {}, false],
	['it was started before that period', [november(6)], {}, true],
	['no host has answered its start', [november(7)], {}, false],
	['it has been stopped since before that period', [], { idleSince: november(5) }, true],
] as const)
	test(`a VM without a known end ${hasPercentage ? 'leaves' : 'takes'} a later period's percentage if ${what}`, async () => {
		const { vms, ...record } = recordOf(november(5), 5, { id: 'old' });
		const further = [{ ...record, vms: vms.map(({ end, ...vm }) => vm) }] as typeof records;
		const value = [...lifetimes, { id: 'old', project: bank, from: 0, until: null, ...state }];
		const log = requests.map((at) => ({ name: 'start', user: 'ann', at, request: 'req-1' }));
		const started = { name: 'compute_start_instance', host: null, error: null, hasEnded: true };
		const nova = novaWith({
			readLifetimes: async () => ({ ok: true, value }),
			readActions: async () => ({ ok: true, value: log }),
			readActionEvents: async () => ({
				ok: true,
				value: what.startsWith('no host') ? [] : [started],
			}),
		});
		const text = await openCloud({ further }).history(`--by-project ${oneDay}`, nova);
		assert.equal(/^bank .*%$/m.test(text), hasPercentage);
	});

test("one project's report reads only that project's VMs", async () => {
	const asked: unknown[] = [];
	const readLifetimes: Nova['readLifetimes'] = async (_, project) => {
		asked.push(project);
		return { ok: true, value: lifetimes.filter((vm) => vm.project === project) };
	};
	const text = await openCloud().history(
		`--by-project --project bank ${oneDay}`,
		novaWith({ readLifetimes }),
	);
	assert.deepEqual([asked, /95\.0000 %/.test(text)], [[bank], true]);
});

test('a VM that was stopped for the whole period adds no lifetime, unless an outage has stopped it', async () => {
	const value = [...lifetimes, { id: 'old', project: bank, from: 0, until: null }].map((vm) => ({
		...vm,
		idleSince: november(2),
	}));
	const nova = novaWith({ readLifetimes: async () => ({ ok: true, value }) });
	assert.match(
		await openCloud().history(`--by-project ${oneDay}`, nova),
		/^bank +1 .* 95\.0000 %/m,
	);
});

test('--since and --until take `now`, and the offset that `date +%FT%T%z` prints', async () => {
	const args = '--vms --json --since 2026-11-10T01:00:00+0100 --until now';
	assert.equal(JSON.parse(await openCloud().history(args)).period.since, '2026-11-10T00:00:00Z');
});

test('the records of a release that has not counted cut-off minutes give no percentage', async () => {
	const text = await openCloud({ hasIndex: false }).history(`--by-project ${oneDay}`);
	assert.match(text, /^bank .* 60\.0 .*cut-off minutes are complete only from/ms);
	assert.doesNotMatch(text, /%/);
});

test('--csv begins no formula after a semicolon, at which many spreadsheets split a line', () => {
	assert.equal(csvText(['name'], [{ name: 'x;=1+1; "@a' }]), `\uFEFFname\n"x;'=1+1; ""'@a"`);
});

test('without --since, the period begins where the records are complete', async () => {
	const { period, total } = JSON.parse(await openCloud().history('--by-project --json'));
	assert.deepEqual(
		[period.since, period.is_complete, total.down_seconds],
		['2026-11-01T00:00:00Z', true, 131 * 60],
	);
});

test('one date in --since and --until selects that day', async () => {
	assert.equal(JSON.parse(await openCloud().history(`--vms --json ${oneDay}`)).vms.length, 5);
});

test('--csv keeps a name from being a formula, and has its notes on stderr', async () => {
	const { history, stderr } = openCloud();
	assert.deepEqual(
		(await history(`--by-project --csv --project =shop ${oneDay}`)).split('\n').slice(0, 2),
		[
			'\uFEFFproject,project_name,vms,affected_vms,outages,down_minutes,cut_off_minutes,uncertain_minutes,planned_minutes,lifetime_minutes,availability_percent,worst_availability_percent,since,until,complete_from',
			`"${shop}","'=shop",1,1,1,6,0,0,0,600,99,99,"2026-11-10T00:00:00Z","2026-11-10T23:59:59Z","2026-11-01T00:00:00Z"`,
		],
	);
	const [, row, ...others] = (await history(`--vms --csv --project ${shop}`)).split('\n');
	assert.deepEqual([row?.split(',').slice(0, 2), others], [['"web"', `"'=cmd|""x"""`], []]);
	assert.match(stderr.join(), /^This covers 2026-11-10/);
});

test('a project that was deleted keeps its name, which needs an id once another project has it', async () => {
	const { history, contextWith } = openCloud();
	await updateProjectNames(contextWith(allNames));
	const afterDeletion = listing({ [quiet]: 'quiet' });
	await updateProjectNames(contextWith(afterDeletion));
	assert.match(await history('--vms --project BANK', afterDeletion), /^db +bank +n1/m);
	const again = listing({ [quiet]: 'bank' });
	await assert.rejects(history('--vms --project bank', again), /several projects have this name/);
	assert.match(await history(`--vms --project ${bank}`, again), new RegExp(`bank \\(${bank}\\)`));
});

test('the name of a deleted project goes after 200 days, but not for a list that Keystone has cut', async () => {
	const { contextWith } = openCloud();
	const { clock } = contextWith({});
	const namesAfter = async (days: number, keystone: Partial<Context>) => {
		const now = () => clock.now() + days * 86_400_000;
		const context = contextWith({ ...keystone, clock: { ...clock, now } });
		await updateProjectNames(context);
		return (await readStoredProjectNames(context)).size;
	};
	const [cut, whole] = [listing({ [bank]: 'bank' }, false), listing({ [bank]: 'bank' })];
	const counts = [];
	for (const [days, keystone] of [
		[0, allNames],
		[1, cut],
		[300, cut],
		[301, whole],
		[500, whole],
		[502, whole],
	] as const)
		counts.push(await namesAfter(days, keystone));
	assert.deepEqual(counts, [3, 3, 3, 3, 3, 1]);
});

test('without the right to read names, ids are shown, and a name is refused with the reason', async () => {
	const { history } = openCloud();
	assert.match(
		await history('--by-project', refused),
		new RegExp(`^${bank} .*%.*cannot be read \\(Keystone: 403\\)`, 'ms'),
	);
	await assert.rejects(
		history('--vms --project bank', refused),
		/Keystone: 403.*openstack project show/,
	);
});

for (const args of [
	'--csv',
	'--vms --csv --json',
	'--by-project --vms',
	'--by-project n1',
	'--vms --since 2027-01-01',
	'--vms --project bnak',
])
	test(`history ${args} is refused`, () => assert.rejects(openCloud().history(args)));

test('restart-vms takes a project by its name', () => {
	const vms = [
		{ id: 'a', name: 'a', project: bank },
		{ id: 'b', name: 'b', project: shop },
	];
	assert.deepEqual(selectVms({ project: ['shop'] }, vms, { names: new Map([[shop, 'shop']]) }), [
		'b',
	]);
});

test("an alert has the projects' names, and does not wait for them", async () => {
	const { contextWith } = openCloud();
	await updateProjectNames(contextWith({}));
	const vm = { id: 'db', name: 'db', status: 'ACTIVE', fault: null, project: bank };
	const readVms = () =>
		new Promise<{ ok: true; value: (typeof vm)[] }>((resolve) =>
			setImmediate(resolve, { ok: true, value: [vm] }),
		);
	const context = contextWith(novaWith({ readVms }));
	const nameWith = async (kv: Context['kv']) =>
		(
			await readNamedEventVms({ host: 'n1', kind: 'host-back' }, worldOf({}), { ...context, kv })
		)?.map((one) => one.project_name);
	assert.deepEqual(await nameWith(context.kv), ['bank']);
	assert.deepEqual(await nameWith({ ...context.kv, readFolder: () => new Promise(() => {}) }), [
		undefined,
	]);
});
