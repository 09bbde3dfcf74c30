/**
 * The keys that hostmonitor writes only for people and their tools. They grow with the size and the
 * age of a cloud, so the read of KV with which each cycle begins leaves their folders out.
 */

import { annotationShapes } from '../../model/annotations.ts';
import { knownTopLevelKeys } from './stored-keys.ts';

/** One key for each monitored host, with its state in words. */
export const statusFolder = 'status/';
/** One key for each outage of a host, with the times at which its VMs were down. */
export const downtimeFolder = 'downtime/';
/** The names of Keystone's projects. */
export const projectsFolder = 'projects/';
/** The lock of the controller that writes `status/` and `downtime/`. */
export const writerKey = 'status-writer/';

const reportFolders = [statusFolder, downtimeFolder, projectsFolder];

export const isInReportFolder = (key: string): boolean =>
	reportFolders.some((folder) => key.startsWith(folder));

/** Returns the shortest prefix of a top-level name that selects no key of the report folders. */
function selectivePrefixOf(name: string): string[] {
	let prefix = '';
	for (const character of name) {
		prefix += character;
		if (!reportFolders.some((folder) => folder.startsWith(prefix))) return [prefix];
	}
	return [];
}

/**
 * Returns prefixes that select each key outside the report folders once, because Consul cannot exclude
 * a folder from a read. `listed` are the top-level names that KV had a moment ago. Our own names are
 * always covered, so that a key which was created since is read together with the others.
 */
export function prefixesWithoutReports(listed: readonly string[]): string[] {
	const names = [...knownTopLevelKeys, ...Object.keys(annotationShapes), 'devices/', ...listed];
	return [...new Set(names.flatMap(selectivePrefixOf))];
}
