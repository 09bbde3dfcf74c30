/**
 * Turns ajv's validation errors into readable messages that never show the invalid value. Also has
 * helpers for JSON pointers and for quoting text in messages.
 */

import { closestWord } from '../base/spelling.ts';

/** A problem with a value or with an operator's file. Its message never shows the value. */
export interface Problem {
	/**
	 * The JSON pointer to the invalid value; for an unknown or missing key, to the enclosing object.
	 */
	readonly path: string;
	/** What was expected; at most 300 characters. */
	readonly message: string;
	/** The key that is unknown, missing or invalid. */
	readonly key?: string;
	/** For an unknown key, the message without that key. In some files the key may be a secret. */
	readonly messageWithoutKey?: string;
}

type Validated<T> =
	| { readonly ok: true; readonly value: T }
	| { readonly ok: false; readonly errors: readonly Problem[] };

/** Checks whether a value is a T, and returns the problems if it is not. Never throws. */
export type Validate<T> = (value: unknown) => Validated<T>;

/** An error as ajv reports it, whether the schema was compiled at run time or ahead of time. */
interface AjvError {
	readonly keyword: string;
	readonly instancePath: string;
	readonly schemaPath: string;
	readonly params: Readonly<Record<string, unknown>>;
	readonly message?: string;
	readonly propertyName?: string;
}

interface AjvValidate {
	(value: unknown): boolean;
	errors?: readonly AjvError[] | null;
}

/**
 * Wraps an ajv validator so that it returns `Problem`s. The schema supplies the text of what was
 * expected.
 */
export function asValidate<T>(raw: AjvValidate, schema: object): Validate<T> {
	return (value) => {
		if (raw(value)) return { ok: true, value: value as T };
		const ajvErrors = (raw.errors ?? []).filter(({ keyword }) => keyword !== 'propertyNames');
		// A value of the wrong type is not one of the allowed values either. One message is enough.
		const isImplied = ({ keyword, instancePath }: AjvError, index: number) => {
			const previous = ajvErrors[index - 1];
			return (
				keyword === 'enum' && previous?.keyword === 'type' && previous.instancePath === instancePath
			);
		};
		const distinct = ajvErrors.filter((error, index) => !isImplied(error, index));
		return { ok: false, errors: distinct.map((error) => describeError(error, schema, value)) };
	};
}

/** Truncates text to at most `length` characters, and marks a truncation with an ellipsis. */
export function truncate(text: string, length: number): string {
	return text.length <= length ? text : `${text.slice(0, length - 1)}…`;
}

/** Formats untrusted text for a message: quoted, on one line, and truncated. */
export function quote(text: string, length = 64): string {
	return JSON.stringify(truncate(text, length));
}

/** Describes the type of a value, for messages that must not show the value itself. */
function kindOf(value: unknown): string {
	if (value === null) return 'null';
	if (Array.isArray(value)) return 'a list';
	if (typeof value === 'object') return 'an object';
	if (typeof value === 'number' && !Number.isFinite(value)) return 'not finite';
	return typeof value === 'string' ? 'text' : `a ${typeof value}`;
}

const typeDescriptions: Readonly<Record<string, string>> = {
	array: 'a list',
	boolean: 'true or false',
	integer: 'a whole number',
	number: 'a number',
	object: 'an object',
	string: 'text',
};

interface SchemaNode {
	readonly description?: string;
	readonly type?: string;
	readonly deprecated?: boolean;
	readonly properties?: Readonly<Record<string, SchemaNode>>;
	readonly additionalProperties?: SchemaNode | boolean;
}

/**
 * Converts text to the boolean or whole number that the schema expects in its place. Ansible's users
 * write `no` for false, and its templates turn numbers into text. Any other value is left for the
 * validator.
 */
export function withTypedScalars(value: unknown, node: SchemaNode | boolean | undefined): unknown {
	if (typeof node !== 'object') return value;
	if (typeof value === 'string') {
		if (node.type === 'integer' && /^(0|[1-9]\d*)$/.test(value)) return Number(value);
		if (node.type === 'boolean' && /^(true|yes|on)$/i.test(value)) return true;
		if (node.type === 'boolean' && /^(false|no|off)$/i.test(value)) return false;
	}
	if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
	return Object.fromEntries(
		Object.entries(value).map(([key, child]) => [
			key,
			withTypedScalars(child, node.properties?.[key] ?? node.additionalProperties),
		]),
	);
}

/** Describes what a schema expects: its `description` if it has one, or else its type. */
export function expectationOf(node: SchemaNode | undefined): string | undefined {
	return node?.description ?? (node?.type === undefined ? undefined : typeDescriptions[node.type]);
}

/** Returns the part of the schema that contains the failed keyword. */
function schemaNodeAt(schema: object, schemaPath: string): SchemaNode {
	const parent = valueAt(schema, schemaPath.slice(1).replace(/\/[^/]*$/, ''));
	return (parent ?? {}) as SchemaNode;
}

function formatChoices(values: readonly unknown[]): string {
	const joined = values.map(String).join(', ');
	return values.length === 1 ? joined : `one of: ${joined}`;
}

/** Follows "unknown key". It names only keys of the schema, because the typed one may be a secret. */
function allowedKeysText(typed: unknown, { properties = {} }: SchemaNode): string {
	const keys = Object.entries(properties).flatMap(([key, { deprecated }]) =>
		deprecated ? [] : [key],
	);
	const closest = closestWord(String(typed), keys);
	return closest ? `: did you mean ${closest}?` : `, expected ${formatChoices(keys)}`;
}

function messageFor(raw: AjvError, node: SchemaNode, value: unknown): string {
	const { params } = raw;
	switch (raw.keyword) {
		case 'additionalProperties':
			return `unknown key ${quote(String(params['additionalProperty']))}${allowedKeysText(params['additionalProperty'], node)}`;
		case 'required': {
			const missing = String(params['missingProperty']);
			const expectation = expectationOf(node.properties?.[missing]);
			const expected = expectation === undefined ? '' : `, expected ${expectation}`;
			return `has no ${quote(missing)}${expected}`;
		}
		case 'type':
			return `is ${kindOf(value)}, expected ${expectationOf(node)}`;
		case 'maxItems':
			return `has too many entries, expected at most ${params['limit']}`;
		case 'maxLength': {
			const subject = raw.propertyName === undefined ? 'is' : 'has a key that is';
			return `${subject} too long, expected at most ${params['limit']} characters`;
		}
		case 'enum':
			return `expected ${node.description ?? formatChoices(params['allowedValues'] as readonly unknown[])}`;
		case 'const':
			return `expected ${JSON.stringify(params['allowedValue'])}`;
		default: {
			const subject = raw.propertyName === undefined ? '' : `key ${quote(raw.propertyName)}: `;
			return subject + (node.description ? `expected ${node.description}` : (raw.message ?? ''));
		}
	}
}

/**
 * Converts an ajv error to a `Problem`: what was expected, in limited length, and without the
 * value.
 */
function describeError(raw: AjvError, schema: object, root: unknown): Problem {
	const value = valueAt(root, raw.instancePath);
	const node = schemaNodeAt(schema, raw.schemaPath);
	const message = messageFor(raw, node, value);
	const { additionalProperty, missingProperty } = raw.params;
	const key = additionalProperty ?? missingProperty ?? raw.propertyName;
	return {
		path: raw.instancePath,
		message: truncate(message, 300),
		...(typeof key === 'string' ? { key } : {}),
		...(additionalProperty !== undefined && {
			messageWithoutKey: `unknown key${allowedKeysText(additionalProperty, node)}`,
		}),
	};
}

/** Returns the value at a JSON pointer, or undefined if there is none. */
export function valueAt(root: unknown, pointer: string): unknown {
	let value = root;
	for (const segment of segmentsOf(pointer)) {
		if (typeof value !== 'object' || value === null || !Object.hasOwn(value, segment)) {
			return undefined;
		}
		value = (value as Readonly<Record<string, unknown>>)[segment];
	}
	return value;
}

/** Splits a JSON pointer into its keys and indexes. */
export function segmentsOf(pointer: string): string[] {
	const segments = pointer.split('/').slice(1);
	return segments.map((segment) => segment.replaceAll('~1', '/').replaceAll('~0', '~'));
}

/** Builds a JSON pointer from keys and indexes. */
export function pointerTo(...segments: readonly (string | number)[]): string {
	const escaped = segments.map((s) => String(s).replaceAll('~', '~0').replaceAll('/', '~1'));
	return escaped.map((segment) => `/${segment}`).join('');
}
