/** What a VM's action log shows. Each row has the oldest action first. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
	type ActionLog,
	hasMasakariEvacuated,
	isLockOfMasakari,
	stopCauseIn,
} from '#core/vms/decide/action-log.ts';

const outageAt = 86_400_000;

/** Parses `USER:ACTION` words. Those before `|` are a day older than the outage, and `!` marks a failure. */
function logOf(text: string): ActionLog {
	const actionsAt = (words: string, part: number) =>
		[...words.matchAll(/(\w+):(\w+)(!?)/g)].map(([, user = '', name = '', mark]) => ({
			...{ name, user: user === 'nova' ? null : user, at: part * outageAt },
			...(mark && { hasFailed: true as const }),
		}));
	return `ann:create ${text}`.split('|').flatMap(actionsAt).reverse();
}

const byMasakari = 'ha:lock ha:resetState ha:evacuate';

for (const [log, expected] of [
	['|', null],
	['| nova:stop', 'nova'],
	['| ann:stop', 'owner'],
	['| ann:stop!', 'owner'],
	['| nova:stop ann:start', null],
	['| nova:stop ann:reboot', null],
	['| nova:stop ann:start! ann:lock', 'nova'],
	['ann:stop | nova:stop', 'owner'],
	['ann:stop! | nova:stop', 'nova'],
	['ann:stop ann:start | nova:stop', 'nova'],
	['ann:pause | nova:stop', 'pause'],
	[`| ann:stop ${byMasakari}! ha:unlock`, 'owner'],
	[`| ann:shelve ${byMasakari}! ha:unlock`, 'owner'],
	[`| ann:delete ${byMasakari}! ha:unlock ${byMasakari} ha:stop`, 'deletion'],
	[`| ${byMasakari} ha:stop ha:resetState ha:unlock`, null],
	[`| ${byMasakari} ha:unlock ann:stop`, 'owner'],
	[`ann:stop ${byMasakari} ha:unlock | nova:stop`, 'nova'],
	['bob:evacuate | bob:stop', 'owner'],
] as const) {
	test(`after "${log}", the cause of a stop is ${expected}`, () => {
		assert.equal(stopCauseIn(logOf(log), outageAt), expected);
	});
}

for (const [log, isLastMove, isLastLock] of [
	[`| ${byMasakari}`, true, true],
	[`| ${byMasakari}! bob:evacuate`, false, true],
	[`| ${byMasakari}! ha:evacuate`, false, true],
	[`| ${byMasakari}! ha:unlock ann:lock bob:evacuate`, false, false],
	['| ha:lock bob:evacuate', false, true],
	['bob:lock | bob:evacuate', false, false],
	['ann:create | ha:lock', false, true],
	['ann:create | ann:lock', false, false],
	// The creation is on a later page of the log.
	['bob:reboot | ann:lock', false, false],
] as const) {
	test(`after "${log}", Masakari has sent the last move: ${isLastMove}, and the last lock: ${isLastLock}`, () => {
		assert.equal(hasMasakariEvacuated(logOf(log), 1), isLastMove);
		assert.equal(isLockOfMasakari(logOf(log), outageAt), isLastLock);
	});
}
