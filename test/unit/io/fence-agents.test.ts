import assert from 'node:assert/strict';
import { chmodSync, existsSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { test } from 'node:test';
import { openFence } from '../../../handlers/lib/io/fence-agents.ts';
import { inDirectory } from '../../fixtures/samples/config.ts';
import { eventually } from '../../harness/eventually.ts';

const secret = 'hunter2';
const never = new AbortController().signal;
const record = inDirectory('agents-ran');
const wrapper = inDirectory('agent');
// The shebang's `env` finds Node only where it is installed; agents get a PATH of the system's own.
writeFileSync(
	wrapper,
	`#!/bin/sh\nexec ${process.execPath} ${resolve(import.meta.dirname, '../../fixtures/fence/agent.mjs')}\n`,
	{ mode: 0o755 },
);
symlinkSync('/nonexistent', inDirectory('dangling'));

interface Seen {
	readonly argv: readonly string[];
	readonly env: Record<string, string>;
	readonly lines: readonly string[];
	readonly pid: number;
	readonly child: number;
}

/** A fence whose agent for the host `n1` behaves like this; what it has seen is in the record. */
function fenceOf(behave: string, { timeoutMs = 20_000, signal = never, agent = wrapper } = {}) {
	rmSync(record, { force: true });
	const options = { behave, record, password: secret, ip: '10.0.0.1', lanplus: true };
	const file = inDirectory('fence-agents.yaml');
	writeFileSync(file, JSON.stringify({ hosts: { n1: { agent, options } } }));
	chmodSync(file, 0o600);
	return openFence(file, { timeoutMs, signal });
}

const seen = (): Seen[] =>
	readFileSync(record, 'utf8')
		.split('\n')
		.filter((line) => line !== '')
		.map((line) => JSON.parse(line));

const isAlive = (pid: number) => {
	try {
		// A zombie that nobody has collected is as dead as any.
		return !/^State:\s+Z/m.test(readFileSync(`/proc/${pid}/status`, 'latin1'));
	} catch {
		return false;
	}
};

const readings: readonly { behave: string; expected: unknown }[] = [
	{ behave: 'on', expected: { kind: 'on' } },
	{ behave: 'off', expected: { kind: 'off' } },
	{ behave: 'denied', expected: { kind: 'error', error: 'agent exited with 3' } },
	{
		behave: 'usage',
		expected: { kind: 'error', error: 'agent exited with 2 and did not say Status: OFF' },
	},
	{ behave: 'killed', expected: { kind: 'error', error: 'agent was ended by SIGKILL' } },
	{ behave: 'child', expected: { kind: 'off' } },
	{ behave: 'orphan', expected: { kind: 'off' } },
];
for (const { behave, expected } of readings) {
	test(`an agent that is ${behave} is read as ${JSON.stringify(expected)}`, async () => {
		assert.deepEqual(await fenceOf(behave).status('n1'), expected);
		for (const { child } of seen())
			if (child && behave === 'orphan') process.kill(child, 'SIGKILL');
	});
}

test('options are on stdin, none in the arguments or the environment (I7)', async () => {
	assert.deepEqual(await fenceOf('off').off('n1'), { ok: true });
	const [{ argv, env, lines } = assert.fail('it ran')] = seen();
	assert.deepEqual(argv, []);
	assert.ok(!JSON.stringify(env).includes(secret), 'no secret in the environment');
	assert.equal(env['HOME'], undefined, 'the environment is ours');
	assert.deepEqual(lines.toSorted(), [
		...['action=off', 'behave=off', 'ip=10.0.0.1', 'lanplus=1'],
		...[`password=${secret}`, `record=${record}`],
	]);
});

for (const behave of ['hang', 'stubborn', 'nest']) {
	test(`an agent that does not end (${behave}) is killed with all that it started`, async () => {
		const said = await fenceOf(behave, { timeoutMs: 1500 }).status('n1');
		assert.deepEqual(said, { kind: 'error', error: 'agent did not end within 1.5 s' });
		const pids = existsSync(record) ? seen().map(({ pid, child }) => pid ?? child) : [];
		for (const pid of pids) await eventually(() => !isAlive(pid), { what: `${pid} is gone` });
	});
}

test('an agent is killed when the run is being ended', async () => {
	const ending = new AbortController();
	const off = fenceOf('hang', { signal: ending.signal }).off('n1');
	await eventually(() => seen().length > 0, { what: 'it runs' });
	ending.abort();
	assert.deepEqual(await off, { ok: false, error: 'off: agent this run is being ended' });
	const [{ pid } = assert.fail('it ran')] = seen();
	await eventually(() => !isAlive(pid), { what: 'it is gone' });
});

test('an agent that is not there, a host without one, and a file that cannot be used are errors', async () => {
	const error = (text: string) => ({ kind: 'error', error: text });
	const gone = await fenceOf('on', { agent: inDirectory('dangling') }).status('n1');
	assert.deepEqual(gone, error('dangling cannot be run: ENOENT'));
	assert.deepEqual(await fenceOf('on').status('n2'), error('no fence agent for it'));
	const open = fenceOf('on');
	chmodSync(inDirectory('fence-agents.yaml'), 0o644);
	const said = await open.off('n1');
	assert.match(said.ok ? '' : said.error, /has mode 0644, expected 0600/);
});

test('a short name in the file is the one host that it fits, and never one of two', async () => {
	fenceOf('on');
	const among = (...hosts: string[]) =>
		openFence(
			inDirectory('fence-agents.yaml'),
			{ timeoutMs: 20_000, signal: never },
			() => new Set(hosts),
		);
	assert.equal((await among('n1.east', 'n1.west').off('n1.east')).ok, false);
	assert.equal((await among('n1.east', 'n1').off('n1.east')).ok, false);
	assert.deepEqual(await among('n1.east').status('n1.east'), { kind: 'on' });
	assert.equal(seen().length, 1);
});

/** A fence whose two agents for `n1` behave like this. */
function twoAgents(first: string, second: string, { readsBoth = false, more = {} } = {}) {
	rmSync(record, { force: true });
	const defaults = {
		agent: wrapper,
		options: { record, password: secret },
		fallback: { agent: wrapper, options: { record } },
	};
	const n1 = { options: { behave: first }, fallback: { options: { behave: second, plug: 7 } } };
	const file = inDirectory('two-agents.yaml');
	writeFileSync(file, JSON.stringify({ defaults, hosts: { n1, ...more } }), { mode: 0o600 });
	return openFence(file, { timeoutMs: 40_000, signal: never }, undefined, { readsBoth });
}

for (const [first, second, read, checked] of [
	['on', 'off', 'on', 'off'],
	['on', 'denied', 'on', 'error'],
	['denied', 'off', 'off', 'off'],
	['denied', 'denied', 'error', 'error'],
] as const) {
	test(`a fallback counts only where the first agent fails, and the check asks both: ${first}, ${second}`, async () => {
		assert.equal((await twoAgents(first, second).status('n1')).kind, read);
		assert.equal((await twoAgents(first, second, { readsBoth: true }).status('n1')).kind, checked);
	});
}

test("a fallback powers a host off, and does not get the BMC's password", async () => {
	assert.deepEqual(await twoAgents('denied', 'off').off('n1'), { ok: true });
	assert.deepEqual(
		seen().map(({ lines }) => lines.includes(`password=${secret}`)),
		[true, false],
	);
});

test('two hosts on one outlet are refused', async () => {
	const more = { n2: { fallback: { options: { behave: 'off', plug: 7 } } } };
	const said = await twoAgents('on', 'off', { more }).off('n1');
	assert.match(said.ok ? '' : said.error, /n2 has the BMC of n1/);
});
