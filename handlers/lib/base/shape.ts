/**
 * A shape is a JSON schema that carries the TypeScript type of its values, so that a value is
 * described only once: `type Power = TypeOf<typeof powerShape>`. Shapes are plain data, and
 * `schema/` compiles them into parsers.
 */

import { maxNameLength, maxTextLength } from './limits.ts';
import type { EpochMs, UptimeSeconds } from './time.ts';

declare const valueType: unique symbol;
const isOptional = Symbol('optional');

/** The schema of a T. `valueType` exists only at compile time. */
export interface Shape<T = unknown> {
	readonly [keyword: string]: unknown;
	readonly description?: string;
	readonly enum?: readonly unknown[];
	readonly [valueType]?: T;
}

/** The type of the values that match a shape. */
export type TypeOf<S> = S extends Shape<infer T> ? T : never;

export const string: Shape<string> = { type: 'string' };
export const number: Shape<number> = { type: 'number' };
export const integer: Shape<number> = { type: 'integer' };
export const boolean: Shape<boolean> = { type: 'boolean' };

export const nonEmpty = { ...string, minLength: 1 };
export const name = { ...nonEmpty, maxLength: maxNameLength, description: 'a name' };
export const text = { ...string, maxLength: maxTextLength };
export const count = { ...integer, minimum: 0 };

/**
 * A time or a duration. The maximum excludes Infinity (`1e999`) and anything that a Date cannot
 * hold. Use one of the typed forms below, except for a time by another program's clock.
 */
export const time = { ...number, minimum: 0, maximum: 8.64e15 };
export const epochMs: Shape<EpochMs> = time;
export const uptimeSeconds: Shape<UptimeSeconds> = time;
export const durationMs: Shape<number> = time;

/** Non-empty text in an operator's file. Error messages show `description` as what is expected. */
export const describedText = (description: string) => ({ ...text, minLength: 1, description });

/** A string that matches `pattern`. Error messages show `description` instead of the pattern. */
export const matching = (pattern: string, description: string) => ({
	...string,
	pattern,
	description,
});

export const exactly = <const T>(value: T): Shape<T> => ({ const: value });

export const oneOf = <const T extends string>(...values: T[]): Shape<T> => ({
	type: 'string',
	enum: values,
});

export const orNull = <T>(shape: Shape<T>): Shape<T | null> => ({
	...shape,
	nullable: true,
	...(shape.enum && { enum: [...shape.enum, null] }),
});

export const listOf = <T>(items: Shape<T>): Shape<readonly T[]> => ({ type: 'array', items });

/** An object with arbitrary keys, such as the names of hosts or networks. */
export const recordOf = <T>(values: Shape<T>): Shape<Readonly<Record<string, T>>> => ({
	type: 'object',
	propertyNames: { minLength: 1, maxLength: maxNameLength },
	additionalProperties: values,
});

type Optional = { readonly [isOptional]: true };

export const optional = <T>(shape: Shape<T>): Shape<T> & Optional => ({
	...shape,
	[isOptional]: true,
});

type Keys = Readonly<Record<string, Shape>>;
type RequiredKeys<P> = { [K in keyof P as P[K] extends Optional ? never : K]: TypeOf<P[K]> };
type OptionalKeys<P> = { [K in keyof P as P[K] extends Optional ? K : never]?: TypeOf<P[K]> };

export interface ObjectShape<T, P = Keys> extends Shape<T> {
	readonly properties: P;
}

/**
 * An object with these keys. Additional keys are allowed, because another program or another
 * release may have added them.
 */
export function object<P extends Keys>(
	properties: P,
): ObjectShape<Readonly<RequiredKeys<P> & OptionalKeys<P>>, P> {
	const required = Object.entries(properties).flatMap(([key, shape]) =>
		isOptional in shape ? [] : key,
	);
	return { type: 'object', additionalProperties: true, required, properties };
}

/** An object in an operator's file, in which an unknown key is a mistake. */
export const strict = <P extends Keys>(properties: P) => ({
	...object(properties),
	additionalProperties: false,
});

/** The same, with every key optional. */
export const strictPartial = <P extends Keys>(
	properties: P,
): Shape<{ readonly [K in keyof P]?: TypeOf<P[K]> }> => ({
	...(strict(properties) as object),
	required: [],
});

/** A complete KV value. Before you change one, read the header of `schema/kv/stored.ts`. */
export const kvValue = <P extends Keys>(keys: P) => object({ version: exactly(1), ...keys });
