/**
 * Tests how fence agents are run, with a fake agent as a real process. Its option `behave` selects
 * what it does.
 */

import assert from 'node:assert/strict';
import { chmodSync, existsSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { fromRoot } from '#cli/repository.ts';
import { causeInAgentOutput, fenceCauses } from '#core/io/fence/failure-causes.ts';
import { openFence } from '#core/io/fence/fence-agents.ts';
import { readIpmiIdentity } from '#core/io/fence/ipmi.ts';
import { inDirectory } from '#test/fixtures/samples/config.ts';
import { eventually } from '#test/support/eventually.ts';
import { extendTimeouts } from '#test/support/timeouts.ts';

const secret = 'hunter2';
const neverAborted = new AbortController().signal;
/** Only ends an agent that hangs. The children that an agent leaves behind live longer. */
const agentTimeoutMs = 120_000;
const record = inDirectory('agents-ran');
const wrapper = inDirectory('agent');
// Agents get only the system's PATH, where Node may not be installed. So a wrapper calls it by its
// full path.
writeFileSync(
	wrapper,
	`#!/bin/sh\nexec ${process.execPath} ${fromRoot('test/fixtures/fence/agent.mjs')} "$@"\n`,
	{ mode: 0o755 },
);
symlinkSync('/nonexistent', inDirectory('dangling'));

interface Invocation {
	readonly argv: readonly string[];
	readonly env: Record<string, string>;
	readonly lines: readonly string[];
	readonly pid: number;
	readonly child: number;
}

/**
 * Returns a fence whose agent for `n1` has this behaviour. The agent logs its invocations to the
 * record file.
 */
function fenceOf(
	behave: string,
	{ timeoutMs = agentTimeoutMs, signal = neverAborted, agent = wrapper, owner = '' } = {},
) {
	rmSync(record, { force: true });
	const options = { behave, record, password: secret, ip: '10.0.0.1', lanplus: true };
	const file = inDirectory('fence-agents.yaml');
	writeFileSync(file, JSON.stringify({ hosts: { n1: { agent, options } } }));
	chmodSync(file, 0o600);
	return openFence(file, { timeoutMs, signal }, undefined, {
		trust: { distrustOf: () => (owner ? { kind: 'foreign', owner } : undefined) },
	});
}

const invocations = (): Invocation[] =>
	readFileSync(record, 'utf8')
		.split('\n')
		.filter((line) => line !== '')
		.map((line) => JSON.parse(line));

const isAlive = (pid: number) => {
	try {
		// A zombie process counts as dead.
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
		expected: { kind: 'error', error: 'agent exited with 2, but did not print Status: OFF' },
	},
	{
		behave: 'untrusted',
		expected: { kind: 'error', error: `agent exited with 1: ${fenceCauses.untrusted}` },
	},
	{ behave: 'killed', expected: { kind: 'error', error: 'agent was killed by SIGKILL' } },
	{ behave: 'child', expected: { kind: 'off' } },
	{ behave: 'orphan', expected: { kind: 'off' } },
];
for (const { behave, expected } of readings) {
	test(`an agent with the behaviour ${behave} gives the reading ${JSON.stringify(expected)}`, async () => {
		assert.deepEqual(await fenceOf(behave).readPower('n1'), expected);
		for (const { child } of invocations())
			if (child && behave === 'orphan') process.kill(child, 'SIGKILL');
	});
}

for (const [stderr, cause] of [
	["ModuleNotFoundError: No module named 'requests'", /module is missing/],
	['ERROR: Ipmitool not found or not accessible', /program .* is missing/],
	['ERROR: Failed: You have to set login name', /option is missing/],
	['SSLError(certificate verify failed: certificate has expired)', /has expired/],
	['SSLError(certificate verify failed: IP address mismatch)', /another name/],
	["Parse error: Ignoring unknown option 'lanplus=1'\ncertificate verify failed", /not trusted/],
	['SSLError([SSL: WRONG_VERSION_NUMBER])', /handshake/],
	['[Errno -2] Name or service not known', /DNS/],
	['[Errno 111] Connection refused', /refused the connection/],
	['[Errno 113] No route to host', /does not answer/],
	['ERROR: Unable to connect/login to fencing device', /log in/],
] as const) {
	test(`an agent's error is told in our words: ${stderr}`, () => {
		assert.match(causeInAgentOutput(stderr) ?? '', cause);
	});
}

test('options are passed on stdin, and none in the arguments or the environment (I7)', async () => {
	assert.deepEqual(await fenceOf('off').powerOff('n1'), { ok: true });
	const { argv, env, lines } = invocations().at(-1) ?? assert.fail('the agent did not run');
	assert.deepEqual(argv, []);
	assert.ok(!JSON.stringify(env).includes(secret), 'no secret in the environment');
	assert.equal(env['HOME'], undefined, 'the environment is not inherited');
	assert.deepEqual(lines.toSorted(), [
		...['action=off', 'behave=off', 'ip=10.0.0.1', 'lanplus=1'],
		...[`password=${secret}`, `record=${record}`],
	]);
});

/** The timeout is shorter than the life of an agent's child, which must not end by itself first. */
const untilKilled = (pid: number) =>
	eventually(() => !isAlive(pid), { timeoutMs: 60_000, what: `process ${pid} has exited` });

for (const behave of ['hang', 'stubborn', 'nest']) {
	test(`an agent that does not exit (${behave}) is killed together with its children`, async () => {
		const result = await fenceOf(behave, { timeoutMs: 1500 }).readPower('n1');
		assert.deepEqual(result, { kind: 'error', error: 'agent timed out after 1.5 s' });
		const pids = existsSync(record) ? invocations().map(({ pid, child }) => pid ?? child) : [];
		for (const pid of pids) await untilKilled(pid);
	});
}

test('an agent is killed when the run is aborted', async () => {
	const abortController = new AbortController();
	const off = fenceOf('hang', { signal: abortController.signal }).powerOff('n1');
	await eventually(() => invocations().length > 0, {
		what: 'the agent has started',
		timeoutMs: agentTimeoutMs,
	});
	abortController.abort();
	assert.deepEqual(await off, {
		ok: false,
		error: "off: agent was cancelled because hostmonitor's run was aborted",
	});
	const [{ pid } = assert.fail('the agent did not run')] = invocations();
	await untilKilled(pid);
});

test('a missing agent program, a host without an agent, and an unusable fencing file are errors', async () => {
	const error = (text: string) => ({ kind: 'error', error: text });
	const missing = await fenceOf('on', { agent: inDirectory('dangling') }).readPower('n1');
	assert.deepEqual(missing, error('dangling cannot be run: ENOENT'));
	assert.deepEqual(
		await fenceOf('on').readPower('n2'),
		error('no fence agent is configured for this host'),
	);
	const worldReadable = fenceOf('on');
	chmodSync(inDirectory('fence-agents.yaml'), 0o644);
	const result = await worldReadable.powerOff('n1');
	assert.match(result.ok ? '' : result.error, /has mode 0644, expected 0600/);
});

test('a short name in the file is used only if it matches exactly one host', async () => {
	fenceOf('on');
	const fenceForHosts = (...hosts: string[]) =>
		openFence(
			inDirectory('fence-agents.yaml'),
			{ timeoutMs: agentTimeoutMs, signal: neverAborted },
			() => new Set(hosts),
		);
	assert.equal((await fenceForHosts('n1.east', 'n1.west').powerOff('n1.east')).ok, false);
	assert.equal((await fenceForHosts('n1.east', 'n1').powerOff('n1.east')).ok, false);
	assert.deepEqual(await fenceForHosts('n1.east').readPower('n1.east'), { kind: 'on' });
	assert.equal(invocations().length, 1);
});

/** Returns a fence whose agent and fallback agent for `n1` have these behaviours. */
function fenceWithFallback(
	first: string,
	second: string,
	{ readsAllOutlets = false, otherHosts = {} } = {},
) {
	rmSync(record, { force: true });
	const defaults = {
		agent: wrapper,
		options: { record, password: secret },
		fallback: { agent: wrapper, options: { record } },
	};
	const n1 = { options: { behave: first }, fallback: { options: { behave: second, plug: 7 } } };
	const file = inDirectory('two-agents.yaml');
	writeFileSync(file, JSON.stringify({ defaults, hosts: { n1, ...otherHosts } }), { mode: 0o600 });
	return openFence(file, { timeoutMs: agentTimeoutMs, signal: neverAborted }, undefined, {
		readsAllOutlets,
	});
}

for (const [first, second, expectedKind, expectedCheckKind] of [
	['on', 'off', 'on', 'off'],
	['on', 'denied', 'on', 'error'],
	['denied', 'off', 'off', 'off'],
	['denied', 'denied', 'error', 'error'],
] as const) {
	test(`the fallback is used only if the first agent fails, but the check reads both: ${first}, ${second}`, async () => {
		assert.equal((await fenceWithFallback(first, second).readPower('n1')).kind, expectedKind);
		assert.equal(
			(await fenceWithFallback(first, second, { readsAllOutlets: true }).readPower('n1')).kind,
			expectedCheckKind,
		);
	});
}

test("a fallback powers a host off, and does not get the BMC's password", async () => {
	assert.deepEqual(await fenceWithFallback('denied', 'off').powerOff('n1'), { ok: true });
	assert.deepEqual(
		invocations().map(({ lines }) => lines.includes(`password=${secret}`)),
		[true, false, false],
	);
});

test('two hosts on one outlet are refused', async () => {
	const otherHosts = { n2: { fallback: { options: { behave: 'off', plug: 7 } } } };
	const result = await fenceWithFallback('on', 'off', { otherHosts }).powerOff('n1');
	assert.match(result.ok ? '' : result.error, /n2 has the same BMC as n1/);
});

test('a device has one id under its name and its address, and another on a port of its own', async (t) => {
	extendTimeouts(t);
	const entry = (options: object) => ({ agent: wrapper, options });
	const hosts = {
		n1: entry({ ip: 'localhost', plug: 1 }),
		n2: entry({ ipaddr: '127.0.0.1', plug: '2,3' }),
		n3: entry({ ip: '127.0.0.1', ipport: 6230 }),
	};
	const file = inDirectory('devices.yaml');
	writeFileSync(file, JSON.stringify({ hosts }), { mode: 0o600 });
	const fence = openFence(file, { timeoutMs: 1000, signal: neverAborted });
	assert.deepEqual(await fence.devicesOf('n1'), await fence.devicesOf('n2'));
	assert.notDeepEqual(await fence.devicesOf('n1'), await fence.devicesOf('n3'));
});

test('an agent that guesses is never run, so its off is no proof (I10)', async () => {
	symlinkSync(wrapper, inDirectory('fence_crosslink'));
	const fence = fenceOf('off', { agent: inDirectory('fence_crosslink') });
	assert.equal((await fence.readPower('n1')).kind, 'error');
	assert.equal((await fence.powerOff('n1')).ok, false);
	assert.equal(existsSync(record), false);
});

test("a BMC with another host's identity is neither read nor switched (I10)", async () => {
	const fence = fenceOf('off', { owner: 'n2' });
	const error = 'its entry in fencing.yaml names the BMC of n2';
	assert.deepEqual(await fence.readPower('n1'), { kind: 'error', error });
	assert.deepEqual(await fence.powerOff('n1'), { ok: false, error });
});

const printsNul = `printf '${secret}\\0'`;

for (const [agent, script] of [
	['fence_ipmilan', 'password_script'],
	['fence_apc_snmp', 'snmp_priv_passwd_script'],
] as const) {
	test(`a ${script} that prints a NUL byte fails the reading, and is not quoted (I7)`, async () => {
		symlinkSync(wrapper, inDirectory(agent));
		const options = { ip: '127.0.0.1', plug: 1, ipmitool_path: '/bin/false', [script]: printsNul };
		const file = inDirectory('nul.yaml');
		const hosts = { n1: { agent: inDirectory(agent), options } };
		writeFileSync(file, JSON.stringify({ hosts }), { mode: 0o600 });
		const fence = openFence(file, { timeoutMs: agentTimeoutMs, signal: neverAborted });
		assert.deepEqual(await fence.readPower('n1'), {
			kind: 'error',
			error: `${agent} ${script} printed a NUL byte. Make it print only the password`,
		});
	});
}

test("a password_script that prints a NUL byte leaves a BMC's identity unread, without a login (I7)", async () => {
	// With `target`, only the program is asked, and no packet is sent.
	const options = { ip: '127.0.0.1', target: '1', ipmitool_path: '/bin/echo' };
	const agent = { agent: 'fence_ipmilan', options: { ...options, password_script: printsNul } };
	const limits = { timeoutMs: agentTimeoutMs, signal: neverAborted };
	assert.equal(await readIpmiIdentity(agent, limits, () => true), null);
});
