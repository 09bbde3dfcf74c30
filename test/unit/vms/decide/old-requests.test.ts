/** Which requests in a VM's action log count as replayed by its old host, and for how long they are searched. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { replayedActionOf, unreadQueueAfter } from '#core/vms/decide/old-requests.ts';
import { now } from '#test/support/memory/world.ts';

const minutes = (count: number) => count * 60_000;
const list = { version: 1, name: 'n1', at: now } as const;
const move = { id: 1, vm: 'vm-1', status: 'completed', to: 'n2', createdAt: now + minutes(3) };

const rows = [
	['has changed after the move', 1, 20, 'start'],
	['has ended before the move', -1, -0.9, undefined],
	['was sent in this outage, and ended by a clock that is behind', 1, -40, 'start'],
	['was sent a day earlier, and ended by a clock that is behind', -1440, -1440.5, undefined],
] as const;

for (const [what, sent, changed, expected] of rows)
	test(`a start that ${what} is ${expected ? 'a' : 'no'} replay`, () => {
		const [at, changedAt] = [now + minutes(sent), now + minutes(changed)];
		const log = [{ name: 'start', user: 'owner', at, changedAt }];
		assert.equal(replayedActionOf(move, log, list), expected);
	});

test('a stop that was sent as the evacuation ended is a replay only if it has changed since the boot', () => {
	const [endedAt, startedAt] = [now + minutes(4), now + minutes(20)];
	const evacuation = { name: 'evacuate', user: 'masakari', at: move.createdAt, changedAt: endedAt };
	const verdictOf = (changedAt: number) =>
		replayedActionOf(
			{ ...move, updatedAt: startedAt },
			[{ name: 'stop', user: 'owner', at: endedAt - 300, changedAt }, evacuation],
			list,
		);
	assert.deepEqual([verdictOf(endedAt + 5000), verdictOf(startedAt + 5000)], [undefined, 'stop']);
});

test('a VM that has vanished is remembered until its log has been read, however late that is', () => {
	const departed = { 'vm-1': { to: 'n2', at: move.createdAt } };
	const last = { ...list, departed, heard_at: now + minutes(20) };
	const after = (logs: Map<string, []>) =>
		unreadQueueAfter(last, last, { departures: [], logs }, now + minutes(60));
	assert.deepEqual(after(new Map()), { has_unread_queue: true, departed });
	assert.deepEqual(after(new Map([['vm-1', []]])), {});
});
