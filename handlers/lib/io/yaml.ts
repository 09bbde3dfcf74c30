/** The only file that imports yaml: operators' files, and what is wrong with their syntax. */

import { isUtf8 } from 'node:buffer';
import { closeSync, constants, fstatSync, openSync, readFileSync, type Stats } from 'node:fs';
import {
	type Alias,
	type ErrorCode,
	isAlias,
	isMap,
	isNode,
	isScalar,
	isSeq,
	LineCounter,
	parseDocument,
	type YAMLError,
	type YAMLMap,
} from 'yaml';
import { ConfigError, messageOf } from '../errors.ts';
import { maxDepth, maxFileMiB, maxRepeated } from '../limits.ts';
import {
	configError,
	type Dialect,
	type OperatorFile,
	type Place,
	type Remark,
} from '../schema/files/operator-file.ts';
import { cut, pointerTo, quote, segmentsOf, valueAt } from '../schema/validate.ts';

/** An operator's file: its text, and whose it is. A ConfigError names it if it cannot be read. */
export function readFile(file: string): { readonly text: string; readonly stat: Stats } {
	let descriptor: number | undefined;
	try {
		descriptor = openSync(file, constants.O_RDONLY | constants.O_NONBLOCK); // a pipe would keep us waiting
		const stat = fstatSync(descriptor);
		if (!stat.isFile()) throw new Error('it is no file');
		if (stat.size > maxFileMiB * 2 ** 20) throw new Error(`it is larger than ${maxFileMiB} MiB`);
		const bytes = readFileSync(descriptor);
		if (!isUtf8(bytes)) throw new Error('it is not UTF-8 text: save it as UTF-8');
		return { text: bytes.toString('utf8'), stat };
	} catch (cause) {
		// Node's own message repeats the path: `ENOENT: no such file or directory, open '…'`.
		const [reason = ''] = messageOf(cause).split(', ');
		const next = reason.startsWith('EACCES')
			? ": use sudo, or see to the file's owner and mode"
			: '';
		throw new ConfigError(`${file}: cannot be read: ${reason}${next}`, { cause });
	} finally {
		if (descriptor !== undefined) closeSync(descriptor);
	}
}

/** The text of an operator's file. */
export const readText = (file: string): string => readFile(file).text;

const unquotedStar =
	'a value that begins with * needs quotes, unless it is the alias of an &anchor above';
const tooDeep = `has more than ${maxDepth} levels`;

/** Our words for the mistakes that people make. They quote nothing of the file. */
const mistakes: Partial<Record<ErrorCode, string>> = {
	TAB_AS_INDENT: 'is indented with a tab, expected spaces',
	MULTIPLE_DOCS:
		'a second document begins here, expected one: take out the --- or ... between them',
	BAD_INDENT: 'is not indented like its neighbours, or a bracket above is not closed',
	BLOCK_AS_IMPLICIT_KEY:
		'the next line is indented too far, or a value with ": " in it needs quotes',
	MULTILINE_IMPLICIT_KEY:
		'expected KEY: VALUE, with a space after the colon, and indented like its neighbours',
	BAD_DQ_ESCAPE: 'a value with a backslash needs single quotes',
	TAG_RESOLVE_FAILED: 'a value that begins with ! needs quotes: tags are not taken',
	NON_STRING_KEY: 'expected a word as the key: is a {{ template }} not filled in?',
	RESOURCE_EXHAUSTION: tooDeep,
};

function mistakeText(
	{ code, message, pos }: YAMLError,
	text: string,
	{ isSecret }: Dialect,
): string {
	if (text[pos[0]] === '*') return unquotedStar;
	const unreadable = 'cannot be read as YAML: quote every value that is not a plain word';
	return mistakes[code] ?? (isSecret ? unreadable : cut(message, 200));
}

/** The first space that YAML takes for a letter, outside quotes and comments. Web pages and documents have them. */
function findOddSpace(text: string): Remark[] {
	for (const [index, line] of text.split('\n').entries()) {
		const bare = line.replace(/"[^"]*"|'[^']*'|#.*/g, (part) => ' '.repeat(part.length));
		const at = bare.search(/[\u00a0\u2000-\u200b\u202f\u3000]/);
		if (at < 0) continue;
		const code = bare.charCodeAt(at).toString(16).toUpperCase().padStart(4, '0');
		const message = `has a no-break or other special space (U+${code}), expected a plain space`;
		return [{ line: index + 1, col: at + 1, message }];
	}
	return [];
}

/** A value of the file with its place. An alias shares the tree of its anchor. */
interface Tree {
	readonly offset: number;
	/** Its values and its levels, with all that aliases repeat. */
	readonly size: number;
	readonly depth: number;
	readonly scalar?: { readonly value: unknown; readonly typed: string };
	readonly items?: readonly Tree[];
	readonly entries?: ReadonlyMap<string, Entry>;
}

interface Entry {
	readonly keyOffset: number;
	readonly tree: Tree;
}

/** What a walk over a document has found so far. */
interface Walk {
	readonly dialect: Dialect;
	readonly anchors: Map<string, { readonly tree: Tree; readonly topKey: string }>;
	readonly templates: Set<string>;
	readonly problems: { readonly offset: number; readonly message: string }[];
	repeated: number;
}

const offsetOf = (node: unknown) => (isNode(node) ? (node.range?.[0] ?? 0) : 0);

const around = (node: unknown, children: readonly Tree[]): Tree => ({
	offset: offsetOf(node),
	size: children.reduce((sum, { size }) => sum + size, 1),
	depth: children.reduce((most, { depth }) => Math.max(most, depth + 1), 1),
});

/** Notes a problem, and gives an empty value to go on with. */
function refuse(node: unknown, message: string, walk: Walk): Tree {
	walk.problems.push({ offset: offsetOf(node), message });
	return { ...around(node, []), entries: new Map() };
}

function followAlias(alias: Alias, walk: Walk): Tree {
	const anchor = walk.anchors.get(alias.source);
	if (anchor === undefined) return refuse(alias, unquotedStar, walk);
	walk.templates.add(anchor.topKey);
	walk.repeated += anchor.tree.size;
	if (walk.repeated <= maxRepeated) return anchor.tree;
	return refuse(undefined, `its aliases repeat more than ${maxRepeated} values`, walk);
}

/** A map's own keys count before those that `<<` merges into it, and of those the first counts. */
function entriesOf(map: YAMLMap, path: readonly string[], walk: Walk): Map<string, Entry> {
	const entries = new Map<string, Entry>();
	const merged: Tree[] = [];
	for (const { key, value } of map.items) {
		const name = isScalar(key) ? String(key.value) : '';
		const tree = toTree(value, [...path, name], walk);
		if (name === '<<' && isScalar(key) && key.type === 'PLAIN') {
			const maps = tree.items ?? [tree];
			if (maps.some((each) => !each.entries && each.scalar?.value !== null)) {
				refuse(key, '<< expects the alias of a section, or a list of such aliases', walk);
			}
			for (const each of maps) merged.push(each);
			continue;
		}
		if (entries.has(name) && !walk.dialect.lastKeyCounts) {
			const which = walk.dialect.isSecret ? 'this key' : `key ${quote(name)}`;
			refuse(key, `${which} is there twice, expected once`, walk);
		}
		entries.set(name, { keyOffset: offsetOf(key), tree });
	}
	for (const [name, entry] of merged.flatMap((each) => [...(each.entries ?? [])])) {
		if (!entries.has(name)) entries.set(name, entry);
	}
	return entries;
}

/** Linear in the file, as yaml's own check of keys and its search for anchors are not. */
function toTree(node: unknown, path: readonly string[], walk: Walk): Tree {
	if (path.length > maxDepth) return refuse(node, tooDeep, walk);
	if (isAlias(node)) return followAlias(node, walk);
	let tree: Tree;
	if (isSeq(node)) {
		const items = node.items.map((item, index) => toTree(item, [...path, String(index)], walk));
		tree = { ...around(node, items), items };
	} else if (isMap(node)) {
		const entries = entriesOf(node, path, walk);
		const children = [...entries.values()].map((entry) => entry.tree);
		tree = { ...around(node, children), entries };
	} else {
		const { value = null, source = '' } = isScalar(node) ? node : {};
		tree = { ...around(node, []), scalar: { value, typed: source } };
	}
	if (isNode(node) && node.anchor) walk.anchors.set(node.anchor, { tree, topKey: path[0] ?? '' });
	return tree.depth > maxDepth ? refuse(node, tooDeep, walk) : tree;
}

/** The plain value; undefined for a section that is empty, or that holds only such sections. */
function toValue({ scalar, items, entries }: Tree, pointer: string, dialect: Dialect): unknown {
	const isSection = () => dialect.sections?.some((section) => section.test(pointer));
	if (items) return items.map((item, index) => toValue(item, `${pointer}/${index}`, dialect));
	if (entries) {
		const present = [...entries]
			.map(([key, { tree }]) => [key, toValue(tree, pointer + pointerTo(key), dialect)])
			.filter(([, value]) => value !== undefined);
		const isEmptied = present.length === 0 && entries.size > 0;
		return isEmptied && isSection() ? undefined : Object.fromEntries(present);
	}
	const { value = null, typed } = scalar ?? {};
	if (value === null) return isSection() ? undefined : null;
	return typeof value !== 'string' && dialect.staysText?.(pointer, value) ? typed : value;
}

/** The tree at a pointer, or the nearest tree around it. */
function nearest(root: Tree, pointer: string): Tree {
	let tree = root;
	for (const segment of segmentsOf(pointer)) {
		const child = tree.entries?.get(segment)?.tree ?? tree.items?.[Number(segment)];
		if (child === undefined) break;
		tree = child;
	}
	return tree;
}

/** One YAML document, with anchors and `<<`, without tags; else a ConfigError. A file of comments has no keys. */
export function parseYaml(file: string, text: string, dialect: Dialect = {}): OperatorFile {
	const lines = new LineCounter();
	const plain = text.replace(/^\ufeff/, '').replace(/\r\n?/g, '\n');
	const doc = parseDocument(plain, {
		lineCounter: lines,
		prettyErrors: false,
		schema: 'core',
		merge: false,
		resolveKnownTags: false,
		stringKeys: true,
		uniqueKeys: false,
	});
	const placeAt = (offset: number): Place => {
		const { line, col } = lines.linePos(offset);
		return { line: Math.max(line, 1), col: Math.max(col, 1) };
	};
	const hints = () => findOddSpace(plain);
	const errors = [...doc.errors, ...doc.warnings];
	const fence = errors.length > 0 ? plain.search(/^```/m) : -1;
	if (fence >= 0) {
		throw configError(file, [
			{ ...placeAt(fence), message: 'is Markdown: take out the lines with ```' },
		]);
	}
	// A tab makes the good lines after it look wrong.
	const tabs = errors.filter(({ code }) => code === 'TAB_AS_INDENT');
	const problems = (tabs.length > 0 ? tabs : errors).map((error) => ({
		offset: error.pos[0],
		message: mistakeText(error, plain, dialect),
	}));
	const walk: Walk = { dialect, anchors: new Map(), templates: new Set(), problems, repeated: 0 };
	const root = toTree(problems.length === 0 ? doc.contents : null, [], walk);
	if (problems.length > 0) {
		const placed = problems.map(({ offset, message }) => ({ ...placeAt(offset), message }));
		throw configError(file, [...hints(), ...placed]);
	}
	const value = toValue(root, '', dialect) ?? {};
	return {
		file,
		value,
		templates: walk.templates,
		hints,
		keysAt: (pointer) => {
			const keys = [...(nearest(root, pointer).entries?.keys() ?? [])];
			return keys.filter((key) => valueAt(value, pointer + pointerTo(key)) !== undefined);
		},
		placeOf: (pointer, key) => {
			const { entries, offset } = nearest(root, pointer);
			return placeAt((key === undefined ? undefined : entries?.get(key)?.keyOffset) ?? offset);
		},
	};
}
