/**
 * Compiles JSON schemas to validators. This is the only file that imports ajv.
 *
 * The build replaces this file with a module that has the same exports, and whose `compile` looks
 * up by name a validator that was generated ahead of time from `registry`. So put nothing else
 * here.
 */

import { Ajv } from 'ajv';
import { asValidate, type Validate } from './validate.ts';

/** What the build needs to generate a validator. */
interface RegisteredSchema {
	readonly schema: object;
	readonly allErrors: boolean;
}

/** Every schema by name, in the order of the `compile` calls. */
export const registry = new Map<string, RegisteredSchema>();

const ajv = {
	first: new Ajv({ strict: true, allowUnionTypes: true }),
	every: new Ajv({ strict: true, allowUnionTypes: true, allErrors: true }),
};

/**
 * Registers a schema and returns its validator. The name must be unique, because the build looks
 * validators up by name alone. With `allErrors` every error is reported, which suits files that
 * people write. Otherwise validation stops at the first.
 */
export function compile<T>(
	name: string,
	schema: object,
	{ allErrors = false }: { readonly allErrors?: boolean } = {},
): Validate<T> {
	if (registry.has(name)) throw new Error(`schema ${name} is compiled twice`);
	registry.set(name, { schema, allErrors });
	// Compiled on first use, because most runs need few schemas.
	let validate: Validate<T> | undefined;
	return (value) => {
		validate ??= asValidate<T>((allErrors ? ajv.every : ajv.first).compile(schema), schema);
		return validate(value);
	};
}
