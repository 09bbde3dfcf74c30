/** Hosts, reasons and durations as people type them, from the command line to KV and to Masakari. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pairHosts } from '../../../handlers/lib/decide/network/host-match.ts';
import { observeAll } from '../../../handlers/lib/observe.ts';
import { reportText } from '../../../handlers/lib/report/check-output.ts';
import { decideMasakariFindings } from '../../../handlers/lib/report/masakari-check.ts';
import { decideFindings } from '../../../handlers/lib/report/pipeline-check.ts';
import { findHost, hostsIn } from '../../../scripts/lib/cli/host-arguments.ts';
import { findEntries } from '../../../scripts/lib/configure/inspect.ts';
import { dispatch } from '../../../scripts/lib/main.ts';
import { createSandbox, put, run, storedIn } from '../../fixtures/memory/effects.ts';
import { operate, operatorOf } from '../../fixtures/memory/operator.ts';
import {
	all,
	masakariOf,
	now,
	quiet,
	readingOf,
	snapshotsOf,
	storedOf,
	wordOf,
} from '../../fixtures/memory/world.ts';

const living = all(['a1', 'a2.example.org', 'b.east', 'b.west'], 'up/up/up');
const hosts = { ...quiet, ...living, n1: 'down/down/down' };

/** Types a command. Gives the hosts that KV has of it, and what it said before it acted. */
async function type(command: string) {
	const scene = createSandbox(hosts);
	const told: string[] = [];
	const { signal } = new AbortController();
	const call = { argv: command.split(' '), env: {}, signal, log: () => {} };
	await dispatch(
		call,
		async () => operatorOf(scene),
		(line) => told.push(line),
	);
	const { maintenance, recover } = storedIn(scene);
	return { stored: { ...maintenance, ...recover }, told };
}

for (const [command, meant, isNamedFirst] of [
	['maintenance A1 --reason x', 'a1', false],
	['a1 maintenance --reason status', 'a1', false],
	['maintenance a2 --force --reason x', 'a2.example.org', true],
	['maintenance a1.,b.east --reason x', 'a1, b.east', true],
	['maintenance a[1:2] --reason x', 'a1, a2.example.org', true],
	['maintenance --reason unlike a1 n2', 'a1, n2', true],
	['recover n1.example.org --reason x', 'n1', true],
	['recover n1* --reason x --yes', 'n1', true],
] as const) {
	test(`${command} means ${meant}${isNamedFirst ? ', and says so first' : ''}`, async () => {
		const { stored, told } = await type(command);
		assert.equal(Object.keys(stored).join(', '), meant);
		assert.deepEqual(
			told.map((line) => line.includes(meant)),
			isNamedFirst ? [true] : [],
		);
	});
}

for (const [command, because] of [
	['maintenance b --force --reason x', /say which: b\.east, b\.west/],
	['maintenance a1.lab --force --reason x', /may be a new host, or a1/],
	['maintenance a[1:3] --reason x', /nobody knows a host a3/],
	['maintenance a[2:1] --reason x', /is no range/],
	['maintenance root@a1 --force --reason x', /leave out the user/],
	['recover n1* --reason x', /That is n1\.\n.*--yes/],
	['explain a1,n1', /one HOST at a time/],
] as const) {
	test(`${command} is refused`, () => assert.rejects(type(command), because));
}

test('the words of a duration without quotes are no hosts', async () => {
	for (const words of ['--for 90 min', '--for 1h 30m', '--for=1 hour 30 min']) {
		const { stored } = await type(`maintenance ${words} a1 --force --reason x`);
		assert.deepEqual(Object.keys(stored), ['a1']);
		assert.equal(stored['a1']?.value.until, now + 5_400_000);
	}
});

test('a maintenance of a short name that holds nobody does not hide the host', async () => {
	const scene = createSandbox(hosts);
	put(scene, 'maintenance/a2', wordOf());
	await operate(scene, 'maintenance', 'a2', '--reason', 'x');
	await operate(scene, 'maintenance', '--clear', 'a2', '--yes');
	assert.deepEqual(Object.keys(storedIn(scene).maintenance), ['a2.example.org']);
});

test('Masakari is told of a host by its own name for it, and the history is that of the host', async () => {
	const scene = createSandbox(hosts);
	const { masakari } = scene.open();
	const names = Object.keys(hosts).map((host) => (host === 'n1' ? 'N1.example.org' : host));
	const readFacts: typeof masakari.readFacts = async (clock) => {
		return { ...(await masakari.readFacts(clock)), hosts: masakariOf(names).hosts };
	};
	const own = { masakari: { ...masakari, readFacts } };
	const world = await observeAll(scene.open('c1', own));
	assert.deepEqual(decideMasakariFindings(world, world.masakari, null), []);
	for (const n1 of ['down/down/down', 'up/up/up']) {
		scene.hosts = { ...hosts, n1 };
		for (let look = 0; look < 4; look++) {
			await run(scene, 'c1', own);
			scene.pass(16);
		}
	}
	const told = scene.posts.map(({ hostname, payload }) => `${payload.event} ${hostname}`);
	assert.deepEqual(told, ['STOPPED N1.example.org', 'STARTED N1.example.org']);
	assert.match(await operate(scene, 'explain', 'n1'), /accepted by Masakari/);
});

test("a host that is not monitored keeps its name, in Masakari and in commands: its namesake's death is not its own (I1)", () => {
	const storage = { ...readingOf({ 'n1.lab': 'down' }), unmonitored: new Set(['n1']) };
	const paired = pairHosts(masakariOf(['n1']), { reads: { storage }, stored: storedOf() });
	assert.deepEqual(paired.ok && [...paired.hosts.keys()], ['n1']);
	const stored = storedOf({ snapshots: snapshotsOf({ storage }) });
	assert.equal(findHost('n1', hostsIn({ stored, masakari: null, reads: { storage } })), 'n1');
});

test('validate names entries that fit no host, or several', () => {
	const lists = { include: ['*'], exclude: ['a2', 'a.*', 'b'], servers: false };
	const found = findEntries(lists, new Set(Object.keys(living)));
	assert.deepEqual(
		found.map(({ code, why }) => [code, 'entry' in why && why.entry]),
		[
			['entry-fits-nobody', 'a.*'],
			['entry-ambiguous', 'b'],
		],
	);
});

test('a long reason is cut in a check, and the command that ends the hold is not', async () => {
	const scene = createSandbox(hosts);
	const reason = ['--reason', 'ticket: new fans, '.repeat(200)];
	await operate(scene, 'maintenance', 'n1', ...reason);
	await operate(scene, 'pause', '--name', 'night', ...reason);
	const findings = decideFindings((await run(scene)).planned);
	const lines = reportText(findings, '').text.split('\n').slice(1);
	assert.equal(lines.length, 2);
	for (const [i, line] of lines.entries()) {
		assert.ok(line.length < 350 && line.includes(findings[i]?.fix ?? assert.fail()), line);
	}
});

test('status counts no hosts where it cannot read what the only controller can', async () => {
	const scene = createSandbox(quiet);
	await run(scene);
	scene.unreadable = ['storage'];
	assert.doesNotMatch(await operate(scene, 'status'), /^0 of/);
	await run(scene);
	assert.match(await operate(scene, 'status'), /^0 of/);
});
