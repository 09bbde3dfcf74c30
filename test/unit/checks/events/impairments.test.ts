/** Tests that each finding which ends protection, or foretells that, sends one event and one all-clear. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { alertStatesOf, controllerTriggers } from '#checks/events/decide/controller-triggers.ts';
import { decideImpairments } from '#checks/events/decide/impairments.ts';
import { queueAndSendEvents, queueInMemory } from '#checks/events/send-events.ts';
import { checkMasakari } from '#checks/masakari/check.ts';
import type { Code, Finding } from '#checks/model/finding.ts';
import { alertCodes, findingTraits } from '#checks/model/finding-traits.ts';
import { forgetUnseenHosts, publishFindings } from '#checks/publish-findings.ts';
import { finding } from '#checks/report/findings/findings.ts';
import { publishedUnseenHosts } from '#checks/report/findings/vms/queue-findings.ts';
import { plan } from '#core/decide/plan.ts';
import { updateBmcFaults } from '#core/kv/store.ts';
import type { BmcFault } from '#core/model/kv.ts';
import type { World } from '#core/model/world.ts';
import { observe } from '#core/observe/observe.ts';
import { everyFinding } from '#test/fixtures/samples/every-finding.ts';
import { openCheckedCloud } from '#test/support/memory/checked-cloud.ts';
import { putInKv, runOneCycle, storedIn } from '#test/support/memory/sandbox.ts';
import { now, overrideOf, powerOffFencing } from '#test/support/memory/world.ts';

/** The test worlds list no live voter. */
function withLiveServers<W extends World>(world: W): W {
	const hub = world.reads[world.settings.hub];
	if (!hub?.ok) return world;
	const liveVoters = new Map([...hub.servers].map((name) => [name, name]));
	return { ...world, reads: { ...world.reads, [world.settings.hub]: { ...hub, liveVoters } } };
}

async function openCloud() {
	const { sandbox, operator } = await openCheckedCloud({ fencing: powerOffFencing });
	const queue = queueInMemory();
	let time = now;
	return {
		sandbox,
		operator,
		publish: (self: string, findings: Finding[], { isPartial = false, at = now } = {}) =>
			publishFindings(
				sandbox.open(self),
				{ stored: storedIn(sandbox), now: at },
				'masakari',
				findings,
				{ isPartial },
			),
		failBmcs: (hosts: string[], fault: BmcFault = { kind: 'unusable', error: 'no route' }) =>
			updateBmcFaults(sandbox.open(), () => ({
				faults: Object.fromEntries(hosts.map((host) => [host, fault])),
			})),
		/** Returns what two controllers send in that time. Only the cycles of c1 find `ofCycle`. */
		async eventsIn(minutes: number, ofCycle: Finding[] = []) {
			const current = plan(withLiveServers(await observe(sandbox.open())));
			const sent: string[] = [];
			for (const end = time + minutes * 60_000; time < end; time += 60_000) {
				for (const self of ['c2', 'c1']) {
					const impairments = decideImpairments(self === 'c1' ? ofCycle : [], current);
					const observation = {
						triggers: controllerTriggers(impairments),
						controllerAlerts: alertStatesOf(impairments),
						hosts: null,
					};
					await queueAndSendEvents(queue, observation, {
						self,
						now: () => time,
						hasTimeToSend: () => true,
						send: async ({ level, code }) => {
							sent.push(`${level} ${code}`);
							return null;
						},
					});
				}
			}
			return sent;
		},
	};
}

type Switch = (cloud: Awaited<ReturnType<typeof openCloud>>, isOn: boolean) => unknown;

const byKey =
	(key: string, value: object): Switch =>
	({ sandbox }, isOn) =>
		isOn
			? putInKv(sandbox, key, { version: 1, ...value })
			: sandbox.kv.deleteCas(key, sandbox.kv.read(key)?.ModifyIndex ?? 0);

/** Causes and ends the findings whose facts are in KV. */
const switches: Partial<Record<Code, Switch>> = {
	'controller-cannot-notify': byKey('notifiers/c2', { faults: ['no answer'] }),
	'no-reserved-host': byKey('no-spare/masakari/', { segments: ['az1'] }),
	'disk-full': byKey('full-disk/c2/', { directory: '/var' }),
	'bmc-unreadable': ({ failBmcs }, isOn) => failBmcs(isOn ? ['n1', 'n2'] : []),
	'bmc-foreign': ({ failBmcs }, isOn) => failBmcs(isOn ? ['n1', 'n2'] : [], { kind: 'false-off' }),
	'network-unreadable': ({ sandbox }, isOn) => {
		sandbox.unreadable = isOn ? ['storage'] : [];
		return runOneCycle(sandbox);
	},
};

test('every finding sends the events that it declares', async () => {
	const cloud = await openCloud();
	for (const [code, traits] of Object.entries(findingTraits)) {
		// It cannot be queued in KV: see local-files.test.ts.
		if (code === 'hub-unreadable') continue;
		if ('sentAs' in traits) assert.ok(alertCodes.includes(traits.sentAs), code);
		const found = everyFinding.find((one) => one.code === code) ?? assert.fail(code);
		const eventsWith = async (findings: Finding[], minutes: number) => {
			await switches[found.code]?.(cloud, findings.length > 0);
			for (const self of ['c1', 'c2']) await cloud.publish(self, findings);
			return (await cloud.eventsIn(minutes, findings)).map((one) =>
				one.replace(/^critical/, 'warning'),
			);
		};
		const sends =
			['ends', 'foretells'].includes(traits.effect) &&
			!('sentAs' in traits) &&
			traits.source !== 'command';
		assert.deepEqual(await eventsWith([found, found], 45), sends ? [`warning ${code}`] : []);
		assert.deepEqual(await eventsWith([], 2), sends ? [`info ${code}`] : []);
	}
	assert.deepEqual(Object.keys(storedIn(cloud.sandbox).annotations.findings), []);
});

test('one missed reading of a BMC sends nothing, and the loss of all BMCs pages', async () => {
	const { failBmcs, eventsIn } = await openCloud();
	await failBmcs(['n1']);
	assert.deepEqual(await eventsIn(6), []);
	await failBmcs(['n1', 'n2', 'n3']);
	assert.deepEqual(await eventsIn(3), ['critical bmc-unreadable']);
});

test('a second loss of all BMCs pages, although one BMC has stayed unreadable since the first', async () => {
	const { failBmcs, eventsIn } = await openCloud();
	await failBmcs(['n1', 'n2', 'n3']);
	assert.deepEqual(await eventsIn(3), ['critical bmc-unreadable']);
	await failBmcs(['n1']);
	const whilePartial = await eventsIn(30);
	await failBmcs(['n1', 'n2', 'n3']);
	assert.deepEqual(await eventsIn(3), ['critical bmc-unreadable']);
	assert.deepEqual(whilePartial, ['warning bmc-unreadable']);
});

test('a pause during the loss of all BMCs sends nothing, and neither does its end', async () => {
	const cloud = await openCloud();
	const setPause = byKey('paused', { pauses: { ann: overrideOf() } });
	await cloud.failBmcs(['n1', 'n2', 'n3']);
	assert.deepEqual(await cloud.eventsIn(3), ['critical bmc-unreadable']);
	for (const isOn of [true, false]) {
		await setPause(cloud, isOn);
		assert.deepEqual(await cloud.eventsIn(30), []);
	}
});

test('the BMC of a host that has failed, or is in maintenance, sends nothing', async () => {
	const { sandbox, failBmcs, eventsIn } = await openCloud();
	sandbox.hosts = { ...sandbox.hosts, n1: 'down/down/down' };
	putInKv(sandbox, 'maintenance/n2', overrideOf());
	await failBmcs(['n1', 'n2']);
	assert.deepEqual(await eventsIn(20), []);
});

const expired = finding('certificate-ends', 2, { network: 'storage', days: -1 });

test('neither a failed read nor a stopped controller is an all-clear', async () => {
	const { sandbox, publish, eventsIn } = await openCloud();
	await publish('c2', [expired]);
	assert.deepEqual(await eventsIn(2), ['critical certificate-ends']);
	await publish('c2', [], { isPartial: true });
	sandbox.kv.expire(sandbox.kv.read('controllers/c2')?.Session ?? assert.fail());
	assert.deepEqual(await eventsIn(30), ['warning controller-silent']);
	await publish('c2', []);
	assert.deepEqual(await eventsIn(2), ['info certificate-ends']);
});

test('a finding counts only while its check renews it', async () => {
	const { publish, eventsIn } = await openCloud();
	await publish('c2', [expired], { at: now - 7_200_000 });
	assert.deepEqual(await eventsIn(2), []);
	await publish('c2', [expired]);
	assert.deepEqual(await eventsIn(2), ['critical certificate-ends']);
});

const noForecast = finding('no-room', 1, { doubt: { kind: 'outdated', about: [] } });
const shortage = finding('no-room', 1, {
	name: 'n1',
	vms: 4,
	without_room: 1,
	at_least: 1,
	at_most: 1,
});

for (const [title, first, second] of [
	["one controller's missing forecast hides no shortage", noForecast, shortage],
	['a shortage hides no missing forecast', shortage, noForecast],
] as const) {
	test(title, async () => {
		const { publish, eventsIn } = await openCloud();
		await publish('c1', [first]);
		assert.deepEqual(await eventsIn(45), ['warning no-room']);
		await publish('c2', [second]);
		assert.deepEqual(await eventsIn(45), ['warning no-room']);
		for (const self of ['c1', 'c2']) await publish(self, []);
		assert.deepEqual(await eventsIn(2), ['info no-room']);
	});
}

test('a cache that cannot be written hides no full disk of that controller', async () => {
	const { sandbox, eventsIn } = await openCloud();
	const cache = { directory: '/var/cache/hostmonitor', problem: 'belongs to another user' };
	for (const found of [cache, { directory: '/var' }]) {
		putInKv(sandbox, 'full-disk/c2/', { version: 1, ...found });
		assert.deepEqual(await eventsIn(45), ['warning disk-full']);
	}
});

test('the failure of an unprotected host is no all-clear', async () => {
	const { sandbox, publish, eventsIn } = await openCloud();
	await publish('c1', [finding('out-of-service', 1, { name: 'n1' })]);
	assert.deepEqual(await eventsIn(6), ['warning out-of-service']);
	const eventsWith = async (n1: 'down/down/down' | 'up/up/up') => {
		sandbox.hosts = { ...sandbox.hosts, n1 };
		await checkMasakari(
			sandbox.open(),
			{ kvPrefix: 'hostmonitor', autoReturnToService: false },
			() => null,
		);
		return await eventsIn(2);
	};
	assert.deepEqual(await eventsWith('down/down/down'), []);
	assert.deepEqual(await eventsWith('up/up/up'), ['info out-of-service']);
});

const unseen = (...names: string[]) => finding('queues-unseen', 1, { names });

test('the failure of a host does not hide that its queue is unseen', async () => {
	const { sandbox, publish, eventsIn } = await openCloud();
	sandbox.hosts = { ...sandbox.hosts, n1: 'down/down/down' };
	await publish('c1', [unseen('n1')]);
	assert.deepEqual(await eventsIn(4), ['warning queues-unseen']);
});

test('the warning about an unseen queue ends although its host is still down', async () => {
	const { sandbox, publish, eventsIn } = await openCloud();
	await publish('c1', [unseen('n1')]);
	assert.deepEqual(await eventsIn(4), ['warning queues-unseen']);
	sandbox.hosts = { ...sandbox.hosts, n1: 'down/down/down' };
	const cloud = { stored: storedIn(sandbox), now };
	await publishFindings(sandbox.open('c1'), cloud, 'masakari', [], { hasFailed: () => true });
	assert.deepEqual(await eventsIn(2), ['info queues-unseen']);
});

test('a run that began before another controller deleted a queue does not call it unseen again', async () => {
	const { sandbox, publish } = await openCloud();
	await publish('c2', [unseen('n1', 'n2', 'n3')]);
	const stored = storedIn(sandbox);
	await forgetUnseenHosts(sandbox.open('c1'), stored, ['n1']);
	await publishFindings(sandbox.open('c2'), { stored, now }, 'masakari', [unseen('n1', 'n2')]);
	assert.deepEqual(publishedUnseenHosts(storedIn(sandbox), ['c2']), ['n2', 'n3']);
});

test('a token that is unfit for start_vms is one warning, which a failed test does not end', async () => {
	const { sandbox, operator, eventsIn } = await openCloud();
	const eventsWith = async (fault: 'cinder-refuses' | 'unknown' | null, actsOnVms = true) => {
		const context = sandbox.open();
		const nova = { ...(operator().nova ?? assert.fail()), readTokenFault: async () => fault };
		const settings = { ...context.settings, ...(actsOnVms && { startsVms: true as const }) };
		const config = { kvPrefix: 'hostmonitor', autoReturnToService: false };
		await checkMasakari({ ...context, nova, settings }, config, () => null);
		return (await eventsIn(32)).filter((event) => event.endsWith('nova-refuses'));
	};
	assert.deepEqual(await eventsWith('cinder-refuses', false), []);
	assert.deepEqual(await eventsWith('cinder-refuses'), ['warning nova-refuses']);
	assert.deepEqual(await eventsWith('unknown'), []);
	assert.deepEqual(await eventsWith(null), ['info nova-refuses']);
});
