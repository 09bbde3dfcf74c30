/** Tests what happens to a fenced host that runs again before its evacuation has ended (I12). */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decideTriggers } from '#checks/events/decide/event-triggers.ts';
import { decideQueue } from '#checks/events/decide/outbox.ts';
import { decidePipelineFindings } from '#checks/report/findings/pipeline/pipeline-findings.ts';
import { powerOffObjection } from '#core/decide/fencing/early-return.ts';
import { reasons } from '#core/messages/reasons.ts';
import type { NotificationStatus } from '#core/model/incident.ts';
import type { Settings } from '#core/model/settings.ts';
import { parseBmcFaults } from '#core/schema/kv/stored.ts';
import {
	createFencingSandbox,
	fourHealthyHosts,
	makeNovaBusy,
} from '#test/support/memory/fencing.ts';
import { runOperatorCommand } from '#test/support/memory/operator.ts';
import { incidentIn, putInKv, runOneCycle, storedIn } from '#test/support/memory/sandbox.ts';
import {
	notifiedIncidentOf,
	now,
	overrideOf,
	powerOffFencing,
} from '#test/support/memory/world.ts';

/** Returns a sandbox in which n1 is fenced and forced down, and Masakari is evacuating it. */
async function duringEvacuation() {
	const sandbox = createFencingSandbox('down/down/down', {
		fencing: { ...powerOffFencing, forceDown: true },
	});
	/** What a test may change: Masakari's status (null: no answer), and the controller's context. */
	const given: {
		status: NotificationStatus | null;
		settings: Partial<Settings>;
		isQuorumTight: boolean;
	} = {
		status: 'running',
		settings: {},
		isQuorumTight: false,
	};
	const { masakari, settings, readNetworks } = sandbox.open();
	masakari.readNotificationStatus = async () =>
		given.status ? { ok: true, status: given.status } : { ok: false, error: '503' };
	const readWithQuorum: typeof readNetworks = async (...args) => {
		const reads = await readNetworks(...args);
		const hub = reads[settings.hub];
		if (!given.isQuorumTight || !hub?.ok) return reads;
		const liveVoters = new Map([
			['n1', 'n1'],
			['c1', 'c1'],
		]);
		return { ...reads, [settings.hub]: { ...hub, voterCount: 3, liveVoters } };
	};
	const cycle = (self = 'c1') =>
		runOneCycle(sandbox, self, {
			settings: { ...settings, ...given.settings },
			readNetworks: readWithQuorum,
		});
	const run = async (count: number, self?: string) => {
		for (let i = 0; i < count; i++) {
			await cycle(self);
			sandbox.advanceSeconds(10);
		}
	};
	await run(10);
	assert.equal(incidentIn(sandbox)?.masakari_status, 'running');
	sandbox.onMaintenance.add('n1');
	// A move has been tried, so no boot is harmless.
	sandbox.nova.evacuations = [{ vm: 'vm1', status: 'error', to: null }];
	const boot = () => {
		sandbox.bmcs['n1'] = { power: 'on' };
		sandbox.hosts = fourHealthyHosts;
	};
	return {
		sandbox,
		given,
		run,
		boot,
		cycle,
		/** The power-offs after the first. */
		offs: () => sandbox.requests().filter((request) => request === 'off n1').length - 1,
		critical: async () =>
			decidePipelineFindings((await cycle()).plan).flatMap(({ level, code, why }) =>
				level === 2 ? ['returned' in why ? `${code} ${why.returned?.state}` : code] : [],
			),
	};
}
type Evacuating = Awaited<ReturnType<typeof duringEvacuation>>;

test('a fenced host that boots during its evacuation is powered off again, and pages until that is acknowledged', async () => {
	const { sandbox, given, run, boot, offs, critical, cycle } = await duringEvacuation();
	boot();
	await run(1);
	await run(12);
	assert.deepEqual(
		[offs(), sandbox.posts.length, await critical()],
		[1, 1, ['vms-run-twice down']],
	);
	assert.equal(incidentIn(sandbox)?.outages, undefined, 'its new outage is no second failure');
	given.status = 'finished';
	await run(1);
	boot();
	await run(5);
	assert.deepEqual([offs(), incidentIn(sandbox)], [1, undefined]);
	const observation = decideTriggers((await cycle()).plan);
	assert.deepEqual(
		decideQueue([], observation, { self: 'c1', now })
			.filter(({ host }) => host === 'n1')
			.map(({ level, code }) => `${level} ${code}`),
		['critical vms-run-twice'],
	);
	await runOperatorCommand(sandbox, 'acknowledge', 'n1');
	assert.deepEqual(await critical(), []);
});

test('a harmless boot has no alert, but the next one has if the host stays on', async () => {
	const { sandbox, run, boot, offs, critical } = await duringEvacuation();
	sandbox.nova.evacuations = [];
	boot();
	await run(12);
	assert.deepEqual([offs(), await critical()], [1, []]);
	putInKv(sandbox, 'paused', pause);
	boot();
	await run(3);
	assert.deepEqual(await critical(), ['vms-run-twice left-on']);
});

test('only a host that has stayed off since its proof is shown as powered off', async () => {
	const { run, boot, cycle } = await duringEvacuation();
	const proofs = async () =>
		decidePipelineFindings((await cycle()).plan).flatMap(({ code, why }) =>
			code === 'host-reported' ? [why.proof] : [],
		);
	assert.deepEqual(await proofs(), ['power']);
	boot();
	await run(1);
	assert.deepEqual(await proofs(), [undefined]);
});

test('a busy Nova does not cost the second power-off a single cycle', async () => {
	const { sandbox, run, boot, offs } = await duringEvacuation();
	makeNovaBusy(sandbox);
	boot();
	await run(3);
	assert.equal(offs(), 1);
});

test('a power-off that was never sent does not count as one of the three', async () => {
	const { sandbox, run, boot, offs } = await duringEvacuation();
	const powerOff = async () => ({ ok: false, error: 'busy' }) as const;
	const fence = { ...sandbox.open().fence, powerOff };
	// Masakari has disabled the host, which therefore gets no VMs although it loses its `forced_down`.
	sandbox.nova.service = { ...(sandbox.nova.service ?? assert.fail()), isEnabled: false };
	boot();
	for (let i = 0; i < 12; i++) {
		await runOneCycle(sandbox, 'c1', { fence });
		sandbox.advanceSeconds(10);
	}
	await run(4);
	assert.equal(offs(), 1);
});

test('a fenced host that keeps booting is powered off three more times, and then left on', async () => {
	const { run, boot, offs, critical } = await duringEvacuation();
	for (let i = 0; i < 5; i++) {
		boot();
		await run(6);
	}
	assert.deepEqual([offs(), await critical()], [3, ['vms-run-twice left-on']]);
});

test('a fenced host whose agents stay down is powered off again once Nova receives its heartbeats', async () => {
	const { sandbox, run, offs, critical } = await duringEvacuation();
	const touchService = async () => {
		const { nova, open } = sandbox;
		nova.service = nova.service && { ...nova.service, updatedAt: open().clock.now() };
		await run(1);
	};
	sandbox.bmcs['n1'] = { power: 'on' };
	for (let i = 0; i < 2; i++) {
		await run(7);
		await touchService();
	}
	await run(4);
	assert.equal(offs(), 0, "neither the BMC alone nor Masakari's retry shows a running host");
	for (let i = 0; i < 8 && offs() === 0; i++) await touchService();
	await run(12);
	assert.deepEqual([offs(), await critical()], [1, ['vms-run-twice down']]);
});

const pause = { version: 1, pauses: { work: overrideOf() } };
const changeService = ({ sandbox: { nova } }: Evacuating, changes: object) => {
	nova.service = nova.service && { ...nova.service, ...changes };
};
const obstacles: Readonly<Record<string, (each: Evacuating) => unknown>> = {
	'recoveries are paused': ({ sandbox }) => putInKv(sandbox, 'paused', pause),
	'it is in maintenance': ({ sandbox }) => putInKv(sandbox, 'maintenance/n1', overrideOf()),
	'the mode is observe': ({ given }) => Object.assign(given.settings, { mode: 'observe' }),
	'the fencing mode is verify': ({ given }) =>
		Object.assign(given.settings, { fencing: { ...powerOffFencing, mode: 'verify' } }),
	'the hub needs it for its quorum': ({ given }) => Object.assign(given, { isQuorumTight: true }),
	"its BMC is known to be another host's": ({ sandbox }) =>
		putInKv(
			sandbox,
			'bmcs/c1',
			parseBmcFaults.stringify({ faults: { n1: { kind: 'false-off' } } }),
		),
	'its BMC has reported off for a minute while it was up': async ({ sandbox, run, boot }) => {
		sandbox.bmcs['n1'] = { power: 'off' };
		// Its first seconds may be old gossip.
		await run(2 + 9);
		boot();
	},
	'its BMC does not answer': ({ sandbox }) =>
		Object.assign(sandbox.bmcs['n1'] ?? {}, { error: 'timeout' }),
	'Masakari does not answer': ({ given }) => Object.assign(given, { status: null }),
	'its forced_down was withdrawn': (each) => changeService(each, { isForcedDown: false }),
	'a busy Nova shows that its forced_down was withdrawn': (each) => {
		changeService(each, { isForcedDown: false });
		makeNovaBusy(each.sandbox);
	},
	'a pause begins while a busy Nova is awaited': ({ sandbox }) =>
		makeNovaBusy(sandbox, () => putInKv(sandbox, 'paused', pause)),
	'the evacuation ends while a busy Nova is awaited': ({ sandbox, given }) =>
		makeNovaBusy(sandbox, () => Object.assign(given, { status: 'finished' })),
	'the evacuation ends just before the power-off': async ({ given, run }) => {
		await run(1);
		given.status = 'finished';
	},
	'a pause begins just before the commit': async ({ sandbox, run }) => {
		await run(1);
		sandbox.after('readNetworks', () =>
			sandbox.after('readNetworks', () => putInKv(sandbox, 'paused', pause)),
		);
	},
	'an earlier release has closed its incident': async ({ sandbox, run }) => {
		await run(1);
		const { value, index } = storedIn(sandbox).incidents['n1'] ?? assert.fail();
		const closed_at = sandbox.open().clock.now();
		putInKv(sandbox, 'history/20261122T120200Z-n1', { ...value, closed_at, reason: 'returned' });
		sandbox.kv.deleteCas('hosts/n1', index);
	},
};
for (const [name, apply] of Object.entries(obstacles)) {
	test(`a fenced host that boots during its evacuation pages, and keeps its power, if ${name}`, async () => {
		const evacuating = await duringEvacuation();
		evacuating.boot();
		await apply(evacuating);
		await evacuating.run(10);
		assert.equal(evacuating.offs(), 0);
		assert.match((await evacuating.critical()).join(), /^vms-run-twice/);
	});
}

test("a host that Nova's answer keeps on is shown as left on, until that answer changes", async () => {
	const evacuating = await duringEvacuation();
	evacuating.boot();
	changeService(evacuating, { isForcedDown: false });
	await evacuating.run(4);
	// This outlasts a reading of the BMC.
	for (let i = 0; i < 10; i++) {
		assert.deepEqual(await evacuating.critical(), ['vms-run-twice left-on']);
		await evacuating.run(1);
	}
	changeService(evacuating, { isForcedDown: true });
	await evacuating.run(3);
	const { objection } = storedIn(evacuating.sandbox).annotations['early-return']['n1']?.value ?? {};
	assert.deepEqual([evacuating.offs(), objection], [1, undefined]);
});

for (const status of ['finished', 'failed'] as const) {
	test(`a fenced host that boots once its evacuation has ${status} keeps its power, and is no early return`, async () => {
		const { sandbox, given, run, boot, offs } = await duringEvacuation();
		given.status = status;
		boot();
		await run(1);
		assert.deepEqual(Object.keys(storedIn(sandbox).annotations['early-return']), []);
		await run(5);
		assert.deepEqual([offs(), incidentIn(sandbox)], [0, undefined]);
	});
}

test('the incident of a fenced host stays open during its evacuation, until an operator takes over', async () => {
	const { sandbox, run, boot, offs } = await duringEvacuation();
	putInKv(sandbox, 'paused', pause);
	boot();
	await run(6);
	assert.ok(incidentIn(sandbox));
	await runOperatorCommand(sandbox, 'acknowledge', 'n1');
	putInKv(sandbox, 'paused', { version: 1, pauses: {} });
	await run(6);
	assert.deepEqual([offs(), incidentIn(sandbox)], [0, undefined]);
});

test('an acknowledged host that boots during its evacuation is not powered off again', async () => {
	const { sandbox, run, boot, offs } = await duringEvacuation();
	boot();
	await run(3);
	await runOperatorCommand(sandbox, 'acknowledge', 'n1');
	boot();
	await run(10);
	assert.equal(offs(), 1);
});

test('a controller that boots during its own evacuation leaves its power-off to the others', async () => {
	const { run, boot, offs } = await duringEvacuation();
	boot();
	await run(4, 'n1');
	assert.equal(offs(), 0);
});

const service = {
	id: 's',
	host: 'n1',
	isUp: true,
	isEnabled: true,
	isForcedDown: false,
	disabledReason: null,
	updatedAt: now,
};
for (const [name, status, flags, expected] of [
	['Masakari has disabled it', 'running', { isEnabled: false }, null],
	['Nova may schedule VMs to it', 'new', {}, reasons.inServiceAgain],
	['Nova has it down, and Masakari has not begun', 'new', { isUp: false }, null],
	['somebody has enabled it since', 'running', { isUp: false }, reasons.inServiceAgain],
	['Nova does not answer, and Masakari has begun', 'error', null, null],
	['Nova does not answer, and Masakari has not begun', 'new', null, reasons.serviceUnknown],
] as const) {
	test(`a host that was not forced down ${expected ? 'keeps its power' : 'may be powered off again'} if ${name}`, () => {
		const found = flags && { ...service, ...flags };
		assert.equal(powerOffObjection(notifiedIncidentOf('n1', 0), status, found), expected);
	});
}

test('a host that was left on keeps its power if Nova has it down later', () => {
	const down = { ...service, isUp: false };
	const objection = powerOffObjection(notifiedIncidentOf('n1', 0), 'new', down, true);
	assert.equal(objection, reasons.inServiceAgain);
});
