/** Tests when a refused password is tried again. Each attempt stands for a new process. */

import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { CredentialsError } from '#core/base/errors.ts';
import { decideLoginNeed } from '#core/decide/needs.ts';
import { openLoginBackoff } from '#core/io/openstack/login-backoff.ts';
import type { LoginNeed } from '#core/model/openstack.ts';
import { cloudAt, directory } from '#test/fixtures/samples/clouds.ts';
import { healthyExcept, planAfter, viewOf } from '#test/support/memory/world.ts';

const refusal = new CredentialsError('password', '401');
const late: LoginNeed = { waitingHosts: [], retriesEarly: false };

/** Returns a function that tells whether a login at that second reaches Keystone. */
function openController() {
	const cache = mkdtempSync(join(directory, 'cache-'));
	return async (
		second: number,
		{ need = late, secret = 'old', isTest = false, error = refusal as Error | null } = {},
	) => {
		let isSent = false;
		const options = { readNeed: async () => need, isTest, now: () => second * 1000 };
		const withBackoff = openLoginBackoff(cache, cloudAt('http://ks', { secret }), options);
		await withBackoff(async () => {
			isSent = true;
			if (error) throw error;
		}).catch((thrown) => assert.deepEqual(thrown, isSent ? error : refusal));
		return isSent;
	};
}

const schedules: readonly (readonly [string, (second: number) => LoginNeed, number[]])[] = [
	['by the first controller', () => ({ ...late, retriesEarly: true }), [0, 60, 360]],
	['by the others', () => late, [0, 900]],
	[
		'once a host has failed',
		(second) => ({ ...late, waitingHosts: second < 750 ? [] : ['n1'] }),
		[0, 750, 765, 795, 855],
	],
];
for (const [what, needAt, expected] of schedules) {
	test(`${what}, a refused password is tried at ${expected.join(', ')} s`, async () => {
		const tries = openController();
		const sent: number[] = [];
		for (let second = 0; second <= 900; second += 15)
			if (await tries(second, { need: needAt(second) })) sent.push(second);
		assert.deepEqual(sent, expected);
	});
}

for (const [what, change] of [
	['a new password', { secret: 'new' }],
	["an operator's test", { isTest: true }],
] as const) {
	test(`${what} is tried at once, and its success ends the pause`, async () => {
		const tries = openController();
		await tries(0);
		assert.deepEqual([await tries(1, { ...change, error: null }), await tries(2)], [true, true]);
	});
}

test('an outage of Keystone uses up no attempt, and of two processes only one tries', async () => {
	const tries = openController();
	await tries(0);
	await tries(900, { error: new Error('503') });
	assert.deepEqual(await Promise.all([tries(901), tries(901)]), [true, false]);
});

test('only the first controller retries early, until another one works', () => {
	const earlyWith = (notifiers: Record<string, string[]>) => {
		const { stored } = planAfter(40, { kv: { notifiers } }, { c2: viewOf({}) }).world;
		return ['c1', 'c2'].filter((self) => decideLoginNeed(stored, self).retriesEarly);
	};
	assert.deepEqual(earlyWith({ c1: ['401'], c2: ['401'] }), ['c1']);
	assert.deepEqual(earlyWith({ c2: ['401'] }), ['c1', 'c2']);
});

test('a failed host makes the login urgent', () => {
	const { stored } = planAfter(40, healthyExcept({ n1: 'down/down/down' })).world;
	assert.deepEqual(decideLoginNeed(stored, 'c1').waitingHosts, ['n1']);
});
