/**
 * The stored form of the event queue. `model/event.ts` explains the fields.
 *
 * Compat 0.3.0 (peer): that release shares the queue. It keeps `group` and `parts`, and sends such an event like any
 * other without a host.
 */

import * as shape from '#core/base/shape.ts';
import { type Codec, withKeyRenamed } from '#core/codecs/codec.ts';
import type { Outbox, QueuedEvent } from '../../model/event.ts';

const part = shape.string;
const partShapes = {
	summary: part,
	evidence: part,
	outlook: part,
	next: part,
	more: part,
	details: part,
};

type StoredEvent = shape.TypeOf<typeof eventShape>;
const eventShape = shape.object({
	id: shape.text,
	key: shape.text,
	kind: shape.text,
	host: shape.orNull(shape.text),
	level: shape.text,
	code: shape.orNull(shape.text),
	text: shape.text,
	fix: shape.orNull(shape.text),
	parts: shape.optional(shape.object(partShapes)),
	state: shape.oneOf('young', 'due', 'sent', 'lost'),
	at: shape.epochMs,
	seen_at: shape.epochMs,
	seen_by: shape.text,
	sender: shape.text,
	tries: shape.count,
	next_try: shape.epochMs,
	error: shape.orNull(shape.text),
	unreachable: shape.optional(shape.boolean),
	is_provisional: shape.optional(shape.boolean),
	powered_off: shape.optional(shape.boolean),
	failed_at: shape.optional(shape.epochMs),
	announced: shape.optional(shape.listOf(shape.name)),
	recovers_at: shape.optional(shape.epochMs),
	link: shape.optional(shape.object({ network: shape.name, owner: shape.optional(shape.name) })),
	group: shape.optional(
		shape.object({
			hosts: shape.listOf(shape.name),
			ended: shape.listOf(shape.name),
			count: shape.count,
			unreachable: shape.boolean,
			grown_at: shape.epochMs,
			is_cut: shape.optional(shape.boolean),
			follows: shape.optional(shape.text),
			ends: shape.optional(shape.text),
		}),
	),
});

/** An event without an ongoing outage has its own id as its key. */
const decodeEvent = (stored: StoredEvent): QueuedEvent =>
	withKeyRenamed(stored, 'key', 'ongoing', (key) => (key === stored.id ? null : key));
const encodeEvent = (event: QueuedEvent): StoredEvent =>
	withKeyRenamed(event, 'ongoing', 'key', (key) => key ?? event.id);

export type StoredOutbox = shape.TypeOf<typeof outboxShape>;
const outboxShape = shape.kvValue({ letters: shape.listOf(eventShape) });

export const outboxCodec: Codec<StoredOutbox, Outbox> = {
	shape: outboxShape,
	decode: (stored) => withKeyRenamed(stored, 'letters', 'events', (all) => all.map(decodeEvent)),
	encode: (outbox) => withKeyRenamed(outbox, 'events', 'letters', (all) => all.map(encodeEvent)),
};

/** Returns how much of a KV value these events take. */
export const storedBytesOfEvents = (events: readonly QueuedEvent[]): number =>
	Buffer.byteLength(JSON.stringify(events.map(encodeEvent)));
