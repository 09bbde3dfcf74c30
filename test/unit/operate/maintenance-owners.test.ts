/** No command shortens or ends a colleague's maintenance, unless that is confirmed. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Call } from '#cli/cli/command.ts';
import { openFenceTestHolds } from '#cli/operate/fence/holds.ts';
import { forget } from '#cli/operate/forget.ts';
import { maintenance } from '#cli/operate/overrides/maintenance.ts';
import { maintenancesIn } from '#core/model/maintenances.ts';
import { emptySnapshot } from '#core/model/snapshot.ts';
import { operatorOf } from '#test/support/memory/operator.ts';
import { createSandbox, putInKv, runOneCycle, storedIn } from '#test/support/memory/sandbox.ts';
import { healthyHosts, overrideOf } from '#test/support/memory/world.ts';

function start(hosts: Parameters<typeof createSandbox>[0] = healthyHosts) {
	const sandbox = createSandbox(hosts);
	/** `line` is the user's name, and the arguments. With `confirm`, there is a terminal. */
	const callOf = (line: string, confirm?: () => Promise<boolean>): Call => {
		const [user, ...argv] = line.split(' ');
		const [open, print] = [async () => operatorOf(sandbox), () => {}];
		return {
			argv,
			open,
			env: { SUDO_USER: user },
			signal: new AbortController().signal,
			...{ log: print, printToStderr: print, printProgress: print },
			screen: { terminal: null, showProgress: print, confirm },
		};
	};
	const run = async (line: string, confirm?: () => Promise<boolean>) => {
		const withReason = line.includes('--clear') ? line : `${line} --reason work`;
		return (await maintenance.run(callOf(withReason, confirm))).text;
	};
	/** Returns each user with the minutes of their maintenance. The first one is what decisions read. */
	const maintenancesOf = (host = 'n1') =>
		maintenancesIn(storedIn(sandbox).maintenance[host]?.value).map(
			({ who, at, until = Infinity }) => `${who.split('@')[0]} ${(until - at) / 60_000}`,
		);
	return { sandbox, callOf, run, maintenancesOf };
}

/** What follows `ann n1 --for 60m`, and the maintenances that n1 then has. */
const rows: Record<string, [string[], string[]]> = {
	"a shorter maintenance keeps a colleague's": [['bob n* --for 5m'], ['ann 60', 'bob 5']],
	"a maintenance keeps a colleague's that has no end": [
		['ann n1', 'bob n1 --for 9h'],
		['ann Infinity', 'bob 540'],
	],
	"--clear ends the own maintenance, and keeps a colleague's": [
		['bob n* --for 5m', 'bob --clear n*'],
		['ann 60'],
	],
	"a longer maintenance that is cleared leaves a colleague's": [
		['bob n1', 'bob --clear n1'],
		['ann 60'],
	],
	"a longer maintenance that is shortened leaves a colleague's": [
		['bob n1 --for 9h', 'bob n1 --for 5m'],
		['ann 60', 'bob 5'],
	],
	'the first operator does not end the maintenance of the second': [
		['bob n1 --for 5m', 'ann --clear n1'],
		['bob 5'],
	],
	'an operator can shorten their own maintenance': [['ann n1 --for 5m'], ['ann 5']],
	"--yes replaces a colleague's maintenance": [['bob n1 --for 5m --yes'], ['bob 5']],
	'--clear --yes ends all maintenances': [['bob n1 --for 5m', 'bob --clear n1 --yes'], []],
};
for (const [title, [lines, expected]] of Object.entries(rows))
	test(title, async () => {
		const { run, maintenancesOf } = start();
		for (const line of ['ann n1 --for 60m', ...lines]) await run(line);
		assert.deepEqual(maintenancesOf(), expected);
	});

test("the command names a colleague's maintenance that it keeps or ends", async () => {
	const { run } = start();
	await run('ann n1');
	assert.match(await run('bob n* --for 5m'), /^Also in maintenance: n1, by ann@\S+: work$/m);
	assert.match(await run('bob --clear n1'), /^Still in maintenance: n1, by ann@\S+: work$/);
	assert.match(await run('bob --clear n1 --yes'), /^Ended a colleague's maintenance: n1, by ann@/m);
});

test("--clear changes nothing if a host has only a colleague's maintenance, unless that is confirmed", async () => {
	const { run, maintenancesOf } = start();
	await run('ann n1 --for 60m');
	await run('bob n2 --for 5m');
	await assert.rejects(run('bob --clear n*'), /n1, by ann@.*\nNothing was changed.*add --yes$/);
	await assert.rejects(
		run('bob --clear n*', async () => false),
		/Nothing was changed/,
	);
	assert.deepEqual([maintenancesOf('n1'), maintenancesOf('n2')], [['ann 60'], ['bob 5']]);
	await run('bob --clear n*', async () => true);
	assert.deepEqual([maintenancesOf('n1'), maintenancesOf('n2')], [[], []]);
});

test('a confirmation does not end a maintenance that was set during the question', async () => {
	const { run, maintenancesOf } = start();
	await run('ann n1 --for 60m');
	await run('bob --clear n1', async () => Boolean(await run('eve n1 --for 5m')));
	assert.deepEqual(maintenancesOf(), ['eve 5']);
});

test('of two commands at the same time, neither replaces the maintenance of the other', async () => {
	const { run, maintenancesOf } = start();
	await Promise.all([run('ann n1 --for 60m'), run('bob n1 --for 5m')]);
	assert.deepEqual(maintenancesOf(), ['ann 60', 'bob 5']);
});

for (const [whose, stored] of Object.entries({
	'the own maintenance from another controller': { ...overrideOf(), who: 'bob@elsewhere' },
	"a colleague's expired maintenance of a host that is up": overrideOf(-3600),
	"the maintenance of a controller's shutdown": { ...overrideOf(3600), who: 'shutdown' },
}))
	test(`--clear needs no confirmation for ${whose}`, async () => {
		const { sandbox, run, maintenancesOf } = start();
		putInKv(sandbox, 'maintenance/n1', stored);
		await run('bob --clear n1');
		assert.deepEqual(maintenancesOf(), []);
	});

test("a colleague's expired maintenance is kept while it holds a host that is still down (I4)", async () => {
	const { sandbox, run } = start({ ...healthyHosts, n1: 'down/down/down' });
	await run('ann n1 --for 5m');
	await runOneCycle(sandbox);
	sandbox.advanceSeconds(3600);
	await run('bob n1 --for 5m');
	assert.match(await run('bob --clear n1'), /^Still in maintenance: n1, by ann@/);
});

test("forget keeps a colleague's maintenance", async () => {
	const { sandbox, callOf, run, maintenancesOf } = start();
	for (const line of ['ann n1 --for 60m', 'bob n1']) await run(line);
	sandbox.unreadable = ['management', 'tenant', 'storage'];
	for (const network of sandbox.unreadable)
		putInKv(sandbox, `networks/${network}`, { ...emptySnapshot, left: { n1: '' } });
	assert.match((await forget.run(callOf('bob n1'))).text, /^Still in maintenance: n1, by ann@/m);
	assert.deepEqual(maintenancesOf(), ['ann 60']);
});

test('fence --test and an operator do not end the maintenance of each other', async () => {
	const { sandbox, callOf, run, maintenancesOf } = start();
	const holds = openFenceTestHolds(operatorOf(sandbox), callOf('ann'));
	await holds.startMaintenance('n1');
	await run('bob n1 --for 5m');
	assert.deepEqual(maintenancesOf(), ['ann 30', 'bob 5']);
	await holds.endMaintenance('n1');
	assert.deepEqual(maintenancesOf(), ['bob 5']);
});
