/** Tests that a shape's TypeScript type and its parser agree. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as shape from '#core/base/shape.ts';
import { parserOf } from '#core/schema/parse.ts';

const powerShape = shape.object({
	power: shape.orNull(shape.oneOf('on', 'off')),
	at: shape.optional(shape.time),
});
const parser = parserOf('unit-shape', powerShape);
const parse = (value: shape.TypeOf<typeof powerShape>) => parser(value, 'key');

test('the compiler and the parser accept and reject the same values of a shape', () => {
	assert.deepEqual(parse({ power: null }), { power: null });
	assert.deepEqual(parse({ power: 'on', at: 1 }), { power: 'on', at: 1 });
	// @ts-expect-error: a key is missing
	assert.throws(() => parse({ at: 1 }), /power/);
	// @ts-expect-error: not one of the strings
	assert.throws(() => parse({ power: 'dim' }), /power/);
	// @ts-expect-error: an optional key may not be null
	assert.throws(() => parse({ power: 'on', at: null }), /\/at/);
});
