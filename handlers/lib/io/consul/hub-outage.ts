/**
 * Records the period in which this controller could not read the hub, the Consul cluster that holds
 * our KV. That observation cannot go to KV when it is made, so it waits in a file for the next
 * cycle. It then stays, because the outage may yet cost this controller its session and its view. It
 * can only delay a recovery, and errors are ignored: `validate` checks the directory.
 */

import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { escapeForKey } from '../../model/names.ts';
import type { HubOutage } from '../../model/world.ts';
import { orNullOnError } from '../failures.ts';

export interface HubOutageRecord {
	/** Returns null if nothing was recorded since the boot. */
	read(): HubOutage | null;
	write(outage: HubOutage): void;
}

/** The file has one line: the boot id, the period in seconds since that boot, and perhaps `stored`. */
export function openHubOutageRecord(
	directory: string,
	self: string,
	bootId: string,
): HubOutageRecord {
	const path = join(directory, `hub-outage-${escapeForKey(self)}`);
	return {
		read() {
			const text = orNullOnError(() => readFileSync(path, 'latin1')) ?? '';
			const [, boot, began, ended, stored] = /^(\S+) (\d+) (\d+)( stored)?\n$/.exec(text) ?? [];
			if (boot !== bootId) return null;
			return { began: Number(began), ended: Number(ended), ...(stored && { isStored: true }) };
		},
		write({ began, ended, isStored }) {
			const temporary = `${path}.${process.pid}`;
			const line = `${bootId} ${Math.floor(began)} ${Math.floor(ended)}${isStored ? ' stored' : ''}\n`;
			orNullOnError(() => {
				writeFileSync(temporary, line, { flag: 'wx', mode: 0o600 });
				renameSync(temporary, path);
			});
		},
	};
}
