import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readPermission } from '../../../handlers/lib/act/permission.ts';
import type { PermissionResult } from '../../../handlers/lib/decide/recovery/notification.ts';
import { createSandbox, put, storedIn } from '../../fixtures/memory/effects.ts';
import { now, quiet } from '../../fixtures/memory/world.ts';

const day = 86_400;
const endsAt = now + 90 * day * 1000;
const granted = (seconds: number) => {
	return { asked_at: now + seconds * 1000, refusal: null, ends_at: endsAt };
};

/** A cloud whose controllers ask whether they may notify; `asked` has each one that asked Masakari. */
function open() {
	const scene = createSandbox(quiet);
	const asked: string[] = [];
	let answer: () => Promise<PermissionResult> = async () => ({ ok: true });
	return {
		scene,
		asked,
		answerWith: (next: typeof answer) => {
			answer = next;
		},
		ask: (self: string, digest = 'monitor') => {
			const context = scene.open(self);
			const mayNotify = () => {
				asked.push(self);
				return answer();
			};
			const masakari = { ...context.masakari, mayNotify };
			const requester = { digest, credentialsEnd: async () => endsAt };
			return readPermission({ ...context, masakari }, storedIn(scene), requester);
		},
	};
}

test('an answer of Masakari stands for a day', async () => {
	const { scene, asked, ask } = open();
	assert.deepEqual(await ask('c1'), granted(0));
	scene.pass(day - 1);
	assert.deepEqual(await ask('c2'), granted(0));
	assert.equal(asked.length, 1);
	scene.pass(1);
	assert.deepEqual(await ask('c3'), granted(day));
	assert.equal(asked.length, 2);
});

test('other credentials are asked for at once, and those that nobody uses are forgotten after a week', async () => {
	const { scene, asked, ask } = open();
	await ask('c1');
	assert.deepEqual([await ask('c1', 'another'), asked.length], [granted(0), 2]);
	scene.pass(7 * day);
	await ask('c1');
	assert.deepEqual(Object.keys(storedIn(scene).notifyPermissions?.value.answers ?? {}), [
		'monitor',
	]);
});

test('a refusal is asked again after 10 minutes, so that a repair shows', async () => {
	const { scene, asked, ask, answerWith } = open();
	const refusal = { status: 403, error: '403 No.' };
	answerWith(async () => ({ ok: false, ...refusal }));
	await ask('c1');
	answerWith(async () => ({ ok: true }));
	assert.deepEqual(await ask('c2'), { ...granted(0), refusal });
	scene.pass(600);
	assert.deepEqual([await ask('c2'), asked], [granted(600), ['c1', 'c2']]);
});

test('a value that does not parse is left as it is, and nobody asks', async () => {
	const { scene, asked, ask } = open();
	put(scene, 'right-to-notify', '{"version": 1}');
	assert.deepEqual([await ask('c1'), asked], [null, []]);
	assert.equal(storedIn(scene).unreadable[0]?.key, 'right-to-notify');
});
