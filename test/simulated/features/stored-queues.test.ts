/** Takes over queues of events that 0.11.0 has stored in the middle of an outage. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { outboxKey, parseOutbox } from '#checks/events/stored-outbox.ts';
import type { QueuedEvent } from '#checks/model/event.ts';
import stored from '#test/fixtures/samples/queues-of-0.11.json' with { type: 'json' };
import { eventsOf, summaryOf } from './event-phases.ts';
import { outages } from './stored-queues.ts';

const groupOf = ({ id, group }: QueuedEvent) => group && (group.ends ?? group.follows ?? id);

for (const [name, { sent: sentBefore, value }] of Object.entries(stored)) {
	test(`an upgrade during ${name} repeats no event, and loses none`, async () => {
		const { before, after, events } = outages[name] ?? assert.fail();
		const second = before.reduce((sum, [seconds]) => sum + seconds, 0);
		const { events: queue } = parseOutbox(value, outboxKey);
		const { sent } = await eventsOf([...before, ...after], { second, queue });
		assert.deepEqual([...sentBefore, ...sent.map(summaryOf)], events);
		const groups = [...queue, ...sent].flatMap((one) => (one.level === 'info' ? [] : groupOf(one)));
		for (const allClear of sent.filter(({ group }) => group?.ends))
			assert.ok(groups.includes(groupOf(allClear)));
	});
}
