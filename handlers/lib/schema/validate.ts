/** Errors of the schema compiler in our words. */

/** Something wrong with a value, in words that never show the value; or with an operator's file. */
export interface Problem {
	/** JSON pointer to what is wrong; for an unknown or missing key, to the object around it. */
	readonly path: string;
	/** What was expected; at most 300 characters. */
	readonly message: string;
	/** The key that is unknown, missing or badly named. */
	readonly key?: string;
	/** For an unknown key, the message without that key: in some files it may be a secret. */
	readonly discreet?: string;
}

type Validated<T> =
	| { readonly ok: true; readonly value: T }
	| { readonly ok: false; readonly errors: readonly Problem[] };

/** Says of any value whether it is a T, and if not, why: never throws. */
export type Validate<T> = (value: unknown) => Validated<T>;

/** An error as ajv reports it, whether it compiled the schema now or ahead of time. */
interface RawError {
	readonly keyword: string;
	readonly instancePath: string;
	readonly schemaPath: string;
	readonly params: Readonly<Record<string, unknown>>;
	readonly message?: string;
	readonly propertyName?: string;
}

/** A validator as ajv makes it. */
interface RawValidate {
	(value: unknown): boolean;
	errors?: readonly RawError[] | null;
}

/** Gives one of ajv's validators our wording; the schema says what would have been right. */
export function asValidate<T>(raw: RawValidate, schema: object): Validate<T> {
	return (value) => {
		if (raw(value)) return { ok: true, value: value as T };
		const found = (raw.errors ?? []).filter(({ keyword }) => keyword !== 'propertyNames');
		return { ok: false, errors: found.map((error) => describeError(error, schema, value)) };
	};
}

/** No longer than this, whatever it holds; the cut shows. */
export function cut(text: string, length: number): string {
	return text.length <= length ? text : `${text.slice(0, length - 1)}…`;
}

/** Foreign text in a message: quoted, on one line, and short. */
export function quote(text: string, length = 64): string {
	return JSON.stringify(cut(text, length));
}

/** What kind of thing a value is, in place of the value. */
function kindOf(value: unknown): string {
	if (value === null) return 'null';
	if (Array.isArray(value)) return 'a list';
	if (typeof value === 'object') return 'an object';
	if (typeof value === 'number' && !Number.isFinite(value)) return 'not finite';
	return typeof value === 'string' ? 'text' : `a ${typeof value}`;
}

const typeWords: Readonly<Record<string, string>> = {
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
}

/** What a schema asks for: its description, where a person has written one. */
function expectationOf(node: SchemaNode | undefined): string | undefined {
	return node?.description ?? (node?.type === undefined ? undefined : typeWords[node.type]);
}

/** The part of the schema that holds the keyword which failed. */
function nodeOf(schema: object, schemaPath: string): SchemaNode {
	const parent = valueAt(schema, schemaPath.slice(1).replace(/\/[^/]*$/, ''));
	return (parent ?? {}) as SchemaNode;
}

function listed(values: readonly unknown[]): string {
	const words = values.map(String).join(', ');
	return values.length === 1 ? words : `one of: ${words}`;
}

const keysText = ({ properties = {} }: SchemaNode): string =>
	listed(Object.entries(properties).flatMap(([key, { deprecated }]) => (deprecated ? [] : [key])));

function messageFor(raw: RawError, node: SchemaNode, value: unknown): string {
	const { params } = raw;
	switch (raw.keyword) {
		case 'additionalProperties':
			return `unknown key ${quote(String(params['additionalProperty']))}, expected ${keysText(node)}`;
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
			return `expected ${listed(params['allowedValues'] as readonly unknown[])}`;
		case 'const':
			return `expected ${JSON.stringify(params['allowedValue'])}`;
		default: {
			const subject = raw.propertyName === undefined ? '' : `key ${quote(raw.propertyName)}: `;
			return subject + (node.description ? `expected ${node.description}` : (raw.message ?? ''));
		}
	}
}

/** An error of ajv's in our words: what was expected, bounded, without the value. */
function describeError(raw: RawError, schema: object, root: unknown): Problem {
	const value = valueAt(root, raw.instancePath);
	const node = nodeOf(schema, raw.schemaPath);
	const message = messageFor(raw, node, value);
	const { additionalProperty, missingProperty } = raw.params;
	const key = additionalProperty ?? missingProperty ?? raw.propertyName;
	return {
		path: raw.instancePath,
		message: cut(message, 300),
		...(typeof key === 'string' ? { key } : {}),
		...(additionalProperty !== undefined && {
			discreet: `unknown key, expected ${keysText(node)}`,
		}),
	};
}

/** What lies at a JSON pointer; undefined where nothing does. */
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

/** The keys and indexes of a JSON pointer. */
export function segmentsOf(pointer: string): string[] {
	const segments = pointer.split('/').slice(1);
	return segments.map((segment) => segment.replaceAll('~1', '/').replaceAll('~0', '~'));
}

/** The JSON pointer of these keys and indexes. */
export function pointerTo(...segments: readonly (string | number)[]): string {
	const escaped = segments.map((s) => String(s).replaceAll('~', '~0').replaceAll('/', '~1'));
	return escaped.map((segment) => `/${segment}`).join('');
}
