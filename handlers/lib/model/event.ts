import * as is from '../shape.ts';

/** One event and how far it has come; times in wall ms. */
export type Letter = is.TypeOf<typeof letterShape>;
export const letterShape = is.object({
	id: is.text,
	/** Of its occasion. While a letter has this key, the occasion makes no second one. */
	key: is.text,
	kind: is.text,
	host: is.orNull(is.text),
	level: is.text,
	code: is.orNull(is.text),
	/** Empty once it is sent. */
	text: is.text,
	fix: is.orNull(is.text),
	/** `young`: its occasion has not lasted long enough yet. `lost`: all tries have failed. */
	state: is.among('young', 'due', 'sent', 'lost'),
	at: is.time,
	seen_at: is.time,
	seen_by: is.text,
	/** Who tries first, or has tried last. */
	sender: is.text,
	tries: is.count,
	next_try: is.time,
	error: is.orNull(is.text),
});
