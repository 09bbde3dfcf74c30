/** An event in the queue from which events are sent to operators. */

import * as shape from '../shape.ts';

/** The hosts of an event that is about several. `report/group-events.ts` maintains the lists. */
export type EventGroup = shape.TypeOf<typeof eventGroupShape>;
const eventGroupShape = shape.object({
	/** The hosts whose outage lasts. */
	hosts: shape.listOf(shape.name),
	/** The hosts whose outage is over. */
	ended: shape.listOf(shape.name),
	/** How many hosts it had when its message was written. */
	count: shape.count,
	/** Whether the hosts were down on all networks. */
	unreachable: shape.boolean,
	/** When the last host joined it while it was `young`. */
	grown_at: shape.time,
	/** The lists are incomplete, because they did not fit into KV. */
	is_cut: shape.optional(shape.boolean),
	/** In an all-clear: the id of the event that it ends. */
	ends: shape.optional(shape.text),
});

/**
 * One event and the progress of its delivery. Times are wall time in ms. `at` is when it was
 * queued. `seen_at` and `seen_by` record when and by which controller its trigger was last
 * observed.
 */
export type QueuedEvent = shape.TypeOf<typeof queuedEventShape>;
export const queuedEventShape = shape.object({
	id: shape.text,
	/** The key of its trigger. While a queued event has this key, the trigger queues no other. */
	key: shape.text,
	kind: shape.text,
	host: shape.orNull(shape.text),
	level: shape.text,
	code: shape.orNull(shape.text),
	/** The message. It is emptied once the event is sent. */
	text: shape.text,
	fix: shape.orNull(shape.text),
	/**
	 * `young`: its trigger has not lasted long enough yet. `due`: it is to be sent. `lost`: all
	 * attempts have failed.
	 */
	state: shape.oneOf('young', 'due', 'sent', 'lost'),
	at: shape.time,
	seen_at: shape.time,
	seen_by: shape.text,
	/** The controller that tries first, or that tried last. */
	sender: shape.text,
	tries: shape.count,
	next_try: shape.time,
	error: shape.orNull(shape.text),
	/** In a `host-waits` for one host: it was down on all networks. */
	unreachable: shape.optional(shape.boolean),
	group: shape.optional(eventGroupShape),
});
