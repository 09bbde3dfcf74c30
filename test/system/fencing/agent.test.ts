/**
 * Tests our client of the Fence Agent API against the real fence_ipmilan and a simulated BMC that
 * implements IPMI.
 */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { causeInAgentOutput } from '#core/io/fence/failure-causes.ts';
import { openFence } from '#core/io/fence/fence-agents.ts';
import type { Fence } from '#core/io/fence/power-control.ts';
import {
	type Bmc,
	bmcPassword,
	fenceOptionsFor,
	findFreeUdpPort,
	startBmc,
	writeFencingFile,
} from '#test/support/fence/bmc.ts';

let bmc: Bmc;
let dir: string;

before(async () => {
	dir = mkdtempSync(join(tmpdir(), 'hostmonitor-fencing-'));
	bmc = await startBmc();
});
after(async () => {
	await bmc?.close();
	rmSync(dir, { recursive: true, force: true });
});

function openTestFence(options: Bmc['options'] = bmc.options, timeoutMs = 60_000) {
	const file = join(dir, 'fencing.yaml');
	writeFencingFile(file, { n1: options });
	return openFence(file, { timeoutMs, signal: new AbortController().signal });
}

test('a host that is on is read as on', async () => {
	assert.deepEqual(await openTestFence().readPower('n1'), { kind: 'on' });
});

test('after an "on", ipmitool may confirm that without the agent, but only the agent says "off" (I10)', async (t) => {
	t.after(() => bmc.setPower('on'));
	const [file, agent] = [join(dir, 'broken.yaml'), join(dir, 'fence_ipmilan')];
	writeFileSync(agent, '#!/bin/sh\nexit 1\n', { mode: 0o755 });
	const hosts = { n1: { agent, options: bmc.options } };
	writeFileSync(file, JSON.stringify({ hosts }), { mode: 0o600 });
	const withBrokenAgent = openFence(file, { timeoutMs: 60_000, signal: t.signal });
	const read = async (fence: Fence, expectsOn = true) =>
		(await fence.readPower('n1', Infinity, { expectsOn })).kind;
	assert.equal(await read(withBrokenAgent), 'on');
	assert.equal(await read(withBrokenAgent, false), 'error');
	bmc.setPower('off');
	assert.equal(await read(withBrokenAgent), 'error');
	assert.equal(await read(openTestFence()), 'off');
});

test('a host is powered off, reads as off, and is powered off again without harm', async () => {
	const fence = openTestFence();
	assert.deepEqual(await fence.powerOff('n1'), { ok: true });
	assert.equal(bmc.power(), 'off');
	assert.deepEqual(await fence.readPower('n1'), { kind: 'off' });
	assert.deepEqual(await fence.powerOff('n1'), { ok: true });
	assert.equal(bmc.powerOffCount(), 1);
	bmc.setPower('on');
	assert.deepEqual(await fence.readPower('n1'), { kind: 'on' });
});

test('a wrong password is an error even if the host is off, and the error does not contain it (I7)', async () => {
	bmc.setPower('off');
	const fence = openTestFence({ ...bmc.options, password: `${bmcPassword}x` });
	const error = `fence_ipmilan exited with 1: ${causeInAgentOutput('Unable to obtain correct plug status')}`;
	assert.deepEqual(await fence.readPower('n1'), { kind: 'error', error });
	assert.deepEqual(await fence.powerOff('n1'), { ok: false, error: `off: ${error}` });
	bmc.setPower('on');
});

test('a BMC that cannot be reached is an error', async () => {
	const result = await openTestFence(fenceOptionsFor(await findFreeUdpPort())).readPower('n1');
	assert.match(result.kind === 'error' ? result.error : '', /exited with 1: .*Check .* address/);
	const timedOut = await openTestFence(fenceOptionsFor(await findFreeUdpPort()), 3000).readPower(
		'n1',
	);
	assert.deepEqual(timedOut, { kind: 'error', error: 'fence_ipmilan timed out after 3 s' });
});

test('a request to a hanging BMC times out, and a later one succeeds', async () => {
	bmc.pause();
	const result = await openTestFence(bmc.options, 3000).powerOff('n1');
	assert.deepEqual(result, { ok: false, error: 'off: fence_ipmilan timed out after 3 s' });
	bmc.resume();
	assert.deepEqual(await openTestFence().readPower('n1'), { kind: 'on' });
});

test('a power-off that has no effect is an error, and the host reads as on', async () => {
	bmc.setIgnoresPowerCommands(true);
	const off = await openTestFence({ ...bmc.options, power_timeout: 2 }).powerOff('n1');
	assert.match(off.ok ? '' : off.error, /^off: .* exited with 1: .*the power did not change/);
	assert.deepEqual(await openTestFence().readPower('n1'), { kind: 'on' });
	bmc.setIgnoresPowerCommands(false);
});

test("Pacemaker's delay does not hold up a power-off, and the host can be powered on again", async () => {
	const fence = openTestFence({ ...bmc.options, delay: 600 });
	assert.deepEqual([await fence.powerOff('n1'), bmc.power()], [{ ok: true }, 'off']);
	assert.deepEqual([await fence.powerOn('n1'), bmc.power()], [{ ok: true }, 'on']);
});
