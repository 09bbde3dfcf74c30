/** What each key below our KV prefix stands for. `stored.ts` has their values, and the rule for new keys. */

import { addressIn } from '../../decide/network/snapshot.ts';
import type { Unreadable } from '../../model/kv.ts';
import { keyOf, nameOfKey } from '../../model/names.ts';
import type { Stored } from '../../model/world.ts';
import type { KvEntry } from '../answers/consul-answers.ts';
import { legacyNameOfKey } from './legacy.ts';

/** Keys that stand in no folder. */
const singles = ['paused', 'right-to-notify', 'totals', 'lock'];
/** Folders whose keys are taken as they are. */
const plain = ['networks', 'history'];
/** Folders whose keys name a controller, and those whose keys name a host. Both spell it as `keyOf` does. */
const byController = ['controllers', 'handlers', 'bmcs', 'notifiers'];
const byHost = ['hosts', 'maintenance', 'recover'];

/** Every key and folder of ours. */
export const ownKeys: readonly string[] = [...singles, ...plain, ...byController, ...byHost];

/** What a key is to this release. */
type Meaning =
	/** `name` is empty for a key in no folder. `spelled` is the key that we would write: another one if 0.1.0 wrote it. */
	| {
			readonly kind: 'ours';
			readonly folder: string;
			readonly name: string;
			readonly spelled: string;
	  }
	/** Somebody wrote it by hand, and may have meant a hold. */
	| { readonly kind: 'misspelled'; readonly spelled: string }
	/** It is another release's, or somebody's note. It is kept, and holds nobody. */
	| { readonly kind: 'unknown' };

/**
 * The name in a key. 0.1.0 spelled names with `_` in another way, and some keys can be read in both: `a_1_b`, `a__b`.
 * Then the name counts that a snapshot lists, and else today's, unless that has control codes.
 */
function nameIn(segment: string, snapshots: Stored['snapshots']): string {
	const name = nameOfKey(segment);
	const earlier = legacyNameOfKey(segment) ?? name;
	if (earlier === name || keyOf(name) !== segment) return earlier;
	const isListed = (host: string) =>
		Object.values(snapshots).some(
			({ value }) => addressIn(value, host) !== undefined || value.servers.includes(host),
		);
	if (isListed(name)) return name;
	return isListed(earlier) || /\p{Cc}/u.test(name) ? earlier : name;
}

function meaningOf(key: string, snapshots: Stored['snapshots']): Meaning {
	const [first = '', segment, deeper] = key.split('/');
	const folder = first.toLowerCase();
	const isWhole = segment === undefined ? singles.includes(folder) : !singles.includes(folder);
	if (!ownKeys.includes(folder) || !isWhole || segment === '' || deeper !== undefined) {
		return { kind: 'unknown' };
	}
	if (segment === undefined || plain.includes(folder)) {
		const spelled = folder + key.slice(first.length);
		if (spelled !== key) return { kind: 'misspelled', spelled };
		return { kind: 'ours', folder, name: segment ?? '', spelled };
	}
	const name = nameIn(segment, snapshots);
	const spelled = `${folder}/${keyOf(name)}`;
	if (spelled === key) return { kind: 'ours', folder, name, spelled };
	if (folder !== first || legacyNameOfKey(segment) === null) return { kind: 'misspelled', spelled };
	// A controller says all of it anew, under today's key.
	return byHost.includes(folder) ? { kind: 'ours', folder, name, spelled } : { kind: 'unknown' };
}

/** Our entries by folder and name, and the keys of all others. `earlierKeys` has the keys of 0.1.0 by those of today. */
export function sortEntries(entries: readonly KvEntry[], snapshots: Stored['snapshots'] = {}) {
	const below = new Map<string, Map<string, KvEntry>>();
	const earlierKeys = new Map<string, string>();
	const misspelled: Unreadable[] = [];
	const unknown: string[] = [];
	for (const entry of entries) {
		const { Key: key } = entry;
		const meaning = meaningOf(key, snapshots);
		if (meaning.kind === 'unknown') {
			unknown.push(key);
			continue;
		}
		const { spelled } = meaning;
		const isTwice = spelled !== key && entries.some(({ Key }) => Key === spelled);
		if (meaning.kind === 'misspelled' || isTwice) {
			misspelled.push({ key, error: `is spelled ${spelled} here` });
			continue;
		}
		if (spelled !== key) earlierKeys.set(spelled, key);
		below.set(meaning.folder, (below.get(meaning.folder) ?? new Map()).set(meaning.name, entry));
	}
	return { below, earlierKeys, misspelled, unknown };
}

/** Whether 0.1.0 may have stored this key's value under another key. */
export const mayHaveLegacyKey = (key: string): boolean =>
	key.includes('_') && byHost.some((folder) => key.startsWith(`${folder}/`));
