/**
 * A shape is a JSON schema that knows the type of its values, so that a value is described once:
 * `type Power = TypeOf<typeof powerShape>`. Shapes are plain data. `schema/` makes parsers of them.
 */

import { maxName, maxText } from './limits.ts';

declare const valueType: unique symbol;
const isOptional = Symbol('optional');

/** The schema of a T. Only the compiler sees T. */
export interface Shape<T = unknown> {
	readonly [keyword: string]: unknown;
	readonly enum?: readonly unknown[];
	readonly [valueType]?: T;
}

/** The type of the values that have a shape. */
export type TypeOf<S> = S extends Shape<infer T> ? T : never;

export const string: Shape<string> = { type: 'string' };
export const number: Shape<number> = { type: 'number' };
export const integer: Shape<number> = { type: 'integer' };
export const boolean: Shape<boolean> = { type: 'boolean' };

export const nonEmpty = { ...string, minLength: 1 };
export const name = { ...nonEmpty, maxLength: maxName, description: 'a name' };
export const text = { ...string, maxLength: maxText };
export const count = { ...integer, minimum: 0 };

/** A time or a duration. Infinity (`1e999`) is none, nor is what no Date can hold. */
export const time = { ...number, minimum: 0, maximum: 8.64e15 };

/** Text of this pattern. An error calls it by its description. */
export const matching = (pattern: string, description: string) => ({
	...string,
	pattern,
	description,
});

/** This value, and no other. */
export const exactly = <const T>(value: T): Shape<T> => ({ const: value });

/** One of these words. */
export const oneOf = <const T extends string>(...words: T[]): Shape<T> => ({
	type: 'string',
	enum: words,
});

export const orNull = <T>(shape: Shape<T>): Shape<T | null> => ({
	...shape,
	nullable: true,
	...(shape.enum && { enum: [...shape.enum, null] }),
});

export const listOf = <T>(items: Shape<T>): Shape<readonly T[]> => ({ type: 'array', items });

/** An object by free names: hosts, networks. */
export const recordOf = <T>(values: Shape<T>): Shape<Readonly<Record<string, T>>> => ({
	type: 'object',
	propertyNames: { minLength: 1, maxLength: maxName },
	additionalProperties: values,
});

type Optional = { readonly [isOptional]: true };

/** A key of an `object` that may be absent. */
export const optional = <T>(shape: Shape<T>): Shape<T> & Optional => ({
	...shape,
	[isOptional]: true,
});

type Keys = Readonly<Record<string, Shape>>;
type Present<P> = { [K in keyof P as P[K] extends Optional ? never : K]: TypeOf<P[K]> };
type MayLack<P> = { [K in keyof P as P[K] extends Optional ? K : never]?: TypeOf<P[K]> };

export interface ObjectShape<T, P = Keys> extends Shape<T> {
	readonly properties: P;
}

/** An object with these keys. It may have more: another program, or another release of ours, may have added them. */
export function object<P extends Keys>(
	properties: P,
): ObjectShape<Readonly<Present<P> & MayLack<P>>, P> {
	const required = Object.entries(properties).flatMap(([key, one]) =>
		isOptional in one ? [] : key,
	);
	return { type: 'object', additionalProperties: true, required, properties };
}

/** A whole value in KV. Before you change one, read the first lines of `schema/kv/stored.ts`. */
export const kvValue = <P extends Keys>(keys: P) => object({ version: exactly(1), ...keys });
