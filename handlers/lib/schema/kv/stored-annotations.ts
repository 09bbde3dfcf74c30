/**
 * Parses the annotations in KV: additional facts about hosts, each under its own key. Release 0.2.0
 * never reads them, so their schemas can be extended.
 */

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
import { type Parse, versionedParser } from '../parse.ts';

export const parseDeclaredOff = versionedParser('said-off-note', annotationShapes['said-off']);
const parseInRepair = versionedParser('in-repair-note', annotationShapes['in-repair']);
const parseBaseline = versionedParser('before-note', annotationShapes.before);
export const parseBlock = versionedParser('blocked-note', annotationShapes.blocked);
export const parseBmcProgress = versionedParser('bmcs-read-note', annotationShapes['bmcs-read']);
export const parseCephClients = versionedParser(
	'ceph-clients-note',
	annotationShapes['ceph-clients'],
);
const parseCrashKernel = versionedParser('crash-kernel-note', annotationShapes['crash-kernel']);
export const parseEarlyReturn = versionedParser(
	'early-return-note',
	annotationShapes['early-return'],
);
export const parseVmWatch = versionedParser('vm-watch-note', annotationShapes['vm-watch']);

/**
 * Returns the annotations among these entries. `parseAll` parses entries by host, and reports those
 * that are invalid.
 */
export function parseAnnotations(
	entries: readonly KvEntry[],
	parseAll: <T>(
		entriesByHost: ReadonlyMap<string, KvEntry>,
		parse: Parse<T>,
	) => Record<string, Entry<T>>,
): Annotations {
	const byHost = (kind: AnnotationKind) => {
		const entriesByHost = new Map<string, KvEntry>();
		for (const entry of entries.filter(({ Key }) => Key.startsWith(`${kind}/`))) {
			const host = nameOfKey(entry.Key.slice(kind.length + 1, -1));
			if (entry.Key === annotationKey(kind, host)) entriesByHost.set(host, entry);
		}
		return entriesByHost;
	};
	return {
		'said-off': parseAll(byHost('said-off'), parseDeclaredOff),
		'in-repair': parseAll(byHost('in-repair'), parseInRepair),
		before: parseAll(byHost('before'), parseBaseline),
		blocked: parseAll(byHost('blocked'), parseBlock),
		'bmcs-read': parseAll(byHost('bmcs-read'), parseBmcProgress),
		'ceph-clients': parseAll(byHost('ceph-clients'), parseCephClients),
		'crash-kernel': parseAll(byHost('crash-kernel'), parseCrashKernel),
		'early-return': parseAll(byHost('early-return'), parseEarlyReturn),
		'vm-watch': parseAll(byHost('vm-watch'), parseVmWatch),
	};
}

/** The event queue is stored like an annotation, but no decision reads it. */
export const parseOutbox = versionedParser('outbox', outboxShape);
