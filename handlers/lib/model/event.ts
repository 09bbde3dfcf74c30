import * as shape from '../shape.ts';

/** One event and how far it has come; times in wall ms. */
export type QueuedEvent = shape.TypeOf<typeof queuedEventShape>;
export const queuedEventShape = shape.object({
	id: shape.text,
	/** Of its occasion. While a letter has this key, the occasion makes no second one. */
	key: shape.text,
	kind: shape.text,
	host: shape.orNull(shape.text),
	level: shape.text,
	code: shape.orNull(shape.text),
	/** Empty once it is sent. */
	text: shape.text,
	fix: shape.orNull(shape.text),
	/** `young`: its occasion has not lasted long enough yet. `lost`: all tries have failed. */
	state: shape.oneOf('young', 'due', 'sent', 'lost'),
	at: shape.time,
	seen_at: shape.time,
	seen_by: shape.text,
	/** Who tries first, or has tried last. */
	sender: shape.text,
	tries: shape.count,
	next_try: shape.time,
	error: shape.orNull(shape.text),
});
