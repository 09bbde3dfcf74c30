/**
 * Keeps the VMs of hosts that are held together between a controller's runs, so that a held rack does not
 * use up Nova's workers. No step rests on them (`observe/nova.ts`), so errors are ignored.
 */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { EpochMs } from '../../base/time.ts';
import type { Vm } from '../../model/openstack.ts';
import { orNullOnError } from '../failures.ts';
import { replaceFile } from '../local-files.ts';

/** By host, its VMs and when Nova has listed them. */
export type HeldVms = ReadonlyMap<string, { readonly at: EpochMs; readonly vms: readonly Vm[] }>;

export interface HeldVmsRecord {
	read(): HeldVms;
	write(lists: HeldVms): void;
}

/** A damaged file can still be JSON. */
function parseLists(text: string): HeldVms {
	const lists: HeldVms = new Map(JSON.parse(text));
	return new Map([...lists].filter(([, { vms }]) => Array.isArray(vms)));
}

export function openHeldVmsFile(directory: string): HeldVmsRecord {
	const path = join(directory, 'held-vms.json');
	return {
		read: () => orNullOnError(() => parseLists(readFileSync(path, 'utf8'))) ?? new Map(),
		write: (lists) => void orNullOnError(() => replaceFile(path, JSON.stringify([...lists]))),
	};
}
