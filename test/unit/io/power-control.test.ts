/** Tests how the outlets of a host and of its fallback are combined, with outlets in memory. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import type { DeviceLocks } from '#core/io/fence/device-queue.ts';
import type { Outlet } from '#core/io/fence/guarded-outlets.ts';
import { powerControl } from '#core/io/fence/power-control.ts';

/** `dead` does not answer. `stuck` is on, and fails to switch. `shared` is also another host's. */
type State = 'on' | 'off' | 'dead' | 'stuck' | 'shared';

/** Returns a fence for one host, and the calls of its outlets, which are named `p0`, `f0` and so on. */
function fenceOf(
	primary: readonly State[],
	fallback: readonly State[] = [],
	options: { readonly readsAllOutlets?: boolean; readonly locks?: DeviceLocks } = {},
) {
	const calls: string[] = [];
	const outletOf = (name: string, initial: State): Outlet => {
		let state = initial;
		return {
			...(state === 'shared' && { refusal: 'shared' }),
			device: async () => name,
			read: async (timeoutMs) => {
				calls.push(`read ${name} ${timeoutMs / 1000}`);
				if (state === 'dead') return { kind: 'error', error: 'dead' };
				return { kind: state === 'off' ? 'off' : 'on' };
			},
			switch: async (action, timeoutMs) => {
				calls.push(`${action} ${name} ${timeoutMs / 1000}`);
				if (state === 'dead' || state === 'stuck') return { ok: false, error: state };
				state = action;
				return { ok: true };
			},
		};
	};
	const outlets = {
		primary: primary.map((state, i) => outletOf(`p${i}`, state)),
		fallback: fallback.map((state, i) => outletOf(`f${i}`, state)),
	};
	const setup = { clock: { uptime: () => 0 }, timeoutMs: 10_000, ...options };
	return { calls, fence: powerControl(() => outlets, setup) };
}

const readings: readonly (readonly [State[], State[], proof: string, check: string])[] = [
	[['off', 'off'], [], 'off', 'off'],
	[['off', 'on'], [], 'on', 'error'],
	[['off', 'dead'], [], 'error', 'error'],
	[['dead', 'on'], [], 'on', 'error'],
	[['off', 'shared'], [], 'error', 'error'],
	[['dead'], ['off', 'off'], 'off', 'off'],
	[['dead'], ['off', 'on'], 'on', 'error'],
	[['off', 'dead'], ['dead', 'off'], 'error', 'error'],
	[['on'], ['on', 'dead'], 'on', 'error'],
	[['on'], ['on', 'on'], 'on', 'on'],
];
for (const [primary, fallback, proof, check] of readings) {
	test(`outlets [${primary}] with the fallback [${fallback}] read as ${proof}, in the check as ${check} (I10)`, async () => {
		const kindOf = async (readsAllOutlets: boolean) =>
			(await fenceOf(primary, fallback, { readsAllOutlets }).fence.readPower('n1')).kind;
		assert.deepEqual([await kindOf(false), await kindOf(true)], [proof, check]);
	});
}

test('every outlet is switched off, and one that has answered gets two minutes', async () => {
	const { fence, calls } = fenceOf(['on', 'on']);
	assert.deepEqual(await fence.powerOff('n1'), { ok: true });
	assert.deepEqual(calls, ['read p0 10', 'off p0 120', 'read p1 10', 'off p1 120']);
});

test('a power-off fails if any outlet fails, and the others are switched all the same', async () => {
	const { fence, calls } = fenceOf(['stuck', 'on']);
	assert.deepEqual(await fence.powerOff('n1'), { ok: false, error: 'off: outlet 1 of 2: stuck' });
	assert.equal(calls.at(-1), 'off p1 120');
});

test('a dead BMC costs one timeout before its fallback, and less in each reading afterwards', async () => {
	const { fence, calls } = fenceOf(['dead'], ['on']);
	await fence.powerOff('n1');
	assert.deepEqual(await fence.readPower('n1'), { kind: 'off', source: 'fallback' });
	assert.deepEqual(calls, ['read p0 10', 'read f0 10', 'off f0 120', 'read p0 3', 'read f0 10']);
});

test('no outlet is switched if one is also that of another host', async () => {
	const { fence, calls } = fenceOf(['on', 'shared']);
	assert.deepEqual([(await fence.powerOff('n1')).ok, calls], [false, []]);
});

test('a power-off that is no longer allowed is not sent to the fallback either', async () => {
	const { fence, calls } = fenceOf(['on'], ['on']);
	assert.equal((await fence.powerOff('n1', async () => false)).ok, false);
	assert.deepEqual(calls, ['read p0 10', 'read f0 10']);
});

test("a power-on switches every outlet, the fallback's first", async () => {
	const { fence, calls } = fenceOf(['off'], ['off', 'off']);
	assert.deepEqual(await fence.powerOn('n1'), { ok: true });
	assert.deepEqual(calls, ['on f0 120', 'on f1 120', 'on p0 120']);
});

test('a power-on that fails at the BMC succeeds only if the fallback has cut the power', async () => {
	const { fence } = fenceOf(['stuck'], ['on']);
	assert.deepEqual(await fence.powerOn('n1'), { ok: false, error: 'on: stuck' });
	await fence.powerOff('n1');
	assert.deepEqual(await fence.powerOn('n1'), { ok: true });
});

test('a device that stays locked is not read by a routine, but delays a fencing round only once', async () => {
	const waits: number[] = [];
	const locks: DeviceLocks = async (_, { until }) => {
		waits.push(until);
		return null;
	};
	const { fence, calls } = fenceOf(['on'], [], { locks });
	const routine = await fence.readPower('n1', 20_000, { isRoutine: true });
	assert.deepEqual([routine.kind === 'error' && routine.isDeviceBusy, calls], [true, []]);
	assert.deepEqual(await fence.powerOff('n1'), { ok: true });
	assert.deepEqual(await fence.readPower('n1'), { kind: 'off' });
	assert.deepEqual(waits, [17, 135, 0]);
});

test('a routine reading leaves the PDU free while another process is waiting for the BMC', async () => {
	const locks: DeviceLocks = async (device) => (device === 'p0' ? null : async () => {});
	const { fence, calls } = fenceOf(['dead'], ['on'], { locks });
	const routine = await fence.readPower('n1', 20_000, { isRoutine: true });
	assert.deepEqual([routine.kind === 'error' && routine.isDeviceBusy, calls], [true, []]);
});

test('one process logs in to a device once at a time, and to several devices at once', async () => {
	const active: string[] = [];
	const seen = new Set<string>();
	const outletOn = (device: string): Outlet => ({
		device: async () => device,
		switch: async () => ({ ok: true }),
		read: async () => {
			active.push(device);
			seen.add(active.toSorted().join());
			await setImmediate();
			active.splice(active.indexOf(device), 1);
			return { kind: 'on' };
		},
	});
	const outletsOf = (host: string) => ({ primary: [outletOn(host.charAt(0))], fallback: [] });
	const fence = powerControl(outletsOf, { clock: { uptime: () => 0 }, timeoutMs: 1000 });
	await Promise.all(['a1', 'a2', 'a3', 'b1'].map((host) => fence.readPower(host)));
	assert.deepEqual([...seen].sort(), ['a', 'a,b']);
});

test('a broken fencing file is read once for all hosts, and again for the next question', (t) => {
	const outletsOf = t.mock.fn((_host: string) => 'fencing.yaml:3: is not valid YAML');
	const fence = powerControl(outletsOf, { clock: { uptime: () => 0 }, timeoutMs: 1000 });
	assert.deepEqual(fence.hostsWithoutEntry(['n1', 'n2', 'n3']), []);
	assert.equal(outletsOf.mock.callCount(), 1);
	outletsOf.mock.mockImplementation(() => 'no fence agent is configured for this host');
	assert.deepEqual(fence.hostsWithoutEntry(['n1', 'n2']), ['n1', 'n2']);
});
