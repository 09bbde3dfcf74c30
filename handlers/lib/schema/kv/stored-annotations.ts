/** The notes in KV. Release 0.2.0 never reads them, so their schemas may grow. */

import { annotationKey } from '../../decide/recovery/annotations.ts';
import {
	type AnnotationKind,
	type Annotations,
	annotationShapes,
} from '../../model/annotations.ts';
import type { Entry } from '../../model/kv.ts';
import { nameOfKey } from '../../model/names.ts';
import { outboxShape } from '../../report/outbox.ts';
import type { KvEntry } from '../answers/consul-answers.ts';
import { type Parse, versioned } from '../parse.ts';

export const parseDeclaredOff = versioned('said-off-note', annotationShapes['said-off']);
const parseInRepair = versioned('in-repair-note', annotationShapes['in-repair']);
const parseBefore = versioned('before-note', annotationShapes.before);

/** The notes among these entries. `readAll` parses entries by host, and reports those that do not parse. */
export function parseAnnotations(
	entries: readonly KvEntry[],
	readAll: <T>(named: ReadonlyMap<string, KvEntry>, parse: Parse<T>) => Record<string, Entry<T>>,
): Annotations {
	const byHost = (kind: AnnotationKind) => {
		const named = new Map<string, KvEntry>();
		for (const entry of entries.filter(({ Key }) => Key.startsWith(`${kind}/`))) {
			const host = nameOfKey(entry.Key.slice(kind.length + 1, -1));
			if (entry.Key === annotationKey(kind, host)) named.set(host, entry);
		}
		return named;
	};
	return {
		'said-off': readAll(byHost('said-off'), parseDeclaredOff),
		'in-repair': readAll(byHost('in-repair'), parseInRepair),
		before: readAll(byHost('before'), parseBefore),
	};
}

/** The events are kept like a note, but no decision reads them. */
export const parseOutbox = versioned('outbox', outboxShape);
