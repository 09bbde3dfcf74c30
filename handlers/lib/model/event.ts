/** An event in the queue from which events are sent to operators. */

import * as shape from '../shape.ts';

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
});
