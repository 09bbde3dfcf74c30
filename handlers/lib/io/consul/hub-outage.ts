/**
 * Records the period in which this controller could not read the hub, the Consul cluster that holds
 * our KV. That observation cannot go to KV when it is made, so it waits in a file until the next
 * cycle has stored it there. It can only delay a recovery, and errors are ignored: `validate` checks
 * the directory.
 */

import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { escapeForKey } from '../../model/names.ts';
import type { Period } from '../../model/world.ts';
import { orNullOnError } from '../failures.ts';

/** The period ends with the latest failed read, so the hub may still be down. */
export interface HubOutageRecord {
	/** Returns null if nothing was recorded since the boot, or since `clear`. */
	read(): Period | null;
	write(period: Period): void;
	clear(): void;
}

/** The file has one line: the boot id, and the period in seconds since that boot. */
export function openHubOutageRecord(
	directory: string,
	self: string,
	bootId: string,
): HubOutageRecord {
	const path = join(directory, `hub-outage-${escapeForKey(self)}`);
	return {
		read() {
			const text = orNullOnError(() => readFileSync(path, 'latin1')) ?? '';
			const [, boot, began, ended] = /^(\S+) (\d+) (\d+)\n$/.exec(text) ?? [];
			return boot === bootId ? { began: Number(began), ended: Number(ended) } : null;
		},
		write({ began, ended }) {
			const temporary = `${path}.${process.pid}`;
			const line = `${bootId} ${Math.floor(began)} ${Math.floor(ended)}\n`;
			orNullOnError(() => {
				writeFileSync(temporary, line, { flag: 'wx', mode: 0o600 });
				renameSync(temporary, path);
			});
		},
		clear() {
			orNullOnError(() => rmSync(path));
		},
	};
}
