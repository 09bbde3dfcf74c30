/** Tests the findings about unmonitored hosts, and about a second host monitor. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { reportWithoutForecast } from '#checks/report/findings/protection/capacity-findings.ts';
import {
	otherMonitorFindings,
	unmonitoredFindings,
} from '#checks/report/findings/protection/coverage.ts';
import { decideNovaImpairments } from '#checks/report/findings/protection/nova-impairments.ts';
import {
	masakariOf,
	notificationRowOf,
	notifiedIncidentOf,
	settings,
	storedOf,
	worldOf,
} from '#test/support/memory/world.ts';

const service = (host: string, isUp = true) => ({
	id: host,
	host,
	isUp,
	isEnabled: isUp,
	isForcedDown: false,
	disabledReason: null,
	updatedAt: null,
});

for (const [what, services, segment, hosts, missing] of [
	['that only Nova lists', [service('gpu-1')], [], {}, 'agents'],
	['of a segment that no pattern includes', [], ['gpu-1'], { include: ['n*'] }, 'include'],
	['that is excluded', [service('gpu-1')], ['gpu-1'], { exclude: ['gpu-*'] }, null],
	['that Nova lists by its FQDN', [service('N1.example.org')], [], {}, null],
	['that is disabled and down', [service('gpu-1', false)], [], {}, null],
] as const) {
	test(`a host ${what} is ${missing ? '' : 'not '}reported as unmonitored`, () => {
		const world = {
			...worldOf(),
			settings: { ...settings, hosts: { ...settings.hosts, ...hosts } },
		};
		assert.deepEqual(
			unmonitoredFindings(world, masakariOf(segment), services).map(({ why }) => why),
			missing ? [{ name: 'gpu-1', lacks: missing }] : [],
		);
	});
}

for (const [what, foreignRows, count] of [
	['all notifications are ours', [], 0],
	['a foreign notification came just before ours', [notificationRowOf('n1', -30)], 1],
	['only we have notified of a later failure', [notificationRowOf('n2', -7200)], 0],
] as const) {
	test(`another monitor is ${count ? '' : 'not '}reported if ${what}`, () => {
		const facts = masakariOf(['n1', 'n2'], [notificationRowOf('n1', -10), ...foreignRows]);
		assert.equal(
			otherMonitorFindings(facts, storedOf({ incidents: { n1: notifiedIncidentOf('n1', -10) } }))
				.length,
			count,
		);
	});
}

test('an unmonitored host is passed on for an event, and has no all-clear while Nova is away', () => {
	const world = { ...worldOf(), masakari: masakariOf([]) };
	const listed = decideNovaImpairments(
		world,
		{ ok: true, byHost: new Map(), all: [service('gpu-1')] },
		null,
	);
	assert.deepEqual(
		listed.found.map(({ code }) => code),
		['host-unmonitored'],
	);
	const away = decideNovaImpairments(world, { ok: false, error: '503', reason: 'away' }, null);
	assert.deepEqual(away.undecided, ['host-unmonitored', 'no-room']);
});

test('a missing forecast is passed on for an event only if the end of a hold would wait for it', () => {
	const world = { ...worldOf(), masakari: masakariOf([]) };
	const codesWith = (settings: typeof world.settings) =>
		decideNovaImpairments(
			{ ...world, settings },
			null,
			reportWithoutForecast({ kind: 'not-read', about: [] }, null),
		).found.map(({ code }) => code);
	const storm = { ...world.settings.storm, recoverAfterMs: 300_000 };
	assert.deepEqual(codesWith(world.settings), []);
	assert.deepEqual(codesWith({ ...world.settings, storm }), ['no-room']);
});
