/** Tests which answers of a host's devices are believed, and when a device is asked for its identity. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Outlet } from '#core/io/fence/guarded-outlets.ts';
import { powerControl } from '#core/io/fence/power-control.ts';
import type { BmcDistrust } from '#core/model/kv.ts';

interface Devices {
	readonly bmc: 'on' | 'off';
	readonly pdu?: 'on' | 'off';
	readonly owner?: string | null;
	readonly distrust?: BmcDistrust;
}

function fenceOf({ bmc, pdu, owner = 'n1', distrust }: Devices) {
	const calls: string[] = [];
	const outletOf = (name: string, kind: 'on' | 'off'): Outlet => ({
		device: async () => name,
		read: async () => ({ kind }),
		switch: async (action) => {
			calls.push(`${action} ${name}`);
			return { ok: true };
		},
	});
	const readOwner = async () => {
		calls.push('identify');
		return owner;
	};
	const outlets = {
		primary: [{ ...outletOf('bmc', bmc), readOwner }],
		fallback: pdu ? [outletOf('pdu', pdu)] : [],
	};
	const trust = {
		distrustOf: () => distrust,
		recordOwner: async (_: string, found: string) => void calls.push(`record ${found}`),
	};
	const clock = { uptime: () => 0 };
	return { calls, fence: powerControl(() => outlets, { clock, timeoutMs: 10_000, trust }) };
}

const [falseOff, longSilent] = [{ kind: 'false-off' }, { kind: 'long-silent' }] as const;

for (const [title, devices, kind, calls] of [
	['an "on" needs no identity', { bmc: 'on' }, 'on', []],
	['a series of "off" needs the identity once', { bmc: 'off' }, 'off', ['identify']],
	['an "off" counts without an identity', { bmc: 'off', owner: null }, 'off', ['identify']],
	[
		'an "off" is a failure, because it is another host\'s',
		{ bmc: 'off', owner: 'n2' },
		'error',
		['identify', 'record n2'],
	],
	['a stuck BMC may still say "on"', { bmc: 'on', distrust: falseOff }, 'on', []],
	[
		'no "off" counts after a false one',
		{ bmc: 'off', pdu: 'off', distrust: falseOff },
		'error',
		['identify'],
	],
	[
		'a PDU confirms for a long silent BMC',
		{ bmc: 'off', pdu: 'off', distrust: longSilent },
		'off',
		['identify'],
	],
] as const) {
	test(title, async () => {
		const { fence, calls: made } = fenceOf(devices);
		const readings = [await fence.readPower('n1'), await fence.readPower('n1')];
		assert.deepEqual([readings.map((one) => one.kind), made], [[kind, kind], calls]);
	});
}

for (const [title, action, devices, calls] of [
	['the own BMC is switched off', 'powerOff', { bmc: 'on' }, ['identify', 'off bmc']],
	[
		'a BMC without an identity is switched off',
		'powerOff',
		{ bmc: 'on', owner: null },
		['identify', 'off bmc'],
	],
	[
		"nothing is switched off by another host's BMC",
		'powerOff',
		{ bmc: 'on', pdu: 'on', owner: 'n2' },
		['identify', 'record n2'],
	],
	[
		"nothing is switched on by another host's BMC",
		'powerOn',
		{ bmc: 'off', owner: 'n2' },
		['identify', 'record n2'],
	],
	[
		'nothing is switched off after a false "off"',
		'powerOff',
		{ bmc: 'off', pdu: 'on', distrust: falseOff },
		['identify'],
	],
	[
		'a PDU cuts the power for a long silent BMC',
		'powerOff',
		{ bmc: 'off', pdu: 'on', distrust: longSilent },
		['identify', 'off pdu'],
	],
] as const) {
	test(title, async () => {
		const { fence, calls: made } = fenceOf(devices);
		const { ok } = await fence[action]('n1');
		assert.deepEqual([made, ok], [calls, calls.some((call) => call.startsWith('off'))]);
	});
}

test('the "off" of a long silent BMC is enough for a power-on', async () => {
	const { fence } = fenceOf({ bmc: 'off', distrust: longSilent });
	assert.equal((await fence.readPower('n1', undefined, { needsProof: false })).kind, 'off');
});
